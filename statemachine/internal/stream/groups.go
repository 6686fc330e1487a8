package stream

import (
	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// readers are the groups of a stream with their consumers, and what was delivered and not yet acknowledged. Each is
// a row of a flat tree, so that a copy of a stream costs the same however many there are.
//
//	groups      by name
//	consumers   by group, then name
//	pending     by group, then entry
//	owned       by consumer, then entry: what else finds what is pending
//
// Groups and consumers have numbers, which are never given again.
type readers struct {
	numbers   uint64 // given so far
	groups    *btree.BTreeG[Group]
	consumers *btree.BTreeG[Consumer]
	pending   *btree.BTreeG[Delivery]
	owned     *btree.BTreeG[ownedID]
}

// row is one of groups, consumers and pending.
type row interface {
	sum() codec.Sum
	bytes() int64
}

type Group struct {
	Name      string
	Number    uint64
	Last      ID    // that was delivered
	Read      int64 // entries up to last, those that are gone included; -1: not known
	Pending   int
	Consumers int
}

type Consumer struct {
	group uint64
	Name  string
	*Owner
	Seen int64 // milliseconds of the last attempt to read or claim
	// ActiveAgo is the milliseconds from the last attempt that made an entry pending to Seen, or NeverActive.
	ActiveAgo int64
	Pending   int
}

// NeverActive is the ActiveAgo of a consumer for which no entry was ever pending.
const NeverActive = rdb.NeverActive

// Owner is what pending entries know of their consumer. It never changes.
type Owner struct {
	number   uint64
	Consumer string
}

// Delivery is an entry that a consumer got and has yet to acknowledge.
type Delivery struct {
	Group uint64
	ID    ID
	To    *Owner
	At    int64 // milliseconds
	Times int64
}

type ownedID struct {
	owner uint64
	id    ID
}

// rowOverhead is what a row takes in a snapshot beside its name, about.
const rowOverhead = 16

func (g Group) bytes() int64    { return int64(len(g.Name)) + rowOverhead }
func (c Consumer) bytes() int64 { return int64(len(c.Name)) + rowOverhead }
func (d Delivery) bytes() int64 { return rowOverhead }

func (g Group) sum() codec.Sum {
	n := xxh3.HashString128(g.Name)
	return codec.Element([8]uint64{codec.TagReader, 0, n.Hi, n.Lo, g.Number, g.Last.MS, g.Last.Seq, uint64(g.Read)})
}

func (c Consumer) sum() codec.Sum {
	n := xxh3.HashString128(c.Name)
	return codec.Element([8]uint64{codec.TagReader, 1, n.Hi, n.Lo, c.number, c.group, uint64(c.Seen), uint64(c.ActiveAgo)})
}

func (d Delivery) sum() codec.Sum {
	return codec.Element([8]uint64{codec.TagDelivery, d.Group, d.ID.MS, d.ID.Seq, d.To.number, uint64(d.At), uint64(d.Times)})
}

func newReaders() *readers {
	o := btree.Options{NoLocks: true}
	return &readers{
		groups: btree.NewBTreeGOptions(func(a, b Group) bool { return a.Name < b.Name }, o),
		consumers: btree.NewBTreeGOptions(func(a, b Consumer) bool {
			return a.group < b.group || a.group == b.group && a.Name < b.Name
		}, o),
		pending: btree.NewBTreeGOptions(func(a, b Delivery) bool {
			return a.Group < b.Group || a.Group == b.Group && a.ID.Less(b.ID)
		}, o),
		owned: btree.NewBTreeGOptions(func(a, b ownedID) bool {
			return a.owner < b.owner || a.owner == b.owner && a.id.Less(b.id)
		}, o),
	}
}

func (r *readers) clone() *readers {
	if r == nil {
		return nil
	}
	return &readers{r.numbers, r.groups.Copy(), r.consumers.Copy(), r.pending.Copy(), r.owned.Copy()}
}

// made is how many numbers were given.
func (r *readers) made() uint64 {
	if r == nil {
		return 0
	}
	return r.numbers
}

// each calls f with all rows.
func (r *readers) each(f func(row)) {
	if r == nil {
		return
	}
	r.groups.Scan(func(g Group) bool { f(g); return true })
	r.consumers.Scan(func(c Consumer) bool { f(c); return true })
	r.pending.Scan(func(d Delivery) bool { f(d); return true })
}

// enter counts a row that came.
func enter[R row](s *Stream, r R) {
	s.size += r.bytes()
	s.total.Add(r.sum())
}

// leave counts a row that went.
func leave[R row](s *Stream, r R) {
	s.size -= r.bytes()
	s.total.Sub(r.sum())
}

func (s *Stream) SetGroup(g Group) {
	if old, was := s.groups.Set(g); was {
		leave(s, old)
	}
	enter(s, g)
}

func (s *Stream) setConsumer(c Consumer) {
	if old, was := s.consumers.Set(c); was {
		leave(s, old)
	}
	enter(s, c)
}

// Group finds a group by name.
func (s *Stream) Group(name []byte) (Group, bool) {
	if s.readers == nil {
		return Group{}, false
	}
	return s.groups.Get(Group{Name: codec.StringOf(name)})
}

// Consumer finds one by name.
func (s *Stream) Consumer(of *Group, name []byte) (Consumer, bool) {
	return s.consumers.Get(Consumer{group: of.Number, Name: codec.StringOf(name)})
}

func (s *Stream) number() uint64 {
	s.numbers++
	return s.numbers
}

// NewGroup makes a group. Its name is missing so far.
func (s *Stream) NewGroup(name []byte, last ID, read int64) {
	if s.readers == nil {
		s.readers = newReaders()
	}
	s.SetGroup(Group{Name: string(name), Number: s.number(), Last: last, Read: read})
}

// newConsumer adds a consumer that does not exist yet.
func (s *Stream) newConsumer(of *Group, name []byte, now int64) Consumer {
	text := string(name)
	c := Consumer{group: of.Number, Name: text, Owner: &Owner{s.number(), text}, Seen: now, ActiveAgo: NeverActive}
	s.setConsumer(c)
	of.Consumers++
	s.SetGroup(*of)
	return c
}

// Deliver gives an entry to a consumer, whoever has it now.
func (s *Stream) Deliver(of *Group, d Delivery) {
	old, was := s.pending.Set(d)
	enter(s, d)
	if was {
		leave(s, old)
		if old.To == d.To {
			return
		}
	}
	if was {
		s.disown(of, old)
	} else {
		of.Pending++
		s.SetGroup(*of)
	}
	s.owned.Set(ownedID{d.To.number, d.ID})
	s.burden(of, d.To, 1)
}

func (s *Stream) disown(of *Group, d Delivery) {
	s.owned.Delete(ownedID{d.To.number, d.ID})
	s.burden(of, d.To, -1)
}

// burden counts what is pending for a consumer.
func (s *Stream) burden(of *Group, to *Owner, by int) {
	c, _ := s.consumers.Get(Consumer{group: of.Number, Name: to.Consumer})
	c.Pending += by
	s.consumers.Set(c)
}

// Ack forgets a delivery and tells whether there was one.
func (s *Stream) Ack(of *Group, id ID) bool {
	old, was := s.pending.Delete(Delivery{Group: of.Number, ID: id})
	if !was {
		return false
	}
	leave(s, old)
	s.disown(of, old)
	of.Pending--
	s.SetGroup(*of)
	return true
}

// RemoveConsumer removes a consumer with what is pending for it.
func (s *Stream) RemoveConsumer(of *Group, c Consumer) {
	for _, id := range s.ownedBy(c.number) {
		s.Ack(of, id)
	}
	c, _ = s.consumers.Delete(c)
	leave(s, c)
	of.Consumers--
	s.SetGroup(*of)
}

func (s *Stream) ownedBy(number uint64) (ids []ID) {
	s.owned.Ascend(ownedID{owner: number}, func(o ownedID) bool {
		if o.owner == number {
			ids = append(ids, o.id)
		}
		return o.owner == number
	})
	return ids
}

// RemoveGroup removes a group with all that belongs to it.
func (s *Stream) RemoveGroup(g Group) {
	for _, c := range s.Members(&g) {
		s.RemoveConsumer(&g, c)
	}
	g, _ = s.groups.Delete(g)
	leave(s, g)
}

// Members are the consumers of a group, by name.
func (s *Stream) Members(of *Group) []Consumer {
	list := make([]Consumer, 0, of.Consumers)
	s.consumers.Ascend(Consumer{group: of.Number}, func(c Consumer) bool {
		if c.group == of.Number {
			list = append(list, c)
		}
		return c.group == of.Number
	})
	return list
}

// Deliveries calls f with what is pending in a group from an entry on, until it says false. f must
// not change the stream.
func (s *Stream) Deliveries(of *Group, from ID, f func(d Delivery) bool) {
	s.pending.Ascend(Delivery{Group: of.Number, ID: from}, func(d Delivery) bool {
		return d.Group == of.Number && f(d)
	})
}

// EnsureConsumer records that a consumer was seen now, and whether it was active. It creates a missing one.
func (s *Stream) EnsureConsumer(g *Group, name []byte, now int64, active bool) Consumer {
	x, there := s.Consumer(g, name)
	if !there {
		x = s.newConsumer(g, name, now)
	}
	if active {
		x.ActiveAgo = 0
	} else if x.ActiveAgo != NeverActive {
		x.ActiveAgo = max(x.ActiveAgo+now-x.Seen, 0) // an imported time may lie ahead
	}
	x.Seen = now
	s.setConsumer(x)
	return x
}

// DeliveriesTo is Deliveries for one consumer.
func (s *Stream) DeliveriesTo(c *Consumer, from ID, f func(d Delivery) bool) {
	s.owned.Ascend(ownedID{c.number, from}, func(o ownedID) bool {
		d, _ := s.Delivery(c.group, o.id)
		return o.owner == c.number && f(d)
	})
}

// Delivery finds a pending entry of the group with this number.
func (s *Stream) Delivery(group uint64, id ID) (Delivery, bool) {
	return s.pending.Get(Delivery{Group: group, ID: id})
}

// LastPending returns the highest pending ID of a group that has one.
func (s *Stream) LastPending(of *Group) (last ID) {
	s.pending.Descend(Delivery{Group: of.Number, ID: MaxID}, func(d Delivery) bool {
		last = d.ID
		return false
	})
	return last
}

// HadGroups reports whether a group was ever created.
func (s *Stream) HadGroups() bool { return s.readers != nil }

// GroupCount returns the number of groups.
func (s *Stream) GroupCount() int {
	if s.readers == nil {
		return 0
	}
	return s.groups.Len()
}

// EachGroup calls f with the groups in the order of their names until it returns false.
func (s *Stream) EachGroup(f func(Group) bool) {
	if s.readers != nil {
		s.groups.Scan(f)
	}
}
