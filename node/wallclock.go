package node

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// MaxClockSkew is the largest tolerated difference between a wall clock and cluster time, which is log time plus
// the replicated offset. Beyond it a single node warns, and a majority changes the offset.
const MaxClockSkew = time.Second

const (
	// offsetDelay is how long an error must last before the offset changes.
	offsetDelay = 2 * time.Second
	// zeroOffset is the size below which a new offset becomes 0, so that absolute expiry
	// times are exact again after clocks were stepped and stepped back.
	zeroOffset = 50 * time.Millisecond
)

// wallClocks keeps cluster time in agreement with the wall clocks of a majority.
type wallClocks struct {
	offset   time.Duration // cluster time minus log time, as applied
	proposed raft.Index    // newest entry of this leadership that changes the offset
	wrongFor time.Duration // how long a majority has disagreed with cluster time
	warned   bool          // about this node's own clock

	level   uint32 // cluster version whose binaries exchange clocks
	samples []clockSample
	askedAt time.Duration

	early, late []raft.Time // scratch space of pollClocks
}

// clockOffsetOf returns the offset of a machine that supports Config.ClockOffset.
func clockOffsetOf(m Machine) time.Duration {
	if m, ok := m.(interface{ ClockOffset() raft.Time }); ok {
		return time.Duration(m.ClockOffset())
	}
	return 0
}

// clockPoll summarizes the clocks of the voters.
type clockPoll struct {
	// With quorum, a majority says that it is at least lo, and a majority that it is at most hi.
	// Without, they are the lowest and the highest known clock.
	lo, hi raft.Time
	quorum bool
	// One voter says that it is at most slowest, and one that it is at least fastest.
	slowest, fastest raft.Time

	running  raft.Time // lowest running log clock of another voter, or the highest possible time
	missing  int       // voters without a fresh sample
	awaited  int       // missing voters that are connected and able to answer
	outdated int       // missing voters whose binary does not exchange clocks
}

func (cl *clocks) pollClocks() clockPoll {
	w, own := &cl.walls, cl.clock.wall()
	v := clockPoll{lo: own, hi: own, slowest: own, fastest: own, running: math.MaxInt64}
	if !cl.exchangesClocks() {
		v.quorum = true
		return v
	}
	w.early, w.late = w.early[:0], w.late[:0]
	for i := range cl.membership.Members {
		m := &cl.membership.Members[i]
		if m.Learner {
			continue
		}
		s, ok := cl.sampleOf(m.ID)
		if !ok {
			v.missing++
			if level := cl.cfg.PeerLevel(m.ID); level >= w.level {
				v.awaited++
			} else if level > 0 {
				v.outdated++
			}
			continue
		}
		w.early, w.late = append(w.early, s.wall), append(w.late, s.wall+raft.Time(s.roundTrip))
		if s.running {
			v.running = min(v.running, s.now)
		}
	}
	if n := len(w.early); n > 0 {
		slices.Sort(w.early)
		slices.Sort(w.late)
		q := (n+v.missing)/2 + 1
		v.quorum, q = n >= q, min(q, n)
		v.lo, v.hi = w.early[n-q], w.late[q-1]
		v.slowest, v.fastest = w.late[0], w.early[n-1]
	}
	return v
}

// offset returns cluster time minus log time.
func (cl *clocks) offset() time.Duration { return cl.walls.offset }

// setOffset records the offset of the applied state.
func (cl *clocks) setOffset(d time.Duration) { cl.walls.offset = d }

// clusterTime returns log time plus the offset.
func (cl *clocks) clusterTime() raft.Time { return cl.clock.now + raft.Time(cl.walls.offset) }

// clockError returns how far cluster time is behind the clocks of a majority; 0 without a majority.
func (cl *clocks) clockError() time.Duration {
	v, now := cl.pollClocks(), cl.clusterTime()
	if !v.quorum {
		return 0
	}
	return time.Duration(min(max(now, v.lo), v.hi) - now)
}

// onTick advances the log clock, exchanges clocks when that is due, and lets a leader correct cluster time.
func (cl *clocks) onTick(t Tick) {
	c, w := &cl.clock, &cl.walls
	first := !c.ticked
	cl.followLog()
	c.tick(t)
	if first || c.mono-w.askedAt >= clockInterval || cl.leads() && !c.running {
		cl.checkOwnClock()
		cl.askClocks()
	}
	if !cl.correctsClock() {
		return
	}
	behind := cl.clockError()
	if behind.Abs() <= MaxClockSkew || !cl.hasOffset() {
		w.wrongFor = 0
		c.slew(behind, t.Elapsed)
		return
	}
	w.wrongFor += min(t.Elapsed, c.maxStep)
	cl.proposeOffset()
}

// correctsClock reports whether this node leads and knows the current cluster time.
func (cl *clocks) correctsClock() bool {
	return cl.leads() && cl.clock.running && cl.clock.readable() && cl.applied >= max(cl.level.known, cl.walls.proposed)
}

// hasOffset reports whether the cluster version supports the offset.
func (cl *clocks) hasOffset() bool { return cl.exchangesClocks() && cl.level.inForce >= cl.walls.level }

// proposeOffset corrects a lasting error of cluster time. Log time is not affected, so no TTL changes.
func (cl *clocks) proposeOffset() {
	w := &cl.walls
	if w.wrongFor < offsetDelay || !cl.hasOffset() || !cl.correctsClock() {
		return
	}
	var offset time.Duration
	index, ok := cl.proposeOwn(cl.clock.now, func() []byte {
		behind := cl.clockError()
		if behind.Abs() <= MaxClockSkew {
			return nil
		}
		if offset = (w.offset + behind).Round(time.Millisecond); offset.Abs() < zeroOffset {
			offset = 0
		}
		return cl.cfg.ClockOffset(raft.Time(offset))
	})
	if !ok {
		return
	}
	w.proposed, w.wrongFor = index, 0
	cl.log.Warn("stepping cluster time to match the clocks of a majority; keys keep their remaining TTL",
		"step", (offset - w.offset).String(), "offset", offset.String(), "index", uint64(index))
}

// skew returns how far a member's wall clock is at least ahead of (positive) or behind the
// time that a majority supports. It returns 0 if that is unknown.
func (cl *clocks) skew(id raft.NodeID) time.Duration {
	s, ok := cl.sampleOf(id)
	v := cl.pollClocks()
	if !ok || !cl.clock.readable() || !cl.clock.running || !v.quorum {
		return 0
	}
	// A slow network delays a follower's cluster time, so some voter's clock must confirm the difference.
	now := min(max(cl.clusterTime(), v.lo), v.hi)
	ahead := max(s.wall-max(now, v.slowest), 0)
	behind := max(min(now, v.fastest)-s.wall-raft.Time(s.roundTrip), 0)
	return time.Duration(ahead - behind).Round(time.Millisecond)
}

// checkOwnClock logs when this node's wall clock becomes wrong, and when that ends.
func (cl *clocks) checkOwnClock() {
	if !cl.clock.readable() || !cl.pollClocks().quorum {
		return
	}
	warning := clockWarning(cl.skew(cl.cfg.Raft.ID))
	switch {
	case warning != "" && !cl.walls.warned:
		cl.log.Warn(warning)
	case warning == "" && cl.walls.warned:
		cl.log.Info("the system clock agrees with the cluster again")
	}
	cl.walls.warned = warning != ""
}

// clockWarning describes a skew above MaxClockSkew, and returns "" for a smaller one.
func clockWarning(skew time.Duration) string {
	if skew.Abs() <= MaxClockSkew {
		return ""
	}
	size, direction := skew.Abs().Round(100*time.Millisecond).String(), "ahead of"
	if days := skew.Abs().Hours() / 24; days >= 2 {
		size = fmt.Sprintf("%.0f days", days)
	}
	if skew < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the system clock is %s %s the cluster; check time synchronization (NTP) on this node", size, direction)
}
