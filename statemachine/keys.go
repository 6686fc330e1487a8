package statemachine

import (
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Operations on keys of any kind.
const (
	// OpWait and OpUnwait, 186 and 187, are in waiting.go.
	OpScanType Op = 248 // (after key, pattern, type): OpScan for keys of one type
	OpWhole    Op = 249 // (key): type, version, deadline in ms or 0, value: bytes, or all elements; if fields have TTLs, each field's expiry; or nil
)

func init() {
	register([]operation{
		{op: OpDel, name: "del", level: 1, class: classWrite, least: 1, most: unbounded, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoFree, traits: neverRefused | ignoresElements, run: (*Machine).del},
		{op: OpDelV, name: "delv", level: 1, class: classWrite, least: 1, most: 1, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: neverRefused, run: (*Machine).delVersion},
		{op: OpRename, name: "rename", level: 1, class: classWrite, flags: FlagNX, least: 2, most: 2,
			edits: noKeys, growth: addsNothing, undo: undoRename, run: (*Machine).rename},
		{op: OpCopy, name: "copy", level: 1, class: classWrite, flags: FlagReplace | FlagToDB, needs: copyNeeds, least: 2, most: 2,
			edits: noKeys, growth: adds(copyGrowth), undo: undoKey, run: (*Machine).copyKey},
		{op: OpFlush, name: "flushall", level: 1, class: classWrite, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoFree, traits: neverRefused, run: (*Machine).flush},
		{op: OpExists, name: "exists", level: 1, class: classRead, least: 1, most: unbounded,
			traits: neverRefused | ignoresElements, run: (*Machine).exists},
		{op: OpDBSize, name: "dbsize", level: 1, class: classRead,
			traits: neverRefused, run: (*Machine).dbSize},
		{op: OpEncoding, name: "object|encoding", level: 1, class: classRead, least: 1, most: 1, key: anyKey,
			traits: noTouch, run: (*Machine).encoding},
		{op: OpMemory, name: "memory|usage", level: 1, class: classRead, least: 1, most: 1, key: anyKey,
			traits: noTouch | noStats, run: (*Machine).memoryUsage},
		{op: OpWhole, name: "raft|value", level: collectionLevel, class: classRead, least: 1, most: 1, run: (*Machine).whole},
	})
}

func (m *Machine) del(c *Command, _ *item, dst []byte) []byte {
	n := int64(0)
	for _, key := range c.Args {
		if it := m.st.current(key); it != nil {
			m.st.saveDeleted(it)
			m.st.removeSaved(it, "del", ofAny)
			n++
		}
	}
	return appendInt(dst, n)
}

func (m *Machine) delVersion(c *Command, _ *item, dst []byte) []byte {
	return m.delIf(c, dst, func(it *item) bool { return m.st.version(it) == c.Seq })
}

// delIf removes a key that is there and meets the condition, and answers how many that were.
func (m *Machine) delIf(c *Command, dst []byte, condition func(*item) bool) []byte {
	it := m.st.current(c.Args[0])
	if it == nil || !condition(it) {
		return appendInt(dst, 0)
	}
	m.st.remove(it, "del", ofAny)
	return appendInt(dst, 1)
}

func (m *Machine) flush(c *Command, _ *item, dst []byte) []byte {
	if c.Num == FlushAll {
		m.st.eachDatabase(m.st.flush)
	} else {
		m.st.flush()
	}
	return appendOK(dst)
}

func (m *Machine) exists(c *Command, _ *item, dst []byte) []byte {
	n := int64(0)
	for _, key := range c.Args {
		if _, live := m.findCounted(key); live {
			n++
		}
	}
	return appendInt(dst, n)
}

func (m *Machine) dbSize(_ *Command, _ *item, dst []byte) []byte {
	return appendInt(dst, int64(m.st.size()))
}

// rename moves value and deadline to another key. With FlagNX it answers 1, or 0
// if that key is there, else OK.
func (m *Machine) rename(c *Command, _ *item, dst []byte) []byte {
	s, from, to := m.st, c.Args[0], c.Args[1]
	it := s.current(from)
	if it == nil {
		return appendError(dst, "ERR no such key")
	}
	nx := c.Flags&FlagNX != 0
	if string(from) == string(to) {
		if nx {
			return appendInt(dst, 0)
		}
		return appendOK(dst)
	}
	if dst, bad := m.tooLarge(to, 0, dst); bad {
		return dst
	}
	there := s.current(to)
	if there != nil && nx {
		return appendInt(dst, 0)
	}
	it.settle() // the other item is another version
	value, deadline := it.content(), it.deadline
	s.remove(it, "rename_from", ofAny)
	s.put(there, to, value, deadline, "rename_to", ofAny)
	if nx {
		return appendInt(dst, 1)
	}
	return appendOK(dst)
}

func copyNeeds(c *Command) uint32 {
	if c.Flags&FlagToDB != 0 {
		return DatabaseLevel
	}
	return 1
}

// copyKey copies value and deadline to another key, which must be missing unless FlagReplace is set.
func (m *Machine) copyKey(c *Command, _ *item, dst []byte) []byte {
	s, from, to := m.st, c.Args[0], c.Args[1]
	db := s.number
	if c.Flags&FlagToDB != 0 {
		if uint64(c.Num) >= MaxDatabases {
			return appendError(dst, errDBIndex)
		}
		db = DB(c.Num)
	}
	if db == s.number && string(from) == string(to) {
		return appendError(dst, errSameObject)
	}
	it := s.current(from)
	defer s.use(s.use(db))
	there := s.current(to)
	if it == nil || there != nil && c.Flags&FlagReplace == 0 {
		return appendInt(dst, 0)
	}
	if dst, bad := m.tooLarge(to, 0, dst); bad {
		return dst
	}
	it.settle() // the other item is another version
	// Both have the same bytes, which nobody changes. The room behind them stays
	// that of the first one: APPEND to the second moves it.
	s.put(there, to, it.content().Clone(), it.deadline, "copy_to", ofAny)
	return appendInt(dst, 1)
}

// whole answers a key with all that is of it.
func (m *Machine) whole(c *Command, _ *item, dst []byte) []byte {
	it, live := m.findCounted(c.Args[0])
	if !live {
		return appendNil(dst)
	}
	from := len(dst)
	expiries := m.st.fieldExpiries(it)
	dst = appendArray(dst, 4+min(1, len(expiries)))
	dst = appendBytes(dst, []byte(it.kind().String()))
	dst = appendInt(dst, int64(m.st.version(it)))
	dst = appendInt(dst, m.st.toWall(it.deadline))
	all := Command{Args: c.Args}
	switch it.kind() {
	case collection.KindString:
		return appendBytes(dst, it.value())
	case collection.KindHash:
		all.Op, all.Flags = OpHAll, FlagNames|FlagValues
	case collection.KindSet:
		all.Op = OpSMembers
	case collection.KindList:
		all.Op, all.Seq = OpLRange, math.MaxUint64 // -1
	case collection.KindZSet:
		return m.wholeZSet(it, dst)
	case collection.KindStream:
		all.Op = OpXInfoFull
	}
	at := len(dst)
	dst = m.dispatch(&all, dst)
	if ResultKind(dst[at]) == ResultError {
		return append(dst[:from], dst[at:]...)
	}
	if expiries != nil {
		dst = appendArray(dst, len(expiries))
		for _, at := range expiries {
			dst = appendInt(dst, at)
		}
	}
	return dst
}

func (m *Machine) encoding(_ *Command, it *item, dst []byte) []byte {
	switch {
	case it == nil:
		return appendNil(dst)
	case it.kind() != collection.KindString:
		return appendBytes(dst, it.kind().String()+" "+it.encoding())
	case it.paged():
		return appendBytes(dst, "raw")
	}
	return appendBytes(dst, encoding(it.value()))
}

// encoding is the name of what Redis keeps such a value as.
func encoding(value []byte) string {
	if _, ok := codec.ParseInteger(value); ok {
		return "int"
	}
	if len(value) <= 44 {
		return "embstr"
	}
	return "raw"
}

// encoding is the name of what Redis keeps such a collection as.
func (it *item) encoding() string {
	switch it.kind() {
	case collection.KindHash:
		if it.dict().Form() == collection.FormPacked {
			return "listpack"
		}
		return "hashtable"
	case collection.KindSet:
		if it.set().Ints() {
			return "intset"
		}
		return "hashtable"
	case collection.KindList:
		return "quicklist"
	case collection.KindZSet:
		if it.dict().Form() == collection.FormPacked {
			return "listpack"
		}
		return "skiplist"
	case collection.KindStream:
		return "stream"
	}
	return "unknown"
}

func (m *Machine) memoryUsage(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	return appendInt(dst, it.memory())
}

// What an element of a large collection takes beside its bytes, about, and one of a sorted set on top: see
// BenchmarkHash and its like. Lists have their elements behind each other.
const (
	placeBytes = 48
	rankBytes  = 28
)

// memory is about what the key takes, indexes included. The room behind the value doesn't count:
// it differs between nodes, and the answer may be kept in a session, which is state.
func (it *item) memory() int64 {
	const overhead = 64 + 48 + 24 // the item; its places in the map, and in the tree
	n := int64(len(it.key())) + it.size() + overhead
	if it.deadline != 0 {
		n += 24 // its place among the timers
	}
	switch l := it.content().Large.(type) {
	case *collection.Fields:
		n += int64(l.Count()) * placeBytes
	case *collection.Ranked:
		n += int64(l.Count()) * (placeBytes + rankBytes)
	}
	return n
}

// replace stores what a command made of other keys, or removes the key if that is nothing.
func (m *Machine) replace(key []byte, c collection.Content, event string, class byte, dst []byte) ([]byte, bool) {
	it := m.st.current(key)
	if c.Empty() {
		if it != nil {
			m.st.remove(it, "del", ofAny)
		}
		return dst, false
	}
	if dst, bad := m.elementTooLarge(it, key, nil, dst); bad {
		return dst, true
	}
	m.st.charge(c.Bytes())
	m.st.put(it, key, c, 0, event, class)
	return dst, false
}
