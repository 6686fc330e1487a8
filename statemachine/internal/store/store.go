package store

import (
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Store is a set of numbered databases. Its methods work on the selected one, whose
// Keyspace it embeds. Init or BeginOverlay must be called first. One goroutine owns it.
type Store struct {
	Applied raft.EntryID // its index is the version of what changes now
	Now     raft.Time    // log time, which decides what has expired

	Work     int64 // see Charge
	Tracking bool  // Find calls Listener.Used

	*selected
	databases []*Keyspace // ascending by number

	listener    Listener
	longStrings bool  // see SumLongStrings
	retired     int64 // see TakeRetired

	spareContent *collection.Content // saves Edit an allocation; may be nil

	defrag defrag

	journal  journal
	below    *Store                     // nil unless this is an overlay
	deferred map[*Item]*DeferredRemoval // nil unless StartDeferring was called
	stale    *DeferredRemoval           // see TakeStale
}

// selected lets Store embed a Keyspace that other packages cannot replace.
type selected = Keyspace

// Listener is told what happens to the keys of the selected database. It must not change them.
type Listener interface {
	// BeforeChange and BeforeFlush let a snapshot in progress keep the old values.
	BeforeChange(*Keyspace, *Item)
	BeforeFlush(*Keyspace)

	// Created reports a key that was missing, by its hash.
	Created(key xxh3.Uint128)
	// Touched reports a change that may unblock a client.
	Touched(*Item)
	// Used reports a lookup, for LRU and LFU.
	Used(*Item)

	// The keyspace events. Noted reports an additional event of a change.
	Changed(it *Item, event string, class byte)
	Noted(it *Item, event string, class byte)
	Removed(key, event string, class byte)
	Flushed()
}

// Classes of keyspace events, as in notify-keyspace-events.
const (
	OfStrings  = '$'
	OfAny      = 'g'
	OfExpiry   = 'x'
	OfEviction = 'e'
	OfNew      = 'n'
	OfHashes   = 'h'
	OfSets     = 's'
	OfLists    = 'l'
	OfZSets    = 'z'
	OfStreams  = 't'
)

// Init makes s an empty store with database 0 selected.
func (s *Store) Init(l Listener) {
	*s = Store{listener: l}
	s.selected = s.Database(0)
}

// TakeRetired returns the bytes of string pages that left the store since its last call.
func (s *Store) TakeRetired() (bytes int64) {
	bytes, s.retired = s.retired, 0
	return bytes
}

// VisitCost is what looking at a key or list element is charged, in bytes.
const VisitCost = 32

// Charge counts bytes that a command processed apart from its arguments and its reply, toward script-bytes.
func (s *Store) Charge(bytes int64) { s.Work += bytes }
