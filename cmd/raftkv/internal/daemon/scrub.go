package daemon

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/snapshot"
)

const (
	scrubRate   = 16 << 20  // bytes per second during a pass
	urgentRate  = 256 << 20 // for a snapshot that is suspect, or that a repair depends on
	scrubPause  = time.Minute
	scrubIdle   = 9               // the pause after a pass is at least this many times as long as the pass
	missingPoll = 5 * time.Second // between checks for missing files, and between steps of a repair
)

// scrubber verifies the files that a running node does not read but its next start needs: the newest snapshot
// and the sealed log segments. scrubrepair.go replaces those that are damaged. See docs/decisions/0031-scrub.md.
type scrubber struct {
	found   atomic.Uint64 // damaged or missing files since the start
	passes  atomic.Uint64
	suspect atomic.Bool // the newest snapshot must be verified now

	mu       sync.Mutex
	served   raft.EntryID      // the snapshot that a peer asked for last
	snapshot raft.Index        // of the damaged snapshot; 0 if there is none
	segments []raftlog.Segment // damaged ones
	failure  error             // of the last attempt to repair them
}

// scrubFiles verifies all files, again and again, until ctx ends.
func (d *daemon) scrubFiles(ctx context.Context) {
	for pause := scrubPause; wait(ctx, pause) == nil; {
		began := time.Now()
		// The repair's goroutine verifies it again, because it may be replacing the file right now.
		if _, err := d.verifySnapshot(ctx, 0, scrubRate); isSnapshotDamage(err) {
			d.scrub.suspect.Store(true)
		} else {
			d.scrubFailed(ctx, err)
		}
		for _, s := range d.store.Segments() {
			d.verifySegment(ctx, s)
		}
		d.scrub.passes.Add(1)
		pause = max(scrubPause, scrubIdle*time.Since(began))
	}
}

// wait returns after a duration, or with an error when ctx ends.
func wait(ctx context.Context, duration time.Duration) error {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// paceAt returns a function that takes the size of each read, and waits so that reads stay below rate bytes per second.
func paceAt(ctx context.Context, rate int64) func(bytes int) error {
	var owed time.Duration
	return func(bytes int) error {
		if owed += time.Duration(int64(bytes) * int64(time.Second) / rate); owed < 10*time.Millisecond {
			return ctx.Err()
		}
		defer func() { owed = 0 }()
		return wait(ctx, owed)
	}
}

// scrubFailed logs an error that says nothing about the content of a file.
func (d *daemon) scrubFailed(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, errSuperseded) {
		d.log.Warn("a file could not be verified", "error", err)
	}
}

var errSuperseded = errors.New("a newer snapshot has replaced it")

func isSnapshotDamage(err error) bool {
	return errors.Is(err, snapshot.ErrDamaged) || errors.Is(err, snapshot.ErrNotFound)
}

// findSnapshot returns the file of the node's newest snapshot, or zero if it has none. With ErrNotFound it
// returns the missing index. saved is a snapshot that the node's status may not show yet, or 0.
func (d *daemon) findSnapshot(saved raft.Index) (raft.EntryID, error) {
	want := max(saved, raft.Index(d.node.Status().SnapshotIndex))
	if want == 0 {
		return raft.EntryID{}, nil
	}
	for range 2 { // a listing may miss a file that is renamed meanwhile
		ids, err := d.snapshots.List()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return raft.EntryID{}, err
		}
		for _, id := range slices.Backward(ids) {
			if id.Index >= want { // the status may lag
				return id, nil
			}
		}
	}
	return raft.EntryID{Index: want}, snapshot.ErrNotFound
}

// verifySnapshot reads the newest snapshot and returns its index, which is 0 if there is none.
func (d *daemon) verifySnapshot(ctx context.Context, saved raft.Index, rate int64) (raft.Index, error) {
	id, err := d.findSnapshot(saved)
	if err != nil || id.Index == 0 {
		return id.Index, err
	}
	pace := paceAt(ctx, rate)
	err = d.snapshots.Verify(id, func(bytes int) error {
		if raft.Index(d.node.Status().SnapshotIndex) > id.Index {
			return errSuperseded // an open file would keep its disk space
		}
		return pace(bytes)
	})
	if errors.Is(err, snapshot.ErrNotFound) {
		if _, errNow := d.findSnapshot(saved); errNow == nil {
			err = errSuperseded
		}
	}
	return id.Index, err
}

// verifySegment reads a segment and records its damage.
func (d *daemon) verifySegment(ctx context.Context, segment raftlog.Segment) {
	s := &d.scrub
	err := d.store.Verify(segment, paceAt(ctx, scrubRate))
	if !errors.Is(err, raftlog.ErrCorrupt) {
		d.scrubFailed(ctx, err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !hasSegment(s.segments, segment) {
		s.segments = append(s.segments, segment)
		s.found.Add(1)
		d.log.Error("a log segment is damaged or missing; repairing it from this node's state, check the disk", "file", segment.Path, "error", err)
	}
}

// checkSnapshot verifies the newest snapshot now, and records its damage.
func (d *daemon) checkSnapshot(ctx context.Context, saved raft.Index) error {
	index, err := d.verifySnapshot(ctx, saved, urgentRate)
	s := &d.scrub
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case isSnapshotDamage(err) && s.snapshot != index:
		s.snapshot = index
		s.found.Add(1)
		d.log.Error("the snapshot is damaged or missing; repairing it from this node's state, check the disk", "index", uint64(index), "error", err)
	case err == nil && s.snapshot != 0:
		s.snapshot = 0
		d.log.Info("the snapshot is repaired", "index", uint64(index))
		if err := d.snapshots.Trim(); err != nil { // the damaged file stays if a peer has asked for it
			d.log.Warn("an old snapshot could not be removed", "error", err)
		}
	}
	return err
}

// checkUrgent looks for missing files, and verifies a suspect snapshot.
func (d *daemon) checkUrgent(ctx context.Context) {
	for _, s := range d.store.Segments() {
		if _, err := os.Stat(s.Path); errors.Is(err, fs.ErrNotExist) {
			d.verifySegment(ctx, s)
		}
	}
	if _, err := d.findSnapshot(0); d.scrub.suspect.Swap(false) || isSnapshotDamage(err) {
		if err := d.checkSnapshot(ctx, 0); !isSnapshotDamage(err) {
			d.scrubFailed(ctx, err)
		}
	}
}

// onServed notes that a peer fetches a snapshot. A peer that rejects the file does not say so, but it asks again.
func (s *scrubber) onServed(last raft.EntryID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.served == last {
		s.suspect.Store(true)
	}
	s.served = last
}
