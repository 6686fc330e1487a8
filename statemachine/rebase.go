package statemachine

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/raft"
)

// Rebase turns a recovered state into the first state of a new cluster, whose log continues after base.
//
// Session ids, versions and watch positions are log indexes, and clients may hold some from entries that the
// recovery lost. With base above all of those, none is issued twice. Keys keep their versions. Sessions are closed,
// because their sequence numbers went back; blocked commands are dropped; WATCH tokens of missing keys change.
//
// It returns an error if base is not after Applied, or a view is frozen.
func (m *Machine) Rebase(base raft.EntryID) error {
	s := m.st
	if s.view != nil {
		return ErrFrozen
	}
	if base.Index <= s.Applied.Index || base.Term < s.Applied.Term {
		return fmt.Errorf("rebase the state at entry %v: entry %v is not after it", s.Applied, base)
	}
	for s.oldest != nil {
		s.removeSession(s.oldest)
	}
	m.dropWaits("")
	s.Applied = base
	for b := range uint64(birthBuckets) {
		s.born(xxh3.Uint128{Lo: b})
	}
	return nil
}
