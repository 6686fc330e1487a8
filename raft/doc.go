// Package raft decides what one node of a cluster has to do so that all nodes
// agree on one log: the protocol of the Raft paper, with the thesis's pre-vote,
// read index, learners and leadership transfer.
//
// A [Raft] is a value without clock, goroutine or I/O. Inputs change its fields
// (Tick, Receive, Propose, Read, ChangeMember, Transfer); Output derives from them
// what to send, write and apply. What a promise rests on is checked inside: no vote
// and no acknowledgement leaves before Wrote has confirmed it. So the program around
// it, the driver, keeps two rules:
//
//   - Calls come one at a time. Nobody changes entries that were handed over, in either
//     direction. The slice Messages is used again by the next Output.
//   - A Write is synced to disk, whole, in the order of Seq, before Wrote is called
//     with it. If it fails the process ends: only a new start, which reads the disk,
//     knows what it holds.
//
// Messages may be sent at once, lost, repeated and reordered.
//
// This is a whole driver; ExampleRaft_Output runs it on three nodes:
//
//	func (n *node) drive() {
//		for {
//			out := n.core.Output(raft.Room{Write: true, Apply: 1 << 20, Install: true})
//			if out.Empty() {
//				return
//			}
//			n.send(out.Messages)
//			if out.Write != nil {
//				n.save(out.Write) // it is synced when save returns
//				n.core.Wrote(out.Write.Seq)
//			}
//			for _, e := range out.Committed {
//				n.apply(e)
//				n.core.Applied(e.Index)
//			}
//			n.reads = append(n.reads, out.Reads...) // answer each once its Index is applied
//			if out.Install != nil {
//				n.install(*out.Install)
//			}
//		}
//	}
//
// Call it after each input, or after a batch of them: ten proposals in a row then
// share one message per follower and one write. A driver that writes in another goroutine
// says Room.Write false meanwhile; nothing is lost, the next Output derives it again.
//
// # Questions of drivers
//
// How often must Output be called? Until it is Empty. One call hands out one Write at
// most, and committed entries up to Room.Apply bytes; the rest comes with the next.
//
// What waits for Applied? Compaction alone: entries leave the log once they are in a
// durable snapshot, on this node's disk and applied. Commits, elections and messages
// never wait for the state machine. A read does, in the driver.
//
// Must the log fit into memory? No. A driver that can read its disk may call Release, and leave
// committed entries out of Durable. It then asks Missing after each Output and answers with Loaded.
//
// What does Fetching(EntryID{}, 0) mean? That the fetch ended without a snapshot. The
// leader then no longer counts on it, and offers one again with its next heartbeat.
//
// May the snapshot given to Installed be another than the one offered? Yes, any durable
// snapshot of this cluster: pass the meta of the file that is there. A newer one saves
// log; after an older one the leader offers again.
//
// What if Installed returns false? Then the state machine stays as it is and goes on with
// the entries: the log has caught up meanwhile, or this node leads. Keep the file if it
// is the newest, because the log may now be compacted up to it. After true, replace the
// state before anything of a later Output is applied, and call Applied with its index.
//
// Which fields of SnapshotMeta does the core read? Last, Config and Time. It carries
// Level and Hash to other nodes for the driver, and never looks at them.
//
// # Reading order
//
// Config and the types first (config.go, types.go, message.go), then Output in
// output.go and Receive in raft.go; election.go, leader.go and follower.go hold the
// roles, writes.go what the disk has confirmed. Verify (invariants.go) states what always
// holds, testdata/*.txt shows whole conversations between nodes.
package raft
