package store

import (
	"cmp"
	"slices"
)

// Database returns the keyspace with a number. It is created on first use, even by a read,
// so an empty one must not affect the hash or a snapshot.
func (s *Store) Database(db uint16) *Keyspace {
	if int(db) < len(s.databases) && s.databases[db].number == db {
		return s.databases[db]
	}
	at, found := slices.BinarySearchFunc(s.databases, db, func(ks *Keyspace, db uint16) int { return cmp.Compare(ks.number, db) })
	if found {
		return s.databases[at]
	}
	var ks *Keyspace
	if s.below != nil {
		ks = s.below.Database(db).overlay()
	} else {
		ks = newKeyspace()
	}
	ks.number = db
	s.databases = slices.Insert(s.databases, at, ks)
	return ks
}

// Use selects a database and returns the one selected before, so that "defer s.Use(s.Use(db))" restores it.
func (s *Store) Use(db uint16) (previous uint16) {
	if previous = s.number; previous != db {
		s.selected = s.Database(db)
	}
	return previous
}

// EachDatabase calls f with each database selected, in ascending order.
func (s *Store) EachDatabase(f func()) {
	if s.below != nil {
		for _, ks := range s.below.databases {
			s.Database(ks.number)
		}
	}
	defer s.Use(s.number)
	for _, s.selected = range s.databases {
		f()
	}
}

func (s *Store) swap(a, b *Keyspace) {
	i, j := slices.Index(s.databases, a), slices.Index(s.databases, b)
	s.databases[i], s.databases[j] = b, a
	a.number, b.number = b.number, a.number
}

// Swap exchanges the numbers of two databases. The selected number stays. It reports no event.
func (s *Store) Swap(first, second uint16) {
	defer s.Use(s.number)
	a, b := s.Database(first), s.Database(second)
	s.swap(a, b)
	if s.journal.open {
		s.OnUndo(func() { s.swap(a, b) })
	}
	for _, ks := range []*Keyspace{a, b} {
		Save(s, &ks.swapped)
		ks.swapped = uint64(s.Applied.Index)
	}
}

// Databases returns the databases that were ever used, ascending by number. The caller must not change the slice.
func (s *Store) Databases() []*Keyspace { return s.databases }
