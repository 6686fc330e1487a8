package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
)

// repairBackoffMax bounds the wait after a repair that failed. Each attempt may write the whole state.
const repairBackoffMax = 5 * time.Minute

// repairFiles looks for missing files and repairs what is damaged, until ctx ends.
func (d *daemon) repairFiles(ctx context.Context) {
	var retryAt time.Time
	for backoff := missingPoll; wait(ctx, missingPoll) == nil; {
		d.checkUrgent(ctx)
		d.forgetCompacted()
		if time.Now().Before(retryAt) {
			continue
		}
		err := d.repair(ctx)
		if ctx.Err() != nil || errors.Is(err, errSuperseded) {
			continue
		}
		d.scrub.mu.Lock()
		d.scrub.failure = err
		d.scrub.mu.Unlock()
		if err == nil {
			backoff = missingPoll
			continue
		}
		d.log.Error("damaged files could not be repaired; do not restart this node", "retry_in", backoff.String(), "error", err)
		retryAt, backoff = time.Now().Add(backoff), min(2*backoff, repairBackoffMax)
	}
}

// repair makes sure that a verified snapshot covers the damaged segments, and then has them compacted.
func (d *daemon) repair(ctx context.Context) error {
	s, status := &d.scrub, d.node.Status()
	s.mu.Lock()
	damagedSnapshot, damaged := s.snapshot, slices.Clone(s.segments)
	s.mu.Unlock()
	var through raft.Index
	var waiting error
	for _, segment := range d.store.Segments() { // a truncation may have lowered Last
		switch {
		case !hasSegment(damaged, segment):
		case segment.Last <= raft.Index(status.AppliedIndex):
			through = max(through, segment.Last)
		default:
			waiting = fmt.Errorf("%s has entries up to %d, which are not applied yet", segment.Path, segment.Last)
		}
	}
	if through == 0 && damagedSnapshot == 0 {
		return waiting
	}
	newest := raft.Index(status.SnapshotIndex)
	if newest < through || newest <= damagedSnapshot {
		meta, err := d.node.RewriteSnapshot(ctx)
		if err != nil {
			return err
		}
		newest = meta.Last.Index
	}
	if err := d.checkSnapshot(ctx, newest); err != nil {
		return err
	}
	d.node.DiscardLog(through)
	return waiting
}

func hasSegment(all []raftlog.Segment, s raftlog.Segment) bool {
	return slices.ContainsFunc(all, func(o raftlog.Segment) bool { return o.Path == s.Path })
}

// forgetCompacted ends the repair of the segments that the log no longer needs.
func (d *daemon) forgetCompacted() {
	s := &d.scrub
	s.mu.Lock()
	defer s.mu.Unlock()
	needed := d.store.Segments()
	s.segments = slices.DeleteFunc(s.segments, func(segment raftlog.Segment) bool {
		if hasSegment(needed, segment) {
			return false
		}
		d.log.Info("the log is repaired: a snapshot has replaced the damaged segment", "file", segment.Path)
		return true
	})
}

// unrepaired returns the number of damaged files that the next start would need, and why the last repair failed.
func (s *scrubber) unrepaired() (files int, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if files = len(s.segments); s.snapshot != 0 {
		files++
	}
	return files, s.failure
}

// warnings returns the line for raftkv status.
func (s *scrubber) warnings() []string {
	switch files, failure := s.unrepaired(); {
	case files == 0:
		return nil
	case failure != nil:
		return []string{fmt.Sprintf("damaged files cannot be repaired yet (%v): do not restart this node, and check its disk", failure)}
	}
	return []string{"damaged files are being repaired: do not restart this node yet, and check its disk"}
}
