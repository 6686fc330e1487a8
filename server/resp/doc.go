// Package resp serves clients over the Redis protocol: connections, transactions,
// scripts, pub/sub and the commands about a server. Package internal/command turns
// arguments into commands of the state machine and results into replies, and the
// node behind the server runs the commands.
//
//	            ┌─ reader ── parse ──> one batch a read ──> Submitter
//	connection ─┤             │ takes slots                    │
//	            └─ writer <───┴── ring of reply slots <── Deliver (never blocks)
//
// Each connection has two goroutines. The reader takes what one read brings,
// gives each command the next slot and submits all of them in one call. Replies
// fill their slots in any order; the writer sends what is complete from the front
// and flushes once a wake-up. A command that is answered here (PING) takes a slot
// like any other, so that replies are always in the order of requests.
//
// A connection whose slots or bytes are used up isn't read until the client has
// taken replies; one that takes none for Config.WriteTimeout is closed.
//
// Each command is one row (see row), registered by the file that holds its
// handler or parser. COMMAND, ACL checks and docs/commands.md are derived from the rows.
//
// Read row first, then conn.read, ring and conn.write.
package resp
