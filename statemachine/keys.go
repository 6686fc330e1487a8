package statemachine

import (
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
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
			edits: noKeys, growth: addsNothing, undo: undoFree, traits: neverRefused | ignoresElements, run: (*executor).del},
		{op: OpDelV, name: "delv", level: 1, class: classWrite, least: 1, most: 1, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: neverRefused, run: (*executor).delVersion},
		{op: OpRename, name: "rename", level: 1, class: classWrite, flags: FlagNX, least: 2, most: 2,
			edits: noKeys, growth: addsLittle, undo: undoRename, run: (*executor).rename},
		{op: OpCopy, name: "copy", level: 1, class: classWrite, flags: FlagReplace | FlagToDB, needs: copyNeeds, least: 2, most: 2,
			edits: noKeys, growth: adds(copyGrowth), undo: undoKey, run: (*executor).copyKey},
		{op: OpFlush, name: "flushall", level: 1, class: classWrite, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoFree, traits: neverRefused, run: (*executor).flush},
		{op: OpExists, name: "exists", level: 1, class: classRead, least: 1, most: unbounded,
			traits: neverRefused | ignoresElements, run: (*executor).exists},
		{op: OpDBSize, name: "dbsize", level: 1, class: classRead,
			traits: neverRefused, run: (*executor).dbSize},
		{op: OpEncoding, name: "object|encoding", level: 1, class: classRead, least: 1, most: 1, key: anyKey,
			traits: noTouch, run: (*executor).encoding},
		{op: OpMemory, name: "memory|usage", level: 1, class: classRead, least: 1, most: 1, key: anyKey,
			traits: noTouch | noStats, run: (*executor).memoryUsage},
		{op: OpWhole, name: "raft|value", level: collectionLevel, class: classRead, least: 1, most: 1, control: (*Machine).whole},
	})
}

func (ex *executor) del(c *Command, _ *item, dst []byte) []byte {
	n := int64(0)
	for _, key := range c.Args {
		if it := ex.st.FindForWrite(key); it != nil {
			ex.st.Delete(it)
			n++
		}
	}
	return appendInt(dst, n)
}

func (ex *executor) delVersion(c *Command, _ *item, dst []byte) []byte {
	return ex.delIf(c, dst, func(it *item) bool { return ex.st.VersionOf(it) == c.Seq })
}

// delIf removes a key that is there and meets the condition, and answers how many that were.
func (ex *executor) delIf(c *Command, dst []byte, condition func(*item) bool) []byte {
	it := ex.st.FindForWrite(c.Args[0])
	if it == nil || !condition(it) {
		return appendInt(dst, 0)
	}
	ex.st.Remove(it, "del", store.OfAny)
	return appendInt(dst, 1)
}

func (ex *executor) flush(c *Command, _ *item, dst []byte) []byte {
	if c.Num == FlushAll {
		ex.st.EachDatabase(ex.st.Flush)
	} else {
		ex.st.Flush()
	}
	return appendOK(dst)
}

func (ex *executor) exists(c *Command, _ *item, dst []byte) []byte {
	n := int64(0)
	for _, key := range c.Args {
		if _, live := ex.findCounted(key); live {
			n++
		}
	}
	return appendInt(dst, n)
}

func (ex *executor) dbSize(_ *Command, _ *item, dst []byte) []byte {
	return appendInt(dst, int64(ex.st.Count()))
}

// rename moves value and deadline to another key. With FlagNX it answers 1, or 0
// if that key is there, else OK.
func (ex *executor) rename(c *Command, _ *item, dst []byte) []byte {
	s, from, to := ex.st, c.Args[0], c.Args[1]
	it := s.FindForWrite(from)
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
	if dst, bad := ex.tooLarge(to, 0, dst); bad {
		return dst
	}
	there := s.FindForWrite(to)
	if there != nil && nx {
		return appendInt(dst, 0)
	}
	if !ex.charge(int64(len(to)-len(from)) - ex.freedBy(there)) {
		return appendError(dst, OutOfMemory)
	}
	value, deadline := it.Content(), it.Deadline()
	s.Remove(it, "rename_from", store.OfAny)
	s.Put(there, to, value, deadline, "rename_to", store.OfAny)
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
func (ex *executor) copyKey(c *Command, _ *item, dst []byte) []byte {
	s, from, to := ex.st, c.Args[0], c.Args[1]
	db := s.selected()
	if c.Flags&FlagToDB != 0 {
		if uint64(c.Num) >= MaxDatabases {
			return appendError(dst, errDBIndex)
		}
		db = DB(c.Num)
	}
	if db == s.selected() && string(from) == string(to) {
		return appendError(dst, errSameObject)
	}
	it := s.FindForWrite(from)
	defer s.use(s.use(db))
	there := s.FindForWrite(to)
	if it == nil || there != nil && c.Flags&FlagReplace == 0 {
		return appendInt(dst, 0)
	}
	if dst, bad := ex.tooLarge(to, 0, dst); bad {
		return dst
	}
	// Both have the same bytes, which nobody changes. The room behind them stays
	// that of the first one: APPEND to the second moves it.
	s.Put(there, to, it.Content().Clone(), it.Deadline(), "copy_to", store.OfAny)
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
	dst = appendBytes(dst, []byte(it.Kind().String()))
	dst = appendInt(dst, int64(m.st.VersionOf(it)))
	dst = appendInt(dst, m.st.toWall(it.Deadline()))
	all := Command{Args: c.Args}
	switch it.Kind() {
	case collection.KindString:
		return appendBytes(dst, it.Value())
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

func (ex *executor) encoding(_ *Command, it *item, dst []byte) []byte {
	switch {
	case it == nil:
		return appendNil(dst)
	case ex.st.level >= redis74Level && fitsListpack(it):
		return appendBytes(dst, it.Kind().String()+" listpack")
	case it.Kind() != collection.KindString:
		return appendBytes(dst, it.Kind().String()+" "+collectionEncoding(it))
	case it.Paged():
		return appendBytes(dst, "raw")
	}
	return appendBytes(dst, encoding(it.Value()))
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

// fitsListpack reports whether a list or a set is within Redis 7.4's default limits for a listpack.
func fitsListpack(it *item) bool {
	const listBytes, members, memberBytes = 8 << 10, 128, 64
	if it.Kind() == collection.KindList {
		return it.Size() <= listBytes
	}
	fits := it.Kind() == collection.KindSet && !it.Set().Ints() && it.Set().Len() <= members
	if fits {
		it.Set().Each(func(name, _ []byte) bool {
			fits = len(name) <= memberBytes
			return fits
		})
	}
	return fits
}

// collectionEncoding returns the encoding that Redis uses for such a collection.
func collectionEncoding(it *item) string {
	switch it.Kind() {
	case collection.KindHash:
		if it.Dict().Form() == collection.FormPacked {
			return "listpack"
		}
		return "hashtable"
	case collection.KindSet:
		if it.Set().Ints() {
			return "intset"
		}
		return "hashtable"
	case collection.KindList:
		return "quicklist"
	case collection.KindZSet:
		if it.Dict().Form() == collection.FormPacked {
			return "listpack"
		}
		return "skiplist"
	case collection.KindStream:
		return "stream"
	}
	return "unknown"
}

func (ex *executor) memoryUsage(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	return appendInt(dst, keyMemory(it))
}

// What an element of a large collection takes beside its bytes, about, and one of a sorted set on top: see
// BenchmarkHash and its like. Lists have their elements behind each other.
const (
	placeBytes = 48
	rankBytes  = 28
)

// keyMemory is about what the key takes, indexes included. The room behind the value doesn't count:
// it differs between nodes, and the answer may be kept in a session, which is state.
func keyMemory(it *item) int64 {
	const overhead = 64 + 48 + 24 // the item; its places in the map, and in the tree
	n := int64(len(it.Key())) + it.Size() + overhead
	if it.Deadline() != 0 {
		n += 24 // its place among the timers
	}
	switch l := it.Content().Large.(type) {
	case *collection.Fields:
		n += int64(l.Count()) * placeBytes
	case *collection.Ranked:
		n += int64(l.Count()) * (placeBytes + rankBytes)
	}
	return n
}

// replace stores what a command made of other keys, or removes the key if that is nothing.
func (ex *executor) replace(key []byte, c collection.Content, event string, class byte, dst []byte) ([]byte, bool) {
	it := ex.st.FindForWrite(key)
	if c.Empty() {
		if it != nil {
			ex.st.Remove(it, "del", store.OfAny)
		}
		return dst, false
	}
	if dst, bad := ex.elementTooLarge(it, key, nil, dst); bad {
		return dst, true
	}
	if !ex.admitResult(it, key, c) {
		return appendError(dst, OutOfMemory), true
	}
	ex.st.Charge(c.Bytes())
	ex.st.Put(it, key, c, 0, event, class)
	return dst, false
}
