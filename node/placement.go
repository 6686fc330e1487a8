package node

import (
	"time"

	"github.com/raftkv/raftkv/raft"
)

// Leader placement moves leadership to a voter with a higher Tuning.Priority. It uses the ordinary transfer, so
// safety does not depend on it. See docs/decisions/0018-leader-placement.md.
//
// A member earns a strike for each transfer to it and each short leadership, and loses them all by leading for
// long. Each strike doubles how long it must be healthy before it gets leadership again. All nodes count the
// leaderships, so the backoff survives a change of leader.
const (
	steadyElections = 5           // election timeouts that a member must be healthy for, without strikes
	maxStrikes      = 7           // about five minutes with the default timers
	longLeadership  = time.Minute // clears the strikes
	yieldTime       = time.Minute // a node that was asked to hand over does not claim leadership for this long
)

// placeLeader starts a transfer if a voter with a higher priority has been healthy for long enough.
func (ms *members) placeLeader(s raft.Status) {
	if !ms.leads() || ms.closing || s.Transfer != raft.None || ms.changes > 0 {
		return
	}
	p := ms.preferred(s)
	if p == nil || p.priority <= ms.cfg.Priority || ms.tick-max(p.healthySince, ms.ledSince) < ms.elections(steadyElections)<<p.strikes {
		return
	}
	if ms.core.Transfer(p.id) != nil {
		return
	}
	p.strikes, p.healthySince = min(p.strikes+1, maxStrikes), ms.tick
	name := p.name
	ms.log.Info("transferring leadership to a node with a higher priority", "to", name, "priority", p.priority, "own", ms.cfg.Priority)
	ms.awaitTransfer(func(err error) {
		if err != nil {
			ms.log.Warn("a node with a higher priority did not take over; retrying later", "to", name, "error", err)
		}
	})
}

// preferred returns the healthy voter with the highest priority above zero, or nil.
func (ms *members) preferred(s raft.Status) (best *peer) {
	for _, f := range s.Followers {
		if !s.Config.IsVoter(f.ID) || !ms.healthy(f.ID) || !f.Active || f.Low || f.Full {
			continue
		}
		if p := ms.peer(f.ID); p.priority > 0 && (best == nil || p.priority > best.priority) {
			best = p
		}
	}
	return best
}

// noteLeadershipEnded updates the strikes of the member that has led since ledSince.
func (ms *members) noteLeadershipEnded(leader raft.NodeID) {
	switch p := ms.peer(leader); {
	case p == nil:
	case ms.tick-ms.ledSince >= ms.ticks(longLeadership):
		p.strikes = 0
	default:
		p.strikes = min(p.strikes+1, maxStrikes)
	}
}
