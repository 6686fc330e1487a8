package raftlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/raft"
)

// Segment is a sealed segment that the next start needs.
type Segment struct {
	Path string
	Last raft.Index // the log needs the file until it is compacted up to this entry

	number uint64
}

// Segments returns the sealed segments, newest first. One disappears only after the Write that
// compacts it is durable. Any goroutine may call it.
func (b *Bolt) Segments() []Segment {
	v := b.reader.view.Load()
	var all []Segment
	end := v.end
	for _, s := range slices.Backward(v.segments) {
		all = append(all, Segment{Path: filepath.Join(b.dir, segmentName(s.number)), Last: end - 1, number: s.number})
		end = min(end, s.from)
	}
	return all
}

// Verify reads a sealed segment from the disk, and leaves none of it in the page cache. It calls pace with the size of
// each read, and returns its error. The error wraps ErrCorrupt if the file is damaged, unreadable or missing; compaction
// then sets the file aside instead of recycling it. A segment that was compacted meanwhile is not damaged.
// Any goroutine may call it.
func (b *Bolt) Verify(s Segment, pace func(bytes int) error) error {
	last, err := verifySegment(s.Path, s.number, pace)
	// A truncation may have lowered Last since.
	now := b.Segments()
	i := slices.IndexFunc(now, func(o Segment) bool { return o.number == s.number })
	switch {
	case i < 0:
		return nil
	case err == nil && last < now[i].Last:
		err = fmt.Errorf("entries %d to %d are missing: %w", last+1, now[i].Last, ErrCorrupt)
	case !isDamage(err) && !errors.Is(err, fs.ErrNotExist):
		return err
	}
	b.damaged.Store(s.number, true)
	return damageError{err}
}

// damageError is an ErrCorrupt without the advice to give up the data.
type damageError struct{ cause error }

func (e damageError) Error() string   { return mended(e.cause) }
func (e damageError) Unwrap() []error { return []error{e.cause, ErrCorrupt} }

// isDamage reports whether err means wrong bytes, or a block that the disk cannot read.
func isDamage(err error) bool {
	e, ok := errors.AsType[*fs.PathError](err)
	return ok && e.Op == "read" || errors.Is(err, ErrCorrupt)
}

// verifyStep is the size of the reads of verifySegment.
const verifyStep = 256 << 10

// verifySegment checks all of a segment and returns its last index. It holds one chunk in memory at a time.
func verifySegment(path string, number uint64, pace func(bytes int) error) (raft.Index, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	// Both are advice: without them, the reads come from the cache and stay in it.
	_ = sys.DropCache(f)
	defer func() { _ = sys.DropCache(f) }()
	p, err := readMetas(f, f)
	if err != nil {
		return 0, err
	}
	if p.bad != nil {
		return 0, fmt.Errorf("%w: %w", p.bad, ErrCorrupt)
	}
	// Large sequential reads bring the file into the page cache, where the walk finds its pages.
	buf := make([]byte, verifyStep)
	for at, size := int64(0), int64(p.count)*pageSize; at < size; at += verifyStep {
		n, err := f.ReadAt(buf[:min(verifyStep, size-at)], at)
		if err == io.EOF {
			err = fmt.Errorf("the file is truncated: %w", ErrCorrupt)
		}
		if err == nil {
			err = pace(n)
		}
		if err != nil {
			return 0, err
		}
	}
	p.file, p.stack = f, buf[:0]
	s, err := p.head(number)
	if err != nil {
		return 0, err
	}
	if !s.has {
		return 0, fmt.Errorf("the segment is empty: %w", ErrCorrupt)
	}
	p.transient = true
	var chunk []raft.Entry
	next, salt := s.record.from, saltOf(number)
	err = s.each(func(key, value []byte) (err error) {
		if indexOf(key) != next {
			return fmt.Errorf("entry %d is missing, key %x comes instead: %w", next, key, ErrCorrupt)
		}
		chunk, err = decodeChunk(chunk[:0], salt, key, value)
		next += raft.Index(len(chunk))
		return err
	})
	if err == nil && next != s.record.last.Index+1 {
		err = fmt.Errorf("the entries end at %d, the state says %d: %w", next-1, s.record.last.Index, ErrCorrupt)
	}
	if err == nil {
		err = p.checkFree()
	}
	return s.record.last.Index, err
}

const (
	damagedSuffix = ".damaged"
	// keptDamaged is how many damaged segments stay. They are for inspection, and keep their bad blocks out of use.
	keptDamaged = 2
)

// setAside gives a damaged segment a name that nothing reads, with os.Rename or os.Link, and removes the
// oldest such files. A missing segment is no error.
func setAside(dir string, number uint64, move func(from, to string) error) error {
	path := filepath.Join(dir, segmentName(number))
	if err := move(path, path+damagedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names, err := fs.Glob(os.DirFS(dir), prefix+"*"+suffix+damagedSuffix)
	for _, name := range names[:max(len(names)-keptDamaged, 0)] {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}
