package store

import (
	"encoding/binary"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// AppendHead appends a key's record up to its value, or to what a large collection's walk yields.
func (r *Record) AppendHead(dst []byte, typed bool) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(r.Key)))
	dst = append(dst, r.Key...)
	dst = binary.AppendUvarint(dst, r.Version)
	dst = binary.AppendUvarint(dst, uint64(r.Deadline))
	if typed {
		if r.Large != nil && r.Kind != collection.KindString {
			return append(dst, byte(r.Kind)|collection.LargeBit)
		}
		dst = append(dst, byte(r.Kind))
	}
	return binary.AppendUvarint(dst, uint64(r.Bytes()))
}

// MaxKeyBytes is the longest key that a snapshot can hold.
const MaxKeyBytes = 16 << 20

// ReadItem reads a key of a snapshot, for Load. typed reports whether the format has the type of the value.
func (s *Store) ReadItem(r *codec.Reader, typed bool) *Item {
	n := int(r.Bounded(MaxKeyBytes, "length of a key"))
	it := NewItem(r.Borrow(n))
	it.version = r.Uvarint()
	it.deadline = int64(r.Uvarint())
	c := collection.Content{}
	if typed {
		k := r.Fixed(1)[0]
		if c.Kind = collection.Kind(k &^ collection.LargeBit); c.Kind > collection.KindStream || k == collection.LargeBit {
			r.Fail(codec.Malformed("value of kind %#x", k))
		}
		if k&collection.LargeBit != 0 {
			c.Large = readLarge(r, c.Kind)
			it.setContent(c)
			return it
		}
	}
	c.Flat = r.Bytes(int(r.Bounded(codec.MaxValueBytes, "length of a value")))
	if r.Err == nil && c.Kind != collection.KindString && !c.Valid() {
		r.Fail(codec.Malformed("%v of %d bytes that are no elements", c.Kind, len(c.Flat)))
	}
	it.setContent(s.hashable(c))
	return it
}

// readLarge reads what the walk of a large collection wrote.
func readLarge(r *codec.Reader, k collection.Kind) collection.Large {
	switch k {
	case collection.KindHash, collection.KindSet:
		return collection.ReadFields(r)
	case collection.KindList:
		return collection.ReadChain(r)
	case collection.KindZSet:
		return collection.ReadRanked(r)
	case collection.KindStream:
		return stream.Read(r)
	}
	r.Fail(codec.Malformed("large collection of kind %d", k))
	return collection.NewFields(0)
}

// Load appends an item of a snapshot. Keys must ascend, and FinishLoad must follow the last one.
// An item that is not kept only counts for the hash.
func (ks *Keyspace) Load(it *Item, keep bool) {
	ks.running.Add(it.sum())
	if keep {
		ks.account(it, 1)
		ks.tree.Load(it)
	}
}

// FinishLoad builds the hash table and the expiry index, now that their sizes are known.
func (ks *Keyspace) FinishLoad() {
	var timed []*Item
	ks.keys = newTable(ks.tree.Len())
	ks.tree.Scan(func(it *Item) bool {
		ks.keys.add(it)
		if it.deadline != 0 {
			timed = append(timed, it)
		}
		return true
	})
	slices.SortFunc(timed, compareDeadline)
	for _, it := range timed {
		ks.timers.Load(it)
	}
}

// LoadSwapped sets Swapped from a snapshot.
func (ks *Keyspace) LoadSwapped(index uint64) { ks.swapped = index }
