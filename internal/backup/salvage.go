package backup

import (
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// salvageBatch is how many entries are replayed between two reports of progress.
const salvageBatch = 4096

// Salvage replays entries on top of the state that load returns, which it calls again after each entry that fails.
// The caller describes the result in Point.About, except for Taken. progress counts entries.
func (r *Recovery) Salvage(load func() (*statemachine.Machine, error), entries []raft.Entry,
	members raft.Configuration, progress func(done, all int64)) (*Point, error) {
	p := &Point{members: members}
	err := r.retry(func() (err error) {
		p.Machine = nil // one state in memory at a time
		if p.Machine, err = load(); err != nil {
			return err
		}
		done := 0
		for batch := range slices.Chunk(entries, salvageBatch) {
			if err := r.replay(p.Machine, batch); err != nil {
				return err
			}
			done += len(batch)
			progress(int64(done), int64(len(entries)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.Taken = time.Unix(0, int64(p.Machine.Wall())).UTC().Truncate(time.Millisecond)
	return p, nil
}
