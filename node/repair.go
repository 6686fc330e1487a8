package node

import (
	"context"
	"errors"

	"github.com/raftkv/raftkv/raft"
)

// A running node has its state in memory, so it can replace damaged files without a peer.
// See docs/decisions/0031-scrub.md.

var (
	errRepairNoState = errors.New("this node is still waiting for the state of another node")
	errRepairNoSpace = errors.New("no snapshot fits on the disk")
)

// RewriteSnapshot saves a snapshot even if nothing was applied since the last one, which it then replaces.
// It waits until the snapshot is durable. Unlike Snapshot, it fails if the file would fill the disk.
func (n *Node) RewriteSnapshot(ctx context.Context) (raft.SnapshotMeta, error) {
	return question(ctx, n, func(done func(raft.SnapshotMeta, error)) Event { return rewriteSnapshot{done} })
}

// DiscardLog compacts the log at least up to an entry, even if followers then need a snapshot. It never
// compacts beyond the newest snapshot, and does not wait.
func (n *Node) DiscardLog(through raft.Index) { n.in.slow(discardLog{through}) }

type rewriteSnapshot struct {
	done func(raft.SnapshotMeta, error)
}

type discardLog struct{ through raft.Index }

func (rewriteSnapshot) event() {}
func (discardLog) event()      {}

func (sn *snapshotter) rewrite(ev rewriteSnapshot) {
	switch {
	case sn.core.Status().Refetch:
		ev.done(raft.SnapshotMeta{}, errRepairNoState)
	case !sn.save.running && sn.snapshotCannotFit() || sn.save.cannotFit:
		ev.done(raft.SnapshotMeta{}, errRepairNoSpace)
	default:
		sn.save.rewrite = true
		sn.request(TakeSnapshot{Done: ev.done})
	}
}

func (sn *snapshotter) discard(ev discardLog) {
	sn.long.unreadable = max(sn.long.unreadable, min(ev.through, sn.save.meta.Last.Index))
}
