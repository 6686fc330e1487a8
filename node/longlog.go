package node

import (
	"fmt"
	"math"
	"time"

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
	quietBytes int    // snapshots.sinceBytes at that tick
}

// logIsLong reports whether the log may exceed the memory for it.
func (r *Replica) logIsLong() bool {
	return r.cfg.LongLogLevel != 0 && r.level.inForce >= r.cfg.LongLogLevel
}

// releaseLog drops from memory what the store can read back. A follower whose log is above
// the limit keeps its entries instead, so that it stops taking more when its memory is full.
func (r *Replica) releaseLog() {
	if !r.logIsLong() || !r.leads() && r.logBytes() > r.logLimit() {
		return
	}
	through := min(r.long.driver.Sealed(), r.applied)
	if head, _ := r.core.Released(); through > head {
		r.core.Release(through)
	}
}

// readLog starts to read the released entries that the core needs.
func (r *Replica) readLog() {
	if r.long.reading != 0 || r.tick < r.long.notAt {
		return
	}
	if from, to, ok := r.core.Missing(); ok {
		r.long.reading = from
		r.long.driver.ReadLog(from, to)
	}
}

func (r *Replica) onLogRead(ev LogRead) {
	from := r.long.reading
	r.long.reading = 0
	if ev.Err == nil {
		r.metrics.LogReadEntries.Add(uint64(len(ev.Entries)))
		ev.Err = r.core.Loaded(ev.Entries)
	}
	switch {
	case ev.Err == nil || from <= r.core.Status().Base.Index:
	case from > r.handed: // no snapshot can replace entries that are not applied
		r.d.Fatal(fmt.Errorf("%w: %w", ErrLogRead, ev.Err))
		r.long.notAt = math.MaxUint64
	default:
		head, _ := r.core.Released()
		r.long.unreadable, r.long.notAt = min(head, r.handed), r.tick+uint64(r.cfg.SnapshotRetryTicks)
		r.metrics.LogReadErrors.Add(1)
		r.log.Error("the log could not be read for a follower, which gets a snapshot instead; check the disk", "error", ev.Err)
	}
}

// logBytes returns the size of the retained log, in memory or not.
func (r *Replica) logBytes() int {
	_, released := r.core.Released()
	return r.core.LogBytes() + released
}

// logLimit returns the size of the retained log at which writes stop. A long log has space for one interval
// between snapshots, as much for an absent follower, and as much again for the time that snapshots and fetches take.
func (r *Replica) logLimit() int {
	limit := r.cfg.Raft.MaxRetainedBytes
	if r.logIsLong() {
		limit = max(limit, int(min(4*max(r.stateBytes(), uint64(r.cfg.SnapshotBytes)), math.MaxInt/2)))
	}
	return limit
}

// stateBytes returns about the size of a snapshot.
func (r *Replica) stateBytes() uint64 { return max(r.snap.bytes, r.snap.dataBytes) }

// tailIsFull reports whether applied entries of a long log fill most of the memory, because the
// store has not sealed them. Only compaction can free that.
func (r *Replica) tailIsFull() bool {
	most := r.cfg.Raft.MaxRetainedBytes / 8 * 5
	head, _ := r.core.Released()
	return r.logIsLong() && r.core.LogBytes() > most && r.core.Within(r.applied, most) > head+1
}

// quietTime is how long a node with a long log waits for writes before it takes a snapshot, to make its next start fast.
const quietTime = time.Minute

// restedOnLongLog reports whether hardly anything was written for quietTime, and much before.
func (r *Replica) restedOnLongLog() bool {
	l, since := &r.long, r.snap.sinceBytes
	if since < l.quietBytes || since-l.quietBytes > r.cfg.SnapshotBytes/128 {
		l.quietSince, l.quietBytes = r.tick, since
	}
	return r.logIsLong() && r.cfg.SnapshotBytes > 0 && since >= r.cfg.SnapshotBytes && time.Duration(r.tick-l.quietSince)*r.cfg.Tick >= quietTime
}
