package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// A transaction keeps the old state in its journal, and a script below its overlay. New data is counted
// by admission. This file bounds the rest: a record per changed key, and the parts of values that
// are copied on write. Like the footprint, the estimate depends only on logical content.
// Fields that change in place need no charge: their records are smaller than what admission counts
// for a new field, and than a removed field, which counts as held. Only SMOVE is neither.

// Estimates in bytes. They belong to MemoryLevel.
const (
	undoKeyBytes  = 256     // per changed key
	undoNodeBytes = 4 << 10 // copied to change one element of a large collection
	undoEditBytes = 40      // to record a field that changes in place
)

// undoRule is the undo column of a write: the memory that makes it revocable.
type undoRule struct {
	free     bool // the rollback needs less than the write frees, so it is never refused
	keyPairs bool // it writes a key per pair of arguments
	renames  bool // names refer to other values afterwards

	// positions returns at how many positions it may change an edited collection, apart from the ends of a list or stream.
	positions   func(*Command, *item) int64
	innerChunks bool      // it removes entries from the middle of a stream
	movesField  bool      // it adds a field that admission does not count
	deferral    *deferral // nil unless it can be deferred
}

// The rules of writes that edit no key.
var (
	undoKey      = &undoRule{}
	undoKeyPairs = &undoRule{keyPairs: true}
	undoRename   = &undoRule{renames: true}
	undoFree     = &undoRule{free: true}
)

// The rules of writes that edit keys.
var (
	undoArguments = undoAt(perArgument)
	undoPairs     = undoAt(func(c *Command, _ *item) int64 { return int64(len(c.Args) / 2) })
	undoEnds      = undoAt(func(*Command, *item) int64 { return 0 })
	undoPop       = undoAt(func(c *Command, it *item) int64 { return unlessAll(c.Num, it) })
	undoSMove     = &undoRule{positions: perArgument, movesField: true}
	undoLRem      = &undoRule{positions: removedEqual, deferral: &deferral{count: countLRem, elements: true}}
)

func undoAt(positions func(*Command, *item) int64) *undoRule { return &undoRule{positions: positions} }

// undoDeliveries returns the rule of a write that changes at most so many existing pending entries of a stream.
func undoDeliveries(changed func(*Command, *stream.Stream) int64) *undoRule {
	return undoAt(func(c *Command, it *item) int64 {
		if it.Kind() != collection.KindStream {
			return perArgument(c, it)
		}
		return changed(c, it.Stream())
	})
}

// undoCost is the memory that the running transaction or script needs in order to be revocable.
type undoCost struct {
	copied int64
	shared map[keyInDB]int64 // bytes of a changed value that are not copied yet
	size   int64             // of the state before the previous write
	freed  int64             // deleted, but still held

	deferring    bool // the running command is a deferred removal
	exceeded     bool // a command was refused
	clonedFields bool // copied includes a hash, set or sorted set
}

type keyInDB struct {
	db  DB
	key string
}

// admitUndo reports whether there is memory to make a write revocable. If not, the transaction or script is aborted.
func (m *Machine) admitUndo(c *Command) bool {
	s, u := m.st, &m.admission.undo
	if s.memory.Capacity == 0 {
		return true
	}
	used := s.used()
	u.freed, u.size = u.freed+max(u.size-used, 0), used
	keys, before := s.ChangedKeys()+1, u.copied
	switch o := c.Op.info(); {
	case o.undo.free:
		return true
	case o.undo.keyPairs:
		keys += len(c.Args) / 2
	case o.undo.renames:
		u.shared = nil
	case m.admission.start > s.memory.Capacity/16: // or else even a copy of everything is small
		for _, key := range o.edits(c) {
			u.countCopies(s, c, key)
		}
	}
	left := s.scratchLimit(used+u.freed) - int64(keys)*undoKeyBytes
	u.planDeferral(s, c, u.copied > left, before)
	if s.Deferring() {
		// Earlier removals may have used up the limit. No change events are buffered now, so their share is free.
		left += s.memory.Capacity / 16
	}
	if u.copied > left {
		m.refuseUndo()
		return false
	}
	return true
}

// refuseUndo aborts the transaction or script for lack of rollback memory, and returns the error.
func (m *Machine) refuseUndo() string {
	u := &m.admission.undo
	u.exceeded = true
	return m.refusal("ERR keeping the old values for a rollback needs more than the %d bytes that the memory budget leaves; change less at once", m.st.scratchLimit(u.size+u.freed))
}

// countCopies adds what a command may copy of one value. No part is copied twice.
func (u *undoCost) countCopies(s *state, c *Command, key []byte) {
	it, rule := s.Peek(key), c.Op.info().undo
	if it.Size() <= undoKeyBytes/2 {
		return
	}
	if it.Content().Fields() != nil {
		if !s.ClonesFields() {
			if rule.movesField {
				u.copied += undoEditBytes
			}
			return
		}
		u.clonedFields = true
	}
	id, least := keyInDB{s.selected(), it.Key()}, int64(0)
	shared, seen := u.shared[id]
	if !seen {
		shared, least = it.CopyableBytes(), 1
	}
	copied := shared // the first change may split all of a string into pages
	if shared > undoNodeBytes && it.Kind() != collection.KindString {
		copied = min(shared, max(rule.positions(c, it), least)*undoNodeBytes)
		if x, ok := it.Content().Large.(*stream.Stream); ok && !rule.innerChunks {
			copied = min(copied, undoNodeBytes+int64(x.Rows())*store.PendingFootprint)
		}
	}
	if u.shared == nil {
		u.shared = make(map[keyInDB]int64)
	}
	u.shared[id] = shared - copied
	u.copied += copied
}

func perArgument(c *Command, _ *item) int64 { return int64(len(c.Args) - 1) }

// unlessAll returns the positions of a removal: none if it deletes the key.
func unlessAll(removed int64, it *item) int64 {
	if removed >= it.Elements() {
		return 0
	}
	return removed
}

func removedEqual(c *Command, it *item) int64 {
	if it.Kind() != collection.KindList || c.Num == 1 || c.Num == -1 {
		return 1
	}
	return countEqual(it.List(), c.Args[1], c.Num)
}

func autoClaimed(c *Command, x *stream.Stream) int64 { return int64(min(c.Seq, uint64(x.Rows()))) }

func consumerPending(c *Command, x *stream.Stream) int64 { return pendingOf(x, c.Args[1], c.Args[2]) }

// reread bounds how many pending entries an XREADGROUP delivers again.
func reread(c *Command, x *stream.Stream) int64 {
	if !slices.ContainsFunc(c.Args[len(c.Args)/2+1:], func(id []byte) bool { return string(id) != ">" }) {
		return 0
	}
	n := pendingOf(x, c.Args[0], c.Args[1])
	if c.Num > 0 {
		return min(n, c.Num)
	}
	return n
}

func pendingOf(x *stream.Stream, group, name []byte) int64 {
	g, ok := x.Group(group)
	if !ok {
		return 0
	}
	consumer, _ := x.Consumer(&g, name)
	return int64(consumer.Pending)
}

// countEqual returns how many elements LREM with this count removes.
func countEqual(l collection.List, element []byte, count int64) (n int64) {
	seq := l.Ascend(0)
	if count < 0 {
		seq, count = l.Descend(l.Len()-1), -count
	}
	for _, e := range seq {
		if e == string(element) {
			if n++; n == count {
				break
			}
		}
	}
	return n
}

// revocable returns how many of a transaction's commands need the journal. The others, at its end,
// only remove data and have small replies, so no limit refuses them.
func (m *Machine) revocable(commands [][]byte) int {
	n := len(commands)
	for c := &m.nested; n > 0 && c.Decode(commands[n-1]) == nil && m.since(c) <= m.st.level; n-- {
		if !c.Op.info().has(neverRefused) {
			return n
		}
	}
	return n
}
