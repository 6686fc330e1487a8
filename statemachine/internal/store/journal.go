package store

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// journal records how to undo the running transaction, or an overlay's changes in place.
type journal struct {
	open    bool // of a transaction
	certain bool // it is known to succeed, so no item is saved
	inPlace bool // see BeginInPlace
	steps   []undoStep
	saved   map[*Item]struct{} // items that have a step
	deleted collection.Log[deletedItem]
}

// Begin starts a transaction. Commit or Rollback must follow.
func (s *Store) Begin() {
	j := &s.journal
	j.open = true
	if j.saved == nil {
		j.saved = make(map[*Item]struct{})
	}
}

// Restart rolls back a transaction that succeeded, and begins it again without saving any key. Commit must follow.
func (s *Store) Restart() {
	s.Rollback()
	s.Begin()
	s.journal.certain = true
}

// Commit keeps the changes since Begin.
func (s *Store) Commit() {
	for i := range s.journal.steps {
		if edits := s.journal.steps[i].edits; edits != nil {
			edits.Keep()
		}
	}
	s.closeJournal()
}

// Rollback undoes the changes since Begin, or those to the store below since BeginInPlace. It reports no events.
func (s *Store) Rollback() {
	number := s.number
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
	s.Use(number) // undoing a SWAPDB renumbers the selected keyspace
	s.closeJournal()
}

func (s *Store) closeJournal() {
	j := &s.journal
	s.deferred = nil
	if len(j.steps) > keepSteps {
		*j = journal{}
		return
	}
	clear(j.steps)
	clear(j.saved)
	*j = journal{steps: j.steps[:0], saved: j.saved}
}

// InTransaction reports whether Begin is in effect.
func (s *Store) InTransaction() bool { return s.journal.open }

// Revocable reports whether changes can still be undone: in a transaction or an overlay.
func (s *Store) Revocable() bool { return s.journal.open || s.below != nil }

// ClonesFields reports whether making a change to a large hash, set or sorted set revocable copies parts of it.
func (s *Store) ClonesFields() bool { return !s.journal.open && !s.journal.inPlace }

// ChangedKeys returns for how many keys the transaction or overlay holds a record. Deleted keys do not count:
// they cost little more than their commands do.
func (s *Store) ChangedKeys() int {
	n := len(s.journal.saved)
	if s.below != nil {
		for _, ks := range s.databases {
			n += ks.tree.Len()
		}
	}
	return n
}

// undoStep restores one item, or calls undo.
type undoStep struct {
	undo func()

	in       *Keyspace
	it       *Item
	content  collection.Content
	edits    *collection.Edits // of content, unless that is a clone
	version  uint64            // 0: the key was missing
	deadline int64
}

// deletedItem restores an item that the transaction deleted without any other change. It takes
// less than half of the smallest key's footprint and is not charged, so that DEL is never refused.
type deletedItem struct {
	in               *Keyspace
	it               *Item
	data             *byte
	valueLen, keyLen uint32
	deadline         int64
}

// keepSteps is the capacity that a journal keeps for the next transaction.
const keepSteps = 64

// needs reports whether an item must be saved before it changes.
func (j *journal) needs(it *Item) bool {
	if !j.open || j.certain {
		return false
	}
	_, saved := j.saved[it]
	return !saved
}

// saveItem records an item before the transaction first changes it. A new item has version 0.
func (s *Store) saveItem(it *Item) {
	j := &s.journal
	if !j.needs(it) {
		return
	}
	step := undoStep{in: s.selected, it: it, content: it.Content(), version: it.version, deadline: it.deadline}
	if step.edits = step.content.Record(); step.edits == nil {
		step.content = step.content.Clone()
	}
	j.saved[it] = struct{}{}
	j.steps = append(j.steps, step)
}

// saveDeleted is saveItem for an item whose value no command will use again.
func (s *Store) saveDeleted(it *Item) {
	if j := &s.journal; j.needs(it) {
		j.deleted.Add(deletedItem{s.selected, it, it.data, it.valueLen, it.keyLen, it.deadline})
	}
}

// OnUndo registers how to undo a change to state other than an item.
func (s *Store) OnUndo(undo func()) {
	if j := &s.journal; j.open {
		j.steps = append(j.steps, undoStep{undo: undo})
	}
}

// Save makes the rollback of a transaction restore the present value of a variable.
func Save[T any](s *Store, at *T) {
	if s.journal.open {
		old := *at
		s.OnUndo(func() { *at = old })
	}
}
