package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// recoveryPoint is a state from a directory or bucket of backups.
type recoveryPoint struct {
	base  backup.Info
	index raft.Index
	taken time.Time
	empty bool                          // it has no keys
	open  func() (io.ReadCloser, error) // as a backup file; can be called repeatedly
}

// streamedPoint returns the state of a backup, which is read from the store each time.
func streamedPoint(ctx context.Context, h *backup.History, base backup.Info) (recoveryPoint, error) {
	p := recoveryPoint{base: base, index: base.Index, open: func() (io.ReadCloser, error) { return h.Store.Open(ctx, base.Name) }}
	err := h.Read(ctx, base, func(b *backup.Reader) error {
		found := errors.New("a key")
		err := b.Export(func(r *rdb.Record) error {
			if r.Kind == rdb.Function {
				return nil
			}
			return found
		})
		if p.taken, p.empty = b.Taken, err == nil; err == found {
			return nil
		}
		return err
	})
	return p, err
}

// replayedPoint rebuilds the state at target in memory. It fails instead of using up the free memory:
// at once if the backup alone is too large, otherwise when the log makes the state so.
func (s *backupSource) replayedPoint(ctx context.Context, h *backup.History, base backup.Info, target raft.Index, r *backup.Recovery, m *meter) (recoveryPoint, error) {
	defer m.clear()
	replaying, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	progress := m.show
	if s.restores {
		daemon.LimitHeap()
	} else {
		path := strings.TrimSuffix(fmt.Sprint(h.Store), "/") + "/" + base.Name
		_, most := replayMemory()
		if need, err := stateBytes(ctx, h, base, most, m); err != nil {
			return recoveryPoint{}, err
		} else if need > most {
			return recoveryPoint{}, replayTooLarge("about "+bytesText(need), most, path)
		}
		var checked time.Time
		progress = func(done, all int64) {
			if m.show(done, all); time.Since(checked) < 10*time.Millisecond {
				return
			}
			if live, most := replayMemory(); live > most {
				abort(replayTooLarge("more than "+bytesText(live), most, path))
			}
			checked = time.Now()
		}
	}
	p, err := h.Rebuild(replaying, target, r, progress)
	if ctx.Err() == nil && replaying.Err() != nil {
		err = context.Cause(replaying)
	}
	if err != nil {
		return recoveryPoint{}, err
	}
	s.replayedBytes = p.Machine.Memory().Used
	databases, err := ask(p.Machine, statemachine.Command{Op: statemachine.OpDatabases})
	return recoveryPoint{
		base: p.Base, index: p.Machine.Applied().Index, taken: p.Taken, empty: err == nil && len(databases.Array) == 0,
		open: func() (io.ReadCloser, error) { return p.Open(), nil },
	}, nil
}

// stateBytes estimates the memory for the keys of a backup. It returns 0 without reading them if they are surely below most.
func stateBytes(ctx context.Context, h *backup.History, base backup.Info, most int64, m *meter) (need int64, err error) {
	const expansion = 32 // bytes in memory per byte of a snapshot, for the smallest keys and members
	err = h.Read(ctx, base, func(b *backup.Reader) error {
		if b.Bytes < uint64(most/expansion) {
			return nil
		}
		return b.Export(func(r *rdb.Record) error {
			need += statemachine.Footprint(r)
			m.show(int64(b.Done()), int64(b.Bytes))
			return nil
		})
	})
	return need, err
}
