// Package store holds the keys of the state machine, and is the only code that changes them.
//
// Every change goes through a method of Store, which keeps the version, the indexes, the accounted
// size and the hash current and reports to a Listener. Nothing here knows commands, sessions or limits.
//
// A change can be made revocable in two ways:
//
//	Begin ... Commit or Rollback    a transaction changes the keys and keeps a journal
//	BeginOverlay ... DropOverlay    a script changes an overlay; the store below stays as it is
//
// Callers make the same calls either way. The store decides whether it clones a value, records the
// edits to it, or only remembers that it was deleted.
//
// Read store.go first, then keys.go and journal.go.
package store
