package node

import "github.com/raftkv/raftkv/raft"

// brake lets a leader take fewer writes the nearer the log in memory comes to its bound, as it does while the snapshot
// of a large state is written. Without it the next ones would fill the rest, and all others would be refused until then.
//
//	log in memory   0 ................ 3/4 ........... bound
//	writes          all                ever fewer      none
type brake struct {
	on   bool
	held bool // it has held back a write since the throttle last asked
	// Bytes that may come until the next tick, below zero if the last ones were too many. Other nodes and scripts have
	// their own shares, because their writes come at other moments than those that wait here.
	own, served, scripts int
	// The share of writes that have more than so many bytes. Without it small writes would wait until a large one is
	// paid for, and be refused as busy.
	large, above int
}

// largeTicks is for how many ticks one write may use up the share of small ones.
const largeTicks = 16

// renew gives out what may come in this tick, so that the rest of the bound lasts for so many ticks.
func (b *brake) renew(used, bound, ticks int) {
	if used <= bound/4*3 {
		*b = brake{held: b.held}
		return
	}
	more := max(bound-used, 0)/ticks/2 + 1
	for _, share := range []*int{&b.own, &b.served, &b.scripts, &b.large} {
		*share = min(*share, 0) + more
	}
	b.on, b.above = true, largeTicks*more
}

// lets tells whether a write may come, of the share of those who ask.
func (b *brake) lets(share *int, size int) bool {
	if !b.on {
		return true
	}
	if size > b.above {
		share = &b.large
	}
	b.held = b.held || *share <= 0
	if *share <= 0 {
		return false
	}
	*share -= size
	return true
}

// awaitRoom lets the first waiting write of a connection wait until the log has room again. If too much waits
// already, it is refused at once, with what stands behind it. A write that waited before is refused only above twice
// that limit, so that new ones go first.
func (r *Replica) awaitRoom(c *Conn, o *op) (started bool) {
	most := r.cfg.Raft.MaxUncommittedBytes
	if o.err != nil {
		most *= 2
	}
	if r.waitingBytes > most {
		r.overload(c, raft.ErrBusy)
		return true
	}
	o.err = raft.ErrBusy // what it hears at its deadline
	return false
}
