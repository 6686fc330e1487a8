package store

import (
	"slices"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"
)

type silent struct{}

func (silent) BeforeChange(*Keyspace, *Item) {}
func (silent) BeforeFlush(*Keyspace)         {}
func (silent) Created(xxh3.Uint128)          {}
func (silent) Touched(*Item)                 {}
func (silent) Used(*Item)                    {}
func (silent) Changed(*Item, string, byte)   {}
func (silent) Noted(*Item, string, byte)     {}
func (silent) Removed(string, string, byte)  {}
func (silent) Flushed()                      {}

// sample returns a store with a few strings in database 1, which is selected.
func sample() *Store {
	s := new(Store)
	s.Init(silent{})
	s.Applied.Index = 1
	s.Use(1)
	for key, value := range map[string]string{"a": "12", "b": "", "c": "34", "big": strings.Repeat("x", ChunkBytes) + strings.Repeat("y", ChunkBytes)} {
		s.SetString(nil, []byte(key), []byte(value), 0, "set")
	}
	s.SetString(nil, []byte("d"), []byte("v"), 1000, "set")
	return s
}

func TestDigestCoversEveryPartOfAKey(t *testing.T) {
	base := sample().Digest()
	if sample().Recompute() != base {
		t.Fatal("the same keys have two hashes")
	}
	for name, damage := range map[string]func(s *Store){
		"database":    func(s *Store) { s.number++ },
		"swap":        func(s *Store) { s.swapped++ },
		"key":         func(s *Store) { *s.Get([]byte("a")).room() = 'A' },
		"value":       func(s *Store) { s.Get([]byte("a")).setValue([]byte("13")) },
		"empty value": func(s *Store) { s.Get([]byte("b")).setValue([]byte{0}) },
		"version":     func(s *Store) { s.Get([]byte("a")).version++ },
		"deadline":    func(s *Store) { s.Get([]byte("d")).deadline++ },
		"chunk":       func(s *Store) { s.Get([]byte("big")).Value()[ChunkBytes]++ },
		"two values": func(s *Store) {
			a, c := s.Get([]byte("a")), s.Get([]byte("c"))
			v := a.Value()
			a.setValue(c.Value())
			c.setValue(v)
		},
		"order of chunks": func(s *Store) {
			it := s.Get([]byte("big"))
			it.setValue(slices.Concat(it.Value()[ChunkBytes:], it.Value()[:ChunkBytes]))
		},
	} {
		s := sample()
		if damage(s); s.Recompute() == base {
			t.Errorf("%s is not in the hash", name)
		}
	}
}
