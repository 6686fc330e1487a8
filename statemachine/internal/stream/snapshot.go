package stream

import (
	"encoding/binary"

	"github.com/tidwall/btree"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// streamWalker encodes the head, then each chunk, then the groups with what belongs to them.
type streamWalker struct {
	of    *Stream
	iter  btree.IterG[*chunk]
	begun bool
	more  bool // chunks
	rows  rowWalker
}

func (s *Stream) Walk() collection.Walker { return &streamWalker{of: s, iter: s.chunks.Iter()} }

func (w *streamWalker) Next(dst []byte) (out, rest []byte, more bool) {
	s := w.of
	if !w.begun {
		w.begun, w.more = true, w.iter.First()
		for _, n := range []uint64{s.Last.MS, s.Last.Seq, s.Removed.MS, s.Removed.Seq, uint64(s.Added), uint64(s.chunks.Len())} {
			dst = binary.AppendUvarint(dst, n)
		}
		w.rows = s.readers.walk()
		return dst, nil, true
	}
	if !w.more {
		dst, more = w.rows.next(dst)
		return dst, nil, more
	}
	c := w.iter.Item()
	for _, n := range []uint64{c.first.MS, c.first.Seq, c.last.MS, c.last.Seq, uint64(c.live), uint64(c.gone), uint64(c.size), uint64(len(c.data))} {
		dst = binary.AppendUvarint(dst, n)
	}
	w.more = w.iter.Next()
	return dst, c.data, true
}

// Read reads what streamWalker wrote.
func Read(r *codec.Reader) *Stream {
	s := New()
	s.Last, s.Removed, s.Added = readID(r), readID(r), int64(r.Uvarint())
	var before ID
	n := r.Uvarint()
	for i := uint64(0); i < n && r.Err == nil; i++ {
		c := &chunk{first: readID(r), last: readID(r)}
		c.live, c.gone = int(r.Bounded(chunkEntries, "entries")), int(r.Bounded(chunkEntries, "removed entries"))
		c.size = int(r.Bounded(1<<40, "size of a listpack"))
		c.data = r.Bytes(int(r.Bounded(maxChunkBytes, "length of a chunk")))
		if r.Err != nil {
			break
		}
		if !c.sound() || i > 0 && !before.Less(c.first) {
			r.Fail(codec.Malformed("chunk of a stream from %v to %v", c.first, c.last))
			break
		}
		before = c.first
		c.total = c.sum()
		s.radixNodes += s.radixGrowth(c.first)
		s.chunks.Load(c)
		s.count(c)
	}
	readGroups(r, s)
	return s
}

// maxChunkBytes bounds what a snapshot may say of one: an entry of the log with all its names twice.
const maxChunkBytes = 2 << 30

// sound tells whether its entries are there, and ascend.
func (c *chunk) sound() bool {
	n, before, ascends := 0, ID{}, true
	read := c.each(func(e Entry) bool {
		ascends = ascends && !e.Less(c.first) && (n == 0 || before.Less(e.ID)) && !c.last.Less(e.ID)
		before = e.ID
		n++
		return true
	})
	return read && ascends && n == c.live && !c.last.Less(c.first)
}

func readID(r *codec.Reader) ID { return ID{r.Uvarint(), r.Uvarint()} }

// rowWalker encodes the numbers given and, for groups, consumers and what is pending, their number and
// each of them. Without readers it is a 0.
type rowWalker struct {
	of        *readers
	at        int // of the three
	groups    btree.IterG[Group]
	consumers btree.IterG[Consumer]
	pending   btree.IterG[Delivery]
	left      int
}

func (r *readers) walk() rowWalker {
	w := rowWalker{of: r, at: -1}
	if r != nil {
		w.groups, w.consumers, w.pending = r.groups.Iter(), r.consumers.Iter(), r.pending.Iter()
	}
	return w
}

func (w *rowWalker) next(dst []byte) (out []byte, more bool) {
	if w.of == nil {
		return append(dst, 0), false
	}
	if w.at < 0 {
		dst = binary.AppendUvarint(dst, w.of.numbers)
	}
	if w.left == 0 {
		w.at++
		w.left = [...]int{w.of.groups.Len(), w.of.consumers.Len(), w.of.pending.Len()}[w.at]
		return binary.AppendUvarint(dst, uint64(w.left)), w.left > 0 || w.at < 2
	}
	w.left--
	switch w.at {
	case 0:
		w.groups.Next()
		g := w.groups.Item()
		dst = codec.AppendPart(dst, g.Name)
		for _, n := range []uint64{g.Number, g.Last.MS, g.Last.Seq} {
			dst = binary.AppendUvarint(dst, n)
		}
		dst = binary.AppendVarint(dst, g.Read)
	case 1:
		w.consumers.Next()
		c := w.consumers.Item()
		dst = codec.AppendPart(dst, c.Name)
		if c.ActiveAgo != 0 { // no group has the number 0
			dst = binary.AppendVarint(append(dst, 0), c.ActiveAgo)
		}
		dst = binary.AppendUvarint(dst, c.group)
		dst = binary.AppendUvarint(dst, c.number)
		dst = binary.AppendVarint(dst, c.Seen)
	default:
		w.pending.Next()
		d := w.pending.Item()
		for _, n := range []uint64{d.Group, d.ID.MS, d.ID.Seq, d.To.number} {
			dst = binary.AppendUvarint(dst, n)
		}
		dst = binary.AppendVarint(binary.AppendVarint(dst, d.At), d.Times)
	}
	return dst, w.left > 0 || w.at < 2
}

// readGroups reads what rowWalker wrote.
func readGroups(r *codec.Reader, s *Stream) {
	numbers := r.Uvarint()
	if numbers == 0 || r.Err != nil {
		return
	}
	s.readers = newReaders()
	s.numbers = numbers
	groups, consumers := map[uint64]*Group{}, map[uint64]*Consumer{}
	fits := func(number uint64) bool {
		return number > 0 && number <= numbers && groups[number] == nil && consumers[number] == nil
	}
	for n := r.Uvarint(); n > 0 && r.Err == nil; n-- {
		g := Group{Name: r.Name(), Number: r.Uvarint(), Last: readID(r), Read: r.Varint()}
		if _, again := s.groups.Load(g); r.Err == nil && (again || !fits(g.Number)) {
			r.Fail(codec.Malformed("group %.64q twice", g.Name))
		}
		groups[g.Number] = &g
	}
	for n := r.Uvarint(); n > 0 && r.Err == nil; n-- {
		c := Consumer{Name: r.Name(), group: r.Uvarint()}
		if c.group == 0 {
			c.ActiveAgo, c.group = r.Varint(), r.Uvarint()
			if r.Err == nil && (c.ActiveAgo == 0 || c.ActiveAgo < NeverActive) {
				r.Fail(codec.Malformed("active time of consumer %.64q", c.Name))
			}
		}
		c.Owner, c.Seen = &Owner{r.Uvarint(), c.Name}, r.Varint()
		_, again := s.consumers.Load(c)
		g := groups[c.group]
		if r.Err == nil && (again || g == nil || !fits(c.number)) {
			r.Fail(codec.Malformed("consumer %.64q twice, or of no group", c.Name))
		}
		if r.Err != nil {
			return
		}
		g.Consumers++
		consumers[c.number] = &c
	}
	for n := r.Uvarint(); n > 0 && r.Err == nil; n-- {
		d := Delivery{Group: r.Uvarint(), ID: readID(r)}
		c := consumers[r.Uvarint()]
		d.At, d.Times = r.Varint(), r.Varint()
		if r.Err == nil && (c == nil || c.group != d.Group) {
			r.Fail(codec.Malformed("entry %v is pending for nobody", d.ID))
		}
		if r.Err != nil {
			return
		}
		d.To = c.Owner
		if _, again := s.pending.Load(d); again {
			r.Fail(codec.Malformed("entry %v is pending twice", d.ID))
		}
		s.owned.Set(ownedID{c.number, d.ID})
		enter(s, d)
		groups[d.Group].Pending++
		c.Pending++
	}
	for _, g := range groups {
		s.groups.Set(*g)
		enter(s, *g)
	}
	for _, c := range consumers {
		s.consumers.Set(*c)
		enter(s, *c)
	}
}
