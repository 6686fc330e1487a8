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
// The zero value admits everything: a script's effects and the commands of waiters were admitted before.
type admission struct {
	checked  bool
	script   bool  // a script outside a transaction: as in Redis, it can catch the OOM error
	admitted bool  // only the hard limit applies from here on
	start    int64 // size of the state at the start
	growth   int64 // estimated so far; what the unit deletes is not freed before it ends
	demand   int64 // the growth that the hard limit refused, or 0
	undo     undoCost

	storing *Command // the running write, if it is charged its computed result
}

func (m *Machine) beginAdmission() {
	m.admission = admission{}
	if m.st.memory.Limit() > 0 {
		m.admission = admission{checked: true, start: m.st.used()}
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
	if check == checkNothing {
		return true
	}
	need, grows := int64(0), check == checkLimit
	if growth.computed && s.level >= reclaimLevel {
		a.storing = c
	} else {
		need = growth.bytes(s, c)
	}
	exhausted := m.evictFor(need, c)
	if check == checkInside {
		return true // its commands are checked as they run
	}
	if grows && !a.admitted && (exhausted || m.Memory().Full()) {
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
	c := ex.admission.storing
	if c == nil {
		return true
	}
	need := store.FootprintOf(key, result)
	if old != nil && !ex.st.Revocable() { // otherwise it is kept for a rollback
		need = max(need-old.Footprint(), 0)
	}
	if ex.evictFor(need, c) {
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
// used up a share of their own. The newest result stays: it may be the only copy of a popped element.
func (s *state) keptLimit(e *session, newest int) int64 {
	const least = 1 << 10
	all := s.sessionBytes
	if s.below != nil {
		all += s.below.sessionBytes
	}
	if all > s.memory.Capacity/8 && s.used() > s.memory.hardLimit() {
		return min(max(e.bytes, least, int64(newest)+resultOverhead), s.limits.SessionResultBytes)
	}
	return s.limits.SessionResultBytes
}
