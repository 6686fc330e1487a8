package node

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

func (k *client) submitMany(n int, name string) {
	for i := range n {
		k.submit(name + string(rune('a'+i%26)))
	}
}

// Snapshots are taken by number of entries, the log shrinks behind them, and a
// follower that missed too much fetches one.
func TestSnapshotCompactionInstall(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotEntries = 20 })
	h := c.elect(1)
	slow := c.host(3)
	slow.down = true
	c.tick(20) // it counts as inactive
	k := h.client()
	k.submitMany(50, "x")
	c.tick(30)
	if h.metrics.Snapshots.Load() == 0 || h.disk.Base.Index == 0 {
		t.Fatalf("%d snapshots, log from %v", h.metrics.Snapshots.Load(), h.disk.Base)
	}
	meta := h.disk.Snapshot
	if len(meta.Config.Members) != 3 || meta.Level != 1 || meta.Time == 0 {
		t.Errorf("snapshot %+v", meta)
	}
	slow.down = false
	slow.restart()
	c.tick(60)
	if slow.metrics.Fetches.Load() != 1 {
		t.Errorf("%d fetches, want 1", slow.metrics.Fetches.Load())
	}
	c.wantAll(strings.Join(h.m.list, ","))
	if len(h.m.list) != 50 {
		t.Errorf("%d entries, want 50", len(h.m.list))
	}
	// And all of it is there after a restart.
	list := strings.Join(h.m.list, ",")
	for _, o := range c.hosts {
		o.restart()
	}
	c.elect(3)
	c.tick(20)
	c.wantAll(list)
}

// A snapshot of few, big entries is taken by bytes (SN-11).
func TestSnapshotByBytes(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.SnapshotBytes = 5000 })
	h := c.elect(1)
	k := h.client()
	k.submit(strings.Repeat("a", 6000))
	c.tick(20)
	if got := h.metrics.Snapshots.Load(); got != 1 {
		t.Errorf("%d snapshots, want 1", got)
	}
	k.submit("b")
	c.tick(50)
	if got := h.metrics.Snapshots.Load(); got != 1 {
		t.Errorf("%d snapshots after a small write, want 1", got)
	}
}

// Writing the state costs more the larger it is: a large one is written less often.
func TestSnapshotOfALargeStateIsRarer(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.SnapshotBytes = 1000 })
	h := c.elect(1)
	k := h.client()
	take := func(bytes int, want uint64) {
		t.Helper()
		k.submit(strings.Repeat("a", bytes))
		c.tick(20)
		if got := h.metrics.Snapshots.Load(); got != want {
			t.Errorf("%d snapshots after %d bytes more, state of %d: want %d", got, bytes, h.r.snapshots.save.bytes, want)
		}
	}
	take(1500, 1) // the test's machine keeps all that it applied
	take(2000, 1)
	h.restart()
	c.tick(100)
	if got := h.metrics.Snapshots.Load(); got != 0 || h.r.applied < 3 {
		t.Errorf("%d snapshots after a restart, applied up to %d", got, h.r.applied)
	}
	k = h.client()
	take(1500, 1)
}

// The same for a state that many small writes made: their number counts in the ratio of the bytes.
func TestSnapshotOfALargeStateTakesMoreEntries(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.SnapshotBytes, cfg.SnapshotEntries = 1000, 10 })
	h := c.elect(1)
	k := h.client()
	k.submit(strings.Repeat("a", 8000))
	c.tick(20)
	writes := 0
	for h.metrics.Snapshots.Load() == 1 && writes < 100 {
		writes++
		k.submit("b")
		c.tick(20)
	}
	if writes < 35 || writes > 45 {
		t.Errorf("a snapshot of %d bytes is followed by one after %d small writes, want about 40", h.r.snapshots.save.bytes, writes)
	}
}

// So many entries never come: they make no snapshot due, whatever the ratio of the bytes.
func TestHugeSnapshotEntriesAreNeverReached(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.SnapshotBytes, cfg.SnapshotEntries = 1000, math.MaxInt })
	h := c.elect(1)
	h.client().submit("a")
	c.tick(20)
	if n := h.metrics.Snapshots.Load(); n != 0 {
		t.Errorf("%d snapshots after one small write", n)
	}
}

// Some entries stay behind a snapshot, and more for a follower that lags and answers.
func TestTrailingEntriesStay(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.TrailingEntries = 5 })
	h := c.elect(1)
	k := h.client()
	k.submitMany(40, "x")
	c.tick(3)
	var meta raft.SnapshotMeta
	h.r.Handle(TakeSnapshot{Done: func(m raft.SnapshotMeta, err error) {
		if err != nil {
			t.Error(err)
		}
		meta = m
	}})
	c.tick(5)
	if meta.Last != h.m.applied {
		t.Errorf("snapshot of %v, applied is %v", meta.Last, h.m.applied)
	}
	if got, want := h.disk.Base.Index, meta.Last.Index-5; got != want {
		t.Errorf("log begins after %d, want %d", got, want)
	}

	// Its disk hangs: it answers, and holds nothing new.
	c.host(3).hungDisk = true
	held := c.host(3).disk.Base.Index + raft.Index(len(c.host(3).disk.Entries))
	k.submitMany(100, "y")
	c.tick(3)
	h.r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
	c.tick(5)
	if h.disk.Base.Index > held {
		t.Errorf("log begins after %d, a follower that answers holds %d", h.disk.Base.Index, held)
	}
	c.host(3).hungDisk = false
	c.tick(30)
	if h.disk.Base.Index <= held {
		t.Errorf("log still begins after %d, though nobody needs it", h.disk.Base.Index)
	}
}

// Large entries behind a snapshot are bounded by their bytes, not by their number.
func TestTrailingBytesAreBounded(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.TrailingEntries, cfg.SnapshotBytes = 1000, 8000 })
	h := c.elect(1)
	k := h.client()
	for range 3 { // snapshots
		k.submitMany(70, strings.Repeat("x", 100))
		c.tick(20)
	}
	if h.metrics.Snapshots.Load() == 0 {
		t.Fatal("no snapshot")
	}
	bytes := 0
	for _, e := range h.disk.Entries {
		if e.Index <= h.r.snapshots.save.meta.Last.Index {
			bytes += len(e.Data)
		}
	}
	if bytes < 1000 || bytes > 2000 {
		t.Errorf("%d bytes stay behind a snapshot, want almost a quarter of 8000", bytes)
	}
}

// A failed save is tried again, later each time, and the log stays whole.
func TestFailedSaveIsTriedAgain(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.SnapshotEntries = 10 })
	h := c.elect(1)
	k := h.client()
	h.badSave = true // the file takes nothing
	k.submitMany(20, "x")
	c.tick(15)
	if h.saving == nil {
		t.Fatal("no snapshot was begun")
	}
	var asked error
	h.r.Handle(TakeSnapshot{Done: func(_ raft.SnapshotMeta, err error) { asked = err }})
	h.saving = nil
	h.r.Handle(Saved{Err: errors.New("disk full")})
	c.settle()
	if h.a.Freezing() && h.saving == nil {
		t.Error("the view is still frozen")
	}
	if h.disk.Base.Index != 0 {
		t.Error("the log shrank without a snapshot")
	}
	h.badSave = false
	c.tick(30)
	if h.metrics.Snapshots.Load() == 0 || h.metrics.SnapshotErrors.Load() == 0 {
		t.Errorf("%d snapshots, %d errors", h.metrics.Snapshots.Load(), h.metrics.SnapshotErrors.Load())
	}
	if asked != nil {
		t.Errorf("the operator heard %v", asked)
	}
}

// A frozen view is given up after a while, which is longer for a large state.
func TestFreezeIsAborted(t *testing.T) {
	for data, ticks := range map[uint64]int{0: 0, 40 << 30: 500} {
		c := newCluster(t, 1, func(cfg *Config) { cfg.SnapshotEntries, cfg.FreezeTicks = 10, 50 })
		h := c.elect(1)
		h.badSave = true
		h.client().submitMany(20, "x")
		c.tick(20)
		h.r.snapshots.save.dueData = data
		if c.tick(ticks); !h.a.Freezing() || h.metrics.SnapshotErrors.Load() > 0 {
			t.Fatalf("%d bytes: the view did not last", data)
		}
		if c.tick(60); h.metrics.SnapshotErrors.Load() == 0 {
			t.Errorf("%d bytes: the view stays frozen for ever", data)
		}
	}
}

// A returning follower often starts a snapshot of its old state, which the fetched one then replaces.
func TestSaveThatAFetchReplacesIsNoError(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotEntries = 20 })
	h, slow := c.elect(1), c.host(3)
	slow.badSave = true // its snapshot stays in progress
	var saved raft.SnapshotMeta
	slow.r.Handle(TakeSnapshot{Done: func(meta raft.SnapshotMeta, err error) {
		if saved = meta; err != nil {
			t.Error(err)
		}
	}})
	c.cut = func(from, to raft.NodeID) bool { return from == 3 || to == 3 }
	c.tick(20)
	h.client().submitMany(50, "x")
	c.tick(30)
	c.cut = nil
	c.tick(60)
	if fetches, errs := slow.metrics.Fetches.Load(), slow.metrics.SnapshotErrors.Load(); fetches != 1 || errs != 0 || saved.Last != h.r.snapshots.save.meta.Last {
		t.Errorf("%d fetches, %d errors, and the operator got snapshot %v; want 1, 0 and %v", fetches, errs, saved.Last, h.r.snapshots.save.meta.Last)
	}
}

// A slice of the log would keep all entries of its block in memory, even after a snapshot has replaced them.
func TestJobDoesNotPointIntoTheLog(t *testing.T) {
	c := newCluster(t, 1, func(*Config) {})
	h := c.elect(1)
	h.hungApplier = true
	h.client().submit("a")
	c.settle()
	_, log := h.r.core.Log()
	if e, last := &h.jobs[0].entries[0], &log[len(log)-1]; e.Index != last.Index || e == last {
		t.Errorf("the job has entry %v at %p, the log %v at %p", e.EntryID, e, last.EntryID, last)
	}
}

// A fetch that fails is tried again after a pause, not at once.
func TestFailedFetchIsTriedAgain(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotEntries = 20 })
	h := c.elect(1)
	slow := c.host(3)
	slow.down = true
	c.tick(20)
	h.client().submitMany(50, "x")
	c.tick(30)
	files := h.disk.files
	h.disk.files = map[raft.EntryID]file{}
	slow.down = false
	c.tick(25)
	first := slow.metrics.FetchErrors.Load()
	if first == 0 || first > 3 {
		t.Errorf("%d failed fetches in 25 ticks, want 1 to 3", first)
	}
	h.disk.files = files
	c.tick(100)
	c.wantAll(strings.Join(h.m.list, ","))
}

// The file of a snapshot that was fetched makes place for the next one: as long as the applier
// has not read it, none is fetched.
func TestNothingIsFetchedBeforeTheLastIsRestored(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotEntries = 20 })
	h := c.elect(1)
	k := h.client()
	away := func(id raft.NodeID) {
		c.cut = func(from, to raft.NodeID) bool { return from == id || to == id }
		c.tick(20) // it counts as inactive
		k.submitMany(50, "x")
		c.tick(30)
		c.cut = nil
		c.tick(60)
	}
	slow := c.host(3)
	slow.hungApplier = true
	for range 2 {
		away(3)
		if got := slow.metrics.Fetches.Load(); got != 1 {
			t.Fatalf("%d fetches while the applier stands still, want 1", got)
		}
	}
	slow.hungApplier = false
	c.tick(60)
	if got := slow.metrics.Fetches.Load(); got != 2 {
		t.Errorf("%d fetches, want 2", got)
	}
	c.wantAll(strings.Join(h.m.list, ","))
}

// A node that reads a fetched state can't answer reads: they wait for it until their timeout.
// Writes go on through it.
func TestReadsWhileAStateIsRestored(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotEntries = 20 })
	h := c.elect(1)
	slow := c.host(3)
	slow.hungApplier = true
	c.cut = func(from, to raft.NodeID) bool { return from == 3 || to == 3 }
	c.tick(20) // it counts as inactive
	h.client().submitMany(50, "x")
	c.tick(30)
	c.cut = nil
	for !slow.r.snapshots.fetch.restoring {
		c.tick(1)
	}
	k, stale, w := slow.client(), slow.client(), slow.client()
	k.submit("r")
	stale.submit("s")
	w.submit("a")
	c.tick(3 * lookTicks)
	k.want("-")
	stale.want("-")
	w.want("ok a")
	c.tick(slow.r.cfg.RequestTicks)
	for _, k := range []*client{k, stale} {
		if k.want("not applied"); !errors.Is(k.err(1), ErrNotReady) {
			t.Errorf("error %v", k.err(1))
		}
		k.submit("r")
		c.settle()
		k.want("not applied|-")
	}
	slow.hungApplier = false
	c.tick(20)
	k.want("not applied|" + strings.Join(h.m.list, ","))
}

// A follower answers a read that was waiting for entries from the snapshot that replaces them, before later writes.
func TestPipelineWhileAStateIsRestored(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotEntries = 20 })
	h := c.elect(1)
	slow := c.host(3)
	c.cut = func(from, to raft.NodeID) bool { return from == 3 || to == 3 }
	c.tick(20)
	h.client().submitMany(50, "x")
	c.tick(30)
	c.cut = nil
	slow.r.snapshots.fetch.retryAt = slow.r.tick + 1000
	c.tick(20)
	k := slow.client()
	k.behind = true
	k.submit("r", "w", "v")
	c.tick(2)
	k.want("-|-|-")
	open, called := slow.a.open, false
	slow.a.open = func(last raft.EntryID) (raft.SnapshotMeta, io.ReadCloser, error) {
		called = true
		slow.hungApplier = true
		c.tick(lookTicks + 2)
		k.want("-|-|-")
		slow.hungApplier = false
		return open(last)
	}
	slow.r.snapshots.fetch.retryAt = 0
	c.tick(20)
	if !called {
		t.Fatal("nothing was restored")
	}
	k.want(strings.Join(h.m.list[:50], ",") + "|ok w|ok v")
	h.client().submit("r")
	c.tick(2)
	c.wantAll(strings.Join(h.m.list, ","))
}

// Writes whose place a snapshot jumped over are unknown.
func TestJumpedWriteIsUnknown(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.RequestTicks = 1000 })
	h := c.elect(1)
	k := h.client()
	c.cut = func(from, to raft.NodeID) bool { return from == 1 || to == 1 }
	k.submit("a")
	c.settle()
	n := c.elect(2)
	c.tick(20) // node 1 counts as inactive
	n.client().submitMany(30, "x")
	c.settle()
	n.r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
	c.tick(30)
	c.cut = nil
	c.tick(60)
	if h.metrics.Fetches.Load() != 1 {
		t.Fatalf("%d fetches, want 1", h.metrics.Fetches.Load())
	}
	k.want("unknown")
	c.wantAll(strings.Join(n.m.list, ","))
}

// A snapshot that was due because the log neared its bound is tried again after
// a failure: with a full log no entry comes any more that would make another one
// due. (Found by the simulator.)
func TestFailedSaveOfAFullLogIsTriedAgain(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.SnapshotEntries, cfg.SnapshotBytes = 0, 0
		cfg.Raft.MaxRetainedBytes = 2000
	})
	h := c.elect(1)
	h.badSave = true
	h.client().submitMany(40, "x")
	c.tick(15)
	if h.saving == nil {
		t.Fatal("no snapshot was begun")
	}
	h.saving = nil
	h.r.Handle(Saved{Err: errors.New("disk full")})
	c.settle()
	h.badSave = false
	c.tick(60)
	if h.metrics.Snapshots.Load() == 0 {
		t.Error("the snapshot was not tried again")
	}
	k := h.client()
	k.submit("y")
	c.tick(5)
	k.want("ok y")
}

func TestLargeSnapshotsAreSpacedByTheDataAndStaggered(t *testing.T) {
	const mib = 1 << 20
	for _, tc := range []struct {
		name                  string
		setting, data, logged int
		due                   int // nodes of three
	}{
		{"a growing state is not copied at the setting", 128 * mib, 150 * mib, 200 * mib, 0},
		{"the first node", 128 * mib, 150 * mib, 230 * mib, 1},
		{"the second node", 128 * mib, 150 * mib, 270 * mib, 2},
		{"all nodes at twice the data", 128 * mib, 150 * mib, 300 * mib, 3},
		{"all nodes at half of the retained log", 128 * mib, 1000 * mib, 512 * mib, 3},
		{"a small state", 128 * mib, mib, 128 * mib, 3},
		{"below a low setting", 16 * mib, 150 * mib, 15 * mib, 0},
		{"at a low setting", 16 * mib, 150 * mib, 16 * mib, 3},
	} {
		c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes = tc.setting, 1024*mib })
		c.elect(1).client().submit("a")
		c.tick(3)
		due := 0
		for _, h := range c.hosts {
			h.r.snapshots.save.dataBytes, h.r.snapshots.save.sinceBytes = uint64(tc.data), tc.logged
			if h.r.snapshots.snapshotDue(h.r.core.Status(), false) != notDue {
				due++
			}
		}
		if due != tc.due {
			t.Errorf("%s: a snapshot is due at %d nodes, want %d", tc.name, due, tc.due)
		}
	}
}

func TestSnapshotsByEntriesAreStaggered(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.SnapshotEntries = ampleLog, 80 })
	k := c.elect(1).client()
	for writes, want := range []uint64{0, 1, 2, 3} {
		k.submitMany(max(10, 50-50*writes), "x")
		c.tick(20)
		var got uint64
		for _, h := range c.hosts {
			got += h.metrics.Snapshots.Load()
		}
		if got != want {
			t.Errorf("%d snapshots after %d writes, want %d", got, 50+10*writes, want)
		}
	}
}
