package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Operations on sets.
const (
	OpSAdd        Op = 136 // (key, member...)
	OpSRem        Op = 137 // (key, member...)
	OpSPop        Op = 138 // (key): members that are drawn and removed; num is the count, seq the seed
	OpSMove       Op = 139 // (from, to, member)
	OpSInterStore Op = 140 // (destination, key...)
	OpSUnionStore Op = 141 // (destination, key...)
	OpSDiffStore  Op = 142 // (destination, key...)

	OpSIsMember Op = 200 // (key, member...): an array, or one number without FlagEach
	OpSMembers  Op = 201 // (key)
	OpSCard     Op = 202 // (key)
	OpSRandom   Op = 203 // (key): see Machine.random; num is the count, seq the seed
	OpSScan     Op = 204 // (key, pattern): see Machine.page; num is the count, seq the cursor
	OpSInter    Op = 205 // (key...); with FlagCount their number, which num bounds unless it is 0
	OpSUnion    Op = 206 // (key...)
	OpSDiff     Op = 207 // (key...)
)

// Flags of reads of sets.
const (
	FlagEach  Flags = 1 << iota // one answer for each member
	FlagCount                   // answer how many there are
)

func init() {
	register([]operation{
		{op: OpSAdd, name: "sadd", level: collectionLevel, class: classWrite, least: 2, most: unbounded, key: setKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*Machine).sadd},
		{op: OpSRem, name: "srem", level: collectionLevel, class: classWrite, least: 2, most: unbounded, key: setKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, traits: neverRefused, run: (*Machine).srem},
		{op: OpSPop, name: "spop", level: collectionLevel, class: classWrite, least: 1, most: 1, key: setKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoPop, traits: seedInSeq, run: (*Machine).spop},
		{op: OpSMove, name: "smove", level: collectionLevel, class: classWrite, least: 3, most: 3, key: setKey,
			edits: twoKeys, growth: addsNothing, undo: undoSMove, run: (*Machine).smove},
		{op: OpSInterStore, name: "sinterstore", level: collectionLevel, class: classWrite, least: 2, most: unbounded,
			edits: noKeys, growth: adds(setGrowth(FlagInter)), undo: undoKey, run: (*Machine).sinterStore},
		{op: OpSUnionStore, name: "sunionstore", level: collectionLevel, class: classWrite, least: 2, most: unbounded,
			edits: noKeys, growth: adds(setGrowth(0)), undo: undoKey, run: (*Machine).sunionStore},
		{op: OpSDiffStore, name: "sdiffstore", level: collectionLevel, class: classWrite, least: 2, most: unbounded,
			edits: noKeys, growth: adds(setGrowth(FlagDiff)), undo: undoKey, run: (*Machine).sdiffStore},
		{op: OpSIsMember, name: "sismember", level: collectionLevel, class: classRead, flags: FlagEach, least: 2, most: unbounded, key: setKey, run: (*Machine).sismember},
		{op: OpSMembers, name: "smembers", level: collectionLevel, class: classRead, least: 1, most: 1, key: setKey, run: (*Machine).smembers},
		{op: OpSCard, name: "scard", level: collectionLevel, class: classRead, least: 1, most: 1, key: setKey,
			traits: neverRefused, run: (*Machine).scard},
		{op: OpSRandom, name: "srandmember", level: collectionLevel, class: classRead, least: 1, most: 1, key: setKey,
			traits: seedInSeq, run: (*Machine).srandmember},
		{op: OpSScan, name: "sscan", level: collectionLevel, class: classRead, least: 1, most: 2, key: setKey, run: (*Machine).sscan},
		{op: OpSInter, name: "sinter", level: collectionLevel, class: classRead, flags: FlagCount, least: 1, most: unbounded, run: (*Machine).sinter},
		{op: OpSUnion, name: "sunion", level: collectionLevel, class: classRead, least: 1, most: unbounded, run: (*Machine).sunion},
		{op: OpSDiff, name: "sdiff", level: collectionLevel, class: classRead, least: 1, most: unbounded, run: (*Machine).sdiff},
	})
}

func (m *Machine) scard(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, int64(it.set().Len()))
}

func (m *Machine) srandmember(c *Command, it *item, dst []byte) []byte {
	return m.random(c, it.set(), dst)
}

func (m *Machine) sscan(c *Command, it *item, dst []byte) []byte {
	return m.page(c, it.set(), dst)
}

func (m *Machine) sadd(c *Command, it *item, dst []byte) []byte {
	members := c.Args[1:]
	if dst, bad := m.elementTooLarge(it, c.Args[0], members, dst); bad {
		return dst
	}
	if it != nil && it.set().HasAll(members) {
		return appendInt(dst, 0)
	}
	added := 0
	m.st.edit(it, c.Args[0], collection.KindSet, "sadd", ofSets, func(x *collection.Content) { added = collection.Set{Content: x}.Add(members) })
	return appendInt(dst, int64(added))
}

func (m *Machine) srem(c *Command, it *item, dst []byte) []byte {
	members := c.Args[1:]
	if !it.set().HasAny(members) {
		return appendInt(dst, 0)
	}
	removed := 0
	m.st.edit(it, c.Args[0], collection.KindSet, "srem", ofSets, func(x *collection.Content) { removed = collection.Set{Content: x}.Remove(members) })
	return appendInt(dst, int64(removed))
}

// spop answers the members that it removes. If few stay, they are a new set, as in Redis.
func (m *Machine) spop(c *Command, it *item, dst []byte) []byte {
	s := it.set()
	n := s.Len()
	if c.Num <= 0 || n == 0 {
		return appendArray(dst, 0)
	}
	count := int(min(c.Num, int64(n)))
	if s.Bytes()/int64(n)*int64(count) > int64(m.maxReply()) {
		return m.refuse(dst, "ERR so many members are more than %d bytes", m.maxReply())
	}
	stay := n - count
	if stay > 0 {
		if fault := m.goThroughRemoved(int64(count)); fault != "" {
			return appendError(dst, fault)
		}
	}
	seed := codec.Rand(c.Seq)
	popped := make([][]byte, 0, count)
	switch {
	case stay == 0:
		s.Each(func(member, _ []byte) bool { popped = append(popped, member); return true })
		m.st.emptied(it, "spop", ofSets)
	case 5*stay <= count:
		rest := collection.Set{Content: &collection.Content{Kind: collection.KindSet}}
		kept := make([][]byte, 0, stay)
		draw(s, &seed, int64(stay), func(member, _ []byte) { kept = append(kept, member) })
		rest.Add(kept)
		s.Each(func(member, _ []byte) bool {
			if !rest.Has(member) {
				popped = append(popped, member)
			}
			return true
		})
		m.st.put(it, c.Args[0], *rest.Content, it.deadline, "spop", ofSets)
	default:
		draw(s, &seed, int64(count), func(member, _ []byte) { popped = append(popped, member) })
		m.st.edit(it, c.Args[0], collection.KindSet, "spop", ofSets, func(x *collection.Content) { collection.Set{Content: x}.Remove(popped) })
	}
	return appendMembers(dst, popped)
}

func appendMembers(dst []byte, list [][]byte) []byte {
	dst = appendArray(reserveFor(dst, list), len(list))
	for _, b := range list {
		dst = appendBytes(dst, b)
	}
	return dst
}

func (m *Machine) smove(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendInt(dst, 0)
	}
	from, to, member := c.Args[0], c.Args[1], c.Args[2:]
	there := m.st.current(to)
	if there != nil && there.kind() != collection.KindSet {
		return appendError(dst, errWrongType)
	}
	if !it.set().HasAll(member) {
		return appendInt(dst, 0)
	}
	if it == there {
		return appendInt(dst, 1)
	}
	if dst, bad := m.elementTooLarge(there, to, nil, dst); bad {
		return dst
	}
	m.st.edit(it, from, collection.KindSet, "srem", ofSets, func(x *collection.Content) { collection.Set{Content: x}.Remove(member) })
	if !there.set().HasAll(member) {
		m.st.edit(there, to, collection.KindSet, "sadd", ofSets, func(x *collection.Content) { collection.Set{Content: x}.Add(member) })
	}
	return appendInt(dst, 1)
}

func (m *Machine) sismember(c *Command, it *item, dst []byte) []byte {
	s := it.set()
	if c.Flags&FlagEach == 0 {
		return appendBool(dst, s.Has(c.Args[1]))
	}
	dst = appendArray(dst, len(c.Args)-1)
	for _, member := range c.Args[1:] {
		dst = appendBool(dst, s.Has(member))
	}
	return dst
}

func (m *Machine) smembers(_ *Command, it *item, dst []byte) []byte {
	s := it.set()
	if s.Bytes() > int64(m.maxReply()) {
		return m.refuse(dst, "ERR the set has %d bytes, a reply can have %d; use SSCAN", s.Bytes(), m.maxReply())
	}
	return appendSet(dst, s)
}

// appendSet appends all members.
func appendSet(dst []byte, s collection.Set) []byte {
	dst = appendArray(reserve(dst, s.Bytes()), s.Len())
	s.Each(func(member, _ []byte) bool { dst = appendBytes(dst, member); return true })
	return dst
}

// set is what the item holds, for reading; nothing if it is nil.
func (it *item) set() collection.Set { return collection.Set{Content: it.dict().Content} }
