package node

import (
	"errors"
	"fmt"
	"math"

	"github.com/raftkv/raftkv/raft"
)

// transfer is leadership on its way to another node.
type transfer struct {
	until uint64 // tick
	term  raft.Term
	done  func(error)
}

func (r *Replica) onChangeMember(ev ChangeMember) {
	switch err := r.checkName(ev); {
	case err != nil:
		ev.Done(err)
		return
	case ev.DryRun:
		ev.Done(r.core.CheckChange(ev.ID, ev.Member))
		return
	case r.closing:
		ev.Done(ErrShutdown)
		return
	case r.gate.closed:
		r.gate.deferChange(ev)
		return
	}
	if ev.Moved {
		now, ok := r.core.Status().Config.Find(ev.ID)
		if !ok {
			ev.Done(&raft.ChangeError{ID: ev.ID, Reason: "not a member"})
			return
		}
		now.Peer, now.Client, now.HTTP = ev.Member.Peer, ev.Member.Client, ev.Member.HTTP
		ev.Member = &now
	}
	r.proposeChange(ev)
}

// checkName refuses a new member with the name of another. The core allows that for the replacement of a dead voter,
// which only automatic joining may start: it also finishes it.
func (r *Replica) checkName(ev ChangeMember) error {
	c := r.core.Status().Config
	if _, member := c.Find(ev.ID); member || ev.Member == nil || ev.Moved || !r.leads() {
		return nil
	}
	if voter, _ := holders(c, ev.Member.Name); voter != nil {
		return &raft.ChangeError{ID: ev.ID, Reason: fmt.Sprintf("the name %q is taken by node %v", voter.Name, voter.ID)}
	}
	return nil
}

// proposeChange appends a membership change to the log. The gate must be open.
func (r *Replica) proposeChange(ev ChangeMember) {
	id, err := r.core.ChangeMember(ev.ID, ev.Member)
	if err != nil {
		ev.Done(err)
		return
	}
	r.log.Info("membership change proposed", "member", ev.ID.String(), "index", uint64(id.Index), "removed", ev.Member == nil)
	if ev.Proposed != nil {
		ev.Proposed(id.Index)
	}
	r.changes++
	r.tickets.add(id, op{
		done: func(_ raft.Index, err error) {
			r.changes--
			if errors.Is(err, ErrShutdown) {
				err = ErrLostLead // it is proposed: "shutting down" would say that nothing happened
			}
			ev.Done(err)
		},
		deadline: r.tick + uint64(r.cfg.RequestTicks),
	})
}

func (r *Replica) onTransfer(ev Transfer) {
	to := ev.To
	if to == raft.None {
		to = r.successor()
	}
	if err := r.core.Transfer(to); err != nil {
		ev.Done(err)
		return
	}
	if to == r.cfg.Raft.ID {
		ev.Done(nil)
		return
	}
	r.health.yieldsTo = r.tick + r.ticks(yieldTime)
	r.transfers = append(r.transfers, transfer{until: r.transferEnd(), term: r.soft.Term, done: ev.Done})
}

// transferEnd is when a transfer that did not happen counts as failed: the core
// gives up after an election timeout, and the next leader needs a moment.
func (r *Replica) transferEnd() uint64 { return r.tick + 2*uint64(r.cfg.Raft.ElectionTicks) }

// successor is the healthy voter with the highest priority, or else the voter that is nearest to the end of the log, of those that
// answer and have room on their disks; one that has little is better than none.
func (r *Replica) successor() raft.NodeID {
	s := r.core.Status()
	if p := r.preferred(s); p != nil {
		return p.id
	}
	best, match, low := raft.None, raft.Index(0), true
	for _, f := range s.Followers {
		if !f.Active || f.Full || !s.Config.IsVoter(f.ID) {
			continue
		}
		if best == raft.None || low && !f.Low || low == f.Low && f.Match > match {
			best, match, low = f.ID, f.Match, f.Low
		}
	}
	return best
}

// endTransfers answers transfers that happened or whose time is over.
func (r *Replica) endTransfers() {
	if len(r.transfers) == 0 {
		return
	}
	kept := r.transfers[:0]
	for _, t := range r.transfers {
		switch {
		case !r.leads() && r.core.Status().Term == t.term:
			t.done(ErrTimeout) // it stepped down because a majority is out of reach, and nobody has stood since
		case !r.leads():
			t.done(nil)
		case t.until <= r.tick:
			t.done(ErrTimeout)
		default:
			kept = append(kept, t)
		}
	}
	r.transfers = kept
}

func (r *Replica) onTakeSnapshot(ev TakeSnapshot) {
	r.snap.wanted = append(r.snap.wanted, ev.Done)
	r.wanted()
}

// onShutdown begins to leave: leadership goes to another voter, nothing new is
// taken, and what is open is waited for.
func (r *Replica) onShutdown(ev Shutdown) {
	r.drained = ev.Done
	if r.closing {
		return
	}
	r.closing = true
	r.isReady.Store(false)
	if to := r.successor(); r.leads() && to != raft.None {
		if err := r.core.Transfer(to); err != nil {
			r.log.Warn("leadership could not be handed over", "to", to.String(), "error", err)
		} else {
			r.transfers = append(r.transfers, transfer{until: r.transferEnd(), term: r.soft.Term, done: func(err error) {
				if err != nil {
					r.log.Warn("leadership could not be handed over", "to", to.String(), "error", err)
					return
				}
				r.log.Info("handed leadership over", "to", to.String())
			}})
		}
	}
	r.markStalled() // what waits is refused
}

// finishShutdown tells when nothing is open any more.
func (r *Replica) finishShutdown() {
	if r.drained == nil || r.waiting+r.writes+r.reads+r.serve.open+r.changes+len(r.transfers) > 0 {
		return
	}
	done := r.drained
	r.drained = nil
	done()
}

// onStop ends everything that is open with what is known of it.
func (r *Replica) onStop(ev Stop) {
	err := ev.Err
	if err == nil {
		err = ErrShutdown
	}
	r.closing = true
	r.isReady.Store(false)
	r.tick = math.MaxUint64 // every deadline has come
	r.tickets.expire(r.tick, 0, func(o *op) { r.unknown(o, err) })
	for _, f := range r.takeForwards(func(*forward) bool { return true }) {
		r.abandonForward(f, err)
	}
	r.askAgain(func(*ask) bool { return true })
	r.endScripts(err)
	r.dropQuiet(err, func(*scriptDone) bool { return true })
	for _, g := range r.groups {
		r.refuseQuiet(g.scripts, err)
		g.scripts = nil
	}
	r.markStalled()
	r.pumpDirty() // closing: each is answered
	for _, t := range r.transfers {
		t.done(err)
	}
	for _, f := range append(r.snap.wanted, r.snap.saving...) {
		f(raft.SnapshotMeta{}, err)
	}
	r.transfers, r.snap.wanted, r.snap.saving = nil, nil, nil
	r.serve.send(r.d)
	r.deliver()
	// The applier answers the reads that it has, so it must have all of them.
	if !r.job.empty() {
		r.giveJob()
	}
}
