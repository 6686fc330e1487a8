package daemon

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/snapshot"
)

// DivergedFile is the marker of a node whose state was found to be wrong. It holds the index that a snapshot
// of another node must reach, and stays across restarts until such a snapshot has been fetched.
const DivergedFile = "diverged"

// noteDiverged makes sure that the next start does not use this state, and says so.
func (d *daemon) noteDiverged(e *node.DivergedError) string {
	if err := d.marker(DivergedFile).write(uint64(e.Index)); err != nil {
		return fmt.Sprintf("exiting; recording the divergence failed (%v), so the next start would reuse this state: empty %s and add the node again: ",
			err, d.cfg.Node.DataDir)
	}
	return "exiting; the next start sets the local snapshots aside and fetches the state from another node: "
}

// divergedAt is the entry that a fetched snapshot must reach, 0 if the own state is good.
func (d *daemon) divergedAt() (raft.Index, error) {
	numbers, err := d.marker(DivergedFile).read(1)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, nil
	case errors.Is(err, smallfile.ErrDamaged), errors.Is(err, smallfile.ErrVersion):
		return 0, exit.With(exit.Damaged, fmt.Errorf("the local state has diverged, and the index of the divergence is unreadable: %w; empty %s and add the node again", err, d.cfg.Node.DataDir))
	case err != nil:
		return 0, err
	}
	index := raft.Index(numbers[0])
	d.refetching = true
	d.log.Warn("the local state has diverged; fetching it from another node", "index", uint64(index))
	return max(index, 1), nil
}

// setAside keeps all snapshots under other names.
func setAside(s *snapshot.Dir) error {
	ids, err := s.List()
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.SetAside(id); err != nil {
			return err
		}
	}
	return nil
}

// checkRefetch removes the note once a good state is here. It is called now and then.
func (d *daemon) checkRefetch() {
	if !d.refetching || d.node.Status().Refetch {
		return
	}
	if err := d.marker(DivergedFile).remove(); err != nil {
		d.log.Warn("the state is repaired, but the next start will fetch it again", "error", err)
	}
	d.refetching = false
	d.log.Info("the state was fetched from another node")
}
