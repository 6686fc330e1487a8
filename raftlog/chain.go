package raftlog

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/raftkv/raftkv/raft"
)

// chain is the log as the segments of a directory tell it.
type chain struct {
	active   uint64 // the newest segment that holds a transaction, or the only one
	has      bool   // it holds one
	next     uint64 // a newer one that holds none; 0 if there is none
	record   record // of active
	durable  raft.Durable
	sealed   []sealed // older ones that are needed, ascending
	leftover []uint64 // older ones that are not
	torn     error    // why the last transaction of active does not count; nil if it does
	chunks   uint64   // sum of the chunks of active (stamp.go)
	bad      []error  // one damaged meta page each, of active and next
	badNext  bool     // next has one
	apart    bool     // one of the segments has this format; newer ones may have an older one

	// See rescue.go.
	rebased bool      // record.base was raised to the snapshot
	rescued []rescued // damaged segments that have entries after it
}

// readChain reads the log from the newest segment back to its base: from the
// disk, if fromDisk says not to believe the page cache.
func readChain(dir string, fromDisk bool) (*chain, error) { return readChainTail(dir, fromDisk, nil) }

// readChainTail is readChain with Options.Released.
func readChainTail(dir string, fromDisk bool, released func([]raft.Entry)) (*chain, error) {
	return readChainAfter(dir, fromDisk, released, nil)
}

// readChainAfter is readChainTail without the entries that a snapshot covers, if cover is set.
func readChainAfter(dir string, fromDisk bool, released func([]raft.Entry), cover *cover) (*chain, error) {
	numbers, err := listSegments(dir)
	if err != nil {
		return nil, err
	}
	if len(numbers) == 0 {
		return nil, fmt.Errorf("no segments: %w", ErrCorrupt)
	}
	c := &chain{record: record{from: 1}}
	var (
		buf   []byte
		parts [][]raft.Entry
		reuse []raft.Entry
		older []raft.Durable // the spans of each released segment
		end   raft.Index     // older segments count below it
		prev  raft.EntryID
		seq   uint64
	)
	for _, number := range slices.Backward(numbers) {
		if c.has && end <= c.record.base.Index+1 {
			c.leftover = append(c.leftover, number)
			continue
		}
		var (
			s    *image
			part []raft.Entry
			path = filepath.Join(dir, segmentName(number))
		)
		if c.has {
			s, err = readSegment(path, number, buf, fromDisk)
		} else {
			s, part, err = readNewest(path, number, buf, fromDisk)
		}
		if cover != nil && isDamage(err) {
			s, part, err = cover.rescue(path, number, !c.has)
		}
		if err != nil {
			return nil, err
		}
		buf = s.buf
		c.apart = c.apart || s.record.format >= apart
		// An older segment proves by its last entry that it has forgotten nothing.
		if s.bad != nil && !c.has {
			c.bad = append(c.bad, fmt.Errorf("%s: %w", segmentName(number), s.bad))
			c.badNext = c.badNext || !s.has
		}
		switch {
		case !s.has && !c.has && c.active == 0:
			c.active = number
			continue
		case !s.has && c.active != 0:
			return nil, fmt.Errorf("%s is empty, but older than %s: %w", segmentName(number), segmentName(c.active), ErrCorrupt)
		case !c.has:
			c.has, c.next, c.active = true, c.active, number
			c.record, c.torn, c.chunks = s.record, s.torn, s.chunks
			if cover != nil {
				part = c.rebase(cover, s, part)
			}
			parts = append(parts, part)
			end, seq = s.record.from, s.record.seq
			prev = raft.EntryID{Term: s.record.prev, Index: end - 1}
			continue
		case s.record.seq >= seq:
			return nil, fmt.Errorf("%s has write %d, a newer one %d: %w", segmentName(number), s.record.seq, seq, ErrCorrupt)
		case max(s.record.from, c.record.base.Index+1) >= end:
			c.leftover = append(c.leftover, number)
			continue
		default:
			c.sealed = append(c.sealed, sealed{number: number, from: s.record.from})
		}
		if released != nil && end-1 <= c.record.state.Commit {
			s.borrow, s.reuse = true, reuse
		}
		if cover == nil {
			part, err = s.entries(c.record.base, end, prev)
		} else {
			part, err = c.entriesAfterBase(s, end, prev)
		}
		if err == nil && s.borrow {
			err = checkOrder(raft.EntryID{Index: max(s.record.from-1, c.record.base.Index)}, part)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", segmentName(number), err)
		}
		if s.borrow {
			released(part)
			reuse = part
			d := raft.Durable{Entries: part}
			d.Release(end-1, spanBytes)
			older = append(older, raft.Durable{Spans: d.Spans, SpanConfigs: d.SpanConfigs})
		} else {
			parts = append(parts, part)
		}
		end, seq = min(end, s.record.from), s.record.seq
		prev = raft.EntryID{Term: s.record.prev, Index: end - 1}
	}
	if c.has && end > c.record.base.Index+1 {
		return nil, fmt.Errorf("entries %d to %d are missing: %w", c.record.base.Index+1, end-1, ErrCorrupt)
	}
	slices.Reverse(c.sealed)
	slices.Reverse(parts)
	c.durable = raft.Durable{
		State: c.record.state, Base: c.record.base, Entries: slices.Concat(parts...), Seq: c.record.seq, Fence: c.record.fence,
	}
	for _, d := range slices.Backward(older) {
		c.durable.Spans = append(c.durable.Spans, d.Spans...)
		c.durable.SpanConfigs = append(c.durable.SpanConfigs, d.SpanConfigs...)
	}
	return c, c.check(prev)
}

// check looks at the log as a whole: segments were checked one by one.
func (c *chain) check(prev raft.EntryID) error {
	at := c.record.base
	if prev.Index == at.Index && prev != at && c.has {
		return fmt.Errorf("base %v, the first segment follows %v: %w", at, prev, ErrCorrupt)
	}
	for _, s := range c.durable.Spans {
		if s.Last.Term < at.Term {
			return fmt.Errorf("entry %v after %v: %w", s.Last, at, ErrCorrupt)
		}
		at = s.Last
	}
	if err := checkOrder(at, c.durable.Entries); err != nil {
		return err
	}
	if n := len(c.durable.Entries); n > 0 {
		at = c.durable.Entries[n-1].EntryID
	}
	if at != c.record.last {
		return fmt.Errorf("the log ends at %v, the state says %v: %w", at, c.record.last, ErrCorrupt)
	}
	return nil
}

// checkOrder returns an error unless the entries follow at without a gap, in ascending terms.
func checkOrder(at raft.EntryID, entries []raft.Entry) error {
	for i := range entries {
		id := entries[i].EntryID
		if id.Index != at.Index+1 || id.Term < at.Term {
			return fmt.Errorf("entry %v after %v: %w", id, at, ErrCorrupt)
		}
		at = id
	}
	return nil
}

func (c *chain) shape() shape {
	d := &c.durable
	s := shape{state: d.State, fence: d.Fence, seq: d.Seq, base: d.Base, last: d.Base}
	for _, span := range d.Spans {
		s.push(raft.EntryID{Term: span.Last.Term, Index: s.last.Index + 1})
		s.last = span.Last
	}
	for i := range d.Entries {
		s.push(d.Entries[i].EntryID)
	}
	return s
}

// image is one segment as it lies on the disk.
type image struct {
	number uint64
	bad    error // one damaged meta page
	has    bool  // it holds a transaction
	record record
	buf    []byte
	pages  *pages
	bucket []byte    // value of the log's bucket
	recent []element // the newest chunks (recent.go)
	torn   error     // why the transaction after this state does not count
	borrow bool      // entries returns data that points into buf, in the memory of reuse
	reuse  []raft.Entry
	faulty bool // only the record was checked (rescue.go)

	// See stamp.go.
	state  []byte // the record as it is stored
	stamp  uint64
	chunks uint64 // sum of the chunks
}

// readSegment reads a segment file and checks its structure and state.
func readSegment(path string, number uint64, buf []byte, fromDisk bool) (*image, error) {
	p, err := readFile(path, number, buf, fromDisk)
	if err != nil {
		return nil, err
	}
	return p.image(number)
}

// readFile reads the pages of a segment.
func readFile(path string, number uint64, buf []byte, fromDisk bool) (*pages, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, diskError(err)
	}
	defer f.Close()
	if fromDisk {
		if err := settleCache(f); err != nil {
			return nil, diskError(err)
		}
	}
	p, err := readPages(f, buf)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", segmentName(number), err)
	}
	return p, nil
}

// image checks the structure of a segment, and its record.
func (p *pages) image(number uint64) (*image, error) {
	s, err := p.head(number)
	if err != nil {
		return nil, err
	}
	// The entries' tree is walked for its structure here, so that the free list
	// can be checked; s.entries walks it again for the values.
	err = s.each(func(key, value []byte) error {
		s.chunks += chunkSum(key, value)
		return nil
	})
	if err == nil {
		err = p.checkFree()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", segmentName(number), err)
	}
	return s, nil
}

// head checks the root of a segment, and its record.
func (p *pages) head(number uint64) (*image, error) {
	s := &image{number: number, pages: p, buf: p.b, bad: p.bad}
	fault := func(err error) (*image, error) { return nil, fmt.Errorf("%s: %w", segmentName(number), err) }
	if n := p.count; p.meta.pages < 4 || p.meta.pages > n {
		return fault(fmt.Errorf("%d pages of %d bytes are in use, the file has %d: it is truncated: %w", p.meta.pages, pageSize, n, ErrCorrupt))
	}
	p.used = make([]bool, p.meta.pages)
	p.used[0], p.used[1] = true, true
	var state []byte
	err := s.pages.walk(s.pages.meta.root, func(e element) error {
		switch {
		case !e.bucket:
		case isChunk(e.key):
			s.recent = append(s.recent, e)
			return nil
		case bytes.Equal(e.key, logBucket):
			s.bucket = e.value
			return nil
		case bytes.Equal(e.key, stateBucket):
			s.stamp = sequence(e.value)
			return s.pages.bucket(e.value, func(e element) error {
				if e.bucket || !bytes.Equal(e.key, stateKey) {
					return fmt.Errorf("key %q beside the state: %w", e.key, ErrCorrupt)
				}
				state = e.value
				return nil
			})
		}
		return fmt.Errorf("key %q is not ours: %w", e.key, ErrCorrupt)
	})
	if err != nil {
		return fault(err)
	}
	if state == nil && s.pages.meta.txid > freshTransaction {
		// One flipped bit in bbolt's own structure is enough to hide it.
		return fault(fmt.Errorf("transaction %d without a state record: %w", s.pages.meta.txid, ErrCorrupt))
	}
	if state != nil {
		s.has, s.state = true, state
		if s.record, err = decodeRecord(saltOf(number), state); err != nil {
			return fault(err)
		}
	}
	if len(s.recent) > 0 && s.record.format < apart {
		return fault(fmt.Errorf("key %x beside the log: %w", s.recent[0].key, ErrCorrupt))
	}
	return s, nil
}

// each calls f with each chunk.
func (s *image) each(f func(key, value []byte) error) error {
	if s.bucket != nil {
		err := s.pages.bucket(s.bucket, func(e element) error {
			if !e.bucket {
				return f(e.key, e.value)
			}
			return s.pages.own(e, f)
		})
		if err != nil {
			return err
		}
	}
	for _, e := range s.recent {
		if err := s.pages.own(e, f); err != nil {
			return err
		}
	}
	return nil
}

// entries decodes the entries of s above base and below end. before is the
// entry that must stand at end-1: it catches a segment that went back in time.
func (s *image) entries(base raft.EntryID, end raft.Index, before raft.EntryID) ([]raft.Entry, error) {
	if s.record.last.Index+1 < end {
		return nil, fmt.Errorf("entries %d to %d are missing: %w", s.record.last.Index+1, end-1, ErrCorrupt)
	}
	clear(s.pages.used[2:])
	low := max(s.record.from, base.Index+1)
	var (
		out   []raft.Entry
		arena arena
		next  = s.record.from
		salt  = saltOf(s.number)
	)
	if low < end {
		out = slices.Grow(s.reuse[:0], int(min(end-low, raft.Index(len(s.buf)/entryHeader))))
	}
	// A chunk ends where the next one begins: only then is it known whether any of
	// it is needed. What is not needed is not looked at.
	var chunk []raft.Entry
	take := func(key, value []byte, after raft.Index) error {
		first := next
		next = after
		if after <= low || first >= end {
			return nil
		}
		var err error
		if chunk, err = decodeChunk(chunk[:0], salt, key, value); err != nil {
			return err
		}
		if got := first + raft.Index(len(chunk)); got != after {
			return fmt.Errorf("entry %d: a chunk up to %d, the next entry is %d: %w", first, got-1, after, ErrCorrupt)
		}
		for _, e := range chunk {
			if e.Index >= low && e.Index < end {
				if !s.borrow {
					e.Data = arena.copy(e.Data)
				}
				out = append(out, e)
			}
		}
		return nil
	}
	var last, lastValue []byte
	err := s.each(func(key, value []byte) error {
		index := indexOf(key)
		if last == nil && index != next || index <= indexOf(last) {
			return fmt.Errorf("entry %d is missing, key %x comes instead: %w", next, key, ErrCorrupt)
		}
		before, beforeValue := last, lastValue
		if last, lastValue = key, value; before == nil {
			return nil
		}
		return take(before, beforeValue, index)
	})
	if err == nil && last != nil {
		err = take(last, lastValue, s.record.last.Index+1)
	}
	if err != nil {
		return nil, err
	}
	if next != s.record.last.Index+1 {
		return nil, fmt.Errorf("entries %d to %d are missing: %w", next, s.record.last.Index, ErrCorrupt)
	}
	if n := len(out); n > 0 && out[n-1].Index == before.Index && out[n-1].Term != before.Term {
		return nil, fmt.Errorf("entry %v, %v was written there: %w", out[n-1].EntryID, before, ErrCorrupt)
	}
	return out, nil
}
