// Package statemachine is the replicated state: keys of all types, sessions, users, scripts,
// blocked clients and cluster settings. Only committed entries change it.
//
//	entry ──> advance time ──> expire keys ──> run the command ──> serve blocked clients
//
// A Machine is deterministic: the same entries give the same bytes on every node. Time and
// random seeds come in the entry, no result depends on map order, and floating-point
// arithmetic is confined to the files named score.go. One goroutine owns a Machine. It panics
// only to stop the node at an entry that this binary does not know; see Machine.Apply.
//
// All state is in memory. Every change updates a multiset hash, so that nodes can compare
// their states at an index. Freeze fixes a point-in-time snapshot that Step encodes while
// Apply continues. A View runs scripts on an overlay. Observe reports changes in log order.
//
// Start with Command and Machine.Apply. ops.go has the operation table, whose rows are
// registered next to their handlers (strings.go, hashes.go and so on). Handlers are methods of
// executor. Only internal/store changes keys; it reports back through listener.go. The data structures
// are in internal/collection and internal/stream. docs/formats/statemachine.md specifies the bytes.
package statemachine
