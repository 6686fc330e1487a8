package node

import (
	"fmt"
	"slices"
	"time"
)

// This file handles an applier that is busy with one long read or entry while Raft goes on committing.

// applyStall returns how long the applier has been working on one job, or 0 if that is still normal.
// Once it exceeds the request timeout, the node serves nothing in time and is not ready.
func (r *Replica) applyStall() time.Duration {
	ticks := r.tick - r.appliedAt
	if r.jobs == 0 || r.closing || r.snapshots.restoring() || ticks <= uint64(max(r.cfg.RequestTicks, 4*r.cfg.Raft.ElectionTicks)) {
		return 0
	}
	return time.Duration(ticks) * r.cfg.Tick
}

func stallReason(s *Status) string {
	return fmt.Sprintf("one request has kept the state machine busy for %.0f s, after entry %d; committed writes wait for it", s.ApplyStallSeconds, s.AppliedIndex)
}

// findCommittedForwards sets forward.committed from the entries that wait for the applier. It searches
// only if a forward is about to time out.
func (r *Replica) findCommittedForwards() {
	if r.cfg.Tags == nil || !slices.ContainsFunc(r.fwd.sent, r.overdue) {
		return
	}
	for e := range r.core.Backlog() {
		if f, _ := r.forwardOf(e); f != nil {
			f.committed = e.Index
		}
	}
}

// overdue reports whether a forward has timed out. One with a committed write waits for the result.
func (r *Replica) overdue(f *forward) bool { return f.deadline <= r.tick && f.committed <= r.handed }
