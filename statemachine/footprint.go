package statemachine

import (
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// The accounted size of the state decides which writes are refused, so it must be the same on
// every node and after every restore. It depends on logical content only, never on capacities or
// sharing. The constants, in bytes, belong to MemoryLevel: other values need a new level.
const (
	keyFootprint     = 80   // the item and its slots in hash table and tree
	timerFootprint   = 16   // a slot in the expiry index
	largeFootprint   = 512  // the roots of a large collection
	listFootprint    = 2048 // the buffers at both ends of a large list
	fieldFootprint   = 56
	rankFootprint    = 40  // of a sorted set's member, in addition
	pendingFootprint = 128 // a stream's group, consumer or pending entry
	sessionFootprint = 160
	emptyFootprint   = 1024 // so that maxmemory 1 refuses every growing write, as in Redis
)

// allocated estimates what the allocator hands out for n bytes: a size class, or whole pages.
func allocated(n int64) int64 {
	const page = 8 << 10
	if n > 4*page {
		return (n + page - 1) / page * page
	}
	return n + n/16
}

// footprint returns the accounted size of a key.
func (it *item) footprint() int64 {
	n, size := keyFootprint+int64(len(it.key())), it.size()
	if it.deadline != 0 {
		n += timerFootprint
	}
	if it.keyLen&valueLarge == 0 || it.kind() == collection.KindString {
		return n + allocated(size)
	}
	n += largeFootprint + size + size/8
	switch l := it.content().Large.(type) {
	case *collection.Ranked:
		return n + int64(l.Count())*(fieldFootprint+rankFootprint)
	case *stream.Stream:
		return n + size/16 + int64(l.Rows())*pendingFootprint
	}
	if it.kind() == collection.KindList {
		return n + listFootprint + size/8
	}
	return n + it.elements()*fieldFootprint
}

// elements returns the number of elements of a large hash, set or sorted set, and otherwise an upper bound.
func (it *item) elements() int64 {
	if l, ok := it.content().Large.(interface{ Count() int }); ok {
		return int64(l.Count())
	}
	return it.size() / 2
}

// used returns the accounted size of the state.
func (s *state) used() int64 {
	n := emptyFootprint + s.sessionBytes + int64(s.scriptBytes) + int64(s.userBytes)
	if s.waits != nil {
		n += int64(s.waits.bytes)
	}
	for _, ks := range s.databases {
		n += ks.footprint
		if ks.over != nil && ks.over.wiped {
			n -= ks.over.below.footprint
		}
	}
	if s.below != nil {
		n += s.below.sessionBytes + int64(s.below.userBytes)
		for _, ks := range s.below.databases {
			n += ks.footprint
		}
	}
	return n
}

// importedSize estimates the memory of a value of RESTORE, whose payload may be compressed.
func importedSize(v *rdb.Value) (n int64) {
	for _, e := range v.Elements {
		n += int64(len(e)) + fieldFootprint
	}
	for i := range v.Entries {
		for _, f := range v.Entries[i].Fields {
			n += int64(len(f))
		}
	}
	return n
}
