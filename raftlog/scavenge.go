package raftlog

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/raftkv/raftkv/raft"
)

// The checks of pages.go end at the first fault. The reader here passes over faults and relies on
// the checksums of the chunks, so that a bad block costs only the entries in it.

// skipBad reads what the disk can read, and zeros in place of the other pages and beyond the end of the file.
type skipBad struct{ io.ReaderAt }

func (r skipBad) ReadAt(b []byte, at int64) (int, error) {
	if _, err := r.ReaderAt.ReadAt(b, at); err == nil {
		return len(b), nil
	}
	for page := range slices.Chunk(b, pageSize) {
		n, _ := r.ReaderAt.ReadAt(page, at) // checksums report what is missing
		clear(page[n:])
		at += pageSize
	}
	return len(b), nil
}

// readFaulty reads the pages of a segment that may have bad blocks.
func readFaulty(path string, number uint64) (*pages, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, diskError(err)
	}
	defer f.Close()
	p, err := readMetas(f, skipBad{f})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", segmentName(number), err)
	}
	p.b = make([]byte, p.count*pageSize)
	_, err = skipBad{f}.ReadAt(p.b, 0)
	return p, err
}

// intact returns the consecutive entries from from on and below end whose checksums are right. Their data
// points into the image.
func (s *image) intact(from, end raft.Index) []raft.Entry {
	var chunks [][]raft.Entry
	salt := saltOf(s.number)
	take := func(key, value []byte) {
		if chunk, err := decodeChunk(nil, salt, key, value); err == nil {
			chunks = append(chunks, chunk)
		}
	}
	clear(s.pages.used)
	s.pages.scavengeBucket(s.bucket, 0, take)
	for _, e := range s.recent {
		s.pages.scavengeBucket(e.value, 0, take)
	}
	slices.SortStableFunc(chunks, func(a, b []raft.Entry) int { return cmp.Compare(a[0].Index, b[0].Index) })
	var out []raft.Entry
	for _, chunk := range chunks {
		for _, e := range chunk {
			if e.Index == from+raft.Index(len(out)) && e.Index < end {
				out = append(out, e)
			}
		}
	}
	return out
}

// scavengeBucket calls f with everything in a bucket, and in the buckets inside it, that looks like a key and a value.
func (p *pages) scavengeBucket(value []byte, depth int, f func(key, value []byte)) {
	if len(value) < 16 {
		return
	}
	if root := binary.LittleEndian.Uint64(value); root != 0 {
		p.scavengePage(root, depth, f)
	} else {
		p.scavenge(value[16:], depth, f)
	}
}

func (p *pages) scavengePage(id uint64, depth int, f func(key, value []byte)) {
	if id < 2 || id >= min(p.count, p.meta.pages) || p.used[id] {
		return
	}
	p.used[id] = true
	if b := p.b[id*pageSize:]; binary.LittleEndian.Uint64(b) == id {
		p.scavenge(b, depth, f)
	}
}

// scavenge is scavengeBucket for the page at the start of b.
func (p *pages) scavenge(b []byte, depth int, f func(key, value []byte)) {
	if len(b) < pageHeader || depth > maxDepth {
		return
	}
	flags, count := binary.LittleEndian.Uint16(b[8:]), int(binary.LittleEndian.Uint16(b[10:]))
	for i := range min(count, (min(len(b), pageSize)-pageHeader)/elementSize) {
		e := b[pageHeader+i*elementSize:]
		u32 := func(at int) uint64 { return uint64(binary.LittleEndian.Uint32(e[at:])) }
		if flags == flagBranch {
			p.scavengePage(binary.LittleEndian.Uint64(e[8:]), depth+1, f)
			continue
		}
		key, errKey := cut(e, u32(4), u32(8))
		value, errValue := cut(e, u32(4)+u32(8), u32(12))
		switch {
		case errKey != nil || errValue != nil:
		case u32(0) == bucketElement:
			p.scavengeBucket(value, depth+1, f)
		default:
			f(key, value)
		}
	}
}
