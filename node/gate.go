package node

import "github.com/raftkv/raftkv/raft"

// gate decides whether a leader may append to its log. It is closed while scripts wait or run, because nothing may
// come between a script and the state that it saw, and while the log clock is not ready.
// Writes of local clients then wait in their lanes. All other proposals wait here.
type gate struct {
	closed   bool
	deferred deferredProposals
}

// deferredProposals are retried when the gate opens.
type deferredProposals struct {
	forwards []*served
	changes  []ChangeMember
	own      bool // an entry of the leader itself was due
}

func (g *gate) close() { g.closed = true }

// open opens the gate and returns the proposals that waited.
func (g *gate) open() deferredProposals {
	waited := g.deferred
	*g = gate{}
	return waited
}

func (g *gate) deferForward(f *served) { g.deferred.forwards = append(g.deferred.forwards, f) }

func (g *gate) deferChange(ev ChangeMember) { g.deferred.changes = append(g.deferred.changes, ev) }

func (g *gate) deferOwn() { g.deferred.own = true }

// proposeOwn appends an entry that the leader proposes by itself, and reports whether it did. It calls command only
// if this node leads, is not shutting down and has its gate open. command returns nil if no entry is needed after all.
// Callers need not handle a refusal: they run periodically, and again when the gate opens.
func (e *env) proposeOwn(now raft.Time, command func() []byte) (raft.Index, bool) {
	if !e.leads() || e.closing {
		return 0, false
	}
	if e.gate.closed {
		e.gate.deferOwn()
		return 0, false
	}
	data := command()
	if data == nil {
		return 0, false
	}
	id, err := e.core.Propose(data, now)
	return id.Index, err == nil
}

// openGate opens the gate, unless the clock keeps it closed, and retries the proposals that waited.
func (r *Replica) openGate() {
	if r.clocks.closeGateUntilReady() {
		return
	}
	waited := r.gate.open()
	r.clocks.proposeOffset() // first, so that no write sees the wrong time
	r.cancelSilentWaits()
	for _, f := range waited.forwards {
		r.proposeForward(f)
	}
	for _, ev := range waited.changes {
		r.members.onChangeMember(ev)
	}
	if waited.own {
		r.proposeTime()
		r.verifier.propose()
		r.proposeLevel()
		r.members.advanceJoins()
	}
	r.markStalled()
}
