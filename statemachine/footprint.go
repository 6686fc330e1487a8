package statemachine

import (
	"github.com/raftkv/raftkv/internal/rdb"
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

// importedSize estimates the memory of a value of RESTORE, whose payload may be compressed.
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
