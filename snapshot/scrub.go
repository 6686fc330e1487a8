package snapshot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/raftkv/raftkv/raft"
)

// Verify reads a complete snapshot from the disk, changes nothing, and leaves none of it in the page cache. It calls pace
// with the size of each block, and returns its error. Other errors: ErrDamaged, also for a block that the disk
// cannot read, ErrNotFound and ErrVersion. Any goroutine may call it.
func (d *Dir) Verify(id raft.EntryID, pace func(bytes int) error) error {
	f, err := d.openComplete(id)
	if err != nil {
		return err
	}
	defer f.Close()
	f.DropCache()
	defer f.DropCache()
	c, err := openContent(f, id)
	for cached := 0; err == nil; {
		var block []byte
		if block, err = c.s.next(); err == nil {
			err = pace(len(block))
		}
		if cached += len(block); cached >= verifyCacheBytes {
			cached = 0
			f.DropCache()
		}
	}
	if err == io.EOF {
		return nil
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "read" {
		err = fmt.Errorf("%w: %w", err, ErrDamaged)
	}
	return fmt.Errorf("verify %s: %w", d.file(id, ""), err)
}

// verifyCacheBytes is how much of a file Verify reads before it drops the file's pages from the page cache.
const verifyCacheBytes = 16 << 20
