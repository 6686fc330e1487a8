package node

import (
	"fmt"
	"math"

	"github.com/raftkv/raftkv/raft"
)

// From Config.LongLogLevel on, applied entries leave memory once the store can read them back. The log may
// then grow as large as the data before a snapshot replaces it. See docs/decisions/0025-log-on-disk.md.

// LogReader is a Store that can read committed entries back. Other goroutines than the writer's call it.
type LogReader interface {
	// Sealed returns the last index that Read can return. It must not block.
	Sealed() raft.Index
	// Read returns the entries from from to to, or the first of them. It may fail for entries that are compacted meanwhile.
	Read(from, to raft.Index) ([]raft.Entry, error)
}

// LogDriver is a Driver with a LogReader.
type LogDriver interface {
	// Sealed is LogReader.Sealed.
	Sealed() raft.Index
	// ReadLog starts LogReader.Read; LogRead answers. At most one is under way.
	ReadLog(from, to raft.Index)
}

// LogRead answers LogDriver.ReadLog.
type LogRead struct {
	Entries []raft.Entry
	Err     error
}

func (LogRead) event() {}

// longLog is the state of the reads of released entries.
type longLog struct {
	driver     LogDriver  // nil if the Driver is none
	reading    raft.Index // first entry of the read that is under way; 0 if there is none
	notAt      uint64     // tick before which no read starts
	unreadable raft.Index // a read failed at or before this entry, so the log up to here must be compacted

	quietSince uint64 // tick since which hardly anything was written
	quietBytes int    // saveState.sinceBytes at that tick
}

// logIsLong reports whether the log may exceed the memory for it.
func (sn *snapshotter) logIsLong() bool {
	return sn.cfg.LongLogLevel != 0 && sn.level.inForce >= sn.cfg.LongLogLevel
}

// releaseLog drops from memory what the store can read back. A follower whose log is above
// the limit keeps its entries instead, so that it stops taking more when its memory is full.
func (sn *snapshotter) releaseLog() {
	if !sn.logIsLong() || !sn.leads() && sn.logBytes() > sn.logLimit() {
		return
	}
	through := min(sn.long.driver.Sealed(), sn.applied)
	if head, _ := sn.core.Released(); through > head {
		sn.core.Release(through)
	}
}

// readLog starts to read the released entries that the core needs.
func (sn *snapshotter) readLog() {
	if sn.long.reading != 0 || sn.tick < sn.long.notAt {
		return
	}
	if from, to, ok := sn.core.Missing(); ok {
		sn.long.reading = from
		sn.long.driver.ReadLog(from, to)
	}
}

func (sn *snapshotter) onLogRead(ev LogRead) {
	from := sn.long.reading
	sn.long.reading = 0
	if ev.Err == nil {
		sn.metrics.LogReadEntries.Add(uint64(len(ev.Entries)))
		ev.Err = sn.core.Loaded(ev.Entries)
	}
	switch {
	case ev.Err == nil || from <= sn.core.Status().Base.Index:
	case from > sn.handed: // no snapshot can replace entries that are not applied
		sn.d.Fatal(fmt.Errorf("%w: %w", ErrLogRead, ev.Err))
		sn.long.notAt = math.MaxUint64
	default:
		head, _ := sn.core.Released()
		sn.long.unreadable, sn.long.notAt = min(head, sn.handed), sn.tick+uint64(sn.cfg.SnapshotRetryTicks)
		sn.metrics.LogReadErrors.Add(1)
		sn.log.Error("the log could not be read for a follower, which gets a snapshot instead; check the disk", "error", ev.Err)
	}
}

// logBytes returns the size of the retained log, in memory or not.
func (sn *snapshotter) logBytes() int {
	_, released := sn.core.Released()
	return sn.core.LogBytes() + released
}

// logLimit returns the size of the retained log at which writes stop. A long log has space for one interval
// between snapshots, as much for an absent follower, and as much again for the time that snapshots and fetches take.
func (sn *snapshotter) logLimit() int {
	limit := sn.cfg.Raft.MaxRetainedBytes
	if sn.logIsLong() {
		limit = max(limit, int(min(4*max(sn.stateBytes(), uint64(sn.cfg.SnapshotBytes)), math.MaxInt/2)))
	}
	return limit
}

// stateBytes returns about the size of a snapshot.
func (sn *snapshotter) stateBytes() uint64 { return max(sn.save.bytes, sn.save.dataBytes) }

// tailIsFull reports whether applied entries of a long log fill most of the memory, because the
// store has not sealed them. Only compaction can free that.
func (sn *snapshotter) tailIsFull() bool {
	most := sn.cfg.Raft.MaxRetainedBytes / 8 * 5
	head, _ := sn.core.Released()
	return sn.logIsLong() && sn.core.LogBytes() > most && sn.core.Within(sn.applied, most) > head+1
}

// logUsage returns the size and the limit of the log in memory, or of the whole log if that is closer to its limit.
func (sn *snapshotter) logUsage() (used, bound int) {
	used, bound = sn.core.LogBytes(), sn.cfg.Raft.MaxRetainedBytes
	if total, limit := sn.logBytes(), sn.logLimit(); total > limit/4*3 && (used <= bound/4*3 || limit-total < bound-used) {
		return total, limit
	}
	return used, bound
}
