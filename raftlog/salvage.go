package raftlog

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// Remains describes the part of a damaged log that follows a snapshot.
type Remains struct {
	Intact raft.EntryID // the entries up to here can be read
	Last   raft.EntryID // the last entry that the log is known to have had
	Commit raft.Index
	Fence  raft.Fence
	// Gap says why the entry after Intact cannot be read; nil if Intact is Last.
	Gap error
	// LostEnd says why the log may have had entries after Last; nil if it had none.
	LostEnd error

	dir      string
	snapshot raft.EntryID
	pieces   []piece // ascending
}

// piece is the range of the log that one segment supplies.
type piece struct {
	number uint64
	prev   raft.EntryID // the entry before its first
	end    raft.Index
}

// Salvage finds the intact entries after a snapshot in a log that Read refuses, or that starts after the snapshot.
// It changes nothing. Errors: ErrLocked, ErrVersion, ErrDisk.
func Salvage(dir string, snapshot raft.EntryID) (_ *Remains, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read log in %s: %w", dir, err)
		}
	}()
	unlock, err := lockShared(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	n, err := readNotes(dir)
	if err != nil {
		return nil, err
	}
	r := &Remains{dir: dir, snapshot: snapshot, Intact: snapshot, Last: snapshot, Fence: n.vote.fence}
	newest, err := r.findPieces()
	if err != nil {
		return nil, err
	}
	if r.LostEnd == nil && (newest == nil || max(n.done.seq, n.vote.seq) > newest.seq) {
		r.LostEnd = errors.New("the newest writes are in no segment")
	}
	if newest == nil {
		return r, nil
	}
	r.Commit, r.Fence = newest.state.Commit, max(r.Fence, newest.fence)
	if newest.last.Index <= snapshot.Index || newest.last.Term < snapshot.Term {
		r.pieces = nil
		return r, nil
	}
	r.Last = newest.last
	for batch, err := range r.Entries {
		if err != nil {
			return nil, err
		}
		r.Intact = batch[len(batch)-1].EntryID
	}
	if next := r.Intact.Index + 1; next <= r.Last.Index {
		r.Gap = fmt.Errorf("entry %d is in no readable segment", next)
		if i := slices.IndexFunc(r.pieces, func(p piece) bool { return p.prev.Index < next && next < p.end }); i >= 0 {
			r.Gap = fmt.Errorf("entry %d in %s is damaged", next, segmentName(r.pieces[i].number))
		}
	}
	return r, nil
}

// findPieces reads the records of the segments, and returns the newest one; nil if none is readable.
func (r *Remains) findPieces() (newest *record, _ error) {
	numbers, err := listSegments(r.dir)
	if err != nil {
		return nil, err
	}
	var end raft.Index
	for _, number := range slices.Backward(numbers) {
		s, err := r.open(number)
		if err != nil && !isDamage(err) {
			return nil, err
		}
		if newest == nil && r.LostEnd == nil && (err != nil || s.bad != nil) {
			r.LostEnd = fmt.Errorf("%s is damaged", segmentName(number))
		}
		if err != nil || !s.has {
			continue
		}
		if newest == nil {
			newest, end = &s.record, s.record.last.Index+1
		}
		if p := (piece{number, raft.EntryID{Term: s.record.prev, Index: s.record.from - 1}, min(end, s.record.last.Index+1)}); s.record.from < p.end {
			r.pieces = append(r.pieces, p)
		}
		if end = min(end, s.record.from); end <= r.snapshot.Index+1 {
			break
		}
	}
	slices.Reverse(r.pieces)
	return newest, nil
}

// open reads a segment. If the root of its last transaction is damaged, it returns the state before, with image.bad set.
func (r *Remains) open(number uint64) (*image, error) {
	p, err := readFaulty(filepath.Join(r.dir, segmentName(number)), number)
	if err != nil {
		return nil, err
	}
	p.meta.pages = min(p.meta.pages, p.count) // a truncated file may still have its root
	s, err := p.head(number)
	if before := p.before(); isDamage(err) && before != nil {
		if s, errBefore := before.head(number); errBefore == nil {
			s.bad = err
			return s, nil
		}
	}
	return s, err
}

// Entries yields the entries after the snapshot up to Intact, for as long as no node opens the log.
func (r *Remains) Entries(yield func([]raft.Entry, error) bool) {
	at := r.snapshot
	for _, p := range r.pieces {
		if p.end <= at.Index+1 {
			continue
		}
		s, err := r.open(p.number)
		if err != nil {
			yield(nil, err)
			return
		}
		// The entry before must be the same, as far as it can be read.
		before := p.prev
		if p.prev.Index < at.Index {
			before = at
			if same := s.intact(at.Index, at.Index+1); len(same) > 0 {
				before = same[0].EntryID
			}
		}
		batch := s.intact(at.Index+1, p.end)
		if before != at || len(batch) == 0 || checkOrder(at, batch) != nil || !yield(batch, nil) {
			return
		}
		at = batch[len(batch)-1].EntryID
	}
}
