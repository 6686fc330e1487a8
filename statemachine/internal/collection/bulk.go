package collection

import (
	"cmp"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// A new collection of many elements is built from sorted input, because each single insertion would miss the
// CPU cache. The result is the same as that of single insertions.

// manyElements is above all limits of the flat and packed forms.
const manyElements = 2048

func comparePairs(a, b pair) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return strings.Compare(a.name(), b.name())
}

// sortPairs puts pairs into the order of the tree: by radix sort on the byte of their hashes at shift, and the lower ones.
func sortPairs(all []pair, shift int) {
	if len(all) < 32 || shift < 0 {
		slices.SortFunc(all, comparePairs)
		return
	}
	var next, end [256]int
	for i := range all {
		end[byte(all[i].hash>>shift)]++
	}
	for b := 1; b < len(end); b++ {
		next[b] = end[b-1]
		end[b] += end[b-1]
	}
	from := 0
	for b := range end {
		for next[b] < end[b] {
			at := next[b]
			to := &next[byte(all[at].hash>>shift)]
			all[at], all[*to] = all[*to], all[at]
			*to++
		}
		if end[b]-from > 1 {
			sortPairs(all[from:end[b]], shift-8)
		}
		from = end[b]
	}
}

// build makes an empty hash hold many distinct names with their values. For other input it does nothing and returns false.
func (d Dict) build(pairs [][]byte) bool {
	if d.Large != nil || len(d.Flat) > 0 || len(pairs) < 2*manyElements {
		return false
	}
	all, t := make([]pair, len(pairs)/2), NewFields(formTable)
	for i := range all {
		all[i] = newPair(pairs[2*i], pairs[2*i+1])
	}
	if t.fill(all); t.Count() < len(all) {
		return false
	}
	d.Flat, d.Large = nil, t
	return true
}

// BuildZSet makes an empty sorted set hold many distinct members, each after its valid score. For other input it
// does nothing and returns false.
func (c *Content) BuildZSet(pairs [][]byte) bool {
	if c.Large != nil || len(c.Flat) > 0 || len(pairs) < 2*manyElements {
		return false
	}
	list := make([]Member, len(pairs)/2)
	for i := range list {
		s := ReadScore(pairs[2*i])
		if s.negativeZero() { // its position decides whether it keeps its sign, see stored
			return false
		}
		list[i] = Member{s, codec.StringOf(pairs[2*i+1])}
	}
	z := NewZSet(list)
	if z.grow(); z.Count() < len(list) {
		return false
	}
	z.Keep(c)
	return true
}
