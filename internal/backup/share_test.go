package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/internal/sys"
)

// hungStore ignores contexts, as system calls do, and blocks until back is closed. The file "opens" hangs on reads.
type hungStore struct {
	Dir
	back  chan struct{}
	pause time.Duration // of each write, instead of hanging
}

func (h hungStore) Names(context.Context, string) ([]string, error) { <-h.back; return nil, nil }
func (h hungStore) Remove(context.Context, string) error            { <-h.back; return nil }

func (h hungStore) Put(_ context.Context, _ string, write func(io.Writer) error) error {
	return write(h)
}

func (h hungStore) Write(p []byte) (int, error) {
	if h.pause == 0 {
		<-h.back
	}
	time.Sleep(h.pause) // on the fake clock
	return len(p), nil
}

func (h hungStore) Open(_ context.Context, name string) (io.ReadCloser, error) {
	if name != "opens" {
		<-h.back
	}
	return io.NopCloser(readFunc(func([]byte) (int, error) { <-h.back; return 0, io.EOF })), nil
}

func TestHungShareEndsEveryOperation(t *testing.T) {
	for name, op := range map[string]func(context.Context, Store) error{
		"names":  func(ctx context.Context, s Store) error { _, err := s.Names(ctx, ""); return err },
		"put":    func(ctx context.Context, s Store) error { return s.Put(ctx, "a", put(make([]byte, 3*shareChunk))) },
		"remove": func(ctx context.Context, s Store) error { return s.Remove(ctx, "a") },
		"open":   func(ctx context.Context, s Store) error { return check(ctx, s, "a") },
		"read":   func(ctx context.Context, s Store) error { return check(ctx, s, "opens") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hung := hungStore{back: make(chan struct{})}
				s := &Share{Store: hung}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if err := op(ctx, s); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("with a deadline: %v", err)
				}
				// Retries fail without leaving more calls behind.
				for range 3 {
					if err := op(t.Context(), s); !errors.Is(err, sys.ErrStalled) || s.stalled.Load() != 1 {
						t.Errorf("without a deadline: %v, and %d calls hang", err, s.stalled.Load())
					}
				}
				close(hung.back)
				synctest.Wait()
				if _, err := s.Names(t.Context(), ""); err != nil {
					t.Errorf("after the share is back: %v", err)
				}
			})
		})
	}
}

func TestSlowShareIsNotCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Share{Store: hungStore{pause: shareSilence / 2}}
		if err := s.Put(t.Context(), "a", put(make([]byte, 5*shareChunk))); err != nil {
			t.Error(err)
		}
	})
}

func TestShareKeepsWholeFilesOnly(t *testing.T) {
	s := &Share{Store: Dir{Path: t.TempDir()}}
	data := make([]byte, 2*shareChunk+7)
	rand.Read(data)
	if err := s.Put(t.Context(), "a", put(data)); err != nil {
		t.Fatal(err)
	}
	if err := s.Put(t.Context(), "b", func(w io.Writer) error { w.Write(data); return io.ErrUnexpectedEOF }); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a source that fails: %v", err)
	}
	if names, err := s.Names(t.Context(), ""); err != nil || len(names) != 1 {
		t.Errorf("files %q, %v", names, err)
	}
	f, err := s.Open(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, err := io.ReadAll(iotest.HalfReader(f)); err != nil || !bytes.Equal(got, data) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(data), err)
	}
}
