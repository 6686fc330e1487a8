package collection

import (
	"bytes"
	"iter"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Strings are immutable, because snapshots, scripts, transactions and watchers hold old versions.
// So that SETBIT need not copy megabytes, a long string becomes a tree of pages when it is first
// patched. The form is local to a node: hash, snapshot and replies are the same for both.

const (
	// PageBytes is the size of a page. It is a constant of the state hash.
	PageBytes = 512
	// ShortString is the length up to which a string is copied and hashed whole. It is a constant of the state hash.
	ShortString = 4096

	fanoutBits = 4
	fanout     = 1 << fanoutBits

	recentHeight = 3 // from which LongString.recent is worth the memory of the outdated page
)

// LongString is an immutable string above ShortString bytes. It implements Large.
type LongString struct {
	whole  []byte // nil once the string is in pages, which it shares with its other versions
	root   pageNode
	height int // 0: the root is a page
	size   int

	// recent is the page that was patched last, if it is newer than the one in the tree. Appends and
	// neighbouring bits then copy no branches.
	recent   *page
	recentAt int

	summed bool
	sum    codec.Sum

	// Cardinality caches the result of PFCOUNT; 0 if unknown. Only the machine's goroutine uses it.
	Cardinality int64
}

// pageNode is a *page at height 0 and a *branch above. nil holds zeros. It is one word
// because every patch copies a branch at each height.
type pageNode struct{ to unsafe.Pointer }

type (
	page   [PageBytes]byte
	branch [fanout]pageNode
)

var zeroPage page

// ZeroPage returns the page that the gaps of all strings share. It must not be changed.
func ZeroPage() []byte { return zeroPage[:] }

// covered returns the number of bytes under a node of a height.
func covered(height int) int64 { return PageBytes << (fanoutBits * height) }

// Paged reports whether the string is in pages.
func (p *LongString) Paged() bool { return p.whole == nil }

// HasSum reports whether the string descends from a result of Content.WithSum.
func (p *LongString) HasSum() bool { return p.summed }

// WithSum returns a long string in a form that keeps its Sum current. Other content is returned as it is.
func (c Content) WithSum() Content {
	if l, ok := c.Large.(*LongString); ok && l.summed || c.Kind != KindString || c.Bytes() <= ShortString {
		return c
	}
	p := c.long()
	p.summed = true
	p.sum = p.Recompute()
	return Content{Large: p}
}

// At returns the same string at another address: whole must be a copy of it. The string must not be in pages.
func (p *LongString) At(whole []byte) *LongString {
	moved := *p
	moved.whole = whole
	return &moved
}

// long returns a new version of the string.
func (c Content) long() *LongString {
	if c.Large == nil {
		return &LongString{whole: c.Flat, size: len(c.Flat)}
	}
	p := *c.Large.(*LongString)
	p.Cardinality = 0
	return &p
}

// page returns page i, padded with zeros.
func (p *LongString) page(i int) *page {
	if !p.Paged() {
		rest := p.whole[i*PageBytes:]
		if len(rest) < PageBytes {
			rest = append(make([]byte, 0, PageBytes), rest...)
		}
		return (*page)(rest[:PageBytes])
	}
	if p.recent != nil && i == p.recentAt {
		return p.recent
	}
	n := p.root
	for h := p.height - 1; h >= 0 && n.to != nil; h-- {
		n = (*branch)(n.to)[uint(i)>>(fanoutBits*h)%fanout]
	}
	if n.to == nil {
		return &zeroPage
	}
	return (*page)(n.to)
}

// sumOf returns the sum of the pages that overlap a range. Pages of zeros add nothing, so padding is free.
func (p *LongString) sumOf(from, end int) (s codec.Sum) {
	for i := from / PageBytes; p.summed && i*PageBytes < end; i++ {
		if b := p.page(i); *b != zeroPage {
			h := xxh3.Hash128(b[:])
			s.Add(codec.Element([8]uint64{codec.TagPage, uint64(i), h.Hi, h.Lo}))
		}
	}
	return s
}

// patched returns a copy of the subtree with data at an offset.
func (n pageNode) patched(height, at int, data []byte) pageNode {
	switch {
	case len(data) == 0:
		return n
	case height == 0:
		leaf := new(page)
		if n.to != nil {
			*leaf = *(*page)(n.to)
		}
		copy(leaf[at:], data)
		return pageNode{unsafe.Pointer(leaf)}
	}
	children := new(branch)
	if n.to != nil {
		*children = *(*branch)(n.to)
	}
	each := int(covered(height - 1))
	for i, at := at/each, at%each; len(data) > 0; i, at = i+1, 0 {
		size := min(len(data), each-at)
		children[i], data = children[i].patched(height-1, at, data[:size]), data[size:]
	}
	return pageNode{unsafe.Pointer(children)}
}

// withPage returns a copy of the subtree with another page i.
func (n pageNode) withPage(height, i int, leaf *page) pageNode {
	if height == 0 {
		return pageNode{unsafe.Pointer(leaf)}
	}
	children := new(branch)
	if n.to != nil {
		*children = *(*branch)(n.to)
	}
	child := &children[uint(i)>>(fanoutBits*(height-1))%fanout]
	*child = child.withPage(height-1, i, leaf)
	return pageNode{unsafe.Pointer(children)}
}

// patch writes data into a new version of a string in pages.
func (p *LongString) patch(at int, data []byte) {
	i, small := at/PageBytes, p.height >= recentHeight && len(data) > 0 && at%PageBytes+len(data) <= PageBytes
	if p.recent != nil && (!small || i != p.recentAt) {
		p.root, p.recent = p.root.withPage(p.height, p.recentAt, p.recent), nil
	}
	if !small {
		p.root = p.root.patched(p.height, at, data)
		return
	}
	p.recent, p.recentAt = new(*p.page(i)), i
	copy(p.recent[at%PageBytes:], data)
}

// PatchBytes estimates the memory that Patched allocates for n bytes of a string in pages.
func PatchBytes(n int) int64 { return int64(n + n/32 + 3*PageBytes) }

// Patched returns a string with data at an offset, padded with zeros if it was shorter. c does not change.
func (c Content) Patched(at int, data []byte) Content {
	end := at + len(data)
	size := max(int(c.Bytes()), end)
	if size <= ShortString {
		flat := make([]byte, size)
		copy(flat, c.Flat)
		copy(flat[at:], data)
		return Content{Flat: flat}
	}
	if p, ok := c.Large.(*LongString); ok && p.Paged() && at < p.size && bytes.Equal(c.piece(at, min(end, p.size)), data) {
		return c
	}
	p := c.long()
	for p.size = size; covered(p.height) < int64(size); p.height++ {
		p.root = pageNode{unsafe.Pointer(&branch{p.root})}
	}
	p.root, p.whole = p.root.patched(p.height, 0, p.whole), nil
	p.sum.Sub(p.sumOf(at, end))
	p.patch(at, data)
	p.sum.Add(p.sumOf(at, end))
	return Content{Large: p}
}

// Pieces yields a range of a string in consecutive pieces, each with its offset. They must not be changed.
func (c Content) Pieces(from, end int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for at := from; at < end; {
			piece := c.piece(at, end)
			if !yield(at, piece) {
				return
			}
			at += len(piece)
		}
	}
}

func (c Content) piece(from, end int) []byte {
	if c.Large == nil {
		return c.Flat[from:end]
	}
	p := c.Large.(*LongString)
	if !p.Paged() {
		return p.whole[from:end:end]
	}
	rest := p.page(from / PageBytes)[from%PageBytes:]
	return rest[:min(len(rest), end-from)]
}

// Slice returns a range of a string, cut at its end. It copies only a range that spans pages.
func (c Content) Slice(from, end int) []byte {
	if end = min(end, int(c.Bytes())); from >= end {
		return nil
	}
	if piece := c.piece(from, end); len(piece) == end-from {
		return piece
	}
	all := make([]byte, 0, end-from)
	for _, piece := range c.Pieces(from, end) {
		all = append(all, piece...)
	}
	return all
}

func (p *LongString) Clone() Large { return p }
func (p *LongString) Empty() bool  { return false }
func (p *LongString) Bytes() int64 { return int64(p.size) }

// Sum is zero unless HasSum.
func (p *LongString) Sum() codec.Sum       { return p.sum }
func (p *LongString) Recompute() codec.Sum { return p.sumOf(0, p.size) }

func (p *LongString) Walk() Walker { return &pageWalker{of: p} }

// pageWalker yields the bytes of the string and nothing else.
type pageWalker struct {
	of   *LongString
	done int // bytes
}

func (w *pageWalker) Next(dst []byte) (out, rest []byte, more bool) {
	rest = Content{Large: w.of}.piece(w.done, w.of.size)
	w.done += len(rest)
	return dst, rest, w.done < w.of.size
}
