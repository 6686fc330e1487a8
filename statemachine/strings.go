package statemachine

import (
	"math"
	"strconv"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

func init() {
	const ttl = FlagKeepTTL | FlagIn | FlagAt
	register([]operation{
		{op: OpSet, name: "set", level: 1, class: classWrite, flags: ttl | FlagNX | FlagXX | FlagGet | FlagEq | FlagNot | FlagDigest, needs: flagNeeds(FlagNot|FlagDigest, 6), least: 2, most: 3, strings: setReads,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).set},
		{op: OpSetV, name: "setv", level: 1, class: classWrite, flags: ttl, least: 2, most: 2,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).setVersion},
		{op: OpAppend, name: "append", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).append},
		{op: OpMSet, name: "mset", level: 1, class: classWrite, least: 2, most: unbounded, step: 2,
			edits: noKeys, growth: addsArguments, undo: undoKeyPairs, run: (*executor).mset},
		{op: OpMSetNX, name: "msetnx", level: 1, class: classWrite, least: 2, most: unbounded, step: 2,
			edits: noKeys, growth: addsArguments, undo: undoKeyPairs, run: (*executor).msetNX},
		{op: OpIncrBy, name: "incrby", level: 1, class: classWrite, least: 1, most: 1, strings: firstKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).incr},
		{op: OpIncrByFloat, name: "incrbyfloat", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).incrFloat},
		{op: OpGetDel, name: "getdel", level: 1, class: classWrite, least: 1, most: 1, strings: firstKey, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).getDel},
		{op: OpGetEx, name: "getex", level: 1, class: classWrite, flags: FlagIn | FlagAt | FlagPersist, least: 1, most: 1, strings: firstKey,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).getEx},
		{op: OpSetRange, name: "setrange", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey,
			edits: firstKey, growth: extends(byteOffset), undo: undoArguments, run: (*executor).setRange},
		{op: OpDelIfEq, name: "delifeq", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: neverRefused, run: (*executor).delIfEqual},
		{op: OpGet, name: "get", level: 1, class: classRead, least: 1, most: 1, key: stringKey,
			traits: prefetchValue, run: (*executor).get},
		{op: OpGetV, name: "getv", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*executor).getVersion},
		{op: OpMGet, name: "mget", level: 1, class: classRead, least: 1, most: unbounded, run: (*executor).mget},
		{op: OpStrlen, name: "strlen", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*executor).strlen},
		{op: OpGetRange, name: "getrange", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*executor).getRange},
	})
}

// setReads returns the key of a SET that reads the old value. Any other SET replaces a value of any type.
func setReads(c *Command) [][]byte {
	if c.Flags&(FlagGet|FlagEq) == 0 {
		return nil
	}
	return firstKey(c)
}

func (ex *executor) set(c *Command, _ *item, dst []byte) []byte {
	s, key, value := ex.st, c.Args[0], c.Args[1]
	const conditions = FlagNX | FlagXX | FlagEq
	switch c.Flags & conditions {
	case 0, FlagNX, FlagXX, FlagEq:
	default:
		return appendError(dst, errSyntax)
	}
	if (c.Flags&FlagEq != 0) != (len(c.Args) == 3) {
		return appendError(dst, errSyntax)
	}
	deadline, fault := s.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.tooLarge(key, len(value), dst); bad {
		return dst
	}
	it := s.FindForWrite(key)
	met := allowsPresence(c.Flags, it != nil)
	if c.Flags&FlagEq != 0 {
		if met, fault = ex.compare(c.Flags, it, c.Args[2]); fault != "" {
			return appendError(dst, fault)
		}
	}
	get := c.Flags&FlagGet != 0
	if get {
		dst = appendValue(dst, it, it != nil)
	}
	if !met {
		if !get {
			dst = appendNil(dst)
		}
		return dst
	}
	s.assign(c, it, deadline)
	if !get {
		dst = appendOK(dst)
	}
	return dst
}

// assign gives a key the value and deadline of a SET. it is what FindForWrite returned.
func (s *state) assign(c *Command, it *item, deadline int64) {
	if c.Flags&FlagKeepTTL != 0 && it != nil {
		deadline = it.Deadline()
	}
	switch {
	case deadline == 0 || deadline > s.NowMillis():
		it = s.CopyString(it, c.Args[0], c.Args[1], deadline, "set")
		if c.Flags&(FlagIn|FlagAt) != 0 {
			s.noted(it, "expire", store.OfAny)
		}
	case it != nil:
		s.Remove(it, "del", store.OfAny) // it would never be seen
	}
}

// setVersion is a SET that answers the new version, if the key has the version
// that is given (0: is missing), and nil otherwise.
func (ex *executor) setVersion(c *Command, _ *item, dst []byte) []byte {
	s := ex.st
	deadline, fault := s.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.tooLarge(c.Args[0], len(c.Args[1]), dst); bad {
		return dst
	}
	it, version := s.FindForWrite(c.Args[0]), uint64(0)
	if it != nil {
		version = ex.st.VersionOf(it)
	}
	if version != c.Seq {
		return appendNil(dst)
	}
	s.assign(c, it, deadline)
	return appendInt(dst, int64(s.Applied.Index))
}

func (ex *executor) mset(c *Command, _ *item, dst []byte) []byte {
	if dst, bad := ex.pairsTooLarge(c.Args, dst); bad {
		return dst
	}
	ex.setPairs(c.Args)
	return appendOK(dst)
}

func (ex *executor) msetNX(c *Command, _ *item, dst []byte) []byte {
	if dst, bad := ex.pairsTooLarge(c.Args, dst); bad {
		return dst
	}
	for i := 0; i < len(c.Args); i += 2 {
		if _, live := ex.st.Find(c.Args[i]); live {
			return appendInt(dst, 0)
		}
	}
	ex.setPairs(c.Args)
	return appendInt(dst, 1)
}

// pairsTooLarge is tooLarge for key-value pairs.
func (ex *executor) pairsTooLarge(pairs [][]byte, dst []byte) ([]byte, bool) {
	for i := 0; i < len(pairs); i += 2 {
		if dst, bad := ex.tooLarge(pairs[i], len(pairs[i+1]), dst); bad {
			return dst, true
		}
	}
	return dst, false
}

func (ex *executor) setPairs(pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		ex.st.CopyString(ex.st.FindForWrite(pairs[i]), pairs[i], pairs[i+1], 0, "set")
	}
}

// append costs what is added, and now and then a copy into a larger array. A
// frozen view or kept slice sees its own length of the shared array and never
// what is written behind it.
func (ex *executor) append(c *Command, _ *item, dst []byte) []byte {
	s, key, added := ex.st, c.Args[0], c.Args[1]
	it := s.FindForWrite(key)
	if it == nil {
		if dst, bad := ex.tooLarge(key, len(added), dst); bad {
			return dst
		}
		s.SetString(it, key, codec.Clone(added), 0, "append")
		return appendInt(dst, int64(len(added)))
	}
	// The key is there already: a cap that was lowered since doesn't concern it.
	if dst, bad := ex.tooLarge(nil, int(it.Size())+len(added), dst); bad {
		return dst
	}
	s.Append(it, added)
	return appendInt(dst, it.Size())
}

func (ex *executor) incr(c *Command, _ *item, dst []byte) []byte {
	s, key := ex.st, c.Args[0]
	it := s.FindForWrite(key)
	live := it != nil
	var old, deadline int64
	if live {
		var ok bool
		if old, ok = codec.ParseInteger(it.Value()); !ok {
			return appendError(dst, errInteger)
		}
		deadline = it.Deadline()
	}
	if c.Num > 0 && old > math.MaxInt64-c.Num || c.Num < 0 && old < math.MinInt64-c.Num {
		return appendError(dst, errOverflow)
	}
	var room [20]byte
	value := strconv.AppendInt(room[:0], old+c.Num, 10)
	limitKey := key
	if live {
		limitKey = nil
	}
	if dst, bad := ex.tooLarge(limitKey, len(value), dst); bad {
		return dst
	}
	s.SetString(it, key, codec.Clone(value), deadline, "incrby")
	return appendInt(dst, old+c.Num)
}

// getDel answers the value and removes the key.
func (ex *executor) getDel(c *Command, _ *item, dst []byte) []byte {
	it := ex.st.FindForWrite(c.Args[0])
	dst = appendValue(dst, it, it != nil)
	if it != nil {
		ex.st.Remove(it, "del", store.OfAny)
	}
	return dst
}

// getEx answers the value and changes the deadline.
func (ex *executor) getEx(c *Command, _ *item, dst []byte) []byte {
	s := ex.st
	it := s.FindForWrite(c.Args[0])
	if it == nil {
		return appendNil(dst) // Redis looks at the deadline only if the key is there
	}
	deadline, fault := s.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	dst = appendValue(dst, it, true)
	switch {
	case c.Flags == 0:
	case c.Flags&FlagPersist != 0:
		s.lift(it)
	default:
		s.limitLife(it, deadline)
	}
	return dst
}

// setRange overwrites a part of a value, which grows with zeros as needed.
func (ex *executor) setRange(c *Command, _ *item, dst []byte) []byte {
	s, key, part := ex.st, c.Args[0], c.Args[1]
	if c.Num < 0 {
		return appendError(dst, "ERR offset is out of range")
	}
	it := s.FindForWrite(key)
	if len(part) == 0 {
		return appendInt(dst, it.Size())
	}
	if c.Num > codec.MaxValueBytes || s.level >= rollbackLevel && c.Num > codec.MaxValueBytes-int64(len(part)) { // Redis refuses this too
		return appendErrorf(dst, "ERR string exceeds maximum allowed size (value-bytes %d)", s.limits.ValueBytes)
	}
	at := int(c.Num)
	if dst, bad := ex.cannotGrow(it, key, at+len(part), dst); bad {
		return dst
	}
	value := it.Content().Patched(at, part)
	s.Overwrite(it, key, value, "setrange", store.ByteRange{From: at, End: at + len(part)})
	return appendInt(dst, value.Bytes())
}

// cannotGrow is tooLarge for a string that is patched up to a size. it is what FindForWrite returned.
func (ex *executor) cannotGrow(it *item, key []byte, size int, dst []byte) ([]byte, bool) {
	switch {
	case it == nil:
		return ex.tooLarge(key, size, dst)
	case int64(size) > it.Size():
		return ex.tooLarge(nil, size, dst) // a cap on keys that was lowered since doesn't concern it
	}
	return dst, false
}

// incrFloat adds to a decimal number.
func (ex *executor) incrFloat(c *Command, _ *item, dst []byte) []byte {
	s, key := ex.st, c.Args[0]
	it := s.FindForWrite(key)
	old, deadline := []byte("0"), int64(0)
	if it != nil {
		old, deadline = it.Value(), it.Deadline()
	}
	value, fault := addFloats(old, c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	limitKey := key
	if it != nil {
		limitKey = nil
	}
	if dst, bad := ex.tooLarge(limitKey, len(value), dst); bad {
		return dst
	}
	dst = appendBytes(dst, value)
	s.SetString(it, key, value, deadline, "incrbyfloat")
	return dst
}

func (ex *executor) delIfEqual(c *Command, _ *item, dst []byte) []byte {
	return ex.delIf(c, dst, func(it *item) bool { return it.Equals(c.Args[1]) })
}

func (ex *executor) get(_ *Command, it *item, dst []byte) []byte {
	return appendValue(dst, it, it != nil)
}

func (ex *executor) getVersion(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	return appendInt(appendBytes(appendArray(dst, 2), it.Value()), int64(ex.st.VersionOf(it)))
}

func (ex *executor) strlen(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, it.Size())
}

func (ex *executor) getRange(c *Command, it *item, dst []byte) []byte {
	from, end := span(c.Num, int64(c.Seq), it.Size())
	return appendSubstring(dst, it, int(from), int(end))
}

// span turns Redis's inclusive range, whose ends count from the end of n when
// they are negative, into a half-open one. An empty one is 0, 0.
func span(start, stop, n int64) (from, end int64) {
	if start < 0 && stop < 0 && start > stop {
		return 0, 0
	}
	return clamp(start, stop, n)
}

// clamp is span for BITPOS, which takes the ends one by one: -1 to -2 of one byte is that byte.
func clamp(start, stop, n int64) (from, end int64) {
	if start < 0 {
		start = max(start+n, 0)
	}
	if stop < 0 {
		stop = max(stop+n, 0)
	}
	stop = min(stop, n-1)
	if start > stop {
		return 0, 0
	}
	return start, stop + 1
}

// mget answers the values of keys. The sizes are summed up first: many times the
// same large value is a small request.
func (ex *executor) mget(c *Command, _ *item, dst []byte) []byte {
	size := 0
	for _, key := range c.Args {
		// Collections answer nil. Flat ones count all the same, because old entries must keep their results.
		if it, live := ex.st.Find(key); live && (it.Long() != nil || it.Content().Large == nil) {
			size += int(it.Size())
		}
	}
	if size > ex.maxReply() {
		return ex.refuse(dst, "ERR the values of these keys are %d bytes, a reply can have %d", size, ex.maxReply())
	}
	dst = appendArray(reserve(dst, int64(size+2*len(c.Args))), len(c.Args))
	for _, key := range c.Args {
		it, live := ex.findCounted(key)
		dst = appendValue(dst, it, live && it.Kind() == collection.KindString)
	}
	return dst
}
