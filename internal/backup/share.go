package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/internal/sys"
)

// shareSilence is how long an operation on a Share may go without progress. It has to cover one sync of syncBytes.
const shareSilence = time.Minute

// Share wraps a Store whose system calls can hang, such as a Dir on NFS. Its methods end with their context, or
// after shareSilence without progress, and leave the hung call behind. While a call that stalled has not returned,
// new operations fail at once, so that retries do not use up threads.
type Share struct {
	Store
	stalled atomic.Int32 // calls that timed out and have not returned
}

// call runs op on a goroutine of its own. op calls progress to restart the timeout. If op succeeds after call has
// given up, its result is passed to discard, which may be nil.
func call[T any](ctx context.Context, s *Share, op func(ctx context.Context, progress func()) (T, error), discard func(T)) (T, error) {
	var zero T
	errSilent := fmt.Errorf("%w: no progress in %v for %v", sys.ErrStalled, s.Store, shareSilence)
	if s.stalled.Load() > 0 {
		return zero, errSilent
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(shareSilence, func() { cancel(errSilent) })
	defer timer.Stop()
	type result struct {
		value T
		err   error
	}
	done, abandoned := make(chan result), make(chan bool, 1)
	// Ends when the file system answers; nobody waits for it after ctx.
	go func() {
		value, err := op(ctx, func() { timer.Reset(shareSilence) })
		select {
		case done <- result{value, err}:
		case counted := <-abandoned:
			if counted {
				s.stalled.Add(-1)
			}
			if err == nil && discard != nil {
				discard(value)
			}
		}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
	}
	silent := context.Cause(ctx) == errSilent
	if silent {
		s.stalled.Add(1)
	} else {
		select {
		case r := <-done: // a healthy file system gets to remove its temporary file
			return r.value, r.err
		case <-time.After(abortGrace):
		}
	}
	abandoned <- silent
	return zero, context.Cause(ctx)
}

// Names implements Store.
func (s *Share) Names(ctx context.Context, prefix string) ([]string, error) {
	return call(ctx, s, func(ctx context.Context, _ func()) ([]string, error) { return s.Store.Names(ctx, prefix) }, nil)
}

// Put implements Store. write has returned when Put does.
func (s *Share) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	r := pipe(write)
	_, err := call(ctx, s, func(ctx context.Context, progress func()) (struct{}, error) {
		return struct{}{}, s.Store.Put(ctx, name, func(w io.Writer) error {
			_, err := io.CopyBuffer(w, readFunc(func(p []byte) (int, error) {
				progress()
				return r.Read(p)
			}), make([]byte, shareChunk))
			return err
		})
	}, nil)
	if e := r.Close(); e != nil && !errors.Is(e, io.ErrClosedPipe) {
		return e
	}
	return err
}

// shareChunk is the most that one system call reads or writes.
const shareChunk = 256 << 10

// Open implements Store.
func (s *Share) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	// Closing can hang too, and a reader does not need its result.
	closeLater := func(f io.ReadCloser) { go f.Close() }
	f, err := call(ctx, s, func(ctx context.Context, _ func()) (io.ReadCloser, error) { return s.Store.Open(ctx, name) }, closeLater)
	if err != nil {
		return nil, err
	}
	buf := make([]byte, shareChunk) // an abandoned read must not write to the caller's memory
	var rest []byte
	var failed error // ends all reading, so buf is not used after a read was abandoned
	return readCloser{func(p []byte) (int, error) {
		if len(rest) == 0 && failed == nil {
			if failed = context.Cause(ctx); failed == nil {
				var n int
				n, failed = call(ctx, s, func(context.Context, func()) (int, error) { return f.Read(buf) }, nil)
				rest = buf[:n]
			}
		}
		if len(rest) == 0 {
			return 0, failed
		}
		n := copy(p, rest)
		rest = rest[n:]
		return n, nil
	}, func() error {
		_, err := call(ctx, s, func(context.Context, func()) (struct{}, error) { return struct{}{}, f.Close() }, nil)
		if errors.Is(err, sys.ErrStalled) {
			closeLater(f)
		}
		return err
	}}, nil
}

// Remove implements Store.
func (s *Share) Remove(ctx context.Context, name string) error {
	_, err := call(ctx, s, func(ctx context.Context, _ func()) (struct{}, error) { return struct{}{}, s.Store.Remove(ctx, name) }, nil)
	return err
}
