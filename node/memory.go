package node

import (
	"fmt"

	"github.com/raftkv/raftkv/raft"
)

// Memory lets the owner of a node keep it within a memory budget. Only the applier
// calls it, so its methods may use the Machine. They must not wait for the node.
type Memory interface {
	// Applied is called after entries were applied or a snapshot was restored, and before scripts run.
	Applied()
	// Discard is called before a fetched snapshot is restored, once its file is verified and durable.
	// It may drop the Machine's state: if the restore fails, the node stops and serves nothing more.
	Discard()
	// ReplyBytes returns how much more memory replies may take. At zero or below, reads with large
	// results are refused with ErrBusy.
	ReplyBytes() int64
}

// largeResult is the size in bytes from which the result of a read needs reply memory.
// Smaller ones are always served.
const largeResult = 4 << 10

// deliverBytes is the size of replies from which they are delivered before their job ends, so that
// the servers can send them or close their connections.
const deliverBytes = 4 << 20

var errReplyMemory = fmt.Errorf("replies that clients have not read yet use up their share of the memory budget: %w", ErrBusy)

// admitResult returns an error if the result of a read must be dropped for lack of memory.
func (a *Applier) admitResult(result []byte) error {
	if a.memory == nil || len(result) < largeResult {
		return nil
	}
	held := a.outBytes
	for _, set := range a.sets {
		held += set.bytes
	}
	if held >= a.memory.ReplyBytes() {
		return errReplyMemory
	}
	return nil
}

// servedResult is the result of another node's write.
type servedResult struct {
	bytes   []byte
	dropped bool
}

// servedCopies is about how many jobs' results are in memory on their way to a follower, with their packets.
const servedCopies = 8

// leastServedBytes of a job's results are always sent: a follower that needs a snapshot cannot compute them.
const leastServedBytes = 256 << 10

// servedResult drops a large result if those of its job, which held counts, take too much memory.
// The origin of a tagged forward then computes it itself when it applies the entry.
func (a *Applier) servedResult(f *served, result []byte, held *int64) servedResult {
	if a.memory != nil && f.tagged && len(result) >= largeResult {
		if *held += int64(len(result)); *held > max(a.memory.ReplyBytes()/servedCopies, leastServedBytes) {
			return servedResult{dropped: true}
		}
	}
	return servedResult{bytes: result}
}

func (s servedResult) reply(index raft.Index) Reply {
	if s.dropped {
		return Reply{Outcome: Unknown, Err: ErrBusy}
	}
	return Reply{Outcome: Applied, Result: s.bytes, Index: index}
}

// maxQuietBytes is the value of quietBytes above which no further scripts start.
const maxQuietBytes = 1 << 20

// quietBytes returns the size of the results of read-only scripts that wait for a quorum.
func (r *Replica) quietBytes() (n int) {
	add := func(scripts []scriptDone) {
		for i := range scripts {
			n += len(scripts[i].result)
		}
	}
	add(r.scripts.done)
	for _, g := range r.groups {
		add(g.scripts)
	}
	return n
}
