package store

import (
	"math"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Digest returns the database's part of the state hash. Database 0 hashes as before level 5 until it is swapped.
func (ks *Keyspace) Digest() codec.Sum { return ks.digest(ks.running) }

// Recompute is Digest from the stored items, without the running sums.
func (ks *Keyspace) Recompute() codec.Sum {
	var keys codec.Sum
	ks.tree.Scan(func(it *Item) bool {
		if c := it.Content(); c.Large != nil && c.Large.Recompute() != c.Large.Sum() {
			keys.Add(codec.Sum{Lo: 1}) // forces a mismatch
		}
		keys.Add(it.sum())
		return true
	})
	return ks.digest(keys)
}

func (ks *Keyspace) digest(keys codec.Sum) codec.Sum {
	plain, bound := codec.Sum{}, keys
	if ks.number == 0 {
		plain, bound = bound, plain
	}
	if bound != (codec.Sum{}) || ks.swapped != 0 {
		plain.Add(codec.Element([8]uint64{codec.TagDatabase, uint64(ks.number), ks.swapped, bound.Hi, bound.Lo}))
	}
	return plain
}

// ChunkBytes cuts values for hashing, so that APPEND hashes what it adds and
// not the whole value again.
const ChunkBytes = 4096

// sum is the sum of all elements of the key.
func (it *Item) sum() codec.Sum {
	k := xxh3.HashString128(it.Key())
	s := it.head(k)
	s.Add(it.chunks(k, 0))
	return s
}

// head is the element that changes with every write to the key.
func (it *Item) head(k xxh3.Uint128) codec.Sum {
	if it.Kind() != collection.KindString {
		c := it.Content()
		what := uint64(c.Kind)
		if c.Large != nil {
			what |= collection.LargeBit
		}
		in := c.Sum()
		return codec.Element([8]uint64{codec.TagCollection, k.Hi, k.Lo, it.version, uint64(it.deadline), what, in.Hi, in.Lo})
	}
	return codec.Element([8]uint64{codec.TagKey, k.Hi, k.Lo, it.version, uint64(it.deadline), uint64(it.Size())})
}

// chunks is the sum of the elements of the value from this chunk on.
func (it *Item) chunks(k xxh3.Uint128, first int) codec.Sum {
	return it.chunksIn(k, first, math.MaxInt)
}

// chunksIn is the sum of the elements of these chunks, as far as they exist. See also SumLongStrings.
func (it *Item) chunksIn(k xxh3.Uint128, first, last int) codec.Sum {
	var s codec.Sum
	if it.Kind() != collection.KindString {
		return s // its head has it all
	}
	if l := it.Long(); l != nil && l.HasSum() {
		return codec.Element([8]uint64{codec.TagLongString, k.Hi, k.Lo, l.Sum().Hi, l.Sum().Lo})
	}
	value, size := it.Content(), int(it.Size())
	for i, at := first, first*ChunkBytes; at < size && i <= last; i, at = i+1, at+ChunkBytes {
		h := xxh3.Hash128(value.Slice(at, at+ChunkBytes))
		s.Add(codec.Element([8]uint64{codec.TagChunk, k.Hi, k.Lo, uint64(i), h.Hi, h.Lo}))
	}
	return s
}

// SumLongStrings switches to the hash in which a string of several chunks is one element, from a sum that it
// carries and that does not depend on its key. It converts the stored strings.
func (s *Store) SumLongStrings() {
	if !s.longStrings {
		s.longStrings = true
		for _, ks := range s.databases {
			ks.rehashLongStrings()
		}
	}
}

// hashable returns content in the form that the hash in force needs.
func (s *Store) hashable(c collection.Content) collection.Content {
	if s.longStrings && c.Kind == collection.KindString {
		return c.WithSum()
	}
	return c
}
