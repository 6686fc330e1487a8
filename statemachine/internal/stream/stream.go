package stream

import (
	"slices"

	"github.com/tidwall/btree"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Stream is the content of a key of that kind, always in large form: it can be there without entries.
//
//	chunks      by first entry
//	readers     groups with what they have to do; nil until there was one
type Stream struct {
	Last    ID    // of the newest entry that there ever was
	Removed ID    // the highest one that XDEL took
	Added   int64 // entries that there ever were
	Length  int

	chunks *btree.BTreeG[*chunk]
	// tail is the chunk that may be written to in place: nobody else has it. nil after a clone.
	tail *chunk
	*readers

	radixNodes int64 // see RadixNodes

	size  int64
	total codec.Sum // of chunks and readers
}

func New() *Stream {
	return &Stream{chunks: btree.NewBTreeGOptions(byFirst, btree.Options{NoLocks: true})}
}

func byFirst(a, b *chunk) bool { return a.first.Less(b.first) }

func (s *Stream) Clone() collection.Large {
	s.tail = nil
	c := *s
	c.chunks = s.chunks.Copy()
	c.readers = s.readers.clone()
	return &c
}

// Empty is false: a stream without entries is still there.
func (s *Stream) Empty() bool { return false }

// streamOverhead is what a stream takes in a snapshot beside chunks and groups, about.
const streamOverhead = 16

func (s *Stream) Bytes() int64 { return s.size + streamOverhead }

func (s *Stream) Sum() codec.Sum { return s.with(s.total) }

func (s *Stream) with(t codec.Sum) codec.Sum {
	t.Add(codec.Element([8]uint64{codec.TagStream, s.Last.MS, s.Last.Seq, s.Removed.MS, s.Removed.Seq, uint64(s.Added), s.made()}))
	return t
}

func (s *Stream) Recompute() codec.Sum {
	var t codec.Sum
	s.chunks.Scan(func(c *chunk) bool {
		t.Add(c.sum())
		return true
	})
	s.readers.each(func(r row) { t.Add(r.sum()) })
	return s.with(t)
}

// hold puts a chunk into the tree, new or in place of another one, and counts it.
func (s *Stream) hold(c *chunk) {
	c.total = c.sum()
	if old, replaced := s.chunks.Set(c); replaced {
		s.discount(old)
	}
	s.count(c)
}

func (s *Stream) count(c *chunk) {
	s.size += c.bytes()
	s.total.Add(c.total)
	s.Length += c.live
}

func (s *Stream) discount(c *chunk) {
	s.size -= c.bytes()
	s.total.Sub(c.total)
	s.Length -= c.live
}

// Add appends an entry, which is above last.
func (s *Stream) Add(id ID, pairs [][]byte) {
	bytes := 0
	for _, p := range pairs {
		bytes += len(p)
	}
	c := s.tail
	if c == nil {
		c, _ = s.chunks.Max()
	}
	if c != nil && !c.first.Less(id) { // XTRIM emptied it and XSETID went back
		s.drop(c)
		c = nil
	}
	switch {
	case c == nil || !c.takes(bytes):
		if s.tail != nil { // nothing comes behind it any more
			s.tail.data = slices.Clone(s.tail.data)
		}
		s.radixNodes += s.radixGrowth(id)
		c = newChunk(id, pairs)
		c.add(id, pairs)
		s.hold(c)
		s.tail = c
	case c == s.tail:
		s.discount(c)
		c.add(id, pairs)
		c.total = c.sum()
		s.count(c)
	default:
		own := *c
		own.data = slices.Clip(c.data) // so that it grows elsewhere
		own.add(id, pairs)
		s.hold(&own)
		s.tail = &own
	}
	s.Last = id
	s.Added++
}

// swap puts another chunk in the place of one.
func (s *Stream) swap(old, c *chunk) {
	if s.tail == old {
		s.tail = c
	}
	s.hold(c)
}

func (s *Stream) drop(c *chunk) {
	if s.tail == c {
		s.tail = nil
	}
	s.chunks.Delete(c)
	s.radixNodes -= s.radixGrowth(c.first)
	s.discount(c)
}

// chunkOf is the one where the entry is, if there is any; nil if that is before all.
func (s *Stream) chunkOf(id ID) *chunk { return s.chunkAt(&chunk{first: id}) }

// chunkAt is chunkOf for key.first.
func (s *Stream) chunkAt(key *chunk) (c *chunk) {
	s.chunks.Descend(key, func(x *chunk) bool {
		c = x
		return false
	})
	return c
}

func (s *Stream) Find(id ID) (in *chunk, e Entry, ok bool) { return s.Finder().Find(id) }

// Finder looks up many entries of a stream. Stream.Find allocates a search key for each.
type Finder struct {
	of  *Stream
	key chunk
}

// Finder returns a Finder, which stays valid when the stream changes.
func (s *Stream) Finder() *Finder { return &Finder{of: s} }

// Find is Stream.Find.
func (f *Finder) Find(id ID) (in *chunk, e Entry, ok bool) {
	f.key.first = id
	if in = f.of.chunkAt(&f.key); in == nil || in.last.Less(id) {
		return nil, e, false
	}
	in.each(func(x Entry) bool {
		e, ok = x, x.ID == id
		return x.Less(id)
	})
	return in, e, ok
}

// Remove takes one entry out and tells whether it was there.
func (s *Stream) Remove(id ID) bool {
	c, e, ok := s.Find(id)
	switch {
	case !ok:
		return false
	case c.live == 1:
		s.drop(c)
	default:
		s.swap(c, c.without([]Entry{e}))
	}
	if s.Removed.Less(id) {
		s.Removed = id
	}
	return true
}

// Ascend calls f with the entries from one on, until it says false.
func (s *Stream) Ascend(from ID, f func(e Entry) bool) {
	begin := s.chunkOf(from)
	if begin == nil {
		begin = new(chunk)
	}
	more := true
	s.chunks.Ascend(begin, func(c *chunk) bool {
		if c.last.Less(from) {
			return true
		}
		c.each(func(e Entry) bool {
			if !e.Less(from) {
				more = f(e)
			}
			return more
		})
		return more
	})
}

// Descend is ascend in the other direction.
func (s *Stream) Descend(from ID, f func(e Entry) bool) {
	s.chunks.Descend(&chunk{first: from}, func(c *chunk) bool {
		var room [chunkEntries]Entry
		all := room[:0]
		c.each(func(e Entry) bool {
			if from.Less(e.ID) {
				return false
			}
			all = append(all, e)
			return true
		})
		for _, e := range slices.Backward(all) {
			if !f(e) {
				return false
			}
		}
		return true
	})
}

// HasAbove reports whether an entry has a higher ID.
func (s *Stream) HasAbove(id ID) (found bool) {
	s.Ascend(id, func(e Entry) bool {
		found = e.ID != id
		return !found
	})
	return found
}

// Edge is the first entry that is there, or the last one.
func (s *Stream) Edge(last bool) (e Entry, ok bool) {
	take := func(x Entry) bool {
		e, ok = x, true
		return last
	}
	if last {
		s.chunks.Reverse(func(c *chunk) bool { return c.eachFrom(c.lastOffset(), take) && !ok })
	} else {
		s.Ascend(MinID, take)
	}
	return e, ok
}
