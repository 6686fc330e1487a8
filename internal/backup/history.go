package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// ErrNotCovered means that a recovery target lies outside the history, or doesn't identify one point in it.
var ErrNotCovered = errors.New("no such recovery point")

// TimeFormat is RFC 3339 with the precision of the archive.
const TimeFormat = "2006-01-02T15:04:05.000Z07:00"

// History is the backups and the archived log of one cluster.
type History struct {
	Store    Store
	Cluster  string        // first 8 digits of the UUID
	Backups  []Info        // newest first, at least one
	Segments []SegmentInfo // by first index
}

// Histories lists the clusters that have a backup in s, or only the given one.
func Histories(ctx context.Context, s Store, cluster string) ([]*History, error) {
	backups, err := List(ctx, s, cluster)
	if err != nil {
		return nil, err
	}
	var all []*History
	byCluster := map[string]*History{}
	for _, b := range backups {
		h := byCluster[b.Cluster]
		if h == nil {
			h = &History{Store: s, Cluster: b.Cluster}
			if h.Segments, err = ListSegments(ctx, s, b.Cluster); err != nil {
				return nil, err
			}
			all, byCluster[b.Cluster] = append(all, h), h
		}
		h.Backups = append(h.Backups, b)
	}
	return all, nil
}

// Covered returns the ranges that Rebuild accepts, in log order, judged by file names alone.
func (h *History) Covered() []Range {
	var covered []Range
	runs := Runs(h.Segments)
	for _, b := range slices.Backward(h.Backups) {
		if len(covered) > 0 && b.Index <= covered[len(covered)-1].Last {
			continue
		}
		r := Range{b.Index, b.Index, b.Taken, b.Taken}
		for _, run := range runs {
			if run.First <= b.Index+1 && b.Index < run.Last {
				r.Last, r.From, r.To = run.Last, slices.MinFunc([]time.Time{b.takenBy(), run.To}, time.Time.Compare), run.To
			}
		}
		covered = append(covered, r)
	}
	return covered
}

// takenBy returns a time that is not before any entry of the backup: Taken is truncated to seconds.
func (b Info) takenBy() time.Time { return b.Taken.Add(time.Second) }

// End returns the highest index in any backup or segment.
func (h *History) End() raft.Index {
	end := h.Backups[0].Index
	for _, s := range h.Segments {
		end = max(end, s.Last)
	}
	return end
}

// IndexAt returns the index of the last entry written at or before t. The archive must contain the next entry
// too, or writes before t could be missing.
func (h *History) IndexAt(ctx context.Context, t time.Time) (raft.Index, error) {
	ms := t.UnixMilli()
	var before, after raft.Index // the last entry up to t and the first one after t; 0: none
	note := func(index raft.Index, wall int64) {
		if wall <= ms {
			before = max(before, index)
		} else {
			after = min(cmp.Or(after, index), index)
		}
	}
	for _, info := range h.Segments {
		if info.Latest <= ms || info.Earliest > ms {
			note(info.First, info.Earliest)
			note(info.Last, info.Latest)
			continue
		}
		s, err := readSegment(ctx, h.Store, info.Name)
		if err != nil {
			return 0, err
		}
		for i, e := range s.Entries {
			note(e.Index, s.Wall[i])
		}
	}
	for _, b := range h.Backups {
		if b.Index < after && !b.takenBy().After(t) {
			before = max(before, b.Index)
		}
	}
	switch when := t.UTC().Format(TimeFormat); {
	case after == 0:
		return 0, fmt.Errorf("%w: no entry after %s is archived; --to-index %d is the latest point", ErrNotCovered, when, h.End())
	case before == 0:
		return 0, fmt.Errorf("%w: %s is before the start of the log archive", ErrNotCovered, when)
	case before >= after:
		return 0, fmt.Errorf("%w: the clock was set back, so %s occurred at index %d and again at index %d; use --to-index", ErrNotCovered, when, after-1, before)
	case after <= h.Backups[len(h.Backups)-1].Index:
		return 0, fmt.Errorf("%w: %s is before the oldest backup", ErrNotCovered, when)
	case before+1 < after:
		return 0, h.missing(before+1, after-1)
	}
	return before, nil
}

func (h *History) missing(first, last raft.Index) error {
	return fmt.Errorf("%w: entries %d to %d are missing from the log archive (%s%s%016d-*%s)", ErrDamaged, first, last, segmentDir, Prefix(h.Cluster), first, segmentExt)
}

// plan returns the newest backup up to target, and the segments that lead from there to target.
func (h *History) plan(target raft.Index) (base Info, segments []SegmentInfo, err error) {
	i := slices.IndexFunc(h.Backups, func(b Info) bool { return b.Index <= target })
	if i < 0 {
		return base, nil, fmt.Errorf("%w: index %d is before the oldest backup, %s", ErrNotCovered, target, h.Backups[len(h.Backups)-1].Name)
	}
	if target > h.End() {
		return base, nil, fmt.Errorf("%w: index %d is beyond the log archive, which ends at %d", ErrNotCovered, target, h.End())
	}
	base = h.Backups[i]
	reached, gapEnd := base.Index, target
	for _, s := range h.Segments {
		if s.First > min(reached+1, target) {
			gapEnd = s.First - 1
			break
		}
		if min(s.Last, target) > base.Index {
			segments, reached = append(segments, s), max(reached, s.Last)
		}
	}
	if reached < target {
		return base, nil, h.missing(reached+1, gapEnd)
	}
	return base, segments, nil
}

// Base returns the backup from which Rebuild would start. If its index is target, it needs no replay.
func (h *History) Base(target raft.Index) (Info, error) {
	base, _, err := h.plan(target)
	return base, err
}

// Rebuild returns the state at target. It replays the archive on top of a backup, and compares the state hash at
// the end of each segment. progress reports bytes of the backup, then segments.
// If an entry cannot be applied, r decides whether the state ends before it, and records what was left out.
// Errors: ErrNotCovered, ErrDamaged, ErrVersion, and those of the store.
func (h *History) Rebuild(ctx context.Context, target raft.Index, r *Recovery, progress func(done, all int64)) (p *Point, err error) {
	err = r.retry(func() error {
		if r.Stopped != nil {
			target = r.Stopped.Index - 1
		}
		p, err = h.rebuild(ctx, target, r, progress)
		return err
	})
	return p, err
}

// rebuild is one attempt of Rebuild.
func (h *History) rebuild(ctx context.Context, target raft.Index, r *Recovery, progress func(done, all int64)) (*Point, error) {
	base, segments, err := h.plan(target)
	if err != nil {
		return nil, err
	}
	p, err := h.loadPoint(ctx, base, progress)
	if err != nil {
		return nil, err
	}
	var prev *Segment // the one that reaches furthest so far
	for i, info := range segments {
		s, err := readSegment(ctx, h.Store, info.Name)
		switch {
		case err != nil || ctx.Err() != nil:
			return nil, cmp.Or(err, ctx.Err())
		case s.Cluster != p.Cluster:
			return nil, fmt.Errorf("%w: segment %s belongs to cluster %s, not %s", ErrDamaged, info.Name, s.Cluster, p.Cluster)
		case prev != nil && !agree(prev.Entries, s.Entries):
			return nil, fmt.Errorf("%w: segments %s and %s disagree where they overlap", ErrDamaged, prev.Info().Name, info.Name)
		case info.Last < p.Machine.Applied().Index:
			continue
		}
		n := min(info.Last, target) - info.First + 1
		if err := r.replay(p.Machine, s.Entries[:n]); err != nil {
			if unknown, ok := errors.AsType[*statemachine.StopError](err); ok && !slices.Contains(r.Skip, unknown.Index) {
				err = fmt.Errorf("segment %s: %w: %w", info.Name, ErrVersion, unknown) // final: a newer binary can apply it
			}
			return nil, err
		}
		skipped := len(r.Skipped) > 0 && r.Skipped[0].Index <= info.Last // the archived hash includes that entry
		if info.Last <= target && !skipped && p.Machine.Hash() != s.Hash {
			return nil, fmt.Errorf("%w: after segment %s the state hash is %x, want %x", ErrDamaged, info.Name, p.Machine.Hash(), s.Hash)
		}
		prev, p.Taken = s, time.UnixMilli(s.Wall[n-1]).UTC()
		progress(int64(i+1), int64(len(segments)))
	}
	return p, nil
}

// agree reports whether two runs of entries are equal where they overlap. b starts within a or directly after it.
func agree(a, b []raft.Entry) bool {
	a = a[b[0].Index-a[0].Index:]
	n := min(len(a), len(b))
	return slices.EqualFunc(a[:n], b[:n], func(x, y raft.Entry) bool {
		return x.EntryID == y.EntryID && x.Type == y.Type && x.Time == y.Time && bytes.Equal(x.Data, y.Data)
	})
}
