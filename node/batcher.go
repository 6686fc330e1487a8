package node

import (
	"time"

	"github.com/raftkv/raftkv/raft"
)

// batcher decides when a leader delays its next disk write so that more commands share it (group commit).
//
// A batch is the entries of one disk write. It costs a sync on every node whatever its size, and most clients send
// their next request as soon as they get a reply. A leader that writes whenever its disk is idle therefore splits
// its clients into groups that take turns, and each group pays for its own sync. So the leader holds new commands:
//
//  1. while the previous batch is not yet applied, if at least minClients requests are open. This ends after minCommitWait
//     or two disk writes: a longer commit is waiting for the network, and holding would add half a round trip;
//  2. after that, until the clients of that batch have sent their next write, if they did so promptly after recent batches;
//  3. for writeSpacing after the previous write, if many clients mostly read: their writes arrive one by one.
//
// It stops holding when maxHeldBytes are waiting, or at a timeout, because followers may have become slow or
// unreachable. The timeout is the second tick or twice the average batch time, whichever is later.
//
// Each rule stays because bench detects its removal. Throughput with it over throughput without it, with 64 clients
// and three nodes on two cores (median and 95 % interval):
//
//	rule 1                          -tests write                    1.24 (1.07 to 1.30)
//	rule 2                          -tests write                    1.15 (1.08 to 1.17)
//	rule 2 for forwarded writes     -tests follower                 1.34 (1.25 to 1.50)
//	rule 3                          -tests mixed                    1.22 (1.18 to 1.35)
//	a timeout beyond two ticks      -tests write -sync-delay 15ms   1.55 (1.27 to 1.59)
//
// The Replica reports events with the on methods and asks holds. No rule affects safety.
type batcher struct {
	last      raft.Index    // last entry that was given to the disk
	wroteAt   time.Duration // start of the last disk write
	wroteTick uint64        // the same in ticks
	heldBytes int           // of the commands that were proposed since
	batchTime time.Duration // moving average of sample.took
	diskTime  time.Duration // moving average of the time that a disk write takes

	// Rule 2.
	sample sample
	streak int // consecutive samples whose clients returned in time; negative after a penalty

	// Rule 3.
	period      uint64 // number of disk writes so far
	readers     int    // connections that have read in this period and have no open write
	mixedWrites int    // writes in this period that followed a read of their connection
}

const (
	// minClients is the load below which rules 1 and 2 do not apply: waiting would only add latency. 32 gains less.
	minClients = 8
	// maxHeldBytes is a batch large enough to be written at once. 32 KiB is too little for pipelines.
	maxHeldBytes = 256 << 10
	// minCommitWait is how long rule 1 holds at least. It covers a commit on a fast disk and a local network.
	minCommitWait = 3 * time.Millisecond
	// maxHoldTime caps the part of the timeout that depends on the batch time.
	maxHoldTime = 500 * time.Millisecond

	// largeBatchBytes is the batch size from which rule 2 is off: an idle disk would cost more than it saves.
	largeBatchBytes = 128 << 10
	// minStreak is the streak from which rule 2 applies.
	minStreak = 4
	// remotePatience is the time that clients of other nodes have to return, in batch times. They need two more hops.
	remotePatience = 3
	// remotePenalty is how many more samples the streak needs after a useless wait for clients of other nodes.
	// That wait is long, and unrelated forwards look like returning clients until the leader waits for them.
	remotePenalty = 8

	// manyReaders is the number of reading connections from which rule 3 applies.
	manyReaders = 16
	// writeSpacing is the time between disk writes under rule 3. It has no effect on slower disks.
	writeSpacing = 4 * time.Millisecond
)

// sample is the batch whose clients are being observed for rule 2. A client returns when it sends its next write.
// One batch is sampled at a time; others may be written meanwhile.
type sample struct {
	number uint64 // counts samples
	active bool
	last   raft.Index    // last entry of the batch
	began  time.Duration // start of its disk write
	ended  time.Duration // when all of it was applied
	took   time.Duration // from began to ended; 0 until then

	answered int // clients that got a reply from the batch
	returned int // of those, how many have returned
	remote   int // of the others, how many belong to other nodes
}

// batchClient is the batcher's state for one connection.
type batchClient struct {
	answeredBy uint64 // sample.number of the batch that answered it; 0 once it has returned
	readIn     uint64 // batcher.period of its last read; 0 if it has written since
}

// batchLoad is the state of the Replica that holds needs.
type batchLoad struct {
	now     time.Duration
	tick    uint64
	applied raft.Index
	open    int // open requests: reads, writes and forwarded writes
	writes  int // open writes of this node's connections
}

// holdsBatch reports whether the next disk write must leave out new commands.
func (r *Replica) holdsBatch() bool {
	load := batchLoad{now: r.now, tick: r.tick, applied: r.applied, open: r.writes + r.serve.open + r.reads, writes: r.writes}
	return r.batcher.holds(load) && r.leads()
}

// holds reports whether a leader should hold new commands.
func (b *batcher) holds(l batchLoad) bool {
	waited := l.now - b.wroteAt
	unapplied := l.applied < b.last && l.open >= minClients && waited < max(minCommitWait, 2*b.diskTime)
	returning := b.awaitsClients(l.now)
	// Waiting enlarges the batch only if readers have begun to write, and most of them have not yet.
	mostlyReads := waited < writeSpacing && b.mixedWrites >= 2 && b.readers >= max(manyReaders, l.writes)

	timedOut := l.tick > b.wroteTick+1 && waited >= min(2*b.batchTime, maxHoldTime)
	return (unapplied || returning || mostlyReads) && b.heldBytes < maxHeldBytes && !timedOut
}

// awaitsClients reports whether rule 2 applies. It ends the sample once seven eighths of its clients have returned,
// or their time is up. They have as long as the batch took, so the wait costs no more than a half-empty batch would.
func (b *batcher) awaitsClients(now time.Duration) bool {
	s := &b.sample
	if !s.active || s.took == 0 {
		return false
	}
	patience, penalty := s.took, 0
	if s.remote > 0 {
		patience *= remotePatience
		if b.streak >= minStreak {
			penalty = remotePenalty
		}
	}
	switch {
	case s.answered < minClients:
		s.active, b.streak = false, 0
	case s.returned >= s.answered-s.answered/8:
		s.active = false
		b.streak++
	case now-s.ended >= patience:
		s.active, b.streak = false, -penalty
	}
	return s.active && b.streak >= minStreak && s.last == b.last
}

// onDiskWrite records the start of a disk write with entries of so many bytes, or with none.
func (b *batcher) onDiskWrite(now time.Duration, tick uint64, entries []raft.Entry, bytes int, leads bool) {
	b.wroteAt, b.wroteTick, b.heldBytes = now, tick, 0
	b.period, b.readers, b.mixedWrites = b.period+1, 0, 0
	if len(entries) == 0 {
		return
	}
	b.last = entries[len(entries)-1].Index
	switch {
	case !leads:
	case bytes >= largeBatchBytes:
		b.sample.active, b.streak = false, 0
	case !b.sample.active:
		b.sample = sample{number: b.sample.number + 1, active: true, last: b.last, began: now}
	}
}

// onWrote records how long a disk write took.
func (b *batcher) onWrote(took time.Duration) { b.diskTime += (took - b.diskTime) / 8 }

// onApplied records that all entries up to index are applied and answered.
func (b *batcher) onApplied(now time.Duration, index raft.Index) {
	if s := &b.sample; s.active && s.took == 0 && index >= s.last {
		s.took, s.ended = max(now-s.began, 1), now
		b.batchTime += (s.took - b.batchTime) / 8
	}
}

// onProposed records that a command of so many bytes was appended to the log.
func (b *batcher) onProposed(bytes int) { b.heldBytes += bytes }

// onRead records a read of a connection that has no open write.
func (b *batcher) onRead(c *batchClient) {
	if c.readIn != b.period {
		c.readIn = b.period
		b.readers++
	}
}

// onWrite records that a write of a connection was proposed.
func (b *batcher) onWrite(c *batchClient) {
	b.onReturn(c)
	if c.readIn == 0 {
		return
	}
	if c.readIn == b.period {
		b.readers--
	}
	c.readIn = 0
	b.mixedWrites++
}

// onReturn records that a connection sent a write or a script, which need not be proposed yet.
func (b *batcher) onReturn(c *batchClient) {
	if s := &b.sample; s.active && c.answeredBy == s.number {
		c.answeredBy = 0
		s.returned++
	}
}

// onReply records that a connection got the reply to its write at index.
func (b *batcher) onReply(c *batchClient, index raft.Index) {
	if s := &b.sample; s.active && index <= s.last && c.answeredBy != s.number {
		c.answeredBy = s.number
		s.answered++
	}
}

// onForward records a forwarded write. Forwards do not name their connection, so any forward after a reply counts as a return.
func (b *batcher) onForward() {
	if s := &b.sample; s.active && s.remote > 0 {
		s.remote--
		s.returned++
	}
}

// onForwardReply records that another node got the reply to a forward that ended at index.
func (b *batcher) onForwardReply(index raft.Index) {
	if s := &b.sample; s.active && index <= s.last {
		s.answered++
		s.remote++
	}
}
