package node

import (
	"time"

	"github.com/raftkv/raftkv/raft"
)

// timeEntry lets time pass in a log that nobody writes to, when something of
// the state is due.
type timeEntry struct {
	command []byte
	last    raft.Index // of the newest one
	at      raft.Time  // of the newest one
	next    uint64     // tick before which none is proposed
}

func (t *timeEntry) elected() { t.last, t.at, t.next = 0, 0, 0 }

// timePause is the least pause between time entries: ten a second are enough
// for what expires, and cost next to nothing.
const timePause = 100 * time.Millisecond

// backlogEntries is how many time entries are proposed together while more is due than one removes.
const backlogEntries = 4

// proposeTime proposes a time entry if something is due and none is under way.
func (r *Replica) proposeTime() {
	t, now := &r.timeEntry, r.clocks.now()
	if !r.hasDeadline || now < r.deadline || t.last > r.applied {
		return
	}
	count, command := 1, t.command
	switch {
	case r.deadline <= t.at: // the last one left expired keys: continue without a pause
		count = backlogEntries
	case r.tick < t.next:
		command = nil
	}
	for range count {
		index, ok := r.proposeOwn(now, func() []byte { return command })
		if !ok {
			return // if the log is busy, its entries carry the time
		}
		t.last, t.at = index, now
		t.next = r.tick + uint64((timePause+r.cfg.Tick-1)/r.cfg.Tick)
		r.metrics.TimeEntries.Add(1)
	}
}
