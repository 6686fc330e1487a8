package statemachine

import (
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// zspan finds the members that a range means: those from one place to another.
//
//	flags         args after the key   num, seq
//	0             -                    first and last place, from the end if negative
//	FlagByScore   low, high: bounds    how many to leave out, how many to take at most; below 0: all
//	FlagByLex     low, high: see edge  the same
//
// With FlagRev places and limits count from the highest member down.
func (c *Command) zspan(z *collection.ZSet, args [][]byte) (from, to int, fault string) {
	size := z.Len()
	back := c.Flags&FlagRev != 0
	var ends [2]int
	switch by := c.Flags & (FlagByScore | FlagByLex); {
	case by == 0 && len(args) == 0:
		first, last := c.Num, int64(c.Seq)
		if first < 0 {
			first = max(first+int64(size), 0)
		}
		if last < 0 {
			last += int64(size)
		}
		if last = min(last, int64(size)-1) + 1; first >= last {
			return 0, 0, ""
		}
		if back {
			return size - int(last), size - int(first), ""
		}
		return int(first), int(last), ""
	case by == 0 || by == FlagByScore|FlagByLex || len(args) != 2:
		return 0, 0, errSyntax
	case by == FlagByScore:
		low, ok := collection.ReadBound(args[0])
		high, ok2 := collection.ReadBound(args[1])
		if !ok || !ok2 {
			return 0, 0, "ERR min or max is not a float"
		}
		ends[0] = z.Search(func(m collection.Member) bool { return low.Above(m.Score) })
		ends[1] = z.Search(func(m collection.Member) bool { return high.Beyond(m.Score) })
	default:
		for i, b := range args {
			if !SoundEdge(b) {
				return 0, 0, "ERR min or max not valid string range item"
			}
			ends[i] = z.Search(func(m collection.Member) bool { return beyondEdge(b, m.Name, i == 1) })
		}
	}
	from, to = ends[0], max(ends[0], ends[1])
	skip, most := c.Num, int64(c.Seq)
	if skip < 0 {
		return from, from, ""
	}
	skip = min(skip, int64(to-from))
	if most < 0 {
		most = math.MaxInt
	}
	most = min(most, int64(to-from)-skip)
	if back {
		return to - int(skip+most), to - int(skip), ""
	}
	return from + int(skip), from + int(skip+most), ""
}

// SoundEdge tells whether a text is an end of a range of names: [a with a, (a without it, - before
// all names, + behind them.
func SoundEdge(b []byte) bool {
	return len(b) > 0 && (b[0] == '[' || b[0] == '(' || len(b) == 1 && (b[0] == '-' || b[0] == '+'))
}

// beyondEdge tells whether a name is the first one inside of a lower edge, or outside of an upper one.
func beyondEdge(edge []byte, name string, upper bool) bool {
	at := string(edge[1:])
	switch {
	case edge[0] == '-':
		return true
	case edge[0] == '+':
		return false
	case name == at:
		return (edge[0] == '(') == upper
	}
	return name > at
}

// reserveRanks makes room for a long range of members.
func (ex *executor) reserveRanks(dst []byte, z *collection.ZSet, from, to int, scores bool) []byte {
	const long = 256
	if to-from < long {
		return dst
	}
	size, extra := 0, elementHead
	if scores {
		extra += 2 + collection.ScoreBytes
	}
	z.Each(from, to, false, func(x collection.Member) bool {
		size += len(x.Name) + extra
		return size <= ex.maxReply()
	})
	return reserve(dst, int64(size))
}

// appendRanks answers members from one place to another, with FlagValues their scores, too.
func (ex *executor) appendRanks(c *Command, dst []byte, z *collection.ZSet, from, to int) []byte {
	begin, each := len(dst), 1
	if c.Flags&FlagValues != 0 {
		each = 2
	}
	dst = appendArray(ex.reserveRanks(dst, z, from, to, each == 2), each*(to-from))
	z.Each(from, to, c.Flags&FlagRev != 0, func(x collection.Member) bool {
		if dst = appendBytes(dst, x.Name); each == 2 {
			dst = collection.AppendScore(append(dst, byte(ResultBytes), collection.ScoreBytes), x.Score)
		}
		return len(dst)-begin <= ex.maxReply()
	})
	if len(dst)-begin > ex.maxReply() {
		return ex.refuse(dst[:begin], "ERR these members are more than %d bytes; use LIMIT, or ZSCAN", ex.maxReply())
	}
	return dst
}

func (ex *executor) zrange(c *Command, it *item, dst []byte) []byte {
	z := it.ZSet()
	from, to, fault := c.zspan(&z, c.Args[1:])
	if fault != "" {
		return appendError(dst, fault)
	}
	return ex.appendRanks(c, dst, &z, from, to)
}

func (ex *executor) zcount(c *Command, it *item, dst []byte) []byte {
	z := it.ZSet()
	from, to, fault := c.zspan(&z, c.Args[1:])
	if fault != "" {
		return appendError(dst, fault)
	}
	return appendInt(dst, int64(to-from))
}

func (ex *executor) zremRange(c *Command, it *item, dst []byte) []byte {
	z := it.ZSet()
	from, to, fault := c.zspan(&z, c.Args[1:])
	if fault != "" {
		return appendError(dst, fault)
	}
	if from == to {
		return appendInt(dst, 0)
	}
	event := "zremrangebyrank"
	switch {
	case c.Flags&FlagByScore != 0:
		event = "zremrangebyscore"
	case c.Flags&FlagByLex != 0:
		event = "zremrangebylex"
	}
	if to-from == z.Len() {
		ex.st.RemoveEmptied(it, event, store.OfZSets)
		return appendInt(dst, int64(to))
	}
	if fault = ex.goThroughRemoved(int64(to - from)); fault != "" {
		return appendError(dst, fault)
	}
	names := make([][]byte, 0, to-from)
	z.Each(from, to, false, func(x collection.Member) bool {
		names = append(names, codec.BytesOf(x.Name))
		return true
	})
	return appendInt(dst, ex.zremove(it, c.Args[0], event, names))
}

func removedRange(c *Command, it *item) int64 {
	if it.Kind() != collection.KindZSet {
		return perArgument(c, it)
	}
	z := it.ZSet()
	from, to, _ := c.zspan(&z, c.Args[1:])
	return unlessAll(int64(to-from), it)
}
