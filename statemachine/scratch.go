package statemachine

import "github.com/raftkv/raftkv/statemachine/internal/collection"

// Temporary memory per element, in bytes.
const (
	sortScratch    = 56
	listedScratch  = 56  // a slice header in a list that grows
	combineScratch = 128 // a member of a sorted set, and its slot in a map
)

// needScratch returns a refusal if a command needs more temporary memory than the smallest member has.
func (ex *executor) needScratch(op Op, bytes int64) (fault string) {
	if ex.st.memory.Capacity == 0 || !op.ReadOnly() && !ex.admission.checked {
		return ""
	}
	if most := ex.st.scratchLimit(ex.st.used()); bytes > most {
		return ex.refusal("ERR '%v' needs %d bytes of temporary memory, and the memory budget leaves %d", op, bytes, most)
	}
	return ""
}

// scratchLimit returns how much temporary memory one request may take with so much data: a quarter of
// the capacity, and what the data leaves free.
func (s *state) scratchLimit(used int64) int64 {
	return max(s.memory.Capacity/4, 16<<20) + max(s.memory.Capacity-used, 0)
}

// setBytes returns the accounted size of the sets among keys.
func (s *state) setBytes(keys [][]byte) (n int64) {
	for _, key := range keys {
		if it, live := s.Find(key); live && it.Kind() == collection.KindSet {
			n += it.Footprint()
		}
	}
	return n
}
