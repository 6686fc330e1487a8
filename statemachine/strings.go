package statemachine

import (
	"bytes"
	"math"
	"strconv"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

func init() {
	const ttl = FlagKeepTTL | FlagIn | FlagAt
	register([]operation{
		{op: OpSet, name: "set", level: 1, class: classWrite, flags: ttl | FlagNX | FlagXX | FlagGet | FlagEq, least: 2, most: 3, strings: setReads,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*Machine).set},
		{op: OpSetV, name: "setv", level: 1, class: classWrite, flags: ttl, least: 2, most: 2,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*Machine).setVersion},
		{op: OpAppend, name: "append", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*Machine).append},
		{op: OpMSet, name: "mset", level: 1, class: classWrite, least: 2, most: unbounded, step: 2,
			edits: noKeys, growth: addsArguments, undo: undoKeyPairs, run: (*Machine).mset},
		{op: OpMSetNX, name: "msetnx", level: 1, class: classWrite, least: 2, most: unbounded, step: 2,
			edits: noKeys, growth: addsArguments, undo: undoKeyPairs, run: (*Machine).msetNX},
		{op: OpIncrBy, name: "incrby", level: 1, class: classWrite, least: 1, most: 1, strings: firstKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*Machine).incr},
		{op: OpIncrByFloat, name: "incrbyfloat", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*Machine).incrFloat},
		{op: OpGetDel, name: "getdel", level: 1, class: classWrite, least: 1, most: 1, strings: firstKey, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*Machine).getDel},
		{op: OpGetEx, name: "getex", level: 1, class: classWrite, flags: FlagIn | FlagAt | FlagPersist, least: 1, most: 1, strings: firstKey,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*Machine).getEx},
		{op: OpSetRange, name: "setrange", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey,
			edits: firstKey, growth: adds(rangeGrowth), undo: undoArguments, run: (*Machine).setRange},
		{op: OpDelIfEq, name: "delifeq", level: 1, class: classWrite, least: 2, most: 2, strings: firstKey, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: neverRefused, run: (*Machine).delIfEqual},
		{op: OpGet, name: "get", level: 1, class: classRead, least: 1, most: 1, key: stringKey,
			traits: prefetchValue, run: (*Machine).get},
		{op: OpGetV, name: "getv", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*Machine).getVersion},
		{op: OpMGet, name: "mget", level: 1, class: classRead, least: 1, most: unbounded, run: (*Machine).mget},
		{op: OpStrlen, name: "strlen", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*Machine).strlen},
		{op: OpGetRange, name: "getrange", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*Machine).getRange},
	})
}

// setReads returns the key of a SET that reads the old value. Any other SET replaces a value of any type.
func setReads(c *Command) [][]byte {
	if c.Flags&(FlagGet|FlagEq) == 0 {
		return nil
	}
	return firstKey(c)
}

func (m *Machine) set(c *Command, _ *item, dst []byte) []byte {
	s, key, value := m.st, c.Args[0], c.Args[1]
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
	if dst, bad := m.tooLarge(key, len(value), dst); bad {
		return dst
	}
	it := s.current(key)
	get := c.Flags&FlagGet != 0
	if get {
		dst = appendValue(dst, it, it != nil)
	}
	if c.Flags&FlagNX != 0 && it != nil || c.Flags&FlagXX != 0 && it == nil ||
		c.Flags&FlagEq != 0 && (it == nil || !it.equals(c.Args[2])) {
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

// assign gives a key the value and deadline of a SET. it is what current returned.
func (s *state) assign(c *Command, it *item, deadline int64) {
	if c.Flags&FlagKeepTTL != 0 && it != nil {
		deadline = it.deadline
	}
	switch {
	case deadline == 0 || deadline > s.nowMillis():
		it = s.borrow(it, c.Args[0], c.Args[1], deadline, "set")
		if c.Flags&(FlagIn|FlagAt) != 0 {
			s.noted(it, "expire", ofAny)
		}
	case it != nil:
		s.remove(it, "del", ofAny) // it would never be seen
	}
}

// setVersion is a SET that answers the new version, if the key has the version
// that is given (0: is missing), and nil otherwise.
func (m *Machine) setVersion(c *Command, _ *item, dst []byte) []byte {
	s := m.st
	deadline, fault := s.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := m.tooLarge(c.Args[0], len(c.Args[1]), dst); bad {
		return dst
	}
	it, version := s.current(c.Args[0]), uint64(0)
	if it != nil {
		version = m.st.version(it)
	}
	if version != c.Seq {
		return appendNil(dst)
	}
	s.assign(c, it, deadline)
	return appendInt(dst, int64(s.applied.Index))
}

func (m *Machine) mset(c *Command, _ *item, dst []byte) []byte {
	if dst, bad := m.pairsTooLarge(c.Args, dst); bad {
		return dst
	}
	m.setPairs(c.Args)
	return appendOK(dst)
}

func (m *Machine) msetNX(c *Command, _ *item, dst []byte) []byte {
	if dst, bad := m.pairsTooLarge(c.Args, dst); bad {
		return dst
	}
	for i := 0; i < len(c.Args); i += 2 {
		if _, live := m.st.find(c.Args[i]); live {
			return appendInt(dst, 0)
		}
	}
	m.setPairs(c.Args)
	return appendInt(dst, 1)
}

// pairsTooLarge is tooLarge for key-value pairs.
func (m *Machine) pairsTooLarge(pairs [][]byte, dst []byte) ([]byte, bool) {
	for i := 0; i < len(pairs); i += 2 {
		if dst, bad := m.tooLarge(pairs[i], len(pairs[i+1]), dst); bad {
			return dst, true
		}
	}
	return dst, false
}

func (m *Machine) setPairs(pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		m.st.borrow(m.st.current(pairs[i]), pairs[i], pairs[i+1], 0, "set")
	}
}

// append costs what is added, and now and then a copy into a larger array. A
// frozen view or kept slice sees its own length of the shared array and never
// what is written behind it.
func (m *Machine) append(c *Command, _ *item, dst []byte) []byte {
	s, key, added := m.st, c.Args[0], c.Args[1]
	it := s.current(key)
	if it == nil {
		if dst, bad := m.tooLarge(key, len(added), dst); bad {
			return dst
		}
		s.store(it, key, codec.Clone(added), 0, "append")
		return appendInt(dst, int64(len(added)))
	}
	// The key is there already: a cap that was lowered since doesn't concern it.
	if dst, bad := m.tooLarge(nil, int(it.size())+len(added), dst); bad {
		return dst
	}
	s.extend(it, added)
	return appendInt(dst, it.size())
}

func (m *Machine) incr(c *Command, _ *item, dst []byte) []byte {
	s, key := m.st, c.Args[0]
	it := s.current(key)
	live := it != nil
	var old, deadline int64
	if live {
		var ok bool
		if old, ok = codec.ParseInteger(it.value()); !ok {
			return appendError(dst, errInteger)
		}
		deadline = it.deadline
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
	if dst, bad := m.tooLarge(limitKey, len(value), dst); bad {
		return dst
	}
	s.store(it, key, codec.Clone(value), deadline, "incrby")
	return appendInt(dst, old+c.Num)
}

// getDel answers the value and removes the key.
func (m *Machine) getDel(c *Command, _ *item, dst []byte) []byte {
	it := m.st.current(c.Args[0])
	dst = appendValue(dst, it, it != nil)
	if it != nil {
		m.st.remove(it, "del", ofAny)
	}
	return dst
}

// getEx answers the value and changes the deadline.
func (m *Machine) getEx(c *Command, _ *item, dst []byte) []byte {
	s := m.st
	it := s.current(c.Args[0])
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
func (m *Machine) setRange(c *Command, _ *item, dst []byte) []byte {
	s, key, part := m.st, c.Args[0], c.Args[1]
	if c.Num < 0 {
		return appendError(dst, "ERR offset is out of range")
	}
	it := s.current(key)
	if len(part) == 0 {
		return appendInt(dst, it.size())
	}
	if c.Num > codec.MaxValueBytes || s.level >= rollbackLevel && c.Num > codec.MaxValueBytes-int64(len(part)) { // Redis refuses this too
		return appendErrorf(dst, "ERR string exceeds maximum allowed size (value-bytes %d)", s.limits.ValueBytes)
	}
	at := int(c.Num)
	if dst, bad := m.cannotGrow(it, key, at+len(part), dst); bad {
		return dst
	}
	value := it.content().Patched(at, part)
	s.overwrite(it, key, value, "setrange", byteRange{at, at + len(part)})
	return appendInt(dst, value.Bytes())
}

// cannotGrow is tooLarge for a string that is patched up to a size. it is what current returned.
func (m *Machine) cannotGrow(it *item, key []byte, size int, dst []byte) ([]byte, bool) {
	switch {
	case it == nil:
		return m.tooLarge(key, size, dst)
	case int64(size) > it.size():
		return m.tooLarge(nil, size, dst) // a cap on keys that was lowered since doesn't concern it
	}
	return dst, false
}

// equals reports whether a string item has this value.
func (it *item) equals(value []byte) bool {
	return it.size() == int64(len(value)) && bytes.Equal(it.value(), value)
}

// incrFloat adds to a decimal number.
func (m *Machine) incrFloat(c *Command, _ *item, dst []byte) []byte {
	s, key := m.st, c.Args[0]
	it := s.current(key)
	old, deadline := []byte("0"), int64(0)
	if it != nil {
		old, deadline = it.value(), it.deadline
	}
	value, fault := addFloats(old, c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	limitKey := key
	if it != nil {
		limitKey = nil
	}
	if dst, bad := m.tooLarge(limitKey, len(value), dst); bad {
		return dst
	}
	dst = appendBytes(dst, value)
	s.store(it, key, value, deadline, "incrbyfloat")
	return dst
}

func (m *Machine) delIfEqual(c *Command, _ *item, dst []byte) []byte {
	return m.delIf(c, dst, func(it *item) bool { return it.equals(c.Args[1]) })
}

func (m *Machine) get(_ *Command, it *item, dst []byte) []byte {
	return appendValue(dst, it, it != nil)
}

func (m *Machine) getVersion(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	return appendInt(appendBytes(appendArray(dst, 2), it.value()), int64(m.st.version(it)))
}

func (m *Machine) strlen(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, it.size())
}

func (m *Machine) getRange(c *Command, it *item, dst []byte) []byte {
	from, end := span(c.Num, int64(c.Seq), it.size())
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
func (m *Machine) mget(c *Command, _ *item, dst []byte) []byte {
	size := 0
	for _, key := range c.Args {
		// Collections answer nil. Flat ones count all the same, because old entries must keep their results.
		if it, live := m.st.find(key); live && (it.long() != nil || it.content().Large == nil) {
			size += int(it.size())
		}
	}
	if size > m.maxReply() {
		return m.refuse(dst, "ERR the values of these keys are %d bytes, a reply can have %d", size, m.maxReply())
	}
	dst = appendArray(reserve(dst, int64(size+2*len(c.Args))), len(c.Args))
	for _, key := range c.Args {
		it, live := m.findCounted(key)
		dst = appendValue(dst, it, live && it.kind() == collection.KindString)
	}
	return dst
}
