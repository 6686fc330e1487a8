package statemachine

import "github.com/raftkv/raftkv/statemachine/internal/collection"

// Temporary memory per element, in bytes.
const (
	sortScratch    = 56
	listedScratch  = 56  // a slice header in a list that grows
	combineScratch = 128 // a member of a sorted set, and its slot in a map
)

// These thresholds are part of the format. They are variables so that tests reach them with little data.
var (
	scratchShare    int64 = 4        // temporary memory is this fraction of the capacity,
	minScratchBytes int64 = 16 << 20 // but at least so much
	minReplyBytes   int64 = 8 << 20
)

// maxListed bounds a list of elements that only saves time, and is not charged. It affects no result.
var maxListed = 1 << 15

// listing collects the elements of a reply whose length is not known in advance. A list of short
// elements takes several times their size, so beyond maxListed it only counts them.
type listing struct {
	first       [][]byte
	count, size int
}

func (l *listing) add(element []byte) {
	if l.count, l.size = l.count+1, l.size+len(element); l.count <= maxListed {
		l.first = append(l.first, element)
	}
}

// append appends the array. If the list is incomplete, it calls again, which must yield the same elements.
func (l *listing) append(dst []byte, again func(yield func(element []byte))) []byte {
	dst = appendArray(reserve(dst, int64(l.size+l.count*elementHead)), l.count)
	if l.count > len(l.first) {
		again(func(element []byte) { dst = appendBytes(dst, element) })
		return dst
	}
	for _, element := range l.first {
		dst = appendBytes(dst, element)
	}
	return dst
}

// needNewScratch is needScratch for a command that was not checked below growthLevel.
func (ex *executor) needNewScratch(op Op, bytes int64) (fault string) {
	if ex.st.level < growthLevel {
		return ""
	}
	return ex.needScratch(op, bytes)
}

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

// scratchBudget bounds the memory of a result while it is built. The zero value has no bound.
type scratchBudget struct{ most, used int64 }

// fits records the size of the result so far, and reports whether it may grow further.
func (b *scratchBudget) fits(bytes int64) bool {
	b.used = max(b.used, bytes)
	return b.most == 0 || b.used <= b.most
}

// resultLimit returns the budget of the running STORE command.
func (ex *executor) resultLimit() *scratchBudget {
	if ex.admission.storing == nil || ex.st.memory.Capacity == 0 {
		return new(scratchBudget)
	}
	return &scratchBudget{most: ex.st.scratchLimit(ex.st.used())}
}

// resultFault returns a refusal if a result has exceeded its budget.
func (ex *executor) resultFault(op Op, b *scratchBudget) (fault string) {
	if b.fits(0) {
		return ""
	}
	return ex.refusal("ERR '%v' needs more than the %d bytes of temporary memory that the memory budget leaves", op, b.most)
}

// scratchLimit returns how much temporary memory one request may take with so much data: a quarter of
// the capacity, and what the data leaves free.
func (s *state) scratchLimit(used int64) int64 {
	return max(s.memory.Capacity/scratchShare, minScratchBytes) + max(s.memory.Capacity-used, 0)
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
