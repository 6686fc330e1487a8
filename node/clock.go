package node

import (
	"time"

	"github.com/raftkv/raftkv/raft"
)

// clocks keeps log time on this node, exchanges clock readings with the other members, and lets a leader keep
// cluster time in agreement with the wall clocks of a majority.
type clocks struct {
	*env
	clock logClock
	walls wallClocks
}

func newClocks(e *env) clocks {
	cl := clocks{env: e, clock: logClock{maxStep: e.cfg.Tick * time.Duration(e.cfg.Raft.ElectionTicks)}}
	if cl.exchangesClocks() {
		cl.walls.level = e.cfg.Needs(e.cfg.ClockOffset(0))
	}
	return cl
}

// now returns log time.
func (cl *clocks) now() raft.Time { return cl.clock.now }

// readable reports whether now is up to date.
func (cl *clocks) readable() bool { return cl.clock.readable() }

// logClock is the source of log time, which measures TTLs. Every node runs one; the leader stamps entries with it.
// See docs/decisions/0012-clocks.md.
//
// Invariant: now - base is at most the real time since the newest entry was stamped. Log time can therefore
// lose time but never gain it, whichever node leads next. Only slewing and clocks.startClock add to it.
type logClock struct {
	now  raft.Time
	base raft.Time // time of the newest entry of this node's log
	// running means that now includes the time before this process started.
	running bool
	started clockStart

	mono    time.Duration // monotonic time at which now was valid
	epoch   raft.Time     // wall clock minus monotonic time, as of the last tick
	ticked  bool          // mono and epoch are set
	precise bool          // ticks have Tick.At, so turns of the loop advance the clock too

	// A monotonic step above maxStep is either a paused process or a faulty clock. It is kept
	// in gap until the next tick, and counts only as far as the wall clock moved too.
	maxStep time.Duration
	gap     time.Duration
	gapEnd  time.Duration // monotonic time
}

// clockStart records when a leader added the downtime to its clock.
type clockStart struct {
	at   raft.Time
	last raft.Index // later entries include the downtime
	tick uint64
}

// slewDivisor limits the correction of a running clock to 0.1 %: a lock of 30 s ends at most 30 ms early.
const slewDivisor = 1000

// maxClock bounds clock readings (the year 2116), so that their sums and differences cannot overflow.
const maxClock = raft.Time(1<<62 - 1)

// turn advances the clock at the start of a turn, so that no request is stamped with the time of an earlier one.
func (c *logClock) turn(mono time.Duration) {
	if c.precise {
		c.advance(mono)
	}
}

func (c *logClock) advance(mono time.Duration) {
	step := max(mono-c.mono, 0)
	c.mono += step
	if step > c.maxStep {
		c.gap, c.gapEnd = c.gap+step, mono
		return
	}
	c.now += raft.Time(step)
}

// tick reads the wall clock and resolves a gap.
func (c *logClock) tick(t Tick) {
	at := t.At
	if c.precise = at != 0; !c.precise {
		at = c.mono + max(t.Elapsed, 0)
	}
	if !c.ticked {
		c.ticked, c.mono = true, at
	}
	c.advance(at)
	epoch := t.Wall - raft.Time(at)
	if c.gap > 0 && at >= c.gapEnd {
		unconfirmed := max(c.epoch-epoch, 0)
		c.set(c.now + max(raft.Time(c.gap)-unconfirmed, 0))
	}
	c.epoch = epoch
}

// set moves the clock to a time that accounts for everything up to this turn.
func (c *logClock) set(now raft.Time) { c.now, c.gap = now, 0 }

// readable reports whether now and wall are up to date.
func (c *logClock) readable() bool { return c.ticked && c.gap == 0 }

// wall returns this node's wall clock.
func (c *logClock) wall() raft.Time { return min(max(c.epoch+raft.Time(c.mono), 0), maxClock) }

// slew corrects as much of an error as the elapsed time allows.
func (c *logClock) slew(behind, elapsed time.Duration) {
	limit := min(max(elapsed, 0), c.maxStep) / slewDivisor
	c.now += raft.Time(min(max(behind, -limit), limit))
}

// followLog restores the invariant after the log has changed. A follower restarts from the time of
// the newest entry, which also forgets the times of truncated entries.
func (cl *clocks) followLog() {
	c, last := &cl.clock, cl.core.LastTime()
	if last == c.base {
		return
	}
	c.base = last
	if cl.core.Role() == raft.Leader {
		last = max(last, c.now)
	}
	c.set(last)
}

// beginTurn advances log time to a monotonic time.
func (cl *clocks) beginTurn(mono time.Duration) {
	cl.clock.turn(mono)
	cl.closeGateUntilReady()
}

// onElected prepares the clocks for a new leadership.
func (cl *clocks) onElected() {
	cl.walls.proposed, cl.walls.wrongFor = 0, 0
	cl.clock.running = cl.clock.running && cl.exchangesClocks()
	cl.closeGateUntilReady()
}

// ready reports whether the leader may stamp entries. It starts the clock if that is possible now.
func (cl *clocks) ready() bool {
	return cl.clock.readable() && (cl.clock.running || cl.startClock())
}

// closeGateUntilReady closes a leader's gate if its clock is not ready, and reports that. Replica.lookAtScripts opens it again.
func (cl *clocks) closeGateUntilReady() bool {
	wait := cl.leads() && !(cl.clock.readable() && cl.clock.running)
	if wait {
		cl.gate.close()
	}
	return wait
}

// showsExpired reports whether a read at this leader could see keys that expired during a downtime. Reads wait
// for the entry that expires them, but only for half their timeout: with full disks it may never commit.
func (cl *clocks) showsExpired() bool {
	switch s := cl.clock.started; {
	case !cl.exchangesClocks():
		return false
	case !cl.clock.running:
		return cl.hasDeadline || cl.applied < cl.level.known
	default:
		return cl.applied <= s.last && cl.hasDeadline && cl.deadline <= s.at && cl.tick-s.tick < uint64(cl.cfg.RequestTicks/2)
	}
}

// startClock adds the downtime to the clock of a leader that found no running clock to continue. This is the only
// place where wall clocks make log time jump. It reports false while it waits for the offset or for other voters.
func (cl *clocks) startClock() bool {
	c := &cl.clock
	if cl.exchangesClocks() && cl.applied < cl.level.known {
		return false
	}
	v := cl.pollClocks()
	patient := cl.tick-cl.ledSince < uint64(cl.cfg.Raft.ElectionTicks)
	switch {
	case !v.quorum && v.outdated == 0:
		return false
	case patient && (v.awaited > 0 || v.missing > 0 && time.Duration(v.hi-v.lo) > MaxClockSkew):
		return false
	}
	cl.followLog()
	c.set(max(c.now, min(v.lo-raft.Time(cl.walls.offset), v.running)))
	c.running, c.started = true, clockStart{c.now, cl.core.Last().Index, cl.tick}
	cl.metrics.ClockStarts.Add(1)
	cl.walls.wrongFor = offsetDelay // no client has seen the wrong time yet: correct it before the first write
	cl.askClocks()
	return true
}
