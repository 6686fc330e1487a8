package raftlog

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/raftkv/raftkv/raft"
)

// spanBytes is the size of the spans that Load returns. The core reads one at a time.
const spanBytes = 1 << 20

// sealedLog lets other goroutines read the sealed segments while the log is written.
type sealedLog struct {
	dir  string
	view atomic.Pointer[sealedView]

	mu sync.Mutex // held during a read
	// A segment is loaded whole and read span by span. Two are cached, because that many followers can lag in a
	// cluster of five, and because two take at most half of the memory that a node with a long log has for it.
	cache [2]cachedSegment
}

// cachedSegment keeps a segment until the next garbage collection.
type cachedSegment struct {
	image    weak.Pointer[image]
	finished bool // the last read reached its end
}

// sealedView says which segment holds which entries. It never changes.
type sealedView struct {
	segments []sealed // ascending by number; a newer one overrules the older ones
	end      raft.Index
}

// publish updates the view after a Write.
func (b *Bolt) publish() {
	if v := b.reader.view.Load(); v == nil || v.end != b.active.from || !slices.Equal(v.segments, b.sealed) {
		b.reader.view.Store(&sealedView{slices.Clone(b.sealed), b.active.from})
	}
}

// Sealed returns the last index that Read can return. Any goroutine may call it.
func (b *Bolt) Sealed() raft.Index { return max(b.reader.view.Load().end, 1) - 1 }

// Read returns committed entries from the sealed segments: those from from to to, or the first of them if they
// lie in several segments. It verifies their checksums. Any goroutine may call it. It fails if a Write has
// compacted the entries, or does so meanwhile.
func (b *Bolt) Read(from, to raft.Index) ([]raft.Entry, error) { return b.reader.readRange(from, to) }

func (l *sealedLog) readRange(from, to raft.Index) ([]raft.Entry, error) {
	v := l.view.Load()
	end := v.end
	for _, s := range slices.Backward(v.segments) {
		if s.from <= from && from < min(end, to+1) {
			entries, err := l.read(s.number, from, min(end, to+1), to+1 >= end)
			if err != nil {
				return nil, fmt.Errorf("read entries %d to %d of the log in %s: %w", from, min(end-1, to), l.dir, err)
			}
			return entries, nil
		}
		end = min(end, s.from)
	}
	return nil, fmt.Errorf("read entry %d of the log in %s: it is in no sealed segment: %w", from, l.dir, ErrMisuse)
}

// slotFor returns the slot that holds a segment, or else the one to load it into. A finished segment is replaced
// first, so that a single reader reuses one buffer. More readers than slots share the last one.
func (l *sealedLog) slotFor(number uint64) *cachedSegment {
	for _, fits := range []func(cachedSegment) bool{
		func(c cachedSegment) bool { s := c.image.Value(); return s != nil && s.number == number },
		func(c cachedSegment) bool { return c.finished },
		func(c cachedSegment) bool { return c.image.Value() == nil },
	} {
		if i := slices.IndexFunc(l.cache[:], fits); i >= 0 {
			return &l.cache[i]
		}
	}
	return &l.cache[len(l.cache)-1]
}

// read returns the entries from from to end-1 of a segment. finishes says that they are its last ones.
func (l *sealedLog) read(number uint64, from, end raft.Index, finishes bool) ([]raft.Entry, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot := l.slotFor(number)
	s := slot.image.Value()
	*slot = cachedSegment{}
	if s == nil || s.number != number {
		var buf []byte
		if s != nil {
			buf = s.buf
		}
		var err error
		if s, err = readSegment(filepath.Join(l.dir, segmentName(number)), number, buf, false); err != nil {
			return nil, err
		}
	}
	entries, err := s.entries(raft.EntryID{Index: from - 1}, end, raft.EntryID{})
	if err == nil && (len(entries) == 0 || entries[0].Index != from) {
		err = fmt.Errorf("entry %d is missing: %w", from, ErrCorrupt)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", segmentName(number), err)
	}
	*slot = cachedSegment{weak.Make(s), finishes}
	return entries, nil
}
