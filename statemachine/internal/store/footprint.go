package store

import (
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// The accounted size decides which writes are refused, so it must be the same on every node and after
// every restore. It depends on logical content only, never on capacities or sharing.
// The constants are in bytes. Other values need a new cluster version.
const (
	KeyFootprint     = 80   // the item and its slots in hash table and tree
	timerFootprint   = 16   // a slot in the expiry index
	largeFootprint   = 512  // the roots of a large collection
	listFootprint    = 2048 // the buffers at both ends of a large list
	FieldFootprint   = 56
	RankFootprint    = 40  // of a sorted set's member, in addition
	PendingFootprint = 128 // a stream's group, consumer or pending entry
)

// TotalFootprint returns the accounted size of the keys of all databases, as an overlay sees them.
func (s *Store) TotalFootprint() (n int64) {
	for _, ks := range s.databases {
		n += ks.footprint
		if ks.over != nil && ks.over.wiped {
			n -= ks.over.below.footprint
		}
	}
	if s.below != nil {
		n += s.below.TotalFootprint()
	}
	return n
}

// allocated estimates what the allocator hands out for n bytes: a size class, or whole pages.
func allocated(n int64) int64 {
	const page = 8 << 10
	if n > 4*page {
		return (n + page - 1) / page * page
	}
	return n + n/16
}

// DataFootprint returns at most how much n bytes of a string, or of the elements of a collection, add to its accounted size.
func DataFootprint(kind collection.Kind, n int64) int64 {
	switch kind {
	case collection.KindString:
		return allocated(n)
	case collection.KindList:
		return n + (n+7)/8*2
	case collection.KindStream:
		return n + (n+7)/8 + (n+15)/16
	}
	return n + (n+7)/8
}

// RowFootprint returns the accounted size of a stream's group, consumer or pending entry, with a name of this length.
func RowFootprint(name int) int64 {
	const header = 16
	return PendingFootprint + DataFootprint(collection.KindStream, int64(name)+header)
}

// Footprint returns the accounted size of a key.
func (it *Item) Footprint() int64 {
	n, size := KeyFootprint+int64(len(it.Key())), it.Size()
	if it.deadline != 0 {
		n += timerFootprint
	}
	if it.keyLen&valueLarge == 0 || it.Kind() == collection.KindString {
		return n + allocated(size)
	}
	n += largeFootprint + size + size/8
	switch l := it.Content().Large.(type) {
	case *collection.Ranked:
		return n + int64(l.Count())*(FieldFootprint+RankFootprint)
	case *stream.Stream:
		return n + size/16 + int64(l.Rows())*PendingFootprint
	}
	if it.Kind() == collection.KindList {
		return n + listFootprint + size/8
	}
	return n + it.Elements()*FieldFootprint
}

// FootprintOf returns the accounted size that a key without a TTL would have with this content.
func FootprintOf(key []byte, c collection.Content) int64 {
	it := NewItem(key)
	it.setContent(c)
	return it.Footprint()
}

// Elements returns the number of elements of a large hash, set or sorted set, and otherwise an upper bound.
func (it *Item) Elements() int64 {
	if l, ok := it.Content().Large.(interface{ Count() int }); ok {
		return int64(l.Count())
	}
	return it.Size() / 2
}

// CopyableBytes returns how much of a value can be copied on write. Trees share their elements with their copies.
func (it *Item) CopyableBytes() int64 {
	switch it.Content().Large.(type) {
	case *collection.Ranked:
		return it.Elements() * (FieldFootprint + RankFootprint)
	case *collection.Fields:
		return it.Elements() * FieldFootprint
	case *stream.Stream:
		return it.Footprint()
	}
	return it.Size()
}

// RecordFootprint estimates the accounted size of a record of an RDB file.
func RecordFootprint(r *rdb.Record) int64 {
	const flatBytes = 2048 // about where collections turn into trees
	members := int64(len(r.Elements) / r.Kind.Width())
	size := int64(r.Size() + len(r.Elements))
	for i, e := range r.Entries {
		size += int64(3 + len(e.Fields)/2)
		for j := 0; i > 0 && j < len(e.Fields); j += 2 { // entries usually share their names
			size -= int64(len(e.Fields[j]))
		}
	}
	key, n := KeyFootprint+int64(len(r.Key)), size+size/8
	if r.ExpireAt != 0 {
		key += timerFootprint
	}
	switch {
	case r.Kind == rdb.String || r.Kind != rdb.Stream && !r.Continued && r.FieldExpiry == nil && size <= flatBytes:
		return key + allocated(size)
	case r.Kind == rdb.List:
		key, n = key+listFootprint, n+size/8
	case r.Kind == rdb.ZSet:
		n += members * (FieldFootprint + RankFootprint)
	default:
		n += members * FieldFootprint
	}
	for i := 0; r.State != nil && i < len(r.State.Groups); i++ {
		for _, c := range r.State.Groups[i].Consumers {
			n += int64(1+len(c.Pending)) * PendingFootprint
		}
	}
	if r.Continued {
		return n
	}
	return key + largeFootprint + n
}
