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
func (ms *members) peer(id raft.NodeID) *peer {
	for i := range ms.peers {
		if ms.peers[i].id == id {
			return &ms.peers[i]
		}
	}
	return nil
}

// trackPeers keeps one record per member of c.
func (ms *members) trackPeers(c raft.Configuration) {
	ms.peers = slices.DeleteFunc(ms.peers, func(p peer) bool {
		_, ok := c.Find(p.id)
		return !ok
	})
	for _, m := range c.Members {
		if ms.peer(m.ID) == nil {
			ms.peers = append(ms.peers, peer{id: m.ID, name: m.Name, addedAt: ms.tick})
			ms.countJoin(m)
		}
	}
}

func (ms *members) noteHeard(id raft.NodeID) {
	if p := ms.peer(id); p != nil {
		p.heardAt = max(ms.tick, 1)
	}
}

// noteRoundTrip follows a faster sample at once and a slower one gradually: queueing only adds to a round trip.
func (ms *members) noteRoundTrip(id raft.NodeID, sample time.Duration) {
	switch p := ms.peer(id); {
	case p == nil:
	case p.roundTrip == 0 || sample < p.roundTrip:
		p.roundTrip = sample
	default:
		p.roundTrip += (sample - p.roundTrip) / 4
	}
}

// answers reports whether a member was heard within an election timeout.
func (ms *members) answers(id raft.NodeID) bool {
	p := ms.peer(id)
	return id == ms.cfg.Raft.ID || p != nil && p.heardAt > 0 && ms.tick-p.heardAt < ms.elections(1)
}

// healthy reports whether a member's latest report says that it keeps up with this leader.
func (ms *members) healthy(id raft.NodeID) bool {
	p := ms.peer(id)
	return p != nil && ms.tick < p.healthyUntil && ms.answers(id)
}

// reportHealth sends this node's report to the leader, if the leader has a use for it.
func (ms *members) reportHealth(s raft.Status) {
	h := &ms.health
	if ms.tick-h.began >= ms.elections(1) {
		// Readiness alone is not enough: a node applies committed entries before its own disk has them.
		h.keepsUp = h.goal > 0 && min(ms.applied, s.Stable) >= h.goal
		h.goal, h.began = 0, ms.tick
		if ms.isReady.Load() {
			h.goal, _ = ms.leaderCommit()
		}
	}
	if ms.cfg.HealthLevel == 0 || ms.level.inForce < ms.cfg.HealthLevel || ms.leads() || s.Leader == raft.None {
		return
	}
	if ms.cfg.Priority == 0 && s.Config.IsVoter(s.ID) {
		return
	}
	var good byte
	if h.keepsUp && ms.isReady.Load() && s.Fence == raft.FenceNone && !ms.space.Full {
		good = 1
	}
	priority := ms.cfg.Priority
	if ms.tick < h.yieldsTo || !ms.reachesQuorum(s.Config) {
		priority = 0
	}
	b := append(appendPacket(nil, packetHealth, ms.cfg.Raft.Boot), good)
	ms.sendControl(s.Leader, binary.AppendUvarint(b, uint64(priority)))
}

// reachesQuorum reports whether enough voters answer this node's clock requests for it to win an election.
func (ms *members) reachesQuorum(c raft.Configuration) bool {
	voters, reached := c.Voters(), 0
	for _, id := range voters {
		if _, ok := ms.clocks.sampleOf(id); ok || !ms.clocks.exchangesClocks() {
			reached++
		}
	}
	return reached > len(voters)/2
}

func (ms *members) onHealth(from raft.NodeID, d *packetReader) {
	good, priority := d.byte() == 1, int(min(d.uvarint(), math.MaxInt32))
	p := ms.peer(from)
	if d.err != nil || p == nil {
		return
	}
	if ms.tick >= p.healthyUntil || priority != p.priority {
		p.healthySince = ms.tick
	}
	p.priority, p.healthyUntil = priority, 0
	if good {
		p.healthyUntil = ms.tick + ms.elections(1) + 2*lookTicks
	}
}

// roundTrip returns the smoothed round-trip time to a member, or 0 if it does not answer.
func (ms *members) roundTrip(id raft.NodeID) time.Duration {
	if _, fresh := ms.clocks.sampleOf(id); fresh && ms.peer(id) != nil {
		return ms.peer(id).roundTrip
	}
	return 0
}
