package statemachine

import (
	"io"

	"github.com/raftkv/raftkv/raft"
)

// Seen is what Survey tells of a key.
type Seen struct {
	Key      string
	Kind     string // as TYPE tells it
	Bytes    int64  // of the value
	Version  uint64 // index of the entry that changed it last
	Deadline int64  // in milliseconds since the Unix epoch; 0 is none
	DB       DB
}

// Survey reads and checks what Step had encoded, as Restore does, in the memory of its
// largest value: it shows each key to see, by database and name, and keeps only those for which see returns
// true. The machine that it returns holds these, with all users, sessions and settings, and is for
// Query and Stats alone.
func Survey(meta raft.SnapshotMeta, r io.Reader, see func(Seen) (keep bool)) (*Machine, error) {
	m := New(DefaultLimits())
	s, err := restore(meta, r, m.known, func(s *state, it *item) bool {
		return see(Seen{it.Key(), it.Kind().String(), it.Size(), it.Version(), s.toWall(it.Deadline()), s.selected()})
	})
	if err != nil {
		return nil, err
	}
	m.st = s
	return m, nil
}
