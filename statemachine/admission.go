package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// The memory limit is enforced here, while an entry is applied. A check before the log would pass
// any number of small pipelined commands that each allocate megabytes, and every replay would crash.

// OutOfMemory is Redis's error for a write that is refused at the memory limit.
const OutOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

// FlagRequeue exempts OpPush and OpZAdd from the memory limit: they put back what a blocking
// command popped for a client that is gone.
const FlagRequeue Flags = 1 << 15

func requeueLevel(c *Command) uint32 {
	if c.Flags&FlagRequeue != 0 {
		return MemoryLevel
	}
	return 0
}

// admission tracks the memory of the running command, transaction or script.
// The zero value admits everything: a script's effects were admitted before.
type admission struct {
	checked  bool
	script   bool  // a script outside a transaction: as in Redis, it can catch the OOM error
	admitted bool  // only the hard limit applies from here on
	start    int64 // size of the state at the start
	growth   int64 // estimated so far; what the unit deletes is not freed before it ends
	demand   int64 // the growth that the hard limit refused, or 0
	undo     undoCost

	storing *Command // the running write, if its handler charges what it adds
	serving bool     // blocked commands run. They were admitted before, but the hard limit bounds what XREADGROUP delivers

	unevicted int64 // size of the state before anything was evicted for a transaction
	ran       int   // commands of the transaction that have run

	// See pendinglimit.go.
	allowances []int64 // of each XREADGROUP of the transaction
	replaySeq  uint64  // the Seq with which the last XREADGROUP that was limited does the same again, or 0
}

func (m *Machine) beginAdmission() {
	m.admission = admission{}
	if m.st.memory.Limit() > 0 {
		used := m.st.used()
		m.admission = admission{checked: true, start: used, unevicted: used}
	}
}

// admit reports whether the memory limit lets a write run. It may evict keys.
func (m *Machine) admit(c *Command) bool {
	s, a, growth := m.st, &m.admission, c.Op.info().growth
	if s.Revocable() && !m.admitUndo(c) {
		return false
	}
	a.storing = nil
	check := growth.check(c)
	need, grows, evicted := int64(0), check == checkLimit, m.evicted
	switch {
	case growth.computed(s.level):
		if a.storing = c; !grows {
			return true
		}
	case check == checkNothing:
		return true
	default:
		need = growth.bytes(s, c)
	}
	exhausted := m.evictFor(need, c)
	if check == checkInside {
		return true // its commands are checked as they run
	}
	madeRoom := s.level >= growthLevel && m.evicted != evicted // even if that took the last candidate
	if grows && !a.admitted && !madeRoom && (exhausted || m.Memory().Full()) {
		m.outOfMemory++
		if !a.script {
			m.refused = OutOfMemory
		}
		return false
	}
	a.admitted = a.admitted || grows
	return m.allocate(need)
}

// admitResult reports whether the memory limit lets a STORE command replace old, which may be nil, by its result.
func (ex *executor) admitResult(old *item, key []byte, result collection.Content) bool {
	return ex.admission.storing == nil || ex.admitBytes(max(store.FootprintOf(key, result)-ex.freedBy(old), 0))
}

// freedBy returns the memory that replacing an item, which may be nil, frees at once.
func (ex *executor) freedBy(old *item) int64 {
	if old == nil || ex.st.Revocable() { // it is kept for a rollback
		return 0
	}
	return old.Footprint()
}

// charge reports whether the memory limit lets the running write add need bytes. It may evict keys that
// the write does not name. It is for handlers whose row has growthRule.computedFrom, before they change anything.
func (ex *executor) charge(need int64) bool {
	return need <= 0 || ex.admission.storing == nil || ex.admitBytes(need)
}

func (ex *executor) admitBytes(need int64) bool {
	if ex.evictFor(need, ex.admission.storing) {
		ex.outOfMemory++
		return false
	}
	return ex.allocate(need)
}

// allocate reports whether the running unit may grow by need bytes more. If not, the unit is aborted.
func (ex *executor) allocate(need int64) bool {
	s, a := ex.st, &ex.admission
	if !a.checked {
		return true
	}
	a.growth += need
	after := s.used() + need
	// A small unit that frees more than it adds may run at any size: job queues are drained that way.
	shrinks := after <= a.start && a.growth <= s.memory.Capacity/16
	if max(after, a.start+a.growth) > s.memory.hardLimit() && !shrinks {
		ex.outOfMemory++
		ex.refused, a.demand = OutOfMemory, max(after-a.start, a.growth)
		return false
	}
	return true
}

// Admit decides for a whole script that declares its flags, and reports whether it may run.
// With allowOOM it runs above the memory limit, though not above the hard limit.
func (v *View) Admit(allowOOM bool) bool {
	a := &v.m.admission
	if a.admitted = a.admitted || allowOOM || !v.m.Memory().Full(); !a.admitted {
		v.m.outOfMemory++
		if !a.script {
			v.Fail("EXECABORT Transaction discarded because of: " + OutOfMemory)
		}
	}
	return a.admitted
}

// keptLimit returns how many bytes of results a session may keep, given the size of its newest.
// Refused writes have results too, so above the hard limit sessions stop growing once they have
// used up a share of their own. The newest result may be the only copy of a popped element, and stays up to twice that share.
func (s *state) keptLimit(e *session, newest int) int64 {
	const least = 1 << 10
	all := s.sessionBytes
	if s.below != nil {
		all += s.below.sessionBytes
	}
	if all > s.memory.Capacity/8 && s.used() > s.memory.hardLimit() {
		if s.level >= growthLevel && all > s.memory.Capacity/4 {
			newest = 0
		}
		return min(max(e.bytes, least, int64(newest)+resultOverhead), s.limits.SessionResultBytes)
	}
	return s.limits.SessionResultBytes
}
