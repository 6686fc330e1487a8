package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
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
	OpSRandom   Op = 203 // (key): see executor.random; num is the count, seq the seed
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
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).sadd},
		{op: OpSRem, name: "srem", level: collectionLevel, class: classWrite, least: 2, most: unbounded, key: setKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, traits: neverRefused, run: (*executor).srem},
		{op: OpSPop, name: "spop", level: collectionLevel, class: classWrite, least: 1, most: 1, key: setKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoPop, traits: seedInSeq, run: (*executor).spop},
		{op: OpSMove, name: "smove", level: collectionLevel, class: classWrite, least: 3, most: 3, key: setKey,
			edits: twoKeys, growth: addsLittle, undo: undoSMove, run: (*executor).smove},
		{op: OpSInterStore, name: "sinterstore", level: collectionLevel, class: classWrite, least: 2, most: unbounded,
			edits: noKeys, growth: stores(setGrowth(FlagInter)), undo: undoKey, run: (*executor).sinterStore},
		{op: OpSUnionStore, name: "sunionstore", level: collectionLevel, class: classWrite, least: 2, most: unbounded,
			edits: noKeys, growth: stores(setGrowth(0)), undo: undoKey, run: (*executor).sunionStore},
		{op: OpSDiffStore, name: "sdiffstore", level: collectionLevel, class: classWrite, least: 2, most: unbounded,
			edits: noKeys, growth: stores(setGrowth(FlagDiff)), undo: undoKey, run: (*executor).sdiffStore},
		{op: OpSIsMember, name: "sismember", level: collectionLevel, class: classRead, flags: FlagEach, least: 2, most: unbounded, key: setKey, run: (*executor).sismember},
		{op: OpSMembers, name: "smembers", level: collectionLevel, class: classRead, least: 1, most: 1, key: setKey, run: (*executor).smembers},
		{op: OpSCard, name: "scard", level: collectionLevel, class: classRead, least: 1, most: 1, key: setKey,
			traits: neverRefused, run: (*executor).scard},
		{op: OpSRandom, name: "srandmember", level: collectionLevel, class: classRead, least: 1, most: 1, key: setKey,
			traits: seedInSeq, run: (*executor).srandmember},
		{op: OpSScan, name: "sscan", level: collectionLevel, class: classRead, least: 1, most: 2, key: setKey,
			traits: searchesElements, run: (*executor).sscan},
		{op: OpSInter, name: "sinter", level: collectionLevel, class: classRead, flags: FlagCount, least: 1, most: unbounded, run: (*executor).sinter},
		{op: OpSUnion, name: "sunion", level: collectionLevel, class: classRead, least: 1, most: unbounded, run: (*executor).sunion},
		{op: OpSDiff, name: "sdiff", level: collectionLevel, class: classRead, least: 1, most: unbounded, run: (*executor).sdiff},
	})
}

func (ex *executor) scard(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, int64(it.Set().Len()))
}

func (ex *executor) srandmember(c *Command, it *item, dst []byte) []byte {
	return ex.random(c, it.Set(), dst)
}

func (ex *executor) sscan(c *Command, it *item, dst []byte) []byte {
	return ex.page(c, it.Set(), dst)
}

func (ex *executor) sadd(c *Command, it *item, dst []byte) []byte {
	members := c.Args[1:]
	if dst, bad := ex.elementTooLarge(it, c.Args[0], members, dst); bad {
		return dst
	}
	if it != nil && it.Set().HasAll(members) {
		return appendInt(dst, 0)
	}
	added := 0
	ex.st.Edit(it, c.Args[0], collection.KindSet, "sadd", store.OfSets, func(x *collection.Content) { added = collection.Set{Content: x}.Add(members) })
	return appendInt(dst, int64(added))
}

func (ex *executor) srem(c *Command, it *item, dst []byte) []byte {
	members := c.Args[1:]
	if !it.Set().HasAny(members) {
		return appendInt(dst, 0)
	}
	removed := 0
	ex.st.Edit(it, c.Args[0], collection.KindSet, "srem", store.OfSets, func(x *collection.Content) { removed = collection.Set{Content: x}.Remove(members) })
	return appendInt(dst, int64(removed))
}

// spop answers the members that it removes. If few stay, they are a new set, as in Redis.
func (ex *executor) spop(c *Command, it *item, dst []byte) []byte {
	s := it.Set()
	n := s.Len()
	if c.Num <= 0 || n == 0 {
		return appendArray(dst, 0)
	}
	count := int(min(c.Num, int64(n)))
	if s.Bytes()/int64(n)*int64(count) > int64(ex.maxReply()) {
		return ex.refuse(dst, "ERR so many members are more than %d bytes", ex.maxReply())
	}
	stay := n - count
	if stay > 0 {
		if fault := ex.goThroughRemoved(int64(count)); fault != "" {
			return appendError(dst, fault)
		}
	}
	seed := codec.Rand(c.Seq)
	popped := make([][]byte, 0, count)
	switch {
	case stay == 0:
		s.Each(func(member, _ []byte) bool { popped = append(popped, member); return true })
		ex.st.RemoveEmptied(it, "spop", store.OfSets)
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
		ex.st.Put(it, c.Args[0], *rest.Content, it.Deadline(), "spop", store.OfSets)
	default:
		draw(s, &seed, int64(count), func(member, _ []byte) { popped = append(popped, member) })
		ex.st.Edit(it, c.Args[0], collection.KindSet, "spop", store.OfSets, func(x *collection.Content) { collection.Set{Content: x}.Remove(popped) })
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

func (ex *executor) smove(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendInt(dst, 0)
	}
	from, to, member := c.Args[0], c.Args[1], c.Args[2:]
	there := ex.st.FindForWrite(to)
	if there != nil && there.Kind() != collection.KindSet {
		return appendError(dst, errWrongType)
	}
	if !it.Set().HasAll(member) {
		return appendInt(dst, 0)
	}
	if it == there {
		return appendInt(dst, 1)
	}
	if dst, bad := ex.elementTooLarge(there, to, nil, dst); bad {
		return dst
	}
	if ex.admission.storing != nil && !ex.charge(moveGrowth(it, there, to, member)) {
		return appendError(dst, OutOfMemory)
	}
	ex.st.Edit(it, from, collection.KindSet, "srem", store.OfSets, func(x *collection.Content) { collection.Set{Content: x}.Remove(member) })
	if !there.Set().HasAll(member) {
		ex.st.Edit(there, to, collection.KindSet, "sadd", store.OfSets, func(x *collection.Content) { collection.Set{Content: x}.Add(member) })
	}
	return appendInt(dst, 1)
}

// moveGrowth returns by how much an SMOVE changes the size of the data. there, under the key to, may be nil.
func moveGrowth(it, there *item, to []byte, member [][]byte) (bytes int64) {
	if there.Set().HasAll(member) {
		return 0
	}
	inTree := store.FieldFootprint + store.DataFootprint(collection.KindSet, int64(len(member[0])+collection.FieldOverhead))
	// An edit replaces the bytes of a small set, so it can be tried on a copy.
	if x := there.Content(); x.Large != nil {
		bytes = inTree
	} else {
		x.Kind = collection.KindSet
		collection.Set{Content: &x}.Add(member)
		if bytes = store.FootprintOf(to, x); there != nil {
			bytes -= store.FootprintOf(to, there.Content())
		}
	}
	switch x := it.Content(); {
	case it.Set().Len() == 1:
		return bytes - it.Footprint()
	case x.Large != nil:
		return bytes - inTree
	default:
		collection.Set{Content: &x}.Remove(member)
		return bytes - store.FootprintOf(nil, it.Content()) + store.FootprintOf(nil, x)
	}
}

func (ex *executor) sismember(c *Command, it *item, dst []byte) []byte {
	s := it.Set()
	if c.Flags&FlagEach == 0 {
		return appendBool(dst, s.Has(c.Args[1]))
	}
	dst = appendArray(dst, len(c.Args)-1)
	for _, member := range c.Args[1:] {
		dst = appendBool(dst, s.Has(member))
	}
	return dst
}

func (ex *executor) smembers(_ *Command, it *item, dst []byte) []byte {
	s := it.Set()
	if s.Bytes() > int64(ex.maxReply()) {
		return ex.refuse(dst, "ERR the set has %d bytes, a reply can have %d; use SSCAN", s.Bytes(), ex.maxReply())
	}
	return appendSet(dst, s)
}

// appendSet appends all members.
func appendSet(dst []byte, s collection.Set) []byte {
	dst = appendArray(reserve(dst, s.Bytes()), s.Len())
	s.Each(func(member, _ []byte) bool { dst = appendBytes(dst, member); return true })
	return dst
}
