package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"

	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/internal/sys"
)

// keeper does what would stall a Write: it makes the next segment ahead of
// need, closes sealed ones and gives old files back. It never touches the
// active segment.
type keeper struct {
	dir    string
	opts   Options
	jobs   chan job  // capacity 1; closed by Bolt.Close
	made   chan made // capacity 1: one segment is wanted at a time
	done   chan struct{}
	spares []string // paths
	image  []byte   // what a segment begins with; made when the first is wanted
	limit  *spareLimit

	damaged *sync.Map // Bolt.damaged
}

// spareLimit is the number of spares to keep. Any goroutine may set it.
type spareLimit struct {
	count atomic.Int64
	wake  chan struct{} // capacity 1
}

func (s *spareLimit) set(count int64) {
	if s.count.Swap(count) > count {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// job is what the disk goroutine hands over.
type job struct {
	seal   []*bbolt.DB // no longer written: close
	retire []uint64    // segments whose entries may go, and durably so
	want   uint64      // number of a segment to make, 0 for none
}

func (j *job) empty() bool { return len(j.seal) == 0 && len(j.retire) == 0 && j.want == 0 }

// made answers want.
type made struct {
	segment *segment
	err     error
}

func newKeeper(dir string, o Options, limit *spareLimit, damaged *sync.Map) *keeper {
	k := &keeper{dir: dir, opts: o, jobs: make(chan job, 1), made: make(chan made, 1), done: make(chan struct{}), limit: limit, damaged: damaged}
	// Owns files that are not yet or no longer in use. Ends when jobs is closed;
	// Bolt.Close waits for it. Where the process ends by a fault, nobody waits.
	go func() {
		defer close(k.done)
		for {
			select {
			case j, open := <-k.jobs:
				if !open {
					return
				}
				k.do(j)
			case <-limit.wake:
				k.trimSpares()
			}
		}
	}()
	return k
}

func (k *keeper) do(j job) {
	for _, db := range j.seal {
		if err := db.Close(); err != nil {
			k.opts.Logger.Warn("closing a sealed log segment", "err", err)
		}
	}
	j.retire = slices.DeleteFunc(j.retire, func(number uint64) bool {
		_, damaged := k.damaged.LoadAndDelete(number)
		if damaged {
			if err := setAside(k.dir, number, os.Rename); err != nil {
				k.opts.Logger.Warn("setting a damaged log segment aside", "err", err)
			}
		}
		return damaged
	})
	rest, err := k.spare(j.retire)
	if err != nil {
		k.opts.Logger.Warn("recycling an old log segment", "err", err)
	}
	if j.want != 0 {
		s, err := k.make(j.want)
		k.made <- made{segment: s, err: err}
	}
	// Deleting a file can take a while: last.
	for _, number := range rest {
		if err := os.Remove(filepath.Join(k.dir, segmentName(number))); err != nil && !errors.Is(err, os.ErrNotExist) {
			k.opts.Logger.Warn("removing an old log segment", "err", err)
		}
	}
}

// trimSpares deletes the spares above the limit.
func (k *keeper) trimSpares() {
	for n := len(k.spares); n > 0 && int64(n) > k.limit.count.Load(); n-- {
		if err := os.Remove(k.spares[n-1]); err != nil {
			k.opts.Logger.Warn("removing a spare log segment", "err", err)
		}
		k.spares = k.spares[:n-1]
	}
}

// spare renames files out of the log until there are enough spares and returns
// the others.
func (k *keeper) spare(numbers []uint64) (rest []uint64, err error) {
	before := len(k.spares)
	for n, number := range numbers {
		if int64(len(k.spares)) >= k.limit.count.Load() {
			rest = append(rest, numbers[n:]...)
			break
		}
		path := filepath.Join(k.dir, segmentName(number))
		if info, err := os.Stat(path); err != nil || info.Size() > 2*k.opts.SegmentBytes {
			rest = append(rest, number)
			continue
		}
		spare := filepath.Join(k.dir, fmt.Sprintf("%s%016x%s", sparePrefix, number, spareSuffix))
		if err := os.Rename(path, spare); err != nil {
			return append(rest, numbers[n:]...), err
		}
		k.spares = append(k.spares, spare)
	}
	if len(k.spares) == before {
		return rest, nil
	}
	// The old name must be gone for good before the bytes are written over.
	if err := smallfile.SyncDir(k.dir); err != nil {
		k.spares = k.spares[:before]
		return rest, err
	}
	return rest, nil
}

// keptFree is the disk space that a new segment leaves, in bytes: without it a vote could not be
// written, and the node would end. The active segment can grow instead.
const keptFree = 1 << 20

func (k *keeper) make(number uint64) (*segment, error) {
	if k.image == nil {
		image, err := template(k.dir)
		if err != nil {
			return nil, fmt.Errorf("make log segment %d: %w", number, diskError(err))
		}
		k.image = image
	}
	spare := ""
	if n := len(k.spares); n > 0 {
		spare, k.spares = k.spares[n-1], k.spares[:n-1]
	} else if free, _, err := sys.FreeSpace(k.dir); err == nil && free < uint64(k.opts.SegmentBytes)+keptFree {
		return nil, fmt.Errorf("make log segment %d: %d bytes are free: %w", number, free, sys.ENOSPC)
	}
	if err := makeSegment(k.dir, number, k.image, spare, k.opts); err != nil {
		return nil, fmt.Errorf("make log segment %d: %w", number, diskError(err))
	}
	return openSegment(k.dir, number, k.opts)
}

// isFull tells whether err says that there is no space, which is no fault of the disk.
func isFull(err error) bool {
	return errors.Is(err, sys.ENOSPC) || errors.Is(err, sys.EDQUOT)
}

// sweep removes what crashes left behind.
func sweep(dir string) error {
	names, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !isTemp(name.Name()) || name.IsDir() {
			continue
		}
		if err := os.Remove(filepath.Join(dir, name.Name())); err != nil {
			return err
		}
	}
	return nil
}

// diskBytes is what the files of dir take on the disk.
func diskBytes(dir string) (int64, error) {
	names, err := os.ReadDir(dir)
	if err != nil {
		return 0, diskError(err)
	}
	var n int64
	for _, name := range names {
		info, err := name.Info()
		if errors.Is(err, os.ErrNotExist) {
			continue // the keeper was faster
		}
		if err != nil {
			return 0, diskError(err)
		}
		if info.Mode().IsRegular() && (isTemp(name.Name()) || name.Name() == voteFile || name.Name() == confirmedFile || strings.HasPrefix(name.Name(), prefix)) {
			n += sys.DiskBytes(info)
		}
	}
	return n, nil
}
