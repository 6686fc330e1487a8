// Package node runs one member of a cluster around the Raft core of package raft. It feeds the core, routes client
// requests to the leader, applies committed entries, and takes and fetches snapshots.
//
//	Conn.Submit ──> inbox ──> Replica.Handle, Flush ──> raft
//	Network ─────────^  ^            │
//	                    │            ├─ messages, packets ─> Network
//	                    │            ├─ Write ─> disk ───> Store
//	                    │            ├─ Job ───> applier ─> Machine ──> Sink.Deliver
//	                    └─ events ───┴─ fetch, save ─────> Snapshots
//
// To embed a node, call [New] with implementations of [Store], [Machine], [Snapshots] and [Network], then [Node.Run].
// [Node.Connect] opens a client connection. The requests of a connection take effect in order, and each ends with one
// of three outcomes: applied, not applied, or unknown.
//
// [Replica] holds the logic and has no goroutine, channel or clock. It starts I/O through a [Driver], whose methods
// return immediately, and receives each result as an [Event]. [Node] runs a Replica in goroutines. The simulator
// runs it from an event heap.
//
// To read the source, start with ports.go and api.go, then replica.go. The request path is in pump.go, reads.go,
// forwarding.go, serving.go and apply.go, and gate.go decides when a leader may propose. Four types own the
// background work: snapshotter, clocks, members and verifier. All goroutines start in run.go.
package node
