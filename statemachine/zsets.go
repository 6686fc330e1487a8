package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Operations on sorted sets. Scores and ends of ranges are as score.go says.
const (
	OpZAdd          Op = 156 // (key, score, member, score, member...); FlagNX, FlagXX, FlagGT, FlagLT, FlagUpdated, FlagIncr
	OpZRem          Op = 157 // (key, member...)
	OpZPop          Op = 158 // (key...): see zpop; num is the count; FlagRev: the highest
	OpZRemRange     Op = 159 // (key, range): see zspan
	OpZRangeStore   Op = 160 // (to, key, range): see zspan
	OpZCombineStore Op = 161 // (to, key..., weights): see parts

	OpZScore   Op = 216 // (key, member)
	OpZMScore  Op = 217 // (key, member...)
	OpZCard    Op = 218 // (key)
	OpZRank    Op = 219 // (key, member); FlagRev; FlagValues: rank and score
	OpZRange   Op = 220 // (key, range): see zspan; FlagValues: with scores
	OpZCount   Op = 221 // (key, range): see zspan
	OpZRandom  Op = 222 // (key): as OpHRandom
	OpZScan    Op = 223 // (key, pattern): as OpHScan; the scores are text
	OpZCombine Op = 224 // (key..., weights): see parts; FlagValues: with scores
)

// Flags of sorted sets. OpZAdd has those of keys, too, which are about each member.
const (
	FlagByScore Flags = 1 << (iota + 2) // the range is one of scores
	FlagByLex                           // the range is one of names
	FlagRev                             // from the highest down

	FlagUpdated Flags = 1 << 11 // count members whose score changes, too
	FlagIncr    Flags = 1 << 12 // add to the score of the one member; answers the new one
)

func init() {
	const ranges = FlagByScore | FlagByLex | FlagRev
	register([]operation{
		{op: OpZAdd, name: "zadd", level: collectionLevel, class: classWrite, flags: FlagNX | FlagXX | FlagGT | FlagLT | FlagUpdated | FlagIncr | FlagRequeue, needs: requeueLevel, least: 3, most: unbounded, key: zsetKey,
			edits: firstKey, growth: zaddGrowth, undo: undoPairs, run: (*executor).zadd},
		{op: OpZRem, name: "zrem", level: collectionLevel, class: classWrite, least: 2, most: unbounded, key: zsetKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, traits: neverRefused, run: (*executor).zrem},
		{op: OpZPop, name: "zpop", level: collectionLevel, class: classWrite, flags: FlagRev, least: 1, most: unbounded, frees: true,
			edits: allKeys, growth: addsNothing, undo: undoPop, wait: waitForAny(collection.KindZSet), run: (*executor).zpop},
		{op: OpZRemRange, name: "zremrange", level: collectionLevel, class: classWrite, flags: ranges, least: 1, most: 3, key: zsetKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoAt(removedRange), traits: neverRefused, run: (*executor).zremRange},
		{op: OpZRangeStore, name: "zrangestore", level: collectionLevel, class: classWrite, flags: ranges, least: 2, most: 4,
			edits: noKeys, growth: stores(zrangeGrowth), undo: undoKey, run: (*executor).zrangeStore},
		{op: OpZCombineStore, name: "zunionstore", level: collectionLevel, class: classWrite, flags: combineFlags, least: 2, most: unbounded,
			edits: noKeys, growth: stores(zcombineGrowth), undo: undoKey, run: (*executor).zcombineStore},
		{op: OpZScore, name: "zscore", level: collectionLevel, class: classRead, least: 2, most: 2, key: zsetKey, run: (*executor).zscore},
		{op: OpZMScore, name: "zmscore", level: collectionLevel, class: classRead, least: 2, most: unbounded, key: zsetKey, run: (*executor).zmscore},
		{op: OpZCard, name: "zcard", level: collectionLevel, class: classRead, least: 1, most: 1, key: zsetKey,
			traits: neverRefused, run: (*executor).zcard},
		{op: OpZRank, name: "zrank", level: collectionLevel, class: classRead, flags: FlagRev | FlagValues, needs: flagNeeds(FlagValues, 5), least: 2, most: 2, key: zsetKey, run: (*executor).zrank},
		{op: OpZRange, name: "zrange", level: collectionLevel, class: classRead, flags: ranges | FlagValues, least: 1, most: 3, key: zsetKey, run: (*executor).zrange},
		{op: OpZCount, name: "zcount", level: collectionLevel, class: classRead, flags: ranges, least: 3, most: 3, key: zsetKey, run: (*executor).zcount},
		{op: OpZCombine, name: "zunion", level: collectionLevel, class: classRead, flags: combineFlags | FlagTally | FlagValues, least: 1, most: unbounded, run: (*executor).zcombined},
		{op: OpZRandom, name: "zrandmember", level: collectionLevel, class: classRead, flags: FlagValues, least: 1, most: 1, key: zsetKey,
			traits: seedInSeq, run: (*executor).zrandmember},
		{op: OpZScan, name: "zscan", level: collectionLevel, class: classRead, least: 1, most: 2, key: zsetKey,
			traits: searchesElements, run: (*executor).zscan},
	})
}

func (ex *executor) zscore(c *Command, it *item, dst []byte) []byte {
	return appendScoreOf(dst, it.Dict(), c.Args[1])
}

func (ex *executor) zmscore(c *Command, it *item, dst []byte) []byte {
	d := it.Dict()
	dst = appendArray(dst, len(c.Args)-1)
	for _, name := range c.Args[1:] {
		dst = appendScoreOf(dst, d, name)
	}
	return dst
}

func (ex *executor) zcard(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, int64(it.Dict().Len()))
}

func (ex *executor) zrandmember(c *Command, it *item, dst []byte) []byte {
	return ex.random(c, it.Dict(), dst)
}

func (ex *executor) zscan(c *Command, it *item, dst []byte) []byte {
	return ex.page(c, textScores{it.Dict(), ex.st.level >= redis74Level}, dst)
}

// appendScoreOf answers the score of a member, or nil.
func appendScoreOf(dst []byte, d collection.Dict, name []byte) []byte {
	score, there := d.Get(name)
	if !there {
		return appendNil(dst)
	}
	return appendBytes(dst, score)
}

// What OpZAdd does with a member.
type addition int

const (
	addNot  addition = iota // a condition says no
	addSame                 // it has this score already
	addScore
	addMember
	addNaN
)

// addition decides about one member, and what its score will be.
func (c *Command) addition(z *collection.ZSet, name []byte, s collection.Score) (then collection.Score, does addition) {
	old, there := z.Find(name)
	switch {
	case there && c.Flags&FlagNX != 0, !there && c.Flags&FlagXX != 0:
		return s, addNot
	case !there:
		return s, addMember
	}
	if c.Flags&FlagIncr != 0 {
		s = s.Plus(old)
	}
	switch {
	case s.NaN():
		return s, addNaN
	case c.Flags&FlagLT != 0 && s >= old, c.Flags&FlagGT != 0 && s <= old:
		return s, addNot
	case s == old:
		return s, addSame
	}
	return s, addScore
}

func (ex *executor) zadd(c *Command, it *item, dst []byte) []byte {
	pairs := c.Args[1:]
	if len(pairs)%2 != 0 || c.Flags&FlagIncr != 0 && len(pairs) != 2 {
		return appendError(dst, errSyntax)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], pairs, dst); bad {
		return dst
	}
	z, event := it.ZSet(), "zadd"
	if c.Flags&FlagIncr != 0 {
		event = "zincr"
	}
	first := len(pairs) // that changes something
	for i := 0; i < len(pairs); i += 2 {
		if !collection.ValidScore(pairs[i]) {
			return appendError(dst, errFloat)
		}
		if first < len(pairs) {
			continue
		}
		switch s, does := c.addition(&z, pairs[i+1], collection.ReadScore(pairs[i])); {
		case does == addNaN:
			return appendError(dst, "ERR resulting score is not a number (NaN)")
		case does >= addScore:
			first = i
			if c.Flags&FlagIncr != 0 {
				dst = appendBytes(dst, collection.AppendScore(nil, s))
			}
		case c.Flags&FlagIncr != 0 && does == addNot:
			return appendNil(dst)
		case c.Flags&FlagIncr != 0:
			return appendBytes(dst, collection.AppendScore(nil, s))
		}
	}
	added, updated := int64(0), int64(0)
	if first < len(pairs) {
		ex.st.Edit(it, c.Args[0], collection.KindZSet, event, store.OfZSets, func(x *collection.Content) {
			if x.BuildZSet(pairs) { // a new key, so the conditions hold for all members or for none
				added = int64(len(pairs) / 2)
				return
			}
			z := x.ZSet()
			for i := first; i < len(pairs); i += 2 {
				s, does := c.addition(&z, pairs[i+1], collection.ReadScore(pairs[i]))
				switch does {
				case addMember:
					added++
				case addScore:
					updated++
				default:
					continue
				}
				z.Put(pairs[i+1], s)
			}
			z.Keep(x)
		})
	}
	switch {
	case c.Flags&FlagIncr != 0:
		return dst // has the score
	case c.Flags&FlagUpdated != 0:
		added += updated
	}
	return appendInt(dst, added)
}

func (ex *executor) zrem(c *Command, it *item, dst []byte) []byte {
	d := it.Dict()
	for i, name := range c.Args[1:] {
		if _, there := d.Get(name); there {
			return appendInt(dst, ex.zremove(it, c.Args[0], "zrem", c.Args[1+i:]))
		}
	}
	return appendInt(dst, 0)
}

// zremove removes members, of which one must be there, and tells how many there were.
func (ex *executor) zremove(it *item, key []byte, event string, names [][]byte) (removed int64) {
	ex.st.Edit(it, key, collection.KindZSet, event, store.OfZSets, func(x *collection.Content) {
		z := x.ZSet()
		for _, name := range names {
			if z.Remove(name) {
				removed++
			}
		}
		z.Keep(x)
	})
	return removed
}

// zpop removes members from the first of the keys that is there: the lowest ones, or with FlagRev the highest. It
// answers that key and then each member with its score, or nil if there is no such key.
func (ex *executor) zpop(c *Command, _ *item, dst []byte) []byte {
	for _, key := range c.Args {
		it := ex.st.FindForWrite(key)
		if it == nil {
			continue
		}
		if it.Kind() != collection.KindZSet {
			return appendError(dst, errWrongType)
		}
		z, back, event := it.ZSet(), c.Flags&FlagRev != 0, "zpopmin"
		n := int(min(max(c.Num, 0), int64(z.Len())))
		from, end := 0, n
		if back {
			from, end, event = z.Len()-n, z.Len(), "zpopmax"
		}
		if n < z.Len() {
			if fault := ex.goThroughRemoved(int64(n)); fault != "" {
				return appendError(dst, fault)
			}
		}
		names := make([][]byte, 0, n)
		begin := len(dst)
		dst = ex.reserveRanks(appendBytes(appendArray(dst, 1+2*n), key), &z, from, end, true)
		z.Each(from, end, back, func(x collection.Member) bool {
			names = append(names, codec.BytesOf(x.Name))
			dst = appendBytes(appendBytes(dst, x.Name), collection.AppendScore(nil, x.Score))
			return len(dst)-begin <= ex.maxReply()
		})
		if len(dst)-begin > ex.maxReply() {
			return ex.refuse(dst[:begin], "ERR so many members are more than %d bytes", ex.maxReply())
		}
		switch n {
		case 0:
		case z.Len():
			ex.st.RemoveEmptied(it, event, store.OfZSets)
		default:
			ex.zremove(it, key, event, names)
		}
		return dst
	}
	return appendNil(dst)
}

func (ex *executor) zrank(c *Command, it *item, dst []byte) []byte {
	z := it.ZSet()
	s, there := z.Find(c.Args[1])
	if !there {
		return appendNil(dst)
	}
	x := collection.Member{Score: s, Name: codec.StringOf(c.Args[1])}
	at := z.Search(func(y collection.Member) bool { return !collection.Before(y, x) })
	if c.Flags&FlagRev != 0 {
		at = z.Len() - 1 - at
	}
	if c.Flags&FlagValues != 0 {
		return appendScoreOf(appendInt(appendArray(dst, 2), int64(at)), it.Dict(), c.Args[1])
	}
	return appendInt(dst, int64(at))
}
