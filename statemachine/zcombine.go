package statemachine

import (
	"cmp"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Flags of combinations of sorted sets. Without FlagInter or FlagDiff it is the union.
const (
	FlagInter Flags = 1 << 2
	FlagDiff  Flags = 1 << 3 // what none of the others has; without weights
	FlagLeast Flags = 1 << 5 // a member gets the lowest of its scores, else their sum
	FlagMost  Flags = 1 << 6 // the highest
	FlagTally Flags = 1 << 7 // with FlagInter: answer the number alone; Seq is where to stop, 0: nowhere

	combineFlags = FlagInter | FlagDiff | FlagLeast | FlagMost
)

// weighed is one of the sorted sets, or sets, that are combined.
type weighed struct {
	lot
	it     *item
	zset   collection.ZSet
	weight collection.Score
}

// find is the weighted score of a member. Those of a set have 1.
func (p *weighed) find(name []byte) (s collection.Score, ok bool) {
	if s = 1; p.it.Kind() == collection.KindZSet {
		s, ok = p.zset.Find(name)
	} else {
		ok = p.it.Set().Has(name)
	}
	return p.weight.Times(s), ok
}

func (p *weighed) members(f func(name []byte, s collection.Score) bool) {
	p.Each(func(name, value []byte) bool {
		s := collection.Score(1)
		if p.it.Kind() == collection.KindZSet {
			s = collection.ReadScore(value)
		}
		return f(name, p.weight.Times(s))
	})
}

// parts finds what Num keys hold. Behind them one more argument may have their weights.
func (ex *executor) parts(c *Command, args [][]byte) (list []weighed, fault string) {
	n := int(c.Num)
	if c.Num < 1 || c.Num > int64(len(args)) || len(args) > n+1 || len(args) > n && len(args[n]) != n*collection.ScoreBytes {
		return nil, errSyntax
	}
	for i, key := range args[:n] {
		p := weighed{weight: 1}
		if len(args) > n {
			b := args[n][i*collection.ScoreBytes:][:collection.ScoreBytes]
			if p.weight = collection.ReadScore(b); !collection.ValidScore(b) {
				return nil, "ERR weight value is not a float"
			}
		}
		it, live := ex.findCounted(key)
		switch {
		case !live:
			p.lot = collection.Dict{Content: new(collection.Content)}
		case it.Kind() == collection.KindZSet:
			p.it, p.zset, p.lot = it, it.ZSet(), it.Dict()
		case it.Kind() == collection.KindSet:
			p.it, p.lot = it, it.Set()
		default:
			return nil, errWrongType
		}
		list = append(list, p)
	}
	return list, ""
}

// zcombine is what the parts make together, in no order, and its length. It stops after so many members, 0: never.
func (ex *executor) zcombine(c *Command, list []weighed, most uint64, budget *scratchBudget) (out []collection.Member, count int64, fault string) {
	before := ex.steps
	add := func(name []byte, s collection.Score) (more bool) {
		if count++; c.onlyCounts() {
			return true
		}
		out = append(out, collection.Member{Score: s, Name: codec.StringOf(name)})
		return budget.fits(budget.used + int64(len(name)) + combineScratch)
	}
	// As in Redis: the order decides how sums are rounded.
	bySize := func(a, b weighed) int { return cmp.Compare(a.Len(), b.Len()) }
	if c.Flags&FlagDiff == 0 {
		slices.SortStableFunc(list, bySize)
	}
	switch first := list[0]; {
	case c.Flags&(FlagDiff|FlagInter) == 0:
		largest := list[len(list)-1].Len()
		if budget.most > 0 {
			largest = int(min(int64(largest), budget.most/combineScratch))
		}
		places := make(map[string]int, largest)
		for _, p := range list {
			if fault = ex.goThrough(int64(p.Len())); fault != "" {
				ex.steps = before
				return nil, 0, fault
			}
			p.members(func(name []byte, s collection.Score) bool {
				s = s.OrZero()
				if at, again := places[codec.StringOf(name)]; again {
					out[at].Score = c.aggregate(out[at].Score, s)
					return true
				}
				places[codec.StringOf(name)] = len(out)
				return add(name, s)
			})
		}
	case first.Len() == 0:
	default:
		first.members(func(name []byte, s collection.Score) bool {
			if fault = ex.goThrough(int64(len(list))); fault != "" {
				ex.steps = before
				return false
			}
			s = s.OrZero()
			for i := 1; i < len(list); i++ {
				p := &list[i]
				if p.it == nil {
					continue // there is nothing to subtract, and no intersection comes here
				}
				other, there := p.find(name)
				if there == (c.Flags&FlagDiff != 0) {
					return true
				}
				if there {
					s = c.aggregate(s, other)
				}
			}
			return add(name, s) && uint64(count) != most
		})
	}
	return out, count, cmp.Or(fault, ex.resultFault(c.Op, budget))
}

// onlyCounts reports whether a combination needs no list of its members.
func (c *Command) onlyCounts() bool {
	return c.Flags&FlagTally != 0 && c.Flags&(FlagInter|FlagDiff) != 0
}

func (c *Command) aggregate(a, b collection.Score) collection.Score {
	switch {
	case c.Flags&FlagLeast != 0:
		if b < a {
			return b
		}
		return a
	case c.Flags&FlagMost != 0:
		if b > a {
			return b
		}
		return a
	}
	return a.Plus(b).OrZero()
}

func (ex *executor) zcombined(c *Command, _ *item, dst []byte) []byte {
	list, fault := ex.parts(c, c.Args)
	if fault != "" {
		return appendError(dst, fault)
	}
	most := uint64(0)
	if c.Flags&FlagTally != 0 {
		most = c.Seq
		if n, ok := ex.countCommon(c, list); ok {
			return appendInt(dst, n)
		}
	}
	if c.Flags&FlagTally == 0 || !c.onlyCounts() && ex.st.level >= growthLevel {
		if fault = ex.needScratch(c.Op, combinedLen(c.Flags, list)*combineScratch); fault != "" {
			return appendError(dst, fault)
		}
	}
	found, count, fault := ex.zcombine(c, list, most, new(scratchBudget))
	switch {
	case fault != "":
		return appendError(dst, fault)
	case c.Flags&FlagTally != 0:
		return appendInt(dst, count)
	}
	z := collection.ZSet{List: found}
	slices.SortFunc(z.List, collection.CompareMembers)
	return ex.appendRanks(c, dst, &z, 0, z.Len())
}

// countCommon is the fast path of ZINTERCARD. ok is false unless all parts are large and the budget suffices.
func (ex *executor) countCommon(c *Command, list []weighed) (n int64, ok bool) {
	trees := make([]*collection.Fields, len(list))
	for i := range list {
		trees[i] = list[i].it.Content().Fields()
	}
	if c.Flags&(FlagInter|FlagDiff) != FlagInter || slices.Contains(trees, nil) {
		return 0, false
	}
	slices.SortStableFunc(trees, func(a, b *collection.Fields) int { return cmp.Compare(a.Count(), b.Count()) })
	budget := (ex.st.budget().elements - ex.steps) / int64(len(list))
	common, visited := collection.CountCommon(trees, c.Seq, budget)
	return int64(common), visited <= budget && ex.goThrough(visited*int64(len(list))) == ""
}

func (ex *executor) zcombineStore(c *Command, _ *item, dst []byte) []byte {
	list, fault := ex.parts(c, c.Args[1:])
	if fault != "" {
		return appendError(dst, fault)
	}
	event := "zunionstore"
	switch {
	case c.Flags&FlagInter != 0:
		event = "zinterstore"
	case c.Flags&FlagDiff != 0:
		event = "zdiffstore"
	}
	found, _, fault := ex.zcombine(c, list, 0, ex.resultLimit())
	if fault != "" {
		return appendError(dst, fault)
	}
	return ex.zstore(c.Args[0], found, event, dst)
}

// zstore replaces what a key holds by these members, and answers how many there are.
func (ex *executor) zstore(key []byte, list []collection.Member, event string, dst []byte) []byte {
	out := collection.Content{Kind: collection.KindZSet}
	z := collection.NewZSet(list)
	z.Keep(&out)
	if dst, bad := ex.replace(key, out, event, store.OfZSets, dst); bad {
		return dst
	}
	return appendInt(dst, int64(len(list)))
}

// zrangeStore stores a range of another key.
func (ex *executor) zrangeStore(c *Command, _ *item, dst []byte) []byte {
	it, live := ex.st.Find(c.Args[1])
	if !live {
		it = nil
	} else if it.Kind() != collection.KindZSet {
		return appendError(dst, errWrongType)
	}
	z := it.ZSet()
	from, to, fault := c.zspan(&z, c.Args[2:])
	if fault != "" {
		return appendError(dst, fault)
	}
	if fault = ex.goThrough(int64(to - from)); fault != "" {
		return appendError(dst, fault)
	}
	budget := ex.resultLimit()
	if !budget.fits(int64(to-from) * combineScratch) {
		return appendError(dst, ex.resultFault(c.Op, budget))
	}
	list := make([]collection.Member, 0, to-from)
	// Redis adds them one by one, to a listpack as long as it is one: see stored.
	packed := to-from <= collection.PackedMembers || c.Flags&(FlagByScore|FlagByLex) != 0
	z.Each(from, to, c.Flags&FlagRev != 0, func(x collection.Member) bool {
		packed = packed && len(list) < collection.PackedMembers && len(x.Name) <= collection.PackedBytes
		if packed && x.Score == 0 {
			x.Score = 0
		}
		list = append(list, x)
		return budget.fits(budget.used + int64(len(x.Name)))
	})
	if fault = ex.resultFault(c.Op, budget); fault != "" {
		return appendError(dst, fault)
	}
	return ex.zstore(c.Args[0], list, "zrangestore", dst)
}

// textScores is a sorted set whose scores are text.
type textScores struct {
	collection.Dict
	shortest bool // in a packed set; Redis 7.4 still prints 17 digits for a large one
}

func (t textScores) Scan(cursor uint64, count int, f func(name, value []byte)) (next uint64) {
	packed := t.Form() == collection.FormPacked
	return t.Dict.Scan(cursor, count, func(name, value []byte) {
		s := collection.ReadScore(value)
		text := s.String()
		switch {
		case packed && t.shortest:
			text = s.Reply()
		case packed:
			text = s.Packed()
		}
		f(name, []byte(text))
	})
}

// wholeZSet answers members and scores, as text.
func (ex *executor) wholeZSet(it *item, dst []byte) []byte {
	z := it.ZSet()
	if it.Size() > int64(ex.maxReply())/2 {
		return ex.refuse(dst, "ERR the sorted set has %d bytes, a reply can have %d; use ZSCAN", it.Size(), ex.maxReply()/2)
	}
	dst = appendArray(dst, 2*z.Len())
	z.Each(0, z.Len(), false, func(m collection.Member) bool {
		dst = appendBytes(appendBytes(dst, m.Name), m.Score.Short())
		return true
	})
	return dst
}

// rebuiltSize estimates a sorted set with the elements of an item.
func rebuiltSize(it *item) int64 {
	return it.Size() + it.Elements()*(store.FieldFootprint+store.RankFootprint)
}

func zrangeGrowth(s *state, c *Command) int64 {
	return measureKey(s, c.Args[1], func(it *item) int64 {
		if it.Kind() != collection.KindZSet {
			return 0
		}
		z := it.ZSet()
		from, to, _ := c.zspan(&z, c.Args[2:])
		return rebuiltSize(it) / max(it.Elements(), 1) * int64(to-from)
	})
}

func setGrowth(how Flags) func(*state, *Command) int64 {
	return func(s *state, c *Command) int64 { return combinedSize(s, how, c.Args[1:]) }
}

func zcombineGrowth(s *state, c *Command) int64 {
	keys := c.Args[1:]
	return combinedSize(s, c.Flags, keys[:min(max(c.Num, 0), int64(len(keys)))])
}

// combinedSize estimates the union of keys, or with FlagInter their intersection, or with FlagDiff their difference.
func combinedSize(s *state, how Flags, keys [][]byte) (n int64) {
	for i, key := range keys {
		switch size := measureKey(s, key, rebuiltSize); {
		case i == 0:
			n = size
		case how&FlagInter != 0:
			n = min(n, size)
		case how&FlagDiff == 0:
			n += size
		}
	}
	return n
}

// combinedLen returns the most members that a combination of sorted sets can have.
func combinedLen(how Flags, list []weighed) int64 {
	n := int64(list[0].Len())
	for _, p := range list[1:] {
		if how&FlagInter != 0 {
			n = min(n, int64(p.Len()))
		} else if how&FlagDiff == 0 {
			n += int64(p.Len())
		}
	}
	return n
}
