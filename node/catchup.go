package node

import "github.com/raftkv/raftkv/raft"

// catchUp decides whether this node is close enough to its leader to be ready.
//
// It works in rounds (thesis 4.2.1). A round starts with the leader's commit index as its goal. A node that is
// behind has caught up once it applies a whole round quickly. It stays caught up until it fetches a snapshot,
// loses its leader for long, or needs more than a request timeout to receive a round. The gap between the two
// limits keeps readiness from flapping under load. An applier that merely lags does not end readiness, because
// all nodes would leave a load balancer at the same time; one that stalls does, see Replica.applyStall.
type catchUp struct {
	commit     raft.Index // in the leader's last message
	validUntil uint64     // tick at which commit is too old to report a lag from

	goal     raft.Index // of the current round; 0: none is running
	began    uint64     // tick at which that round started
	caughtUp bool
}

// noteLeaderCommit records the commit index of a message that the core has just received. Only messages for this
// boot count: the leader may have queued others before this process started.
func (r *Replica) noteLeaderCommit(m *raft.Message) {
	if m.ToBoot == r.cfg.Raft.Boot && m.From == r.core.Leader() && m.Term == r.core.Term() {
		r.catchUp.commit, r.catchUp.validUntil = m.Commit, r.tick+uint64(r.cfg.Raft.ElectionTicks)
	}
}

// leaderCommit returns the highest index known to be committed, and whether a leader has confirmed it recently.
func (e *env) leaderCommit() (commit raft.Index, recent bool) {
	return max(e.core.Commit(), e.catchUp.commit), e.leads() || e.tick < e.catchUp.validUntil
}

// trackCatchUp advances the rounds and reports whether the node has caught up. inTouch is raft.Status.Ready.
func (r *Replica) trackCatchUp(inTouch bool) bool {
	c := &r.catchUp
	quick := 2 * uint64(r.cfg.Raft.ElectionTicks)
	if r.snapshots.installing() || !inTouch && r.tick-r.inTouch > quick {
		c.goal, c.caughtUp = 0, false
		return false
	}
	commit, recent := r.leaderCommit()
	if c.caughtUp {
		if r.core.Commit() >= c.goal {
			c.goal, c.began = commit, r.tick
		} else if r.tick-c.began > max(uint64(r.cfg.RequestTicks), 2*quick) {
			c.caughtUp = false
		}
		return c.caughtUp
	}
	// A new leader's commit index may be too low until it has committed an entry of its own term.
	current := max(r.handedTerm, r.snapshots.newest().Last.Term) == r.core.Term()
	if inTouch && recent && current && (c.goal == 0 || r.applied >= c.goal && r.tick-c.began > quick) {
		c.goal, c.began = commit, r.tick
	}
	c.caughtUp = c.goal > 0 && r.applied >= c.goal && r.tick-c.began <= quick
	return c.caughtUp
}
