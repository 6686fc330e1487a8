package node

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// peer is this node's record of one member, for automatic joining and leader placement.
type peer struct {
	id      raft.NodeID
	name    string
	addedAt uint64 // tick at which this node learned of the member
	heardAt uint64 // tick of its last Raft message; 0: none

	roundTrip time.Duration // smoothed; 0: not measured

	// From its health reports, which go to the leader.
	priority     int
	healthySince uint64 // tick since which every report was good
	healthyUntil uint64 // tick at which the last good report expires

	strikes int // see placement.go
}

// health is the state behind this node's own reports. A learner, and a voter with a priority, tell the leader
// every lookTicks whether they keep up: the leader sees their logs, but not what they have applied.
type health struct {
	goal     raft.Index // the leader's commit index at tick began; 0 if the node was not ready then
	began    uint64
	keepsUp  bool   // the previous goal was on disk and applied within an election timeout
	yieldsTo uint64 // tick until which this node reports no priority
}

// peer returns the record of a member, or nil.
func (r *Replica) peer(id raft.NodeID) *peer {
	for i := range r.peers {
		if r.peers[i].id == id {
			return &r.peers[i]
		}
	}
	return nil
}

// trackPeers keeps one record per member of c.
func (r *Replica) trackPeers(c raft.Configuration) {
	r.peers = slices.DeleteFunc(r.peers, func(p peer) bool {
		_, ok := c.Find(p.id)
		return !ok
	})
	for _, m := range c.Members {
		if r.peer(m.ID) == nil {
			r.peers = append(r.peers, peer{id: m.ID, name: m.Name, addedAt: r.tick})
			r.countJoin(m)
		}
	}
}

func (r *Replica) noteHeard(id raft.NodeID) {
	if p := r.peer(id); p != nil {
		p.heardAt = max(r.tick, 1)
	}
}

// noteRoundTrip follows a faster sample at once and a slower one gradually: queueing only adds to a round trip.
func (r *Replica) noteRoundTrip(id raft.NodeID, sample time.Duration) {
	switch p := r.peer(id); {
	case p == nil:
	case p.roundTrip == 0 || sample < p.roundTrip:
		p.roundTrip = sample
	default:
		p.roundTrip += (sample - p.roundTrip) / 4
	}
}

// answers reports whether a member was heard within an election timeout.
func (r *Replica) answers(id raft.NodeID) bool {
	p := r.peer(id)
	return id == r.cfg.Raft.ID || p != nil && p.heardAt > 0 && r.tick-p.heardAt < r.elections(1)
}

// healthy reports whether a member's latest report says that it keeps up with this leader.
func (r *Replica) healthy(id raft.NodeID) bool {
	p := r.peer(id)
	return p != nil && r.tick < p.healthyUntil && r.answers(id)
}

// reportHealth sends this node's report to the leader, if the leader has a use for it.
func (r *Replica) reportHealth(s raft.Status) {
	h := &r.health
	if r.tick-h.began >= r.elections(1) {
		// Readiness alone is not enough: a node applies committed entries before its own disk has them.
		h.keepsUp = h.goal > 0 && min(r.applied, s.Stable) >= h.goal
		h.goal, h.began = 0, r.tick
		if r.isReady.Load() {
			h.goal, _ = r.leaderCommit()
		}
	}
	if r.cfg.HealthLevel == 0 || r.level.inForce < r.cfg.HealthLevel || r.leads() || s.Leader == raft.None {
		return
	}
	if r.cfg.Priority == 0 && s.Config.IsVoter(s.ID) {
		return
	}
	var good byte
	if h.keepsUp && r.isReady.Load() && s.Fence == raft.FenceNone && !r.space.Full {
		good = 1
	}
	priority := r.cfg.Priority
	if r.tick < h.yieldsTo || !r.reachesQuorum(s.Config) {
		priority = 0
	}
	b := append(appendPacket(nil, packetHealth, r.cfg.Raft.Boot), good)
	r.sendControl(s.Leader, binary.AppendUvarint(b, uint64(priority)))
}

// reachesQuorum reports whether enough voters answer this node's clock requests for it to win an election.
func (r *Replica) reachesQuorum(c raft.Configuration) bool {
	voters, reached := c.Voters(), 0
	for _, id := range voters {
		if _, ok := r.clockOf(id); ok || !r.exchangesClocks() {
			reached++
		}
	}
	return reached > len(voters)/2
}

func (r *Replica) onHealth(from raft.NodeID, d *packetReader) {
	good, priority := d.byte() == 1, int(min(d.uvarint(), math.MaxInt32))
	p := r.peer(from)
	if d.err != nil || p == nil {
		return
	}
	if r.tick >= p.healthyUntil || priority != p.priority {
		p.healthySince = r.tick
	}
	p.priority, p.healthyUntil = priority, 0
	if good {
		p.healthyUntil = r.tick + r.elections(1) + 2*lookTicks
	}
}
