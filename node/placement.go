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
func (r *Replica) placeLeader(s raft.Status) {
	if !r.leads() || r.closing || s.Transfer != raft.None || r.changes > 0 {
		return
	}
	p := r.preferred(s)
	if p == nil || p.priority <= r.cfg.Priority || r.tick-max(p.healthySince, r.ledSince) < r.elections(steadyElections)<<p.strikes {
		return
	}
	if r.core.Transfer(p.id) != nil {
		return
	}
	p.strikes, p.healthySince = min(p.strikes+1, maxStrikes), r.tick
	name := p.name
	r.log.Info("transferring leadership to a node with a higher priority", "to", name, "priority", p.priority, "own", r.cfg.Priority)
	r.transfers = append(r.transfers, transfer{until: r.transferEnd(), term: r.soft.Term, done: func(err error) {
		if err != nil {
			r.log.Warn("a node with a higher priority did not take over; retrying later", "to", name, "error", err)
		}
	}})
}

// preferred returns the healthy voter with the highest priority above zero, or nil.
func (r *Replica) preferred(s raft.Status) (best *peer) {
	for _, f := range s.Followers {
		if !s.Config.IsVoter(f.ID) || !r.healthy(f.ID) || !f.Active || f.Low || f.Full {
			continue
		}
		if p := r.peer(f.ID); p.priority > 0 && (best == nil || p.priority > best.priority) {
			best = p
		}
	}
	return best
}

// noteLeadershipEnded updates the strikes of the member that has led since ledSince.
func (r *Replica) noteLeadershipEnded(leader raft.NodeID) {
	switch p := r.peer(leader); {
	case p == nil:
	case r.tick-r.ledSince >= r.ticks(longLeadership):
		p.strikes = 0
	default:
		p.strikes = min(p.strikes+1, maxStrikes)
	}
}
