package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Operations on lists. Those at an end are about the left one without FlagRight.
const (
	OpPush     Op = 144 // (key, element...): length; FlagRight, FlagXX
	OpPop      Op = 145 // (key): element or nil; with FlagMany an array of num elements, or nil; FlagRight
	OpListMove Op = 146 // (from, to): element or nil; FlagRight of from, FlagToRight

	OpLSet    Op = 147 // (key, element); num is the place
	OpLInsert Op = 148 // (key, pivot, element): length, -1 without the pivot; FlagRight: behind it, else before
	OpLRem    Op = 149 // (key, element): how many were removed; num is the most, 0 all, below 0 from the end on
	OpLTrim   Op = 150 // (key); num and seq as OpLRange: what stays
	OpLMPop   Op = 151 // (key...): the first one that is there, with an array of num elements, or nil; FlagRight

	OpLLen   Op = 208 // (key)
	OpLRange Op = 209 // (key); num is the start, seq the end (as int64), both inclusive, from the end if negative
	OpLIndex Op = 210 // (key); num is the place
	OpLPos   Op = 211 // (key, element, count): an array of places, 0 is all; without count one or nil; num is the rank, seq how many are looked at
)

// Flags of operations on lists.
const (
	FlagRight   Flags = 1 << 0 // at the right end
	FlagToRight Flags = 1 << 2 // there to
	FlagMany    Flags = 1 << 3 // answer an array
)

func init() {
	register([]operation{
		{op: OpPush, name: "push", level: collectionLevel, class: classWrite, flags: FlagRight | FlagXX | FlagRequeue, needs: requeueLevel, least: 2, most: unbounded, key: listKey,
			edits: firstKey, growth: pushGrowth, undo: undoEnds, run: (*executor).push},
		{op: OpPop, name: "pop", level: collectionLevel, class: classWrite, flags: FlagRight | FlagMany, least: 1, most: 1, key: listKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoEnds, run: (*executor).pop},
		{op: OpListMove, name: "lmove", level: collectionLevel, class: classWrite, flags: FlagRight | FlagToRight, least: 2, most: 2, key: listKey,
			edits: twoKeys, growth: addsArguments, undo: undoEnds, wait: waitForSource, run: (*executor).listMove},
		{op: OpLSet, name: "lset", level: collectionLevel, class: classWrite, least: 2, most: 2, key: listKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).listSet},
		{op: OpLInsert, name: "linsert", level: collectionLevel, class: classWrite, flags: FlagRight, least: 3, most: 3, key: listKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, traits: searchesElements, run: (*executor).listInsert},
		{op: OpLRem, name: "lrem", level: collectionLevel, class: classWrite, least: 2, most: 2, key: listKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoLRem, traits: searchesElements | neverRefused, run: (*executor).listRemove},
		{op: OpLTrim, name: "ltrim", level: collectionLevel, class: classWrite, least: 1, most: 1, key: listKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoEnds, traits: neverRefused, run: (*executor).listTrim},
		{op: OpLMPop, name: "lmpop", level: collectionLevel, class: classWrite, flags: FlagRight, least: 1, most: unbounded, frees: true,
			edits: allKeys, growth: addsNothing, undo: undoEnds, wait: waitForAny(collection.KindList), run: (*executor).popFirst},
		{op: OpLLen, name: "llen", level: collectionLevel, class: classRead, least: 1, most: 1, key: listKey,
			traits: neverRefused | countsElements, run: (*executor).llen},
		{op: OpLRange, name: "lrange", level: collectionLevel, class: classRead, least: 1, most: 1, key: listKey, run: (*executor).lrange},
		{op: OpLIndex, name: "lindex", level: collectionLevel, class: classRead, least: 1, most: 1, key: listKey, run: (*executor).lindex},
		{op: OpLPos, name: "lpos", level: collectionLevel, class: classRead, least: 2, most: 3, key: listKey,
			traits: searchesElements, run: (*executor).listFind},
	})
}

func (ex *executor) llen(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, int64(it.List().Len()))
}

func (ex *executor) lrange(c *Command, it *item, dst []byte) []byte {
	l := it.List()
	from, to := l.Range(c.Num, int64(c.Seq))
	dst, _ = ex.appendRange(dst, l, from, to, false)
	return dst
}

func (ex *executor) lindex(c *Command, it *item, dst []byte) []byte {
	if i, ok := it.List().Index(c.Num); ok {
		return appendBytes(dst, it.List().At(i))
	}
	return appendNil(dst)
}

// pushed puts elements at an end of a list. It is the one place where elements are pushed: LPUSH, RPUSH, LPUSHX, RPUSHX,
// LMOVE and RPOPLPUSH come by here, in scripts and blocks too. (A list also appears under a key by RENAME, COPY and SORT.)
func (s *state) pushed(it *item, key []byte, right bool, elements ...[]byte) *item {
	event := "lpush"
	if right {
		event = "rpush"
	}
	return s.Edit(it, key, collection.KindList, event, store.OfLists, func(x *collection.Content) { collection.List{Content: x}.Push(elements, right) })
}

// popped removes n elements from an end of a list; there must be so many.
func (s *state) popped(it *item, key []byte, right bool, n int) {
	event := "lpop"
	if right {
		event = "rpop"
	}
	s.Edit(it, key, collection.KindList, event, store.OfLists, func(x *collection.Content) {
		l := collection.List{Content: x}
		if from, to := 0, l.Len()-n; right {
			l.Keep(from, to)
		} else {
			l.Keep(n, to+n)
		}
	})
}

func (ex *executor) push(c *Command, it *item, dst []byte) []byte {
	if it == nil && c.Flags&FlagXX != 0 {
		return appendInt(dst, 0)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], c.Args[1:], dst); bad {
		return dst
	}
	it = ex.st.pushed(it, c.Args[0], c.Flags&FlagRight != 0, c.Args[1:]...)
	return appendInt(dst, int64(it.List().Len()))
}

// appendRange appends elements from one to before another, or backwards from the last of them. ok is false if they are too many
// for a reply, which then is an error.
func (ex *executor) appendRange(dst []byte, l collection.List, from, to int, backward bool) (out []byte, ok bool) {
	start, seq := len(dst), l.Ascend(from)
	if dst = appendArray(dst, to-from); to == from {
		return dst, true
	}
	if backward {
		seq = l.Descend(to - 1)
	}
	left := to - from
	if left == l.Len() {
		dst = reserve(dst, min(l.Bytes()+int64(left), int64(ex.maxReply())))
	} else if likelyLarge(left, l.Len(), l.Bytes()) {
		size := 0
		for i, e := range l.Ascend(from) {
			if size += len(e) + elementHead; i == to-1 || size > ex.maxReply() {
				break
			}
		}
		dst = reserve(dst, int64(size))
	}
	for _, e := range seq {
		dst = appendBytes(dst, e)
		if left--; left == 0 {
			break
		}
		if len(dst)-start > ex.maxReply() {
			return ex.refuse(dst[:start], "ERR these %d elements are more than %d bytes, ask for fewer at once", to-from, ex.maxReply()), false
		}
	}
	return dst, true
}

func (ex *executor) pop(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	l, right := it.List(), c.Flags&FlagRight != 0
	if c.Flags&FlagMany == 0 {
		dst = appendBytes(dst, l.Outer(right))
		ex.st.popped(it, c.Args[0], right, 1)
		return dst
	}
	return ex.popMany(it, c.Args[0], c.Num, right, dst)
}

// popMany removes elements and answers them.
func (ex *executor) popMany(it *item, key []byte, count int64, right bool, dst []byte) []byte {
	l := it.List()
	n := int(min(max(count, 0), int64(l.Len())))
	dst, ok := ex.appendEnd(dst, l, n, right)
	if ok && n > 0 {
		ex.st.popped(it, key, right, n)
	}
	return dst
}

// popFirst pops from the first list that is there.
func (ex *executor) popFirst(c *Command, _ *item, dst []byte) []byte {
	for _, key := range c.Args {
		it := ex.st.FindForWrite(key)
		if it == nil {
			continue
		}
		if it.Kind() != collection.KindList {
			return appendError(dst, errWrongType)
		}
		start := len(dst)
		dst = appendBytes(appendArray(dst, 2), key)
		at := len(dst)
		dst = ex.popMany(it, key, c.Num, c.Flags&FlagRight != 0, dst)
		if ResultKind(dst[at]) == ResultError && ex.st.level >= rollbackLevel { // older entries keep the error nested
			return append(dst[:start], dst[at:]...)
		}
		return dst
	}
	return appendNil(dst)
}

// appendEnd answers n elements from an end on.
func (ex *executor) appendEnd(dst []byte, l collection.List, n int, right bool) (out []byte, ok bool) {
	if right {
		return ex.appendRange(dst, l, l.Len()-n, l.Len(), true)
	}
	return ex.appendRange(dst, l, 0, n, false)
}

// listMove pushes before it pops, as Redis tells it: one list may be both, and isn't empty in between.
func (ex *executor) listMove(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	from, to := c.Args[0], c.Args[1]
	there := ex.st.FindForWrite(to)
	if there != nil && there.Kind() != collection.KindList {
		return appendError(dst, errWrongType)
	}
	if dst, bad := ex.elementTooLarge(there, to, nil, dst); bad {
		return dst
	}
	e := it.List().Outer(c.Flags&FlagRight != 0)
	dst = appendBytes(dst, e)
	ex.st.pushed(there, to, c.Flags&FlagToRight != 0, codec.BytesOf(e))
	ex.st.popped(it, from, c.Flags&FlagRight != 0, 1)
	return dst
}

func (ex *executor) listSet(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendError(dst, "ERR no such key")
	}
	i, ok := it.List().Index(c.Num)
	if !ok {
		return appendError(dst, "ERR index out of range")
	}
	if dst, bad := ex.elementTooLarge(it, nil, c.Args[1:], dst); bad {
		return dst
	}
	ex.st.Edit(it, c.Args[0], collection.KindList, "lset", store.OfLists, func(x *collection.Content) { collection.List{Content: x}.Set(i, c.Args[1]) })
	return appendOK(dst)
}

func (ex *executor) listInsert(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendInt(dst, 0)
	}
	if dst, bad := ex.elementTooLarge(it, nil, c.Args[2:], dst); bad {
		return dst
	}
	for i, e := range it.List().Ascend(0) {
		ex.st.Charge(store.VisitCost)
		if e != string(c.Args[1]) {
			continue
		}
		if c.Flags&FlagRight != 0 {
			i++
		}
		it = ex.st.Edit(it, c.Args[0], collection.KindList, "linsert", store.OfLists, func(x *collection.Content) { collection.List{Content: x}.Splice(i, i, collection.One(c.Args[2])) })
		return appendInt(dst, int64(it.List().Len()))
	}
	return appendInt(dst, -1)
}

func (ex *executor) listRemove(c *Command, it *item, dst []byte) []byte {
	l, most := it.List(), c.Num
	seq := l.Ascend(0)
	if most < 0 {
		seq, most = l.Descend(l.Len()-1), -most // the smallest number stays below 0: no bound
	}
	removed, partBytes := int64(0), 0
	var parts [][2]int // of the list, which are made anew without the element; those in between stay
	for i, e := range seq {
		ex.st.Charge(store.VisitCost)
		if partBytes += len(e) + 1; e != string(c.Args[1]) {
			continue
		}
		if n := len(parts) - 1; n >= 0 && partBytes <= maxPartBytes && i-parts[n][1] < closeBy && parts[n][0]-i < closeBy {
			parts[n] = [2]int{min(i, parts[n][0]), max(i+1, parts[n][1])}
		} else {
			parts, partBytes = append(parts, [2]int{i, i + 1}), 0
		}
		if removed++; removed == most {
			break
		}
	}
	if removed == 0 {
		return appendInt(dst, 0)
	}
	if c.Num >= 0 {
		slices.Reverse(parts) // from the end on, so that places stay what they are
	}
	ex.st.Edit(it, c.Args[0], collection.KindList, "lrem", store.OfLists, func(x *collection.Content) {
		for _, p := range parts {
			if list := (collection.List{Content: x}); p == [2]int{0, 1} {
				list.Keep(1, list.Len())
				continue
			} else if p[0] == list.Len()-1 {
				list.Keep(0, p[0])
				continue
			}
			collection.List{Content: x}.Splice(p[0], p[1], func(yield func(string) bool) {
				for i, e := range l.Ascend(p[0]) {
					if i >= p[1] || e != string(c.Args[1]) && !yield(e) {
						return
					}
				}
			})
		}
	})
	return appendInt(dst, removed)
}

// closeBy is how many elements lie between two parts of a list at least that LREM makes anew.
const closeBy = 64

// maxPartBytes bounds such a part, which is in memory twice while it is rewritten.
const maxPartBytes = 256 << 10

func (ex *executor) listTrim(c *Command, it *item, dst []byte) []byte {
	if it != nil {
		from, to := it.List().Range(c.Num, int64(c.Seq))
		ex.st.Edit(it, c.Args[0], collection.KindList, "ltrim", store.OfLists, func(x *collection.Content) { collection.List{Content: x}.Keep(from, to) })
	}
	return appendOK(dst)
}

// listFind answers where an element is.
func (ex *executor) listFind(c *Command, it *item, dst []byte) []byte {
	l, rank, most, many := it.List(), c.Num, int64(1), len(c.Args) == 3
	if many {
		var ok bool
		if most, ok = codec.ParseInteger(c.Args[2]); !ok || most < 0 {
			return appendError(dst, "ERR COUNT can't be negative")
		}
	}
	seq := l.Ascend(0)
	if rank < 0 {
		if seq, rank = l.Descend(l.Len()-1), -rank; rank < 0 && many {
			most = 0 // the smallest number: so Redis does
		}
	}
	var places []byte // encoded
	looked, found := uint64(0), 0
	for i, e := range seq {
		ex.st.Charge(store.VisitCost)
		if e == string(c.Args[1]) {
			if rank = max(rank, 1) - 1; rank == 0 {
				places = appendInt(reserve(places, 0), int64(i))
				if found++; int64(found) == most || ex.exceedsReply(len(places)) {
					break
				}
			}
		}
		if looked++; looked == c.Seq {
			break
		}
	}
	switch {
	case many && ex.exceedsReply(len(places)):
		return ex.refuseReply(c, dst)
	case many:
		return joined(appendArray(dst, found), places)
	case found == 0:
		return appendNil(dst)
	}
	return append(dst, places...)
}
