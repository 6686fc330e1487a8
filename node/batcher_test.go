package node

import (
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// While what was written is not yet committed and answered, a leader with many
// clients lets new commands wait, and then writes all of them together.
func TestWritesGather(t *testing.T) {
	c := newCluster(t, 3, nil)
	h := c.elect(1)
	writes := func(what string, from, want uint64) {
		t.Helper()
		if got := h.r.metrics.Writes.Load() - from; got != want {
			t.Errorf("%s: %d writes, want %d", what, got, want)
		}
	}
	var ks []*client
	for range 2 * minClients {
		ks = append(ks, h.client())
	}
	start := h.r.metrics.Writes.Load()
	c.cut = func(from, to raft.NodeID) bool { return to == 1 } // no acknowledgement comes
	for _, k := range ks[:minClients-1] {
		k.submit("a")
		c.settle()
	}
	writes("few clients", start, minClients-1)
	ks[minClients-1].submit("a")
	c.settle()
	start = h.r.metrics.Writes.Load()
	for _, k := range ks[minClients:] {
		k.submit("b")
		c.settle()
	}
	writes("many, nothing is committed", start, 0)
	c.tick(1)
	writes("one tick later", start, 0)
	c.tick(1)
	writes("two ticks later", start, 1)
	c.cut = nil
	c.tick(10)
	for _, k := range ks {
		if len(k.replies) != 1 {
			t.Error("a client waits for ever")
		}
	}
}

// A leader whose clients come again as soon as they are answered waits for them: two
// halves of a crowd that took turns share a batch then. When they stay away,
// those who did come wait for the time of one batch, and the next time not at all.
func TestClientsThatComeAgainAreAwaited(t *testing.T) {
	t.Run("at the leader", func(t *testing.T) { testClientsAreAwaited(t, 1, 1) })
	t.Run("at a follower", func(t *testing.T) { testClientsAreAwaited(t, 2, remotePatience) })
}

func testClientsAreAwaited(t *testing.T, at raft.NodeID, patience time.Duration) {
	c := newCluster(t, 3, nil)
	h := c.elect(1)
	const half, took = 16, 5 * time.Millisecond
	halves := [2][]*client{}
	for i := range halves {
		for range half {
			halves[i] = append(halves[i], c.host(at).client())
		}
	}
	send := func(i int) {
		for _, k := range halves[i] {
			k.submit("x")
		}
		c.settle()
	}
	// answer ends the batch under way, and returns how many writes then went to the disk at once.
	h.hungApplier = true
	answer := func() uint64 {
		before := h.r.metrics.Writes.Load()
		h.r.now += took
		for h.hungApplier = false; len(h.jobs) > 0; {
			h.step()
		}
		h.hungApplier = true
		c.settle()
		return h.r.metrics.Writes.Load() - before
	}
	send(0)
	turn, rounds := 1, 0
	for ; ; rounds++ {
		send(turn) // while the others' batch is under way
		if answer() == 0 {
			break // they wait for the others
		}
		if turn = 1 - turn; rounds == 20 {
			t.Fatal("the halves take turns for ever")
		}
	}
	if rounds < minStreak {
		t.Errorf("awaited in round %d, want trust after %d", rounds, minStreak)
	}
	entries := h.r.metrics.WriteEntries.Load()
	send(1 - turn)
	if got := h.r.metrics.WriteEntries.Load() - entries; got != 2*half {
		t.Errorf("%d entries in the batch, want %d", got, 2*half)
	}
	// The whole crowd is answered, and few come again.
	if got := answer(); got != 0 {
		t.Fatalf("%d writes, nobody sent one", got)
	}
	before := h.r.metrics.Writes.Load()
	halves[0][0].submit("x")
	c.settle()
	h.r.now += patience*took - 1
	c.settle()
	if got := h.r.metrics.Writes.Load() - before; got != 0 {
		t.Errorf("%d writes before the others' time is over", got)
	}
	h.r.now++
	c.settle()
	if got := h.r.metrics.Writes.Load() - before; got != 1 {
		t.Errorf("%d writes behind that, want 1", got)
	}
	send(1)
	if answer() == 0 {
		t.Error("clients that stayed away are awaited again")
	}
}

// Independent arrivals at a follower look like returning clients, so a wait in vain must not recur soon.
func TestWaitingForRemoteClientsBacksOff(t *testing.T) {
	var b batcher
	batch := func(clientsReturn bool) (awaited bool) {
		b.onDiskWrite(0, 0, []raft.Entry{{EntryID: raft.EntryID{Index: 1}}}, 100, true)
		for range minClients {
			b.onForwardReply(1)
		}
		b.onApplied(time.Millisecond, 1)
		awaited = b.awaitsClients(time.Millisecond)
		for i := 0; clientsReturn && i < minClients; i++ {
			b.onForward()
		}
		b.awaitsClients(time.Second)
		return awaited
	}
	for _, batches := range []int{minStreak, minStreak + remotePenalty} {
		for i := range batches {
			if batch(true) {
				t.Fatalf("awaited after %d batches, want %d", i, batches)
			}
		}
		if !batch(false) {
			t.Fatalf("not awaited after %d batches", batches)
		}
	}
}

func TestFewWritesGatherAmongManyReads(t *testing.T) {
	c := newCluster(t, 3, nil)
	h := c.elect(1)
	c.cut = func(_, to raft.NodeID) bool { return to == 1 }
	for range minClients {
		h.r.onSubmitted(h.client().conn, []Request{{Kind: Read, Data: []byte("r")}})
	}
	before := h.metrics.Writes.Load()
	for range 3 {
		h.client().submit("a")
		c.settle()
	}
	if got := h.metrics.Writes.Load() - before; got != 1 {
		t.Errorf("%d disk writes before the first is committed, want 1", got)
	}
}

// A large batch is full enough: nobody is awaited behind one, nor behind the next small ones.
func TestLargeBatchesAwaitNobody(t *testing.T) {
	var b batcher
	clients := make([]batchClient, minClients)
	batch := func(last raft.Index, bytes int) bool {
		b.onDiskWrite(0, 0, []raft.Entry{{EntryID: raft.EntryID{Index: last}}}, bytes, true)
		for i := range clients {
			b.onReply(&clients[i], last)
		}
		b.onApplied(time.Millisecond, last)
		awaited := b.awaitsClients(time.Millisecond)
		for i := range clients {
			b.onWrite(&clients[i])
		}
		b.awaitsClients(time.Millisecond)
		return awaited
	}
	for i := range minStreak {
		if batch(raft.Index(i+1), 100) {
			t.Errorf("awaited behind batch %d", i+1)
		}
	}
	if !batch(10, 100) {
		t.Error("not awaited though they always came")
	}
	if batch(11, largeBatchBytes) || batch(12, 100) {
		t.Error("awaited behind a large batch")
	}
}

// Where batches take long, since the disks are slow, commands wait as long as one
// usually takes, whatever number of ticks that is, and not much longer.
func TestBatchesOfSlowDisksAreWaitedFor(t *testing.T) {
	c := newCluster(t, 3, nil)
	h := c.elect(1)
	const took = 50 * time.Millisecond
	var ks []*client
	for range 2 * minClients {
		ks = append(ks, h.client())
	}
	far := func(from, to raft.NodeID) bool { return to == 1 }
	send := func(ks []*client) {
		for _, k := range ks {
			k.submit("x")
		}
		c.settle()
	}
	waited := func(what string, d time.Duration, ticks int, want uint64) {
		t.Helper()
		before := h.r.metrics.Writes.Load()
		h.r.now += d
		c.tick(ticks)
		if got := h.r.metrics.Writes.Load() - before; got != want {
			t.Errorf("%s: %d writes, want %d", what, got, want)
		}
	}
	for range 30 {
		c.cut = far
		send(ks)
		h.r.now += took
		c.cut = nil
		c.tick(2) // a heartbeat is answered
	}
	h.r.now += took // nobody is awaited any more
	h.r.batcher.diskTime = took
	c.cut = far
	send(ks[:minClients])
	before := h.r.metrics.Writes.Load()
	send(ks[minClients:])
	if got := h.r.metrics.Writes.Load() - before; got != 0 {
		t.Fatalf("%d writes while a batch is under way", got)
	}
	waited("five ticks, as long as a batch takes", took, 5, 0)
	waited("twice as long", took, 1, 1)
}

func TestWritesWaitAmongManyReaders(t *testing.T) {
	for _, tc := range []struct {
		name                    string
		readers, mixed, writers int
		wait                    bool
	}{
		{"readers turn to writing", manyReaders, 2, 0, true},
		{"few readers", manyReaders - 1, 2, 0, false},
		{"one writer", manyReaders, 1, 0, false},
		{"the writers never read", manyReaders, 0, 4, false},
		{"most are writing", manyReaders, manyReaders + 1, 0, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			h := c.elect(1)
			h.client().submit("first")
			c.settle()
			var conns []*Conn
			for range tc.readers + tc.mixed + tc.writers {
				conns = append(conns, h.client().conn)
			}
			for _, conn := range conns[:tc.readers+tc.mixed] {
				h.r.onSubmitted(conn, []Request{{Kind: Read, Data: []byte("r")}, {Kind: Read, Slot: 1, Data: []byte("r")}})
			}
			c.settle()
			h.r.now += writeSpacing - 1
			for _, conn := range conns[tc.readers:] {
				h.r.onSubmitted(conn, []Request{{Kind: Write, Slot: 2, Data: []byte("w")}})
			}
			c.settle()
			if waiting := h.r.writes > 0; waiting != tc.wait {
				t.Errorf("writes are waiting: %t, want %t", waiting, tc.wait)
			}
			h.r.now++
			if c.settle(); h.r.writes > 0 {
				t.Errorf("%d writes still wait after %v", h.r.writes, writeSpacing)
			}
		})
	}
}

// Between distant nodes, a write that waits for the previous commit would take half a round trip longer.
func TestHoldForACommitEndsAfterTwoDiskWrites(t *testing.T) {
	for disk, want := range map[time.Duration]time.Duration{time.Millisecond / 2: minCommitWait, 15 * time.Millisecond: 30 * time.Millisecond} {
		var b batcher
		for range 100 {
			b.onWrote(disk)
		}
		b.onDiskWrite(0, 0, []raft.Entry{{EntryID: raft.EntryID{Index: 1}}}, 100, true)
		if before, after := b.holds(batchLoad{now: want * 9 / 10, open: minClients}), b.holds(batchLoad{now: want, open: minClients}); !before || after {
			t.Errorf("with disk writes of %v: holds %t shortly before %v, and %t then", disk, before, want, after)
		}
	}
}
