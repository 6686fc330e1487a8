package statemachine

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Operations that sort the elements of a list, set or sorted set. The pattern by says what by; see lookup for it and get.
const (
	OpSortStore Op = 191 // (destination, key, by, get...): elements stored
	OpSort      Op = 255 // (key, by, get...); num is where to begin and seq how many are wanted (as int64), below 0 all
)

// Flags of these.
const (
	FlagDesc  Flags = 1 << iota // the last first
	FlagAlpha                   // by bytes, else by numbers
	FlagBy                      // the pattern counts; without it elements are sorted by themselves
)

// sorted is an element on its way.
type sorted struct {
	name   []byte
	weight collection.Score
	by     sortValue
}

// sortValue is the value that a pattern finds, where it is stored: many elements may find the same long string.
type sortValue struct {
	flat  []byte
	paged *collection.LongString
}

func (v sortValue) missing() bool { return v.flat == nil && v.paged == nil }

func (v sortValue) content() collection.Content {
	if v.paged != nil {
		return collection.Content{Large: v.paged}
	}
	return collection.Content{Flat: v.flat}
}

func (v sortValue) size() int {
	c := v.content()
	return int(c.Bytes())
}

// bytes returns the value, or nil if it is missing. It copies a string in pages, into buffer if that is large enough.
func (v sortValue) bytes(buffer []byte) []byte {
	if v.paged == nil {
		return v.flat
	}
	buffer = slices.Grow(buffer[:0], v.size())
	for _, piece := range v.content().Pieces(0, v.size()) {
		buffer = append(buffer, piece...)
	}
	return buffer
}

func (v sortValue) compare(w sortValue) int {
	switch {
	case v.paged == nil && w.paged == nil:
		return bytes.Compare(v.flat, w.flat)
	case v.paged == w.paged:
		return 0
	}
	a, b, common := v.content(), w.content(), min(v.size(), w.size())
	for at := 0; at < common; at += collection.PageBytes { // Slice does not copy within a page
		end := min(at+collection.PageBytes, common)
		if order := bytes.Compare(a.Slice(at, end), b.Slice(at, end)); order != 0 {
			return order
		}
	}
	return cmp.Compare(v.size(), w.size())
}

func init() {
	register([]operation{
		{op: OpSort, name: "sort", level: collectionLevel, class: classRead, flags: FlagDesc | FlagAlpha | FlagBy, least: 2, most: unbounded, run: (*executor).sort},
		{op: OpSortStore, name: "sort", level: collectionLevel, class: classWrite, flags: FlagDesc | FlagAlpha | FlagBy, least: 3, most: unbounded,
			edits: noKeys, growth: stores(sortGrowth), undo: undoKey, run: (*executor).sortStore},
	})
}

func (ex *executor) sort(c *Command, _ *item, dst []byte) []byte {
	list, fault := ex.sorted(c, c.Args[0], c.Args[1], c.Args[2:])
	if fault != "" {
		return appendError(dst, fault)
	}
	dst = appendArray(reserveFor(dst, list), len(list))
	for _, b := range list {
		if b == nil {
			dst = appendNil(dst)
		} else {
			dst = appendBytes(dst, b)
		}
	}
	return dst
}

func (ex *executor) sortStore(c *Command, _ *item, dst []byte) []byte {
	found, fault := ex.sorted(c, c.Args[1], c.Args[2], c.Args[3:])
	if fault != "" {
		return appendError(dst, fault)
	}
	out := collection.List{Content: &collection.Content{Kind: collection.KindList}}
	if len(found) > 0 {
		out.Push(found, true)
	}
	if dst, bad := ex.replace(c.Args[0], *out.Content, "sortstore", store.OfLists, dst); bad {
		return dst
	}
	return appendInt(dst, int64(len(found)))
}

// sorted is what a command answers or stores: nil for values that are missing.
func (ex *executor) sorted(c *Command, key, by []byte, get [][]byte) (out [][]byte, fault string) {
	it, live := ex.findCounted(key)
	if !live {
		return nil, ""
	}
	how := c.Flags
	aside := how&FlagBy != 0 && bytes.IndexByte(by, '*') < 0 // BY nosort: as they are
	if aside && it.Kind() == collection.KindSet && (!c.Op.ReadOnly() || ex.st.below != nil) {
		// A set has no order. What is stored, or a script goes on with, gets one.
		aside, how = false, how&^FlagBy|FlagAlpha
	}
	n, each, fault := elements(it, aside && how&FlagDesc != 0)
	if fault != "" {
		return nil, fault
	}
	from := min(max(c.Num, 0), int64(n))
	to := int64(n)
	if wanted := int64(c.Seq); wanted >= 0 {
		to = min(from+min(wanted, int64(n)), int64(n))
	}
	steps := to - from
	if !aside {
		steps = int64(n)
	}
	if fault = ex.tooMuch(steps, to-from, it.Size()/int64(max(n, 1)), by, get); fault != "" {
		return nil, fault
	}
	if fault = ex.goThrough(max(steps, (to-from)*int64(len(get)))); fault != "" {
		return nil, fault + " with LIMIT, and BY nosort"
	}
	if fault = ex.needScratch(c.Op, steps*sortScratch+(to-from)*int64(max(len(get), 1))*listedScratch); fault != "" {
		return nil, fault
	}
	ex.st.Charge(steps * (it.Size() / int64(max(n, 1))))
	all := make([]sorted, 0, steps)
	take := func(name []byte) { all = append(all, sorted{name: given(name)}) }
	if aside {
		each(int(from), int(to), take)
	} else {
		each(0, n, take)
		if !ex.arrange(all, how, by) {
			return nil, "ERR One or more scores can't be converted into double"
		}
		all = all[from:to]
	}
	size, name := 0, []byte(nil)
	for i := range all {
		if len(get) == 0 {
			out = append(out, all[i].name)
			size += len(all[i].name)
		}
		for _, pattern := range get {
			value := ex.lookup(pattern, all[i].name, &name)
			if value.missing() && !c.Op.ReadOnly() {
				value.flat = []byte{}
			}
			if size += value.size(); size <= ex.maxReply() {
				out = append(out, value.bytes(nil))
			}
		}
		if size > ex.maxReply() {
			return nil, ex.refusal("ERR the sorted values are more than %d bytes; ask for fewer with LIMIT", ex.maxReply())
		}
	}
	return out, ""
}

// tooMuch refuses what would take too long: so many elements to be sorted, of which so many are answered, of a length.
func (ex *executor) tooMuch(steps, wanted, length int64, by []byte, get [][]byte) string {
	size := steps * (length + int64(len(by)))
	for _, pattern := range get {
		size += wanted * (length + int64(len(pattern)))
	}
	if size > maxReply {
		return ex.refusal("ERR SORT would go through %d bytes of elements and patterns, at most %d; ask for fewer with LIMIT, and BY nosort", size, maxReply)
	}
	return ""
}

// given is a value that is there, even if it is empty: nil stands for one that is missing.
func given(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// elements counts what a key holds, and tells how to go through it from one place to before another. Only lists and
// sorted sets can be gone through from their end.
func elements(it *item, back bool) (n int, each func(from, to int, f func(name []byte)), fault string) {
	switch it.Kind() {
	case collection.KindSet:
		s := it.Set()
		return s.Len(), func(from, to int, f func([]byte)) {
			i := 0
			s.Members(func(member []byte) bool {
				if i >= from && i < to {
					f(member)
				}
				i++
				return i < to
			})
		}, ""
	case collection.KindList:
		l := it.List()
		n = l.Len()
		return n, func(from, to int, f func([]byte)) {
			if from >= to {
				return
			}
			seq := l.Ascend(from)
			if back {
				seq = l.Descend(n - 1 - from)
			}
			left := to - from
			for _, e := range seq {
				f(codec.BytesOf(e))
				if left--; left == 0 {
					break
				}
			}
		}, ""
	case collection.KindZSet:
		z := it.ZSet()
		n = z.Len()
		return n, func(from, to int, f func([]byte)) {
			if back {
				from, to = n-to, n-from
			}
			z.Each(from, to, back, func(x collection.Member) bool { f(codec.BytesOf(x.Name)); return true })
		}, ""
	}
	return 0, nil, errWrongType
}

// longWeight identifies a long string, which is parsed once however many elements are sorted by it.
type longWeight struct {
	paged *collection.LongString
	first *byte
	size  int
}

// arrange sorts elements. It returns false if something to sort by is no number.
func (ex *executor) arrange(all []sorted, how Flags, by []byte) bool {
	numbers := true
	var name, buffer []byte
	weights := make(map[longWeight]collection.Score)
	for i := range all {
		x := &all[i]
		if x.by.flat = x.name; how&FlagBy != 0 {
			x.by = ex.lookup(by, x.name, &name)
		}
		if !x.by.missing() && how&FlagAlpha == 0 && numbers {
			long := longWeight{paged: x.by.paged}
			if len(x.by.flat) > collection.ShortString {
				long.first, long.size = &x.by.flat[0], len(x.by.flat)
			}
			var known bool
			if x.weight, known = weights[long]; known {
				continue
			}
			text := x.by.bytes(buffer)
			if x.weight, numbers = parseWeight(text); x.by.paged != nil {
				buffer = text
			}
			if long != (longWeight{}) {
				weights[long] = x.weight
			}
		}
	}
	if !numbers {
		return false
	}
	sign := 1
	if how&FlagDesc != 0 {
		sign = -1
	}
	if how&FlagAlpha == 0 {
		slices.SortFunc(all, func(a, b sorted) int {
			if a.weight != b.weight {
				return sign * cmp.Compare(a.weight, b.weight)
			}
			return sign * bytes.Compare(a.name, b.name)
		})
		return true
	}
	// Stable: what has nothing to sort by comes first, in the order in which it was.
	slices.SortStableFunc(all, func(a, b sorted) int {
		switch {
		case a.by.missing() && b.by.missing():
			return 0
		case a.by.missing():
			return -sign
		case b.by.missing():
			return sign
		}
		return sign * a.by.compare(b.by)
	})
	return true
}

// parseWeight reads a number as strtod does in Redis, where nothing at all is 0.
func parseWeight(b []byte) (collection.Score, bool) {
	text, _, _ := strings.Cut(codec.StringOf(b), "\x00")
	if text == "" {
		return 0, true
	}
	s, exact := collection.ParseScore(strings.TrimLeft(text, " \t\n\v\f\r"))
	return s, exact && !s.NaN()
}

// lookup finds the value that a pattern means for an element:
//
//	#            the element
//	a_*          the string of the key with the element in place of the star
//	a_*->field   the field of the hash there
//
// key is scratch.
func (ex *executor) lookup(pattern, element []byte, key *[]byte) (value sortValue) {
	if string(pattern) == "#" {
		return sortValue{flat: element}
	}
	before, behind, ok := bytes.Cut(pattern, []byte("*"))
	if !ok {
		return value
	}
	name, field, isHash := bytes.Cut(behind, []byte("->"))
	if isHash = isHash && len(field) > 0; !isHash {
		name = behind
	}
	*key = append(append(append((*key)[:0], before...), element...), name...)
	switch it, live := ex.findCounted(*key); {
	case !live:
	case isHash && it.Kind() == collection.KindHash:
		if b, there := it.Dict().Get(field); there {
			value.flat = given(b)
		}
	case !isHash && it.Paged():
		value.paged = it.Long()
	case !isHash && it.Kind() == collection.KindString:
		value.flat = it.Value()
	}
	return value
}
