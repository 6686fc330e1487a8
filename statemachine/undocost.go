package statemachine

import (
	"math"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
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
	keys, before := len(s.journal.saved)+1, u.copied
	for _, ks := range s.databases {
		if ks.over != nil {
			keys += ks.tree.Len() // a deleted key costs an overlay little more than its command does
		}
	}
	switch {
	case c.Op == OpDel || c.Op == OpFlush:
		return true
	case c.Op == OpMSet || c.Op == OpMSetNX:
		keys += len(c.Args) / 2
	case c.Op == OpRename || c.Op == OpMove || c.Op == OpSwapDB:
		u.shared = nil // names refer to other values now
	case m.admission.start > s.memory.Capacity/16: // or else even a copy of everything is small
		for _, key := range c.editedKeys() {
			u.countCopies(s, c, key)
		}
	}
	left := s.scratchLimit(used+u.freed) - int64(keys)*undoKeyBytes
	u.planDeferral(s, c, u.copied > left, before)
	if s.deferred != nil {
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

// editedKeys returns the keys whose values a command changes in part.
func (c *Command) editedKeys() [][]byte {
	switch c.Op {
	case OpZPop, OpLMPop:
		return c.Args
	case OpSMove, OpListMove:
		return c.Args[:2]
	case OpXReadGroup:
		return c.Args[2 : len(c.Args)/2+1]
	case OpAppend, OpSetRange, OpSetBit, OpBitField, OpPFAdd, OpPFMerge,
		OpHSet, OpHDel, OpHIncrBy, OpHIncrByFloat, OpHExpire, OpHPersist, OpSAdd, OpSRem, OpSPop, OpZAdd, OpZRem, OpZRemRange,
		OpPush, OpPop, OpLSet, OpLInsert, OpLRem, OpLTrim, OpXAdd, OpXDel, OpXTrim, OpXAck, OpXClaim, OpXAutoClaim, OpXGroupLeave:
		return c.Args[:1]
	}
	return nil
}

// countCopies adds what a command may copy of one value. No part is copied twice.
func (u *undoCost) countCopies(s *state, c *Command, key []byte) {
	it := s.keys.get(key)
	if it == nil && s.over != nil {
		it = s.over.get(key)
	}
	if it.size() <= undoKeyBytes/2 {
		return
	}
	if it.content().Fields() != nil {
		if s.journal.open || s.inPlace != nil {
			if c.Op == OpSMove {
				u.copied += undoEditBytes
			}
			return
		}
		u.clonedFields = true
	}
	id, least := keyInDB{s.number, it.key()}, int64(0)
	shared, seen := u.shared[id]
	if !seen {
		shared, least = it.copyableBytes(), 1
	}
	copied := shared // the first change may split all of a string into pages
	if shared > undoNodeBytes && it.kind() != collection.KindString {
		copied = min(shared, max(c.scatteredChanges(it), least)*undoNodeBytes)
		if x, ok := it.content().Large.(*stream.Stream); ok && c.Op != OpXDel { // no other command copies inner chunks
			copied = min(copied, undoNodeBytes+int64(x.Rows())*pendingFootprint)
		}
	}
	if u.shared == nil {
		u.shared = make(map[keyInDB]int64)
	}
	u.shared[id] = shared - copied
	u.copied += copied
}

// copyableBytes returns how much of a value can be copied on write. Trees share their elements with their copies.
func (it *item) copyableBytes() int64 {
	switch it.content().Large.(type) {
	case *collection.Ranked:
		return it.elements() * (fieldFootprint + rankFootprint)
	case *collection.Fields:
		return it.elements() * fieldFootprint
	case *stream.Stream:
		return it.footprint()
	}
	return it.size()
}

// scatteredChanges returns at how many positions a command may change a collection, apart from the ends of a list or stream.
func (c *Command) scatteredChanges(it *item) int64 {
	var removed int64
	switch {
	case c.Op == OpPush, c.Op == OpPop, c.Op == OpLMPop, c.Op == OpListMove, c.Op == OpLTrim, c.Op == OpXAdd, c.Op == OpXTrim:
		return 0
	case c.Op == OpHSet, c.Op == OpZAdd:
		return int64(len(c.Args) / 2)
	case c.Op == OpLRem && it.kind() == collection.KindList && c.Num != 1 && c.Num != -1:
		return countEqual(it.list(), c.Args[1], c.Num)
	case it.kind() == collection.KindStream && (c.Op == OpXReadGroup || c.Op == OpXAutoClaim || c.Op == OpXGroupLeave):
		return c.changedDeliveries(it.stream())
	case c.Op == OpSPop, c.Op == OpZPop:
		removed = c.Num
	case c.Op == OpZRemRange && it.kind() == collection.KindZSet:
		z := it.zset()
		from, to, _ := c.zspan(&z, c.Args[1:])
		removed = int64(to - from)
	default:
		return int64(len(c.Args) - 1)
	}
	if removed >= it.elements() {
		return 0 // the key is deleted
	}
	return removed
}

// changedDeliveries bounds how many existing pending entries XREADGROUP, XAUTOCLAIM or XGROUP DELCONSUMER changes.
func (c *Command) changedDeliveries(x *stream.Stream) int64 {
	if c.Op == OpXAutoClaim {
		return int64(min(c.Seq, uint64(x.Rows())))
	}
	names, most := c.Args[1:], int64(math.MaxInt64)
	if c.Op == OpXReadGroup {
		if !slices.ContainsFunc(c.Args[len(c.Args)/2+1:], func(id []byte) bool { return string(id) != ">" }) {
			return 0
		}
		if names = c.Args; c.Num > 0 {
			most = c.Num
		}
	}
	g, ok := x.Group(names[0])
	if !ok {
		return 0
	}
	consumer, _ := x.Consumer(&g, names[1])
	return min(int64(consumer.Pending), most)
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
		switch c.Op {
		case OpDel, OpDelV, OpDelIfEq, OpFlush, OpExpire, OpHDel, OpSRem, OpZRem, OpZRemRange, OpLRem, OpLTrim, OpXDel, OpXTrim, OpXAck,
			OpXGroupLeave, OpXGroupDestroy, OpExists, OpDBSize, OpHLen, OpSCard, OpZCard, OpLLen, OpXLen:
		default:
			return n
		}
	}
	return n
}
