package store

import "github.com/raftkv/raftkv/statemachine/internal/collection"

// over makes a keyspace an overlay. It holds the keys that were written, and the keyspace below holds the rest.
//
//	taken   a b c        keys that could be seen below, and were about to be written
//	own     a'  c'  x    what became of them, and new ones; b was removed
//	below   a b c d      d is seen through
type over struct {
	below *Keyspace
	taken map[string]struct{}
	wiped bool // FLUSHALL: nothing is seen through
}

// get returns what is below and neither taken nor wiped. It may be due.
func (o *over) get(key []byte) *Item {
	if o.wiped {
		return nil
	}
	if _, taken := o.taken[string(key)]; taken {
		return nil
	}
	return o.below.keys.get(key)
}

// overlay returns an empty keyspace that lies over ks.
func (ks *Keyspace) overlay() *Keyspace {
	o := newKeyspace()
	o.mixed, o.over = ks.mixed, &over{below: ks, taken: make(map[string]struct{})}
	o.swapped = ks.swapped
	return o
}

// BeginOverlay makes s an empty overlay on below, which must not change while s is in use.
func (s *Store) BeginOverlay(below *Store, l Listener) {
	*s = Store{Applied: below.Applied, Now: below.Now, listener: l, longStrings: below.longStrings, below: below}
	s.selected = s.Database(0)
}

// DropOverlay frees what was written to an overlay. Only BeginOverlay may follow.
func (s *Store) DropOverlay() { s.below, s.selected, s.databases, s.deferred = nil, nil, nil, nil }

// BeginInPlace lets an overlay change the hashes, sets and sorted sets below it instead of cloning them.
// The store below must not be read until Rollback, after which the overlay is no longer exact.
func (s *Store) BeginInPlace() { s.journal.inPlace = true }

// InPlace reports whether BeginInPlace is in effect.
func (s *Store) InPlace() bool { return s.journal.inPlace }

// raised is FindForWrite for an overlay: it takes the key from the store below.
func (s *Store) raised(key []byte) *Item {
	if it := s.keys.get(key); it != nil {
		if s.Due(it) {
			s.Expire(it)
			return nil
		}
		return it
	}
	below := s.over.get(key)
	if below == nil || s.Due(below) {
		return nil
	}
	it := NewItem(key)
	it.setContent(s.take(below.Content())) // without the room behind it, which is not ours
	it.version = below.version
	s.over.taken[it.Key()] = struct{}{}
	s.insert(it)
	s.schedule(it, below.deadline)
	return it
}

// Count returns the number of visible keys.
func (s *Store) Count() int {
	n := s.tree.Len() - s.DueCount(s.NowMillis()) - s.emptyHashes(s.selected, nil)
	if o := s.over; o != nil && !o.wiped {
		n += o.below.tree.Len() - o.below.DueCount(s.NowMillis()) - len(o.taken) - s.emptyHashes(o.below, o.taken)
	}
	return n
}

// Ascend calls f with the items from pivot on, ordered by key, until it returns false. Some may have expired.
func (s *Store) Ascend(pivot *Item, f func(*Item) bool) {
	o := s.over
	if o == nil || o.wiped {
		s.tree.Ascend(pivot, f)
		return
	}
	own := s.tree.Iter()
	defer own.Release()
	left, more := own.Seek(pivot), true
	// upTo calls f with the own items before the key.
	upTo := func(key string, all bool) {
		for ; left && more && (all || own.Item().Key() < key); left = own.Next() {
			more = f(own.Item())
		}
	}
	o.below.tree.Ascend(pivot, func(it *Item) bool {
		if _, taken := o.taken[it.Key()]; taken || s.Due(it) {
			return true
		}
		if upTo(it.Key(), false); more {
			more = f(it)
		}
		return more
	})
	upTo("", true)
}

// At returns one of the Stored items, in no particular order. It may have expired, or be hidden by the overlay.
func (s *Store) At(i int) *Item {
	if i < s.tree.Len() {
		it, _ := s.tree.GetAt(i)
		return it
	}
	it, _ := s.over.below.tree.GetAt(i - s.tree.Len())
	return it
}

// Stored returns the number of items in the selected database, and below it in an overlay.
func (s *Store) Stored() int {
	if s.over == nil || s.over.wiped {
		return s.tree.Len()
	}
	return s.tree.Len() + s.over.below.tree.Len()
}

// take returns content of the store below for the overlay to change.
func (s *Store) take(c collection.Content) collection.Content {
	if !s.journal.inPlace || c.Fields() == nil {
		return c.Clone()
	}
	s.journal.steps = append(s.journal.steps, undoStep{undo: c.Record().Undo})
	return c
}
