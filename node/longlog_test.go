package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

func (h *host) Sealed() raft.Index { return h.disk.Base.Index + raft.Index(len(h.disk.Entries)) }

func (h *host) ReadLog(from, to raft.Index) {
	read := LogRead{Err: errors.New("input/output error")}
	if base := h.disk.Base.Index; !h.badRead && from > base {
		read = LogRead{Entries: h.disk.Entries[from-base-1 : to-base]}
	}
	h.events = append(h.events, read)
}

const longState = 100_000

// longCluster returns the leader of a cluster whose snapshot is five times as large as its memory for the log.
func longCluster(t *testing.T) (*cluster, *host) {
	c := newCluster(t, 3, func(cfg *Config) {
		cfg.LongLogLevel, cfg.SnapshotBytes = 1, 4000
		cfg.Raft.MaxRetainedBytes, cfg.Raft.MaxAppendBytes = longState/5, 2000
	})
	for _, h := range c.hosts {
		h.part = longState
	}
	h := c.elect(1)
	c.write(h, "", longState)
	for _, h := range c.hosts {
		h.r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
	}
	c.tick(2 * lookTicks)
	return c, h
}

// write adds about so many bytes to the log. With the prefix "saw " the state does not grow.
func (c *cluster) write(h *host, prefix string, bytes int) {
	c.t.Helper()
	for range bytes / 1000 {
		k := h.client()
		k.submit(prefix + strings.Repeat("v", 1000-entryOverhead-len(prefix)))
		if c.tick(1); k.replies[1].Outcome != Applied {
			c.t.Fatalf("write: %+v", k.replies[1])
		}
	}
}

func TestLongLogSpacesSnapshotsByTheState(t *testing.T) {
	c, h := longCluster(t)
	before := h.metrics.Snapshots.Load()
	c.write(h, "saw ", 5*longState)
	if n := h.metrics.Snapshots.Load() - before; n < 4 || n > 5 {
		t.Errorf("%d snapshots for a log of five times the state", n)
	}
	if bytes := h.r.core.LogBytes(); bytes > 2000 {
		t.Errorf("%d bytes of log are in memory", bytes)
	}
}

// The time of a restart depends on the number of entries more than on their size.
func TestManyEntriesShortenALongLog(t *testing.T) {
	const data = 200 << 20
	_, h := longCluster(t)
	r := h.r
	r.cfg.SnapshotBytes, r.cfg.SnapshotEntries, r.cfg.Raft.MaxRetainedBytes = ampleLog, 1_000_000, 1<<30
	for _, tc := range []struct{ entries, size, want int }{
		{400_000, 330, 2 * data},
		{600_000, 330, data},
		{600_000, 100, ampleLog},
	} {
		r.snapshots.save.dataBytes, r.snapshots.save.since, r.snapshots.save.sinceBytes = data, tc.entries, tc.entries*tc.size
		if got := r.snapshots.snapshotBytes(); got != tc.want {
			t.Errorf("after %d entries of %d bytes a snapshot is due at %d bytes, want %d", tc.entries, tc.size, got, tc.want)
		}
	}
}

func TestLogStaysForAnAbsentFollowerWhileThatIsCheaper(t *testing.T) {
	for _, tc := range []struct {
		missed  int
		fetches uint64
	}{{longState * 4 / 10, 0}, {longState * 3, 1}} {
		c, h := longCluster(t)
		c.write(h, "saw ", longState*7/10) // so that a snapshot is due during the absence
		away := c.host(3)
		away.down = true
		c.write(h, "saw ", tc.missed)
		c.tick(2 * lookTicks)
		away.down = false
		away.restart()
		c.tick(5 * lookTicks)
		if n := away.metrics.Fetches.Load(); n != tc.fetches || away.m.Hash() != h.m.Hash() || away.r.applied != h.r.applied {
			t.Errorf("missed %d bytes: %d fetches, applied %d of %d", tc.missed, n, away.r.applied, h.r.applied)
		}
	}
}

func TestUnreadableLogIsReplacedByASnapshot(t *testing.T) {
	c, h := longCluster(t)
	away := c.host(3)
	away.down, h.badRead = true, true
	c.write(h, "", longState/4)
	away.down = false
	c.tick(5 * lookTicks)
	if away.metrics.Fetches.Load() != 1 || away.m.Hash() != h.m.Hash() || h.metrics.LogReadErrors.Load() == 0 || h.fatal != nil {
		t.Errorf("%d fetches, applied %d of %d, fatal: %v", away.metrics.Fetches.Load(), away.r.applied, h.r.applied, h.fatal)
	}
	h.restart()
	c.host(2).badRead = true
	c.host(2).restart()
	if c.tick(1); !errors.Is(c.host(2).fatal, ErrLogRead) {
		t.Errorf("a node that cannot read what it must apply: %v", c.host(2).fatal)
	}
}

func TestWrongEntriesFromDiskAreAFailedRead(t *testing.T) {
	c, h := longCluster(t)
	away := c.host(3)
	away.down = true
	c.write(h, "", longState/4)
	for i := range h.disk.Entries {
		h.disk.Entries[i].Term++
	}
	away.down = false
	c.tick(5 * lookTicks)
	if away.metrics.Fetches.Load() != 1 || away.m.Hash() != h.m.Hash() || h.metrics.LogReadErrors.Load() == 0 {
		t.Errorf("%d fetches, applied %d of %d", away.metrics.Fetches.Load(), away.r.applied, h.r.applied)
	}
}

func TestFailedReadOfCompactedEntriesIsNoDiskError(t *testing.T) {
	c, h := longCluster(t)
	c.write(h, "saw ", 2*longState)
	if h.r.snapshots.long.reading = h.r.core.Status().Base.Index; h.r.snapshots.long.reading == 0 {
		t.Fatal("nothing is compacted")
	}
	h.r.Handle(LogRead{Err: errors.New("no such file or directory")})
	if n := h.metrics.LogReadErrors.Load(); n != 0 {
		t.Errorf("%d read errors", n)
	}
}

// neverSeals is a store whose active segment holds the whole log.
type neverSeals struct{ LogDriver }

func (neverSeals) Sealed() raft.Index { return 0 }

// Entries that cannot be released must be compacted before they fill the memory, long before a snapshot is due by size.
func TestUnsealedLogDoesNotStopWrites(t *testing.T) {
	c, h := longCluster(t)
	for _, h := range c.hosts {
		h.r.snapshots.long.driver = neverSeals{h}
	}
	for range longState / 1000 {
		c.write(h, "saw ", 1000)
		c.tick(lookTicks)
	}
}

func TestQuietNodeShortensItsLog(t *testing.T) {
	c, h := longCluster(t)
	c.write(h, "saw ", longState/2)
	before, minute := h.metrics.Snapshots.Load(), int(quietTime/h.cfg.Tick)
	if c.tick(minute - int(time.Second/h.cfg.Tick)); h.metrics.Snapshots.Load() != before {
		t.Error("a snapshot before the node was quiet")
	}
	if c.tick(2 * minute); h.metrics.Snapshots.Load() != before+1 {
		t.Errorf("%d snapshots on a quiet node", h.metrics.Snapshots.Load()-before)
	}
}

func TestFollowerWithoutSnapshotsStopsAtTheLimit(t *testing.T) {
	c, h := longCluster(t)
	broken := c.host(3)
	broken.badSave = true
	c.write(h, "saw ", 6*longState)
	if have, most := broken.r.snapshots.logBytes(), broken.r.snapshots.logLimit()+2*broken.cfg.Raft.MaxRetainedBytes; have > most {
		t.Errorf("a log of %d bytes, want at most %d", have, most)
	}
}

// An older binary loads the whole log into memory, and must be able to until it can no longer join.
func TestLogStaysShortBelowItsLevel(t *testing.T) {
	c, h := longCluster(t)
	for _, h := range c.hosts {
		h.r.cfg.LongLogLevel = 2
	}
	for range longState / 1000 {
		c.write(h, "saw ", 1000)
		if c.tick(lookTicks); h.r.snapshots.logBytes() > h.cfg.Raft.MaxRetainedBytes {
			t.Fatalf("a log of %d bytes", h.r.snapshots.logBytes())
		}
	}
}

func TestFreeSpaceDecidesWhenASnapshotIsDue(t *testing.T) {
	const mib, data = 1 << 20, 500 << 20
	for _, tc := range []struct {
		name            string
		free, log, left int // MiB: on the disk, since the last snapshot, of the data
		due             snapshotReason
	}{
		{"enough space", 4000, 200, 500, notDue},
		{"enough space and a long log", 4000, 2000, 500, dueBytes},
		{"tight", 900, 200, 500, dueDiskSpace},
		{"tight, with little to gain", 900, 20, 500, notDue},
		{"low, and the data was deleted", 100, 1, 0, dueDiskSpace},
		{"low, and no snapshot fits", 250, 2000, 500, notDue},
		{"nearly full, with a long log and little data", 30, 2000, 1, dueBytes},
	} {
		_, h := longCluster(t)
		r := h.r
		r.Handle(FreeSpace{Bytes: uint64(tc.free) * mib, Low: 256 * mib, Full: 64 * mib})
		r.cfg.SnapshotBytes, r.cfg.SnapshotEntries, r.cfg.Raft.MaxRetainedBytes = ampleLog, 0, 64*mib
		r.snapshots.save.bytes, r.snapshots.save.frozenData, r.snapshots.save.dataBytes, r.snapshots.save.sinceBytes = data, data, uint64(tc.left)*mib, tc.log*mib
		r.handed++
		if due := r.snapshots.snapshotDue(r.core.Status(), false); due != tc.due {
			t.Errorf("%s: due for %q, want %q", tc.name, due, tc.due)
		}
	}
}

func TestRunningSnapshotIsNotReportedAsTooLarge(t *testing.T) {
	_, h := longCluster(t)
	for _, running := range []bool{true, false} {
		h.r.snapshots.save.running, h.r.snapshots.save.dataBytes = running, 2<<30
		if h.r.Handle(FreeSpace{Bytes: 1 << 30, Low: 256 << 20, Full: 64 << 20}); h.r.snapshots.save.cannotFit == running {
			t.Errorf("running: %t, reported: %t", running, h.r.snapshots.save.cannotFit)
		}
	}
}
