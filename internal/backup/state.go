package backup

import (
	"errors"
	"fmt"
	"io"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/snapshot"
	"github.com/raftkv/raftkv/statemachine"
)

// State reads the whole backup into a state machine. progress, if not nil, is called after each read.
func (b *Reader) State(progress func()) (*statemachine.Machine, error) {
	m := statemachine.New(statemachine.DefaultLimits())
	err := m.Restore(b.Meta, readFunc(func(p []byte) (int, error) {
		if progress != nil {
			defer progress()
		}
		return b.Read(p)
	}))
	if errors.Is(err, statemachine.ErrMalformed) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return m, err
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// SaveSnapshot writes the state of m to dir, with the given membership.
func SaveSnapshot(dir *snapshot.Dir, m *statemachine.Machine, members raft.Configuration) error {
	return encode(m, members, dir.Save)
}

// encodeStepBytes is how much of a state is encoded at a time.
const encodeStepBytes = 256 << 10

// encode passes the state of m to a function like snapshot.Dir.Save.
func encode(m *statemachine.Machine, members raft.Configuration, save func(raft.SnapshotMeta, func() ([]byte, error)) error) error {
	if err := m.Freeze(); err != nil {
		return err
	}
	defer m.Thaw()
	meta := raft.SnapshotMeta{Last: m.Applied(), Config: members, Time: m.Now(), Level: m.Level(), Hash: m.Hash()}
	var buf []byte
	return save(meta, func() ([]byte, error) {
		part, done, err := m.Step(buf[:0], encodeStepBytes)
		if buf = part; err == nil && done {
			err = io.EOF
		}
		return part, err
	})
}
