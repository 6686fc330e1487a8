package statemachine

import (
	"cmp"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// A search such as LREM or KEYS is bounded by the data, but a transaction or script can repeat it a
// million times. There searches count against request-elements. A search is counted when it ends, and
// only the next one is refused: a single one runs at any size, as it does alone.

// searchedBytes is how many bytes of a string take about as long to search as one element.
const searchedBytes = 256

// limitsSearches reports whether the running command is part of a transaction or script whose searches count.
func (m *Machine) limitsSearches() bool {
	s := m.st
	return s.level >= searchLimitLevel && (m.inTransaction || s.below != nil)
}

// countSearch counts what a command has charged, which for these rows is the same on every node.
func (m *Machine) countSearch(o *operation, work int64) {
	if o.has(searchesBytes) {
		m.steps += work / searchedBytes
	} else {
		m.steps += work / store.VisitCost
	}
}

// maySearchTooMuch reports whether the removals at the end of a transaction may be refused for their
// searches, so that they need the journal after all. They only shorten lists, which bounds their work.
func (m *Machine) maySearchTooMuch(removals [][]byte) bool {
	if !m.limitsSearches() {
		return false
	}
	s, c := m.st, &m.nested
	left := s.budget().elements - m.steps
	for _, b := range removals {
		if c.Decode(b) != nil || !c.Op.info().has(searchesElements) {
			continue
		}
		if left < 0 {
			return true
		}
		if it := s.database(cmp.Or(c.DB, s.selected())).Get(c.Args[0]); it != nil && it.Kind() == collection.KindList {
			left -= int64(it.List().Len())
		}
	}
	return false
}
