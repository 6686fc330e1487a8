package stream

import (
	"cmp"
	"slices"
)

// References says what removing an entry does about the consumer groups that refer to it.
type References uint8

// The options KEEPREF, DELREF and ACKED.
const (
	KeepRef References = iota // it stays pending
	DelRef                    // it is no longer pending in any group
	Acked                     // it is removed only if every group has read and acknowledged it
)

// PendingElsewhere reports whether an ID is pending in a group other than the one with a number. No group has number 0.
func (s *Stream) PendingElsewhere(id ID, number uint64) (pending bool) {
	s.EachGroup(func(g Group) bool {
		_, there := s.Delivery(g.Number, id)
		pending = there && g.Number != number
		return !pending
	})
	return pending
}

// ReadByAll returns the highest ID that every group has read.
func (s *Stream) ReadByAll() ID {
	last := MaxID
	s.EachGroup(func(g Group) bool {
		if g.Last.Less(last) {
			last = g.Last
		}
		return true
	})
	return last
}

// AckEverywhere acknowledges an ID in all groups.
func (s *Stream) AckEverywhere(id ID) { s.ackAll(s.pendingBetween(id, id)) }

type reference struct {
	group string
	id    ID
}

// pendingBetween returns the pending entries of all groups in an inclusive range.
func (s *Stream) pendingBetween(from, to ID) (list []reference) {
	s.EachGroup(func(g Group) bool {
		s.Deliveries(&g, from, func(d Delivery) bool {
			if to.Less(d.ID) {
				return false
			}
			list = append(list, reference{g.Name, d.ID})
			return true
		})
		return true
	})
	return list
}

func (s *Stream) ackAll(list []reference) {
	for _, r := range list {
		g, _ := s.groups.Get(Group{Name: r.group})
		s.Ack(&g, r.id)
	}
}

// TrimPlan describes what a Trim with DelRef or Acked would do.
type TrimPlan struct {
	Entries int64 // that it removes
	Changes int64 // chunks that it rewrites, and pending entries that it removes
	Steps   int64 // groups and pending entries that it looks at
}

// Plan changes nothing. It stops early once Steps exceeds most.
func (t *Trim) Plan(s *Stream, most int64) (p TrimPlan) {
	t.eachCut(s, func(c *chunk, cut []Entry, pending []reference) bool {
		p.Entries += int64(len(cut))
		p.Steps += int64(s.GroupCount() + len(pending))
		if len(cut) > 0 && len(cut) < c.live {
			p.Changes++
		}
		if t.References == DelRef {
			p.Changes += int64(len(pending))
		}
		return p.Steps <= most
	})
	return p
}

// trimReferenced is Trim with DelRef or Acked.
func (s *Stream) trimReferenced(t *Trim) (gone int64) {
	t.eachCut(s, func(c *chunk, cut []Entry, pending []reference) bool {
		if len(cut) == 0 {
			return true
		}
		gone += int64(len(cut))
		if t.References == DelRef { // IDs that were deleted earlier stay pending
			s.ackAll(slices.DeleteFunc(pending, func(r reference) bool {
				_, found := slices.BinarySearchFunc(cut, r.id, func(e Entry, id ID) int { return compareIDs(e.ID, id) })
				return !found
			}))
		}
		if len(cut) == c.live {
			s.drop(c)
		} else {
			s.swap(c, c.without(cut))
		}
		return true
	})
	return gone
}

func compareIDs(a, b ID) int { return cmp.Or(cmp.Compare(a.MS, b.MS), cmp.Compare(a.Seq, b.Seq)) }

// eachCut calls f for each chunk that the trim visits, with the entries to remove from it and the pending entries in
// its range. f may replace or drop the chunk. As in Redis, Whole is ignored, and the trim ends with the first chunk
// that the bound would not remove entirely, even if entries had to be skipped.
func (t *Trim) eachCut(s *Stream, f func(c *chunk, cut []Entry, pending []reference) bool) {
	length, gone, read := int64(s.Length), int64(0), MaxID
	if t.References == Acked {
		read = s.ReadByAll()
	}
	var cut []Entry
	var kept []ID
	for c, _ := s.chunks.Min(); c != nil && !read.Less(c.first); c = s.chunkAfter(c) {
		if t.By == ByMaxLen && length <= t.Len || t.Limit != 0 && gone+int64(c.live) > t.Limit {
			return
		}
		entirely := t.By == ByMaxLen && length-int64(c.live) >= t.Len || t.By == ByMinID && c.last.Less(t.From)
		pending := s.pendingBetween(c.first, c.last)
		cut, kept = cut[:0], kept[:0]
		if t.References == Acked {
			for _, r := range pending {
				kept = append(kept, r.id)
			}
			slices.SortFunc(kept, compareIDs)
		}
		c.each(func(e Entry) bool {
			if t.By == ByMaxLen && length <= t.Len || t.By == ByMinID && !e.Less(t.From) || read.Less(e.ID) {
				return false
			}
			if _, referenced := slices.BinarySearchFunc(kept, e.ID, compareIDs); !referenced {
				cut = append(cut, e)
				length, gone = length-1, gone+1
			}
			return true
		})
		if !f(c, cut, pending) || !entirely {
			return
		}
	}
}

// chunkAfter returns the first chunk after c, which need not be in the stream any more, or nil.
func (s *Stream) chunkAfter(c *chunk) (next *chunk) {
	s.chunks.Ascend(c, func(x *chunk) bool {
		if x.first != c.first {
			next = x
		}
		return next == nil
	})
	return next
}
