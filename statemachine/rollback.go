package statemachine

import (
	"fmt"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// An error that Redis would also return leaves the rest of a transaction running, as in Redis.
// A limit of ours is different: the application has no reason to expect it, and the next command
// may delete what the refused one should have copied. So a refusal rolls back the whole
// transaction, from a journal, and makes a View discard the whole script.

// refuse appends the error of a limit that Redis does not have, and aborts the enclosing transaction
// or script. The command itself must not have changed anything.
func (m *Machine) refuse(dst []byte, format string, args ...any) []byte {
	return appendError(dst, m.refusal(format, args...))
}

// refusal is refuse for a caller that returns the text.
func (m *Machine) refusal(format string, args ...any) string {
	m.refused = fmt.Sprintf(format, args...)
	return m.refused
}

// journal records how to undo the running transaction.
type journal struct {
	open    bool
	certain bool // the transaction is known to succeed, so no item is saved
	steps   []undoStep
	saved   map[*item]struct{} // items that have a step
	deleted collection.Log[deletedItem]
	ready   int // length of state.ready at the start

	observe     func(Change) // the state's observer, which sees changes only at the commit
	changes     []Change
	changeBytes int64 // that they keep in memory
	dropped     bool  // for lack of memory; this can differ between nodes
}

// undoStep restores one item, or calls undo.
type undoStep struct {
	undo func()

	in       *keyspace
	it       *item
	content  collection.Content
	edits    *collection.Edits // of content, unless that is a clone
	version  uint64            // 0: the key was missing
	deadline int64
	lent     bool
}

// deletedItem restores an item that the transaction deleted without any other change. It takes
// less than half of the smallest key's footprint and is not charged, so that DEL is never refused.
type deletedItem struct {
	in               *keyspace
	it               *item
	data             *byte
	valueLen, keyLen uint32
	deadline         int64
}

// keepSteps is the capacity that a journal keeps for the next transaction.
const keepSteps = 64

// begin opens the journal. commit or rollback must follow.
func (s *state) begin() {
	j := &s.journal
	j.open, j.ready, j.observe = true, len(s.ready), s.observe
	if j.saved == nil {
		j.saved = make(map[*item]struct{})
	}
}

// changeOverhead is the size of a Change in a list that grows.
const changeOverhead = 256

// bufferChanges holds changes back from the observer until the commit, up to a share of the capacity.
func (s *state) bufferChanges() {
	if s.observe == nil {
		return
	}
	s.observe = func(c Change) {
		j := &s.journal
		j.changeBytes += changeOverhead + c.RetainedBytes()
		if capacity := s.memory.Capacity; capacity > 0 && j.changeBytes > capacity/16 {
			j.dropChanges()
		} else if !j.dropped {
			j.changes = append(j.changes, c)
		}
	}
}

// dropChanges frees the buffered changes. The transaction must then run again to report them.
func (j *journal) dropChanges() { j.changes, j.dropped = nil, true }

// needs reports whether an item must be saved before it changes.
func (j *journal) needs(it *item) bool {
	if !j.open || j.certain {
		return false
	}
	_, saved := j.saved[it]
	return !saved
}

// saveItem records an item before the transaction first changes it. A new item has version 0.
func (s *state) saveItem(it *item) {
	j := &s.journal
	if !j.needs(it) {
		return
	}
	step := undoStep{in: s.keyspace, it: it, content: it.content(), version: it.version, deadline: it.deadline, lent: it.keyLen&valueLent != 0}
	if step.edits = step.content.Record(); step.edits == nil {
		step.content = step.content.Clone()
	}
	j.saved[it] = struct{}{}
	j.steps = append(j.steps, step)
}

// saveDeleted is saveItem for an item whose value no command will use again.
func (s *state) saveDeleted(it *item) {
	if j := &s.journal; j.needs(it) {
		j.deleted.Add(deletedItem{s.keyspace, it, it.data, it.valueLen, it.keyLen, it.deadline})
	}
}

// onUndo registers how to undo a change to state other than an item.
func (s *state) onUndo(undo func()) {
	if j := &s.journal; j.open {
		j.steps = append(j.steps, undoStep{undo: undo})
	}
}

// save makes a rollback restore the present value of a variable.
func save[T any](s *state, at *T) {
	if s.journal.open {
		old := *at
		s.onUndo(func() { *at = old })
	}
}

func (s *state) commit() {
	for _, c := range s.journal.changes {
		s.journal.observe(c)
	}
	for i := range s.journal.steps {
		if edits := s.journal.steps[i].edits; edits != nil {
			edits.Keep()
		}
	}
	s.closeJournal()
}

func (s *state) rollback() {
	selected := s.number
	for _, step := range slices.Backward(s.journal.steps) {
		if step.undo != nil {
			step.undo()
		} else {
			step.in.revert(&step)
		}
	}
	// RENAME moves a collection between items, so it may change only when its own item holds it again.
	for _, step := range s.journal.steps {
		if step.edits != nil {
			step.in.revertFields(step.it, step.edits)
		}
	}
	for d := range s.journal.deleted.Backward() {
		d.it.data, d.it.valueLen, d.it.keyLen = d.data, d.valueLen, d.keyLen
		d.in.reinsert(d.it, d.deadline)
	}
	s.use(selected) // undoing a SWAPDB renumbers the selected keyspace
	s.ready = s.ready[:s.journal.ready]
	s.closeJournal()
}

func (s *state) closeJournal() {
	j := &s.journal
	s.observe = j.observe
	if max(len(j.steps), len(j.changes)) > keepSteps {
		*j = journal{}
		return
	}
	clear(j.steps)
	clear(j.saved)
	clear(j.changes)
	*j = journal{steps: j.steps[:0], saved: j.saved, changes: j.changes[:0]}
}
