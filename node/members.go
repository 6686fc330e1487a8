package node

import (
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/raft"
)

// members tracks the health of the other members, and runs membership changes, automatic joining and
// leadership transfers.
type members struct {
	*env
	clocks  *clocks
	tickets *tickets // a proposed change waits there for its entry

	peers     []peer
	health    health
	join      autoJoin
	transfers []transfer
	changes   int // membership changes that are proposed and not settled
}

// maintain does the periodic work. It is called every lookTicks.
func (ms *members) maintain(s raft.Status) {
	ms.trackPeers(s.Config)
	ms.reportHealth(s)
	ms.advanceJoins()
	ms.placeLeader(s)
}

// onLeaderChanged is called before ledSince moves on to the new leadership.
func (ms *members) onLeaderChanged(previous raft.NodeID) {
	ms.noteLeadershipEnded(previous)
	ms.join.roster.Empty, ms.join.status = nil, nil
}

// pending returns the number of membership changes and transfers in progress.
func (ms *members) pending() int { return ms.changes + len(ms.transfers) }

func (ms *members) onChangeMember(ev ChangeMember) {
	switch err := ms.checkName(ev); {
	case err != nil:
		ev.Done(err)
		return
	case ev.DryRun:
		ev.Done(ms.core.CheckChange(ev.ID, ev.Member))
		return
	case ms.closing:
		ev.Done(ErrShutdown)
		return
	case ms.gate.closed:
		ms.gate.deferChange(ev)
		return
	}
	if ev.Moved {
		now, ok := ms.core.Status().Config.Find(ev.ID)
		if !ok {
			ev.Done(&raft.ChangeError{ID: ev.ID, Reason: "not a member"})
			return
		}
		now.Peer, now.Client, now.HTTP = ev.Member.Peer, ev.Member.Client, ev.Member.HTTP
		ev.Member = &now
	}
	ms.proposeChange(ev)
}

// checkName refuses a new member with the name of another. The core allows that for the replacement of a dead voter,
// which only automatic joining may start: it also finishes it.
func (ms *members) checkName(ev ChangeMember) error {
	c := ms.core.Status().Config
	if _, member := c.Find(ev.ID); member || ev.Member == nil || ev.Moved || !ms.leads() {
		return nil
	}
	if voter, _ := holders(c, ev.Member.Name); voter != nil {
		return &raft.ChangeError{ID: ev.ID, Reason: fmt.Sprintf("the name %q is taken by node %v", voter.Name, voter.ID)}
	}
	return nil
}

// proposeChange appends a membership change to the log. The gate must be open.
func (ms *members) proposeChange(ev ChangeMember) {
	id, err := ms.core.ChangeMember(ev.ID, ev.Member)
	if err != nil {
		ev.Done(err)
		return
	}
	ms.log.Info("membership change proposed", "member", ev.ID.String(), "index", uint64(id.Index), "removed", ev.Member == nil)
	if ev.Proposed != nil {
		ev.Proposed(id.Index)
	}
	ms.changes++
	ms.tickets.add(id, op{
		done: func(_ raft.Index, err error) {
			ms.changes--
			if errors.Is(err, ErrShutdown) {
				err = ErrLostLead // ErrShutdown would mean "not applied", but the change is proposed
			}
			ev.Done(err)
		},
		deadline: ms.tick + uint64(ms.cfg.RequestTicks),
	})
}
