package node

import "github.com/raftkv/raftkv/raft"

// A blocked command (BLPOP) waits in the replicated state, and takes elements even if its node has failed. The leader
// therefore cancels the waits of a node that has not answered for an election timeout, before it appends another
// write. A node that was only slow registers its clients again. See docs/decisions/0005-waiting.md.

// silence is a leader's record of the other nodes, removed ones included. A new term cancels all waits, so each
// leadership starts with an empty one.
type silence struct {
	nodes []origin
	due   bool // a silent node may have waits
}

// origin is a node that may forward blocking commands.
type origin struct {
	id      raft.NodeID
	heardAt uint64 // tick of its last reply to an append
	silent  bool
	mayWait bool // one of its commands was proposed since its waits were last cancelled
}

// of returns the record of a node, which starts as if the node was heard at tick.
func (s *silence) of(id raft.NodeID, tick uint64) *origin {
	for i := range s.nodes {
		if s.nodes[i].id == id {
			return &s.nodes[i]
		}
	}
	s.nodes = append(s.nodes, origin{id: id, heardAt: tick})
	return &s.nodes[len(s.nodes)-1]
}

// noteAlive records that a node receives this leader's entries. Vote requests do not show that: a node that cannot
// hear its leader keeps sending them.
func (r *Replica) noteAlive(id raft.NodeID) {
	if r.leads() {
		o := r.silence.of(id, r.tick)
		o.heardAt, o.silent = r.tick, false
	}
}

// noteServed records that a command of another node was proposed.
func (r *Replica) noteServed(id raft.NodeID) {
	o := r.silence.of(id, r.ledSince)
	o.mayWait = true
	r.checkSilence(o)
}

func (r *Replica) checkSilence(o *origin) {
	o.silent = r.tick-o.heardAt >= r.elections(1)
	r.silence.due = r.silence.due || o.silent && o.mayWait
}

// findSilentNodes is called at each tick of a leader.
func (r *Replica) findSilentNodes() {
	for i := range r.silence.nodes {
		r.checkSilence(&r.silence.nodes[i])
	}
	r.cancelSilentWaits()
}

// cancelSilentWaits proposes the cancellations that are due. It is also called before each write is proposed,
// because a busy log may have refused them earlier.
func (r *Replica) cancelSilentWaits() {
	s := &r.silence
	if !s.due || r.cfg.CancelWaits == nil {
		return
	}
	for i := range s.nodes {
		o := &s.nodes[i]
		if !o.silent || !o.mayWait {
			continue
		}
		// Below the command's cluster version no client can wait.
		if command := r.cfg.CancelWaits(o.id); r.cfg.Needs == nil || r.cfg.Needs(command) <= r.level.inForce {
			if _, ok := r.proposeOwn(r.clocks.now(), func() []byte { return command }); !ok {
				return
			}
		}
		o.mayWait = false
	}
	s.due = false
}
