package statemachine

import (
	"math"

	"github.com/tidwall/btree"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// millisecond in the unit of raft.Time.
const millisecond = 1_000_000

// Removal is bounded, so that one entry never pays for a million deadlines that
// passed at once. What is due is invisible from the first moment all the same.
const (
	removePerEntry = 64   // keys, and as many sessions
	removePerTick  = 1024 // by OpTick, which has nothing else to do
)

// birthBuckets is how many groups of keys births tells apart: see state.watchToken.
// It is a constant of the format; 32 KiB that a snapshot carries at most.
const birthBuckets = 4096

// state is all that entries have made.
//
// Invariants (check in the tests verifies them):
//
//	a value that is lent is a part of the entry of its item's version; of the versions up
//	  to that of the last view that was walked to its end none is
//	the list from oldest to newest holds all sessions, ascending by used and by usedAt
//	lasting is the sum of all elements of sessions, users and scripts, birthSum that of births
type state struct {
	applied raft.EntryID
	now     raft.Time
	offset  int64     // cluster time minus log time in milliseconds, see clock.go
	readAt  raft.Time // not replicated: set only during QueryAt
	level   uint32    // in force, see level.go

	budgets  budgets
	limits   Limits
	settings codec.Sum // of limits
	memory   MemorySettings
	tracking tracking

	*keyspace             // the selected database
	databases []*keyspace // ascending by number

	sessions       btree.Map[uint64, *session]
	oldest, newest *session // by last use
	sessionBytes   int64    // accounted size; in an overlay the change

	users     []User // by name; replaced, never changed
	userBytes int

	scripts     []Script // by name; replaced, never changed
	scriptBytes int
	libraries   []library // by name; replaced, never changed

	waits *waits  // for elements to come; nil: nobody waits
	ready []dbKey // keys of this entry that somebody waits for

	births   [birthBuckets]uint64 // by key hash: index of the last entry that made such a key
	birthSum codec.Sum

	lasting codec.Sum // of sessions, users and scripts
	view    *view     // nil if not frozen

	work    int64 // see charge
	retired int64 // bytes of pages that left the state since the last Change

	spareContent *collection.Content // saves edit an allocation; may be nil

	journal journal // of the running transaction

	observe func(Change) // nil if nobody wants to know

	below *state // nil unless this state lies over another one: see overlay.go

	deferred map[*item]*deferredRemoval // nil unless a removal was deferred: see deferred.go
	stale    *deferredRemoval           // of a key that the running command looked up
	inPlace  *inPlace                   // nil unless a view changes the state below it: see inplace.go
}

func newState(l Limits) *state {
	s := &state{
		level:    1,
		limits:   l,
		settings: l.sum(),
	}
	s.keyspace = s.database(0)
	return s
}

// nowMillis is the last whole millisecond of log time: a deadline up to it has passed.
func (s *state) nowMillis() int64 { return int64(s.now) / millisecond }

// due tells whether the deadline has passed: the key is invisible.
func (s *state) due(it *item) bool { return it.deadline != 0 && it.deadline <= s.nowMillis() }

// advance moves to the next entry.
func (s *state) advance(e raft.Entry) {
	s.applied = e.EntryID
	s.now = max(s.now, e.Time)
}

// sweep removes at most limit keys that are due, in the order of their
// deadlines, and as many sessions.
func (s *state) sweep(limit int) {
	now := s.nowMillis()
	for range limit {
		it, db := s.nextExpiry()
		if it == nil || it.deadline > now {
			break
		}
		selected := s.use(db)
		s.expire(it)
		s.use(selected)
	}
	s.sweepFields(limit)
	s.sweepSessions(limit)
}

// deadline is the earliest time at which something becomes due, or became and still is there.
func (s *state) deadline() (raft.Time, bool) {
	first, found := raft.Time(math.MaxInt64), false
	// A deadline that log time can't reach is none.
	if it, _ := s.nextExpiry(); it != nil && it.deadline <= math.MaxInt64/millisecond {
		first, found = raft.Time(it.deadline*millisecond), true
	}
	if t, _ := s.nextFieldExpiry(); t.it != nil && t.deadline <= math.MaxInt64/millisecond {
		first, found = min(first, raft.Time(t.deadline*millisecond)), true
	}
	if s.oldest != nil {
		first, found = min(first, s.idleAt(s.oldest)), true
	}
	return first, found
}
