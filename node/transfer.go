package node

import "github.com/raftkv/raftkv/raft"

// transfer is a leadership transfer in progress.
type transfer struct {
	until uint64 // tick
	term  raft.Term
	done  func(error)
}

func (ms *members) onTransfer(ev Transfer) {
	to := ev.To
	if to == raft.None {
		to = ms.successor()
	}
	if err := ms.core.Transfer(to); err != nil {
		ev.Done(err)
		return
	}
	if to == ms.cfg.Raft.ID {
		ev.Done(nil)
		return
	}
	ms.health.yieldsTo = ms.tick + ms.ticks(yieldTime)
	ms.awaitTransfer(ev.Done)
}

// successor returns the healthy voter with the highest priority, or else the active voter with the longest log.
// It skips voters with a full disk, and takes one with low disk space only if there is no other.
func (ms *members) successor() raft.NodeID {
	s := ms.core.Status()
	if p := ms.preferred(s); p != nil {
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

// endTransfers completes the transfers that succeeded or timed out.
func (ms *members) endTransfers() {
	if len(ms.transfers) == 0 {
		return
	}
	kept := ms.transfers[:0]
	for _, t := range ms.transfers {
		switch {
		case !ms.leads() && ms.core.Status().Term == t.term:
			t.done(ErrTimeout) // it stepped down for lack of a quorum, and no node has campaigned since
		case !ms.leads():
			t.done(nil)
		case t.until <= ms.tick:
			t.done(ErrTimeout)
		default:
			kept = append(kept, t)
		}
	}
	ms.transfers = kept
}

// awaitTransfer calls done when the transfer that the core has just started ends.
func (ms *members) awaitTransfer(done func(error)) {
	// The core gives up after an election timeout, and the next leader needs time to win.
	ms.transfers = append(ms.transfers, transfer{until: ms.tick + ms.elections(2), term: ms.soft.Term, done: done})
}

// handOver transfers leadership for a shutdown, if this node leads and has a successor.
func (ms *members) handOver() {
	to := ms.successor()
	if !ms.leads() || to == raft.None {
		return
	}
	done := func(err error) {
		if err != nil {
			ms.log.Warn("leadership could not be handed over", "to", to.String(), "error", err)
			return
		}
		ms.log.Info("handed leadership over", "to", to.String())
	}
	if err := ms.core.Transfer(to); err != nil {
		done(err)
		return
	}
	ms.awaitTransfer(done)
}

// stop fails the open transfers.
func (ms *members) stop(err error) {
	for _, t := range ms.transfers {
		t.done(err)
	}
	ms.transfers = nil
}
