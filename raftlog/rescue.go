package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/raft"
)

// A start that finds damage reads the log again, from the snapshot on. If that part is intact, it
//
//  1. rewrites each damaged segment that has entries after the snapshot, with only those,
//  2. makes the snapshot the base of the log, and
//  3. retires the older segments.
//
// After a crash in between, the next start finds damage again and repeats this. The result is an ordinary log.

// cover is what a start knows besides the segments.
type cover struct {
	snapshot raft.EntryID
	notes    notes
}

// rescued is the new content of a damaged segment.
type rescued struct {
	number  uint64
	record  record
	entries []raft.Entry
}

// base returns the base of the log whose newest record is r, without the entries that the snapshot covers.
func (v *cover) base(r *record) raft.EntryID {
	switch {
	case v.snapshot.Index <= r.base.Index:
		return r.base
	case v.snapshot.Index >= r.last.Index:
		return r.last
	}
	return v.snapshot
}

// rescue reads the record of a damaged segment, and of the newest segment also the entries after the snapshot.
func (v *cover) rescue(path string, number uint64, newest bool) (*image, []raft.Entry, error) {
	p, err := readFaulty(path, number)
	if err != nil {
		return nil, nil, err
	}
	s, err := p.head(number)
	if err != nil {
		return nil, nil, err
	}
	s.faulty, s.buf = true, nil // the entries point into it, so the next segment must not reuse it
	if !s.has || newest && s.bad != nil {
		return nil, nil, fmt.Errorf("%s has lost its state: %w", segmentName(number), ErrCorrupt)
	}
	if !newest {
		return s, nil, nil
	}
	entries, err := s.intactAfter(v.base(&s.record), s.record.last)
	if err == nil && !v.complete(s, entries) {
		err = fmt.Errorf("the last transaction of %s may be incomplete: %w", segmentName(number), ErrCorrupt)
	}
	return s, entries, err
}

// complete reports whether the record and entries of the newest segment are those that its last transaction
// wrote. Its stamp cannot tell, because it covers the damaged chunks too.
func (v *cover) complete(s *image, entries []raft.Entry) bool {
	if s.record.format >= stamped && v.notes.errDone == nil && v.notes.done.seq == s.record.seq {
		return true
	}
	p := s.pages.before()
	if p == nil {
		return false
	}
	before, err := p.head(s.number)
	switch {
	case err != nil || before.record.seq >= s.record.seq: // a page that was not written may hold an old record
		return false
	case s.record.format < stamped:
		return before.record.format < stamped // then it was synced twice
	}
	// Such a page may also hold entries that were replaced, but those have an older term.
	return len(entries) == 0 || entries[0].Term == s.record.last.Term
}

// intactAfter returns the entries of a damaged segment after base and up to last, or an error if one is damaged.
func (s *image) intactAfter(base, last raft.EntryID) ([]raft.Entry, error) {
	from := max(s.record.from, base.Index+1)
	entries := s.intact(from, last.Index+1)
	if next := from + raft.Index(len(entries)); next <= last.Index {
		return nil, fmt.Errorf("entry %d is damaged: %w", next, ErrCorrupt)
	}
	if n := len(entries); n > 0 && entries[n-1].EntryID != last {
		return nil, fmt.Errorf("entry %v, %v was written there: %w", entries[n-1].EntryID, last, ErrCorrupt)
	}
	return entries, nil
}

// rebase raises the base of c to the snapshot, and returns the entries of the newest segment s that stay.
func (c *chain) rebase(v *cover, s *image, entries []raft.Entry) []raft.Entry {
	base := v.base(&c.record)
	c.rebased, c.record.base = base != c.record.base, base
	entries = c.afterBase(entries)
	if s.faulty {
		c.keep(s, entries, c.record.last)
	}
	return entries
}

func (c *chain) afterBase(entries []raft.Entry) []raft.Entry {
	return slices.DeleteFunc(entries, func(e raft.Entry) bool { return e.Index <= c.record.base.Index })
}

// entriesAfterBase is image.entries for a sealed segment that may be damaged up to the base.
func (c *chain) entriesAfterBase(s *image, end raft.Index, last raft.EntryID) ([]raft.Entry, error) {
	if !s.faulty {
		if entries, err := s.entries(raft.EntryID{}, end, last); !isDamage(err) {
			return c.afterBase(entries), err
		}
	}
	entries, err := s.intactAfter(c.record.base, last)
	if err != nil {
		return nil, err
	}
	var data arena
	for i := range entries {
		entries[i].Data = data.copy(entries[i].Data)
	}
	c.keep(s, slices.Clone(entries), last)
	return entries, nil
}

// keep notes that a damaged segment must be rewritten with these entries.
func (c *chain) keep(s *image, entries []raft.Entry, last raft.EntryID) {
	r := s.record
	r.base, r.last = c.record.base, last
	if r.from <= r.base.Index {
		r.from, r.prev = r.base.Index+1, r.base.Term
	}
	c.rescued = append(c.rescued, rescued{s.number, r, entries})
}

// followsBase reports whether the entries of a rebased log are known to continue its snapshot. They
// do not if the node crashed after it had fetched the snapshot, and before it dropped its outdated log.
func (c *chain) followsBase() bool {
	d := &c.durable
	return !c.rebased || d.Base == c.record.last || d.State.Commit >= d.Base.Index ||
		Holds(*d, raft.EntryID{Term: d.Base.Term, Index: d.Base.Index + 1})
}

// readAfterSnapshot returns the log after the snapshot and rewrites its damaged segments. If that part
// of the log is not intact, it changes nothing and returns damage.
func (b *Bolt) readAfterSnapshot(found notes, damage error) (*chain, error) {
	v := &cover{snapshot: b.opts.Snapshot(), notes: found}
	if v.snapshot.Index == 0 {
		return nil, damage
	}
	c, err := readChainAfter(b.dir, true, b.opts.Released, v)
	if err != nil || !c.followsBase() {
		return nil, damage
	}
	if len(c.rescued) == 0 {
		return c, nil
	}
	if _, err := c.settle(found, func(string, ...any) {}); err != nil {
		return nil, err
	}
	for _, r := range c.rescued {
		if err := r.write(b.dir, b.opts); err != nil {
			return nil, fmt.Errorf("rewrite the damaged %s: %w", segmentName(r.number), err)
		}
	}
	return readChainAfter(b.dir, true, b.opts.Released, v)
}

// write replaces the segment's file atomically.
func (r *rescued) write(dir string, o Options) error {
	image, err := template(dir)
	if err != nil {
		return err
	}
	temp := filepath.Join(dir, nextTemp)
	defer os.Remove(temp) // after an error
	if err := os.WriteFile(temp, image, 0o600); err != nil {
		return err
	}
	db, err := openBolt(temp, o)
	if err != nil {
		return err
	}
	b := &Bolt{
		active: &segment{salt: saltOf(r.number), path: temp, db: db, from: r.record.from, prev: r.record.prev, format: r.record.format},
		shape:  shape{base: r.record.base, last: r.record.last},
		fresh:  true, twice: 2,
	}
	// Two transactions, so that both meta pages show the entries.
	err = b.rewrite(&r.record, r.entries)
	if err == nil {
		err = b.rewrite(&r.record, nil)
	}
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	_ = setAside(dir, r.number, os.Link) // not every file system has links, and nothing needs the copy
	if err := os.Rename(temp, filepath.Join(dir, segmentName(r.number))); err != nil {
		return err
	}
	return smallfile.SyncDir(dir)
}

// rewrite commits a transaction to the active segment that is no new Write: it repeats r, with the base of b.shape.
func (b *Bolt) rewrite(r *record, entries []raft.Entry) error {
	tx, err := b.active.db.Begin(true)
	if err != nil {
		return err
	}
	if err := b.fill(tx, &raft.Write{Seq: r.seq, State: r.state, Fence: r.fence, Entries: entries}); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return b.commit(tx)
}

// dropCovered makes the raised base of c durable, and marks the damaged segments before it for the keeper.
func (b *Bolt) dropCovered(c *chain, damage error) error {
	if c.rebased {
		if err := b.rewrite(&c.record, nil); err != nil {
			return err
		}
	}
	for _, number := range c.leftover {
		if _, err := verifySegment(filepath.Join(b.dir, segmentName(number)), number, func(int) error { return nil }); err != nil {
			b.damaged.Store(number, true)
		}
	}
	b.opts.Logger.Error("the log was damaged in entries that the snapshot covers; nothing is lost, but check the disk",
		"log_from", uint64(c.record.base.Index)+1, "err", mended(damage))
	return nil
}
