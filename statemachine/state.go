package statemachine

import (
	"math"

	"github.com/tidwall/btree"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// millisecond in the unit of raft.Time.
const millisecond = 1_000_000

// Removal is bounded, so that one entry never pays for a million deadlines that
// passed at once. What is due is invisible from the first moment all the same.
const (
	removePerEntry = 64             // keys, and as many sessions
	removePerTick  = store.MaxSweep // by OpTick, which has nothing else to do
)

// birthBuckets is how many groups of keys births tells apart: see state.watchToken.
// It is a constant of the format; 32 KiB that a snapshot carries at most.
const birthBuckets = 4096

// state is all that entries have made.
//
// Invariants (check in the tests verifies them):
//
//	the list from oldest to newest holds all sessions, ascending by used and by usedAt
//	lasting is the sum of all elements of sessions, users and scripts, birthSum that of births
type state struct {
	store.Store // the keys, with the index and time of the last entry

	offset int64     // cluster time minus log time in milliseconds, see clock.go
	readAt raft.Time // not replicated: set only during QueryAt
	level  uint32    // in force; only setLevel changes it

	budgets  budgets
	limits   Limits
	settings codec.Sum // of limits
	memory   MemorySettings
	tracking tracking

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

	observe func(Change) // nil if nobody wants to know
	held    heldChanges  // of the running transaction

	below *state // nil unless this state is the overlay of a View
}

// item is a key with its value.
type item = store.Item

func newState(l Limits) *state {
	s := &state{
		level:    1,
		limits:   l,
		settings: l.sum(),
	}
	s.Init(listener{s})
	return s
}

// advance moves to the next entry.
func (s *state) advance(e raft.Entry) {
	s.Applied = e.EntryID
	s.Now = max(s.Now, e.Time)
}

// sweep removes at most limit expired keys, fields and sessions each.
func (s *state) sweep(limit int) {
	s.Sweep(limit)
	s.sweepSessions(limit)
}

// deadline is the earliest time at which something becomes due, or became and still is there.
func (s *state) deadline() (raft.Time, bool) {
	first, found := raft.Time(math.MaxInt64), false
	// A deadline that log time can't reach is none.
	if ms := s.NextDeadline(); ms <= math.MaxInt64/millisecond {
		first, found = raft.Time(ms*millisecond), true
	}
	if s.oldest != nil {
		first, found = min(first, s.idleAt(s.oldest)), true
	}
	return first, found
}

// lieOver makes s an empty overlay on another state, as that is now.
func (s *state) lieOver(below *state) {
	*s = state{
		offset: below.offset, level: below.level, limits: below.limits, budgets: below.budgets, memory: below.memory,
		scripts: below.scripts, scriptBytes: below.scriptBytes, libraries: below.libraries,
		waits: below.waits.clone(),
		below: below,
	}
	s.BeginOverlay(&below.Store, listener{s})
}
