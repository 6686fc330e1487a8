package backup

import (
	"iter"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// Salvage replays entries on top of the state that load returns, which it calls again after each entry that fails.
// The caller describes the result in Point.About, except for Taken. progress gets the index that is applied.
func (r *Recovery) Salvage(load func() (*statemachine.Machine, error), entries iter.Seq2[[]raft.Entry, error],
	members raft.Configuration, progress func(raft.Index)) (*Point, error) {
	p := &Point{members: members}
	err := r.retry(func() (err error) {
		p.Machine = nil // one state in memory at a time
		if p.Machine, err = load(); err != nil {
			return err
		}
		for batch, err := range entries {
			if err == nil {
				err = r.replay(p.Machine, batch)
			}
			if err != nil {
				return err
			}
			progress(p.Machine.Applied().Index)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.Taken = time.Unix(0, int64(p.Machine.Wall())).UTC().Truncate(time.Millisecond)
	return p, nil
}
