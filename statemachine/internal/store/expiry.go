package store

import (
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Callers never see an expired key or hash field. Sweep removes a bounded number of them; for a hash that is not
// swept yet, Find returns a copy without the expired fields and FindForWrite removes them first.

// MaxSweep is the highest limit that is passed to Sweep.
const MaxSweep = 1024

const millisecond = 1_000_000 // in the unit of raft.Time

// Sweep removes at most limit expired keys, in the order of their expiry, and about as many expired fields.
func (s *Store) Sweep(limit int) {
	now := s.NowMillis()
	for range limit {
		it, db := s.nextExpiry()
		if it == nil || it.deadline > now {
			break
		}
		previous := s.Use(db)
		s.Expire(it)
		s.Use(previous)
	}
	s.sweepFields(limit)
}

// NextDeadline returns the earliest expiry of a key or field in milliseconds, or math.MaxInt64.
func (s *Store) NextDeadline() int64 {
	first := int64(math.MaxInt64)
	if it, _ := s.nextExpiry(); it != nil {
		first = it.deadline
	}
	if t, _ := s.nextFieldExpiry(); t.it != nil {
		first = min(first, t.deadline)
	}
	return first
}

// NowMillis returns the last whole millisecond of log time: a deadline up to it has passed.
func (s *Store) NowMillis() int64 { return int64(s.Now) / millisecond }

// Due reports whether the key has expired.
func (s *Store) Due(it *Item) bool { return it.deadline != 0 && it.deadline <= s.NowMillis() }

// nextExpiry returns the first key in (deadline, database, key) order, or nil.
func (s *Store) nextExpiry() (first *Item, db uint16) {
	for _, ks := range s.databases {
		if it, ok := ks.timers.Min(); ok && (first == nil || it.deadline < first.deadline) {
			first, db = it, ks.number
		}
	}
	return first, db
}

// fieldTimer is the earliest deadline among the fields of a hash.
type fieldTimer struct {
	deadline int64
	it       *Item
}

func byFieldDeadline(a, b fieldTimer) bool {
	return a.deadline < b.deadline || a.deadline == b.deadline && a.it.Key() < b.it.Key()
}

// FieldDeadline returns when the item's next hash field expires, or 0.
func (it *Item) FieldDeadline() int64 {
	if it.Kind() != collection.KindHash {
		return 0
	}
	c := it.Content()
	return collection.Dict{Content: &c}.FirstDeadline()
}

// FieldsDue reports whether the item is a hash with expired fields.
func (s *Store) FieldsDue(it *Item) bool {
	deadline := it.FieldDeadline()
	return deadline != 0 && deadline <= s.NowMillis()
}

// Expired reports whether the key, or every field of its hash, has expired.
func (s *Store) Expired(it *Item) bool {
	return s.Due(it) || s.FieldsDue(it) && it.Dict().AllExpired(s.NowMillis())
}

// emptyHashes counts the hashes of ks that are not due but have only expired fields. It skips the keys in taken.
// It looks at no more hashes than one tick removes, so DBSIZE is briefly too high when more expire together.
func (s *Store) emptyHashes(ks *Keyspace, taken map[string]struct{}) (n int) {
	left := MaxSweep
	ks.fieldTimers.Scan(func(t fieldTimer) bool {
		s.Charge(VisitCost)
		left--
		if _, skip := taken[t.it.Key()]; !skip && !s.Due(t.it) && s.Expired(t.it) {
			n++
		}
		return left > 0 && t.deadline <= s.NowMillis()
	})
	return n
}

// withoutExpiredFields returns what expireFields would leave, as an item that is not stored.
func (s *Store) withoutExpiredFields(it *Item) (visible *Item, live bool) {
	if it.Dict().AllExpired(s.NowMillis()) {
		return it, false
	}
	visible = NewItem(codec.BytesOf(it.Key()))
	visible.setContent(it.Content().Clone())
	visible.version, visible.deadline = uint64(s.Applied.Index), it.deadline
	visible.Dict().RemoveExpired(s.NowMillis())
	return visible, true
}

// expireFields removes the expired fields of a stored hash. It returns nil if none is left, and the work done.
func (s *Store) expireFields(it *Item) (left *Item, work int) {
	if it.Dict().AllExpired(s.NowMillis()) {
		s.RemoveEmptied(it, "hexpired", OfHashes)
		return nil, 1
	}
	left = s.Edit(it, codec.BytesOf(it.Key()), collection.KindHash, "hexpired", OfHashes, func(x *collection.Content) {
		work = collection.Dict{Content: x}.RemoveExpired(s.NowMillis())
	})
	return left, work
}

// nextFieldExpiry returns the first hash in (deadline, database, key) order; its item is nil if no field has a TTL.
func (s *Store) nextFieldExpiry() (first fieldTimer, db uint16) {
	for _, ks := range s.databases {
		if t, ok := ks.fieldTimers.Min(); ok && (first.it == nil || t.deadline < first.deadline) {
			first, db = t, ks.number
		}
	}
	return first, db
}

// sweepFields removes expired fields, one hash at a time, until it has removed limit of them.
func (s *Store) sweepFields(limit int) {
	for limit > 0 {
		t, db := s.nextFieldExpiry()
		if t.it == nil || t.deadline > s.NowMillis() {
			return
		}
		previous, work := s.Use(db), 1
		if s.Due(t.it) {
			s.Expire(t.it)
		} else {
			_, work = s.expireFields(t.it)
		}
		s.Use(previous)
		limit -= work
	}
}
