package statemachine

import (
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Accounted sizes in bytes, in addition to those of the store. Other values need a new level.
const (
	sessionFootprint = 160
	emptyFootprint   = 1024 // so that maxmemory 1 refuses every growing write, as in Redis
)

// used returns the accounted size of the state.
func (s *state) used() int64 {
	n := emptyFootprint + s.TotalFootprint() + s.sessionBytes + int64(s.scriptBytes) + int64(s.userBytes)
	if s.waits != nil {
		n += int64(s.waits.bytes)
	}
	if s.below != nil {
		n += s.below.sessionBytes + int64(s.below.userBytes)
	}
	return n
}

// importBound returns the most that a value of RESTORE or RAFT XSTATE adds under a key.
func importBound(key []byte, v *rdb.Value) int64 {
	const entryHeader, roots = 24, 3 << 10
	if v.Kind == rdb.String {
		return store.RecordFootprint(&rdb.Record{Key: key, ExpireAt: 1, Value: *v})
	}
	// Even a small collection may become a tree, and a continued record is estimated as one.
	n := roots + int64(len(key)) + store.RecordFootprint(&rdb.Record{Value: *v, Continued: true})
	// That is an estimate, without these.
	more := int64(collection.FieldOverhead*len(v.Elements) + entryHeader*len(v.Entries))
	for i := range v.Entries {
		for j := 0; j < len(v.Entries[i].Fields); j += 2 {
			more += int64(len(v.Entries[i].Fields[j]) + collection.FieldOverhead)
		}
	}
	for i, at := range v.FieldExpiry {
		if at != 0 {
			more += int64(len(v.Elements[2*i])) + 64
		}
	}
	for i := 0; v.State != nil && i < len(v.State.Groups); i++ {
		g := &v.State.Groups[i]
		n += store.RowFootprint(len(g.Name))
		for _, c := range g.Consumers {
			n += store.RowFootprint(len(c.Name)) + int64(len(c.Pending))*(pendingBytes-store.PendingFootprint)
		}
	}
	if v.Kind == rdb.Stream {
		n += int64(v.Size()) / 16
	}
	return n + store.DataFootprint(collection.KindList, more)
}

// importedSize applies below growthLevel. It estimates the memory of a value of RESTORE, whose payload may be compressed.
func importedSize(v *rdb.Value) (n int64) {
	for _, e := range v.Elements {
		n += int64(len(e)) + store.FieldFootprint
	}
	for i := range v.Entries {
		for _, f := range v.Entries[i].Fields {
			n += int64(len(f))
		}
	}
	return n
}
