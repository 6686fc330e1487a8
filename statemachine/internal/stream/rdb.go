package stream

import (
	"slices"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Export returns the stream as a value that aliases it.
func (s *Stream) Export() rdb.Value {
	v := rdb.Value{Kind: rdb.Stream, State: &rdb.StreamState{Last: rdb.ID(s.Last), MaxDeleted: rdb.ID(s.Removed), Added: s.Added}}
	v.Entries = slices.Grow(v.Entries, s.Length)
	s.Ascend(MinID, func(e Entry) bool {
		fields := make([][]byte, 2*e.Pairs)
		names, body := e.names, e.body
		for i := range fields {
			if e.names != nil && i%2 == 0 {
				fields[i], names = codec.CutPart(names)
			} else {
				fields[i], body = codec.CutPart(body)
			}
		}
		v.Entries = append(v.Entries, rdb.Entry{ID: rdb.ID(e.ID), Fields: fields})
		return true
	})
	if s.readers == nil {
		return v
	}
	s.groups.Scan(func(g Group) bool {
		out := rdb.Group{Name: codec.BytesOf(g.Name), Last: rdb.ID(g.Last), Read: g.Read}
		for _, c := range s.Members(&g) {
			owner := rdb.Consumer{Name: codec.BytesOf(c.Name), Seen: c.Seen, ActiveAgo: c.ActiveAgo}
			owner.Pending = slices.Grow(owner.Pending, c.Pending)
			s.DeliveriesTo(&c, MinID, func(d Delivery) bool {
				owner.Pending = append(owner.Pending, rdb.Pending{ID: rdb.ID(d.ID), At: d.At, Count: d.Times})
				return true
			})
			out.Consumers = append(out.Consumers, owner)
		}
		v.State.Groups = append(v.State.Groups, out)
		return true
	})
	return v
}

// Merge appends the entries of v, sets the counters, and adds or updates its groups, consumers
// and deliveries. The entries and the last ID of v must not be below the existing entries.
func (s *Stream) Merge(v *rdb.Value) {
	for _, e := range v.Entries {
		s.Add(ID(e.ID), e.Fields)
	}
	s.Last, s.Removed, s.Added = ID(v.State.Last), ID(v.State.MaxDeleted), max(v.State.Added, int64(s.Length))
	for _, in := range v.State.Groups {
		if _, exists := s.Group(in.Name); !exists {
			s.NewGroup(in.Name, MinID, 0)
		}
		g, _ := s.Group(in.Name)
		g.Last, g.Read = ID(in.Last), in.Read
		s.SetGroup(g)
		for _, c := range in.Consumers {
			owner := s.EnsureConsumer(&g, c.Name, c.Seen, true)
			owner.ActiveAgo = c.ActiveAgo
			s.setConsumer(owner)
			for _, p := range c.Pending {
				s.Deliver(&g, Delivery{Group: g.Number, ID: ID(p.ID), To: owner.Owner, At: p.At, Times: p.Count})
			}
		}
	}
}
