package statemachine

import "github.com/raftkv/raftkv/statemachine/internal/store"

// An error that Redis would also return leaves the rest of a transaction running, as in Redis.
// A limit of ours is different: the application has no reason to expect it, and the next command
// may delete what the refused one should have copied. So a refusal rolls back the whole
// transaction, from a journal, and makes a View discard the whole script.

// heldChanges keeps the events of a transaction from the observer until the commit.
type heldChanges struct {
	observe func(Change) // the state's observer
	changes []Change
	bytes   int64 // that they keep in memory
	dropped bool  // for lack of memory; this can differ between nodes
	ready   int   // length of state.ready at the start
}

const (
	changeOverhead = 256 // the size of a Change in a list that grows
	keepChanges    = 64  // the capacity that stays for the next transaction
)

// drop frees the events. The transaction must then run again to report them.
func (h *heldChanges) drop() { h.changes, h.dropped = nil, true }

// begin starts a transaction. commit or rollback must follow.
func (s *state) begin() {
	s.Begin()
	s.held.ready, s.held.observe = len(s.ready), s.observe
	if s.observe != nil {
		s.observe = s.hold
	}
}

// hold buffers an event, up to a share of the capacity.
func (s *state) hold(c Change) {
	h := &s.held
	h.bytes += changeOverhead + c.RetainedBytes()
	if capacity := s.memory.Capacity; capacity > 0 && h.bytes > capacity/16 {
		h.drop()
	} else if !h.dropped {
		h.changes = append(h.changes, c)
	}
}

func (s *state) commit() {
	for _, c := range s.held.changes {
		s.held.observe(c)
	}
	s.Commit()
	s.releaseChanges()
}

func (s *state) rollback() {
	s.Rollback()
	s.ready = s.ready[:s.held.ready]
	s.releaseChanges()
}

// restart begins a transaction again that is known to succeed. Its events are no longer held.
func (s *state) restart() {
	s.Restart()
	s.ready, s.observe = s.ready[:s.held.ready], s.held.observe
}

func (s *state) releaseChanges() {
	changes := s.held.changes
	if len(changes) > keepChanges {
		changes = nil
	}
	clear(changes)
	s.observe, s.held = s.held.observe, heldChanges{changes: changes[:0]}
}

// save makes a rollback restore the present value of a variable.
func save[T any](s *state, at *T) { store.Save(&s.Store, at) }
