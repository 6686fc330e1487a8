package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/raft"
)

// Open opens the log in dir, or makes an empty one if there is none, reads all
// of it and checks it. Errors: ErrCorrupt, ErrVersion, ErrLocked, ErrDisk, or
// one that wraps fs.ErrPermission. An error leaves the files as they were.
func Open(dir string, o Options) (_ *Bolt, err error) {
	o, err = o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("open log in %s: %w", dir, err)
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("open log in %s: %w", dir, diskError(err))
		}
	}()
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	lock, err := lockDir(dir, o.LockTimeout)
	if err != nil {
		return nil, err
	}
	b := &Bolt{dir: dir, opts: o, lock: lock, spares: spareLimit{wake: make(chan struct{}, 1)}}
	b.reader.dir = dir
	b.spares.set(int64(o.Spares))
	if err := b.open(); err != nil {
		if b.active != nil {
			b.active.db.Close()
		}
		if b.next != nil {
			b.next.db.Close()
		}
		lock.Close()
		return nil, err
	}
	return b, nil
}

// Load returns what Open read, or reads the files again. Snapshot stays zero.
func (b *Bolt) Load() (raft.Durable, error) {
	if b.failed != nil {
		return raft.Durable{}, b.failed
	}
	if d := b.loaded; d != nil {
		b.loaded = nil
		return *d, nil
	}
	c, err := readChainTail(b.dir, true, b.opts.Released)
	if err != nil {
		return raft.Durable{}, fmt.Errorf("read log in %s: %w", b.dir, err)
	}
	now := notes{vote: b.ballot, done: confirmed{seq: c.record.seq, dropped: b.confirmer.dropped}}
	if _, err := c.settle(now, func(string, ...any) {}); err != nil {
		return raft.Durable{}, fmt.Errorf("read log in %s: %w", b.dir, err)
	}
	return c.durable, nil
}

func (b *Bolt) open() error {
	found, err := readNotes(b.dir)
	if err != nil {
		return err
	}
	// A process that was killed may have renamed a file and not synced the name.
	if err := smallfile.SyncDir(b.dir); err != nil {
		return err
	}
	numbers, err := listSegments(b.dir)
	if err != nil {
		return err
	}
	if len(numbers) == 0 {
		if found.done.seq > 0 {
			return fmt.Errorf("write %d was confirmed and there is no segment: %w", found.done.seq, ErrCorrupt)
		}
		if err := b.birth(found.vote, found.errVote); err != nil {
			return err
		}
		found.errVote = nil
	}
	c, err := readChainTail(b.dir, true, b.opts.Released)
	damage := err
	if isDamage(err) && b.opts.Snapshot != nil {
		c, err = b.readAfterSnapshot(found, damage)
	}
	if err != nil {
		return err
	}
	now, err := c.settle(found, b.opts.Logger.Warn)
	if err != nil {
		return err
	}
	b.ballot = now.vote
	// Before bbolt's first write: that heals a damaged meta page, and with it the
	// only trace of what was forgotten. And before goBack, for the same reason.
	if err := now.store(b.dir, found); err != nil {
		return err
	}
	if c.torn != nil {
		if err := goBack(b.dir, c.active); err != nil {
			return err
		}
	}
	if b.active, err = openSegment(b.dir, c.active, b.opts); err != nil {
		return err
	}
	b.active.from, b.active.prev = c.record.from, c.record.prev
	b.active.format, b.active.chunks, b.active.recent = c.record.format, c.chunks, pageSize
	if c.badNext && c.next != 0 {
		// The fence is stored. The file would raise it again at each start.
		if err := errors.Join(os.Remove(filepath.Join(b.dir, segmentName(c.next))), smallfile.SyncDir(b.dir)); err != nil {
			return err
		}
		c.next = 0
	}
	if c.next != 0 {
		if b.next, err = openSegment(b.dir, c.next, b.opts); err != nil {
			return err
		}
	}
	if err := sweep(b.dir); err != nil {
		return err
	}
	b.fresh, b.twice = !c.has, twiceAtStart
	b.shape, b.loaded, b.sealed = c.shape(), &c.durable, c.sealed
	b.shape.state.Term, b.shape.state.Vote = b.ballot.term, b.ballot.vote
	if damage != nil {
		if err := b.dropCovered(c, damage); err != nil {
			return err
		}
	}
	if b.confirmer, err = newConfirmer(b.dir, now.done.dropped); err != nil {
		return err
	}
	b.todo.retire = c.leftover
	b.publish()
	b.keeper = newKeeper(b.dir, b.opts, &b.spares, &b.damaged)
	b.hand()
	return nil
}

// birth makes the first segment. The vote file comes first: a log without one
// has lost it.
func (b *Bolt) birth(v ballot, errVote error) error {
	switch {
	case errVote == nil && v != ballot{}:
		return fmt.Errorf("there is a vote file (term %d) and no segment: %w", v.term, ErrCorrupt)
	case errors.Is(errVote, ErrCorrupt):
		return errVote
	}
	if err := writeBallot(b.dir, ballot{}); err != nil {
		return err
	}
	image, err := template(b.dir)
	if err != nil {
		return err
	}
	return makeSegment(b.dir, 1, image, "", b.opts)
}

// makeDir makes the directory for good, with no rights for others.
func makeDir(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case err == nil && !info.IsDir():
		return fmt.Errorf("it is not a directory: %w", syscall.ENOTDIR)
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return smallfile.SyncDir(filepath.Dir(filepath.Clean(dir)))
}

// lockDir takes the lock of a directory, which goes with the process.
func lockDir(dir string, timeout time.Duration) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	const pause = 20 * time.Millisecond
	for waited := time.Duration(0); ; waited += pause {
		err := sys.Lock(f)
		switch {
		case err == nil:
			return f, nil
		case !errors.Is(err, sys.ErrLocked):
			f.Close()
			return nil, fmt.Errorf("lock: %w", err)
		case waited >= timeout:
			f.Close()
			return nil, fmt.Errorf("waited %v: %w", timeout, ErrLocked)
		}
		time.Sleep(pause)
	}
}
