package backup

import (
	"context"
	"fmt"
	"io"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/snapshot"
	"github.com/raftkv/raftkv/statemachine"
)

// Point is a recovery point in memory.
type Point struct {
	About   // Taken is the time of the last replayed entry
	Machine *statemachine.Machine
	Base    Info // the backup that the replay started from

	members raft.Configuration // as of Base; a restore replaces them
}

// Read opens one of the backups, checks that it is the one that its name claims, and calls read. Errors name the file.
func (h *History) Read(ctx context.Context, base Info, read func(*Reader) error) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", base.Name, err)
		}
	}()
	f, err := h.Store.Open(ctx, base.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := Open(readFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return f.Read(p)
	}))
	if err != nil {
		return err
	}
	defer b.Close()
	if b.Meta.Last.Index != base.Index {
		return fmt.Errorf("%w: it contains the state at index %d", ErrDamaged, b.Meta.Last.Index)
	}
	return read(b)
}

func (h *History) loadPoint(ctx context.Context, base Info, progress func(done, all int64)) (p *Point, err error) {
	err = h.Read(ctx, base, func(b *Reader) error {
		m, err := b.State(func() { progress(int64(b.Done()), int64(b.Bytes)) })
		p = &Point{About: b.About, Machine: m, Base: base, members: b.Meta.Config}
		return err
	})
	return p, err
}

// Open returns the point encoded as a backup file. Close the reader before the next use of p.
func (p *Point) Open() io.ReadCloser {
	return pipe(func(w io.Writer) (err error) {
		about := p.About
		// The size comes first in the file. Encoding twice saves a temporary copy of the data.
		if about.Bytes, err = p.writeSnapshot(io.Discard); err != nil {
			return err
		}
		file := pipe(func(w io.Writer) error { _, err := p.writeSnapshot(w); return err })
		defer file.Close()
		return Write(w, about, file)
	})
}

func (p *Point) writeSnapshot(w io.Writer) (size uint64, err error) {
	err = encode(p.Machine, p.members, func(meta raft.SnapshotMeta, next func() ([]byte, error)) (err error) {
		size, err = snapshot.Write(w, meta, next)
		return err
	})
	return size, err
}

// pipe returns a reader of what write writes. Close waits for write and returns its error, which wraps
// io.ErrClosedPipe if the reader stopped early.
func pipe(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	done := make(chan struct{})
	var err error
	// Owns err. Ends when everything is read or r is closed; Close waits for it.
	go func() {
		defer close(done)
		err = write(w)
		w.CloseWithError(err)
	}()
	return readCloser{r.Read, func() error {
		r.Close()
		<-done
		return err
	}}
}
