package identity

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"github.com/raftkv/raftkv/raft"
)

// Origin is the state of a backup from which a cluster begins. The Birth names it, so that a
// node without that state never takes an empty one for the beginning.
type Origin struct {
	Cluster uuid.UUID  `json:"cluster"` // from which the backup is
	Index   raft.Index `json:"index"`
	Term    raft.Term  `json:"term"`
	Hash    string     `json:"hash"` // of the state, in hex
}

func (o Origin) String() string {
	return fmt.Sprintf("the backup of cluster %v at entry %d", o.Cluster, o.Index)
}

// sameOrigin tells whether both began alike: from the same backup, or from none.
func sameOrigin(a, b *Origin) bool { return a == b || a != nil && b != nil && *a == *b }

// fits tells whether a node that was given a backup may hold a Birth: only that of a cluster
// that begins with it.
func (o *Origin) fits(b *Birth, joined bool) error {
	switch {
	case o == nil || !joined && sameOrigin(o, b.Origin):
		return nil
	case joined:
		return fmt.Errorf("%v is staged here for a new cluster, and cluster %v already exists: empty the data directory to join it, or first stop all nodes of that cluster and empty theirs to replace it: %w", o, b.Cluster, ErrRefused)
	}
	return fmt.Errorf("%v is staged here, and cluster %v was bootstrapped without it: empty the data directories of all its nodes to start over, or only this one to discard the backup: %w", o, b.Cluster, ErrRefused)
}

// origin finds the backup that one of the voters, or several, were given.
func origin(cfg Config, answers []answer) (*Origin, error) {
	found, at := cfg.Origin, cfg.Self.Name
	for _, a := range answers {
		switch {
		case a.err != nil || a.Origin == nil:
		case found == nil:
			found, at = a.Origin, a.at.Name
		case *found != *a.Origin:
			return nil, fmt.Errorf("node %q was given %v, node %q %v: give the same one to all, or to one: %w", at, found, a.at.Name, a.Origin, ErrRefused)
		}
	}
	return found, nil
}

// PendingRestore asks the other voters whether they are bootstrapping from a backup and need this node for it.
// It returns that backup, or nil; also nil if one of them belongs to a cluster that doesn't name this node.
// self is zero if the node has no identity yet.
func PendingRestore(ctx context.Context, exchange Exchanger, self Record, peers []string) *Origin {
	var pending *Origin
	for _, addr := range peers {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		r, err := ask(ctx, exchange, self, addr)
		cancel()
		switch {
		case err != nil:
		case r.Birth != nil:
			if _, named := r.Birth.Names(self.Node); !named {
				return nil
			}
			return r.Birth.Origin
		case r.Origin != nil:
			pending = r.Origin
		}
	}
	return pending
}

// noDisk begins the error with which a node answers while it waits for its disk.
const noDisk = "waiting for the disk of node.data_dir"

// NoDiskError is the answer of a node that waits for its disk.
type NoDiskError struct{ text string }

func (e *NoDiskError) Error() string { return e.text }

// AnswerWithoutData replaces Identity.Answer on a node that has not opened its data directory. reason is a short phrase.
func AnswerWithoutData(reason string) []byte {
	b, _ := encodeMessage(reply{Version: messageVersion, Error: noDisk + colon(reason)}) // far below the limit
	return b
}
