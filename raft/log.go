package raft

import "slices"

// raftLog is the retained log. Its entries in memory are in blocks: one slice of all would be
// copied again and again while it grows, tens of megabytes in one step. For spans see released.go.
//
//	base | base+1 ... head | head+1 ........................... last
//	     |      spans      | blocks[0] |    blocks[1]    | blocks[2] |
//
// Slices of entries leave the core inside messages and writes, and others read
// them later. So elements are never overwritten: cutting the tail clips the
// capacity, and cutting the head copies what stays of its block.
//
// Each block but the first and the last has blockLen entries, and none has more, or
// none at all.
type raftLog struct {
	base     EntryID
	baseTime Time
	blocks   [][]Entry
	bytes    int // sum of the sizes in blocks

	spans     []Span
	spanBytes int // sum of their sizes
}

// blockLen is how many entries a block has: small enough to be copied between two
// messages, large enough that messages seldom reach over its end.
const blockLen = 1024

func (l *raftLog) last() EntryID {
	if e := l.newest(); e != nil {
		return e.EntryID
	}
	return l.head()
}

func (l *raftLog) lastTime() Time {
	if e := l.newest(); e != nil {
		return e.Time
	}
	if n := len(l.spans); n > 0 {
		return l.spans[n-1].Time
	}
	return l.baseTime
}

// newest is the last entry, or nil.
func (l *raftLog) newest() *Entry {
	n := len(l.blocks)
	if n == 0 {
		return nil
	}
	b := l.blocks[n-1]
	return &b[len(b)-1]
}

// term returns the term of the entry at i; false below base and above last.
func (l *raftLog) term(i Index) (Term, bool) {
	switch {
	case i == l.base.Index:
		return l.base.Term, true
	case i < l.base.Index || i > l.last().Index:
		return 0, false
	case i <= l.head().Index:
		return l.spans[l.spanOf(i)].Last.Term, true
	}
	return l.at(i).Term, true
}

// at returns the entry at i, which must lie in head+1..last.
func (l *raftLog) at(i Index) *Entry {
	block, place := l.place(i)
	return &l.blocks[block][place]
}

// place tells where the entry at i is.
func (l *raftLog) place(i Index) (block, place int) {
	p := uint64(i - l.head().Index - 1)
	n := uint64(len(l.blocks[0]))
	if p < n {
		return 0, int(p)
	}
	p -= n
	return int(p/blockLen) + 1, int(p % blockLen)
}

// has tells whether the log holds exactly this entry, its base included.
func (l *raftLog) has(id EntryID) bool {
	t, ok := l.term(id.Index)
	return ok && t == id.Term
}

func (l *raftLog) append(e Entry) {
	// Behind an if, because the arguments of assert are allocated even when it holds.
	if last := l.last(); e.Index != last.Index+1 || e.Term < last.Term {
		assert(false, "append of %v behind %v", e.EntryID, last)
	}
	n := len(l.blocks)
	switch {
	case n == 0:
		l.blocks = append(l.blocks, nil)
	case len(l.blocks[n-1]) == blockLen:
		l.blocks = append(l.blocks, make([]Entry, 0, blockLen))
	default:
		n--
	}
	l.blocks[n] = append(l.blocks[n], e)
	l.bytes += e.size()
}

// truncate drops the entries from i on.
func (l *raftLog) truncate(i Index) {
	for at := l.last().Index; at >= i; at-- {
		l.bytes -= l.at(at).size()
	}
	if i == l.head().Index+1 {
		l.blocks = nil
		return
	}
	block, place := l.place(i - 1)
	clear(l.blocks[block+1:])
	l.blocks = l.blocks[:block+1]
	l.blocks[block] = l.blocks[block][: place+1 : place+1]
}

// compact drops the entries up to and with base.
func (l *raftLog) compact(base EntryID) {
	if base.Index <= l.head().Index {
		l.compactSpans(base)
		return
	}
	l.baseTime = l.at(base.Index).Time
	l.dropThrough(base.Index)
	l.base, l.spans, l.spanBytes = base, nil, 0
}

// dropThrough drops the entries up to i from blocks. The caller then makes i the head.
func (l *raftLog) dropThrough(i Index) {
	for at := l.head().Index + 1; at <= i; at++ {
		l.bytes -= l.at(at).size()
	}
	if i == l.last().Index {
		l.blocks = nil
		return
	}
	block, place := l.place(i + 1)
	l.blocks = slices.Clone(l.blocks[block:])
	l.blocks[0] = slices.Clone(l.blocks[0][place:])
}

// slice returns entries from lo on up to and with hi, as many as fit into
// bytes, but at least one.
func (l *raftLog) slice(lo, hi Index, bytes int) []Entry {
	if lo > hi {
		return nil
	}
	n, sum := 1, l.at(lo).size()
	for lo+Index(n) <= hi {
		size := l.at(lo + Index(n)).size()
		if sum+size > bytes {
			break
		}
		sum += size
		n++
	}
	return l.span(lo, n)
}

// span returns n entries from lo on: those of the log itself, or a copy if they are in several blocks.
func (l *raftLog) span(lo Index, n int) []Entry {
	block, place := l.place(lo)
	if b := l.blocks[block]; place+n <= len(b) {
		return b[place : place+n : place+n]
	}
	out := make([]Entry, 0, n)
	for ; len(out) < n; block, place = block+1, 0 {
		b := l.blocks[block][place:]
		out = append(out, b[:min(len(b), n-len(out))]...)
	}
	return out
}

// all returns all entries in memory, which must not be changed.
func (l *raftLog) all() []Entry {
	switch len(l.blocks) {
	case 0:
		return nil
	case 1:
		return slices.Clip(l.blocks[0])
	}
	return slices.Concat(l.blocks...)
}

// load puts entries that hang together into an empty log. It keeps nothing of the slice.
func (l *raftLog) load(entries []Entry) {
	for b := range slices.Chunk(entries, blockLen) {
		l.blocks = append(l.blocks, append(make([]Entry, 0, len(b)), b...))
	}
}

// clone copies the log: it shares all entries, and what is appended to the copy goes elsewhere.
func (l *raftLog) clone() raftLog {
	c := *l
	c.blocks, c.spans = slices.Clone(l.blocks), slices.Clone(l.spans)
	if n := len(c.blocks); n > 0 {
		c.blocks[n-1] = slices.Clip(c.blocks[n-1])
	}
	return c
}

// bytesAbove sums the sizes of the entries above i, which lies in base..last.
func (l *raftLog) bytesAbove(i Index) int {
	sum := 0
	for i < l.head().Index {
		k := l.spanOf(i + 1)
		sum += l.spanBytesOf(k, l.spans[k].Last.Index-i)
		i = l.spans[k].Last.Index
	}
	for last := l.last().Index; i < last; i++ {
		sum += l.at(i + 1).size()
	}
	return sum
}

// agreeing returns the last entry at or below id.Index whose term is at most
// id.Term, or base: where this log and one with id in it may agree. Both sides use it
// to skip whole terms at once (the optimisation at the end of raft paper 5.3).
func (l *raftLog) agreeing(id EntryID) EntryID {
	i := min(id.Index, l.last().Index)
	for ; i > l.base.Index; i-- {
		t, _ := l.term(i)
		if t <= id.Term {
			return EntryID{t, i}
		}
		if i <= l.head().Index {
			k := l.spanOf(i)
			i = l.spans[k].Last.Index - l.spanCount(k) + 1 // the whole span has that term
		}
	}
	return l.base
}

// within is Raft.Within.
func (l *raftLog) within(last Index, bytes int) Index {
	i := min(last, l.last().Index)
	for ; i > l.head().Index; i-- {
		if bytes -= l.at(i).size(); bytes < 0 {
			return i + 1
		}
	}
	for i > l.base.Index {
		k := l.spanOf(i)
		n := l.spanCount(k) - (l.spans[k].Last.Index - i)
		size := l.spanBytesOf(k, n)
		if size > bytes {
			return i + 1 - Index(uint64(n)*uint64(max(bytes, 0))/uint64(max(size, 1)))
		}
		bytes, i = bytes-size, i-n
	}
	return i + 1
}
