package node

import (
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// group is the reads of one batch: they share one confirmation of leadership.
// Its id is fresh at each attempt, so a late echo confirms nothing else.
//
// Sharing is right because the index is fixed when the first of them comes:
// whatever was acknowledged before any of them came had been handed to the
// applier by the Flush before.
//
// The commit of witness confirms the group too, even under a later leader: that entry left this node after the
// reads arrived, so no later term had committed anything by then.
type group struct {
	witness  raft.EntryID // the next entry that this leader proposes, if any
	id       uint64
	index    raft.Index
	deadline uint64
	reads    []op
	asks     []askedRead // of other nodes
	scripts  []scriptDone
}

// spareOps bounds a list of requests that is kept for reuse. A pipeline of the default depth fits.
const spareOps = 6000

// opLists keeps a few emptied lists for reuse.
type opLists [][]op

func (p *opLists) get() (list []op) {
	if n := len(*p); n > 0 {
		list, *p = (*p)[n-1], (*p)[:n-1]
	}
	return list
}

func (p *opLists) put(list []op) {
	if len(*p) < 4 && cap(list) <= spareOps {
		clear(list)
		*p = append(*p, list[:0])
	}
}

// startRead starts the first waiting read on the leader.
func (r *Replica) startRead(c *Conn, want mode) bool {
	if r.clocks.showsExpired() {
		return false
	}
	l := &c.lane
	g := r.openGroup()
	if g == nil {
		return false
	}
	o := r.takeWaiting(l)
	o.seq = l.nextSeq()
	index := g.index
	if l.last.Term == want.term {
		index = max(index, l.last.Index) // its own earlier writes, committed or not
	}
	l.mode = want
	l.reads++
	r.reads++
	g.reads = append(g.reads, o)
	// It enters the applier's queue before any later entry, and so is evaluated
	// before any later write of its connection.
	r.queueRead(&o, index, g.id)
	if l.writes == 0 {
		r.batcher.onRead(&l.batching)
	}
	r.metrics.Reads.Add(1)
	return true
}

// openGroup returns the group of this batch, nil if this node doesn't lead.
func (r *Replica) openGroup() *group {
	if r.group != nil {
		return r.group
	}
	id := r.nextRead
	index, err := r.core.Read(id)
	if err != nil {
		return nil
	}
	r.nextRead++
	r.group = &group{id: id, index: index, reads: r.readLists.get(), deadline: r.tick + uint64(r.cfg.RequestTicks)}
	r.group.witness = raft.EntryID{Term: r.core.Term(), Index: r.core.Last().Index + 1}
	r.groups = append(r.groups, r.group)
	r.metrics.ReadRounds.Add(1)
	return r.group
}

func (r *Replica) takeGroup(id uint64) *group {
	i := slices.IndexFunc(r.groups, func(g *group) bool { return g.id == id })
	if i < 0 {
		return nil
	}
	g := r.groups[i]
	r.groups = slices.Delete(r.groups, i, i+1)
	if r.group == g {
		r.group = nil
	}
	return g
}

// onConfirmed releases the results of a group. From here on they are the applier's.
func (r *Replica) onConfirmed(id uint64) {
	g := r.takeGroup(id)
	if g == nil {
		return // its deadline or its witness came first
	}
	if len(g.reads) > 0 {
		r.job.release = append(r.job.release, g.id)
	}
	for _, a := range g.asks {
		r.serve.answerRead(a, g.index, nil)
	}
	for i := range g.scripts {
		r.answerScript(&g.scripts[i])
	}
	r.readLists.put(g.reads)
}

// onReadsLost refuses other nodes' requests in groups that no round will confirm. Local reads wait for the
// witness: if a later write of their connection commits, they could not be retried without seeing it.
func (r *Replica) onReadsLost(ids []uint64) {
	for _, g := range r.groups {
		if slices.Contains(ids, g.id) {
			r.refuseAsks(g, &raft.NotLeaderError{Leader: r.soft.Leader})
		}
	}
}

func (r *Replica) refuseAsks(g *group, err error) {
	for _, a := range g.asks {
		r.serve.answerRead(a, 0, err)
	}
	g.asks = nil
}

// judgeGroups ends the groups whose witness the committed entries decide.
func (r *Replica) judgeGroups(entries []raft.Entry) {
	for len(r.groups) > 0 {
		switch g := r.groups[0]; judge(g.witness, entries) {
		case undecided:
			return
		case isApplied:
			r.onConfirmed(g.id)
		default:
			r.retryGroup(g.id)
		}
	}
}

// retryGroup discards the results of a group that cannot be confirmed any more.
func (r *Replica) retryGroup(id uint64) {
	g := r.takeGroup(id)
	r.dropGroup(g)
	r.refuseAsks(g, &raft.NotLeaderError{Leader: r.soft.Leader})
	r.refuseQuiet(g.scripts, ErrLostLead)
	for i := range g.reads {
		r.retryRead(&g.reads[i])
	}
}

// dropGroup makes the applier forget the results of a group.
func (r *Replica) dropGroup(g *group) {
	if len(g.reads) > 0 {
		r.job.drop = append(r.job.drop, g.id)
	}
}

// requeue lets reads wait again, at their places; those that may not be asked
// again are answered with err.
func (r *Replica) requeue(reads []op, err error) {
	for _, o := range slices.Backward(reads) {
		l := &o.conn.lane
		switch {
		case l.closed:
			continue
		case l.overtaken(&o):
			r.answer(o.conn, o.req.Slot, NotApplied, err)
			continue
		}
		r.putBack(l, o)
		r.stall(o.conn)
	}
}

// overtaken reports whether a later read of the connection already has its index, and would see less than this one.
func (l *lane) overtaken(o *op) bool { return l.readSeq > o.seq }

// startStale sends a read into the applier without confirmation. It sees at
// least what the connection was shown. Only other stale reads of the connection are open.
func (r *Replica) startStale(c *Conn, o op) {
	l := &c.lane
	index := l.shown
	o.seq = l.nextSeq()
	l.stale++
	r.reads++
	r.job.reads = append(r.job.reads, o.read(index, 0))
	r.metrics.StaleReads.Add(1)
}

// readDone notes that a read was answered, or is about to be.
func (r *Replica) readDone(c *Conn, stale bool, index raft.Index) {
	l := &c.lane
	if stale {
		l.stale--
	} else {
		l.reads--
	}
	r.reads--
	assert(l.reads >= 0 && l.stale >= 0, "a read ended twice")
	l.shown = max(l.shown, index)
	if l.waiting.len() > 0 || l.sealed {
		r.markDirty(c)
	}
}

// expireReads answers reads whose confirmation does not come, and lets the
// applier answer those whose index does not come.
func (r *Replica) expireReads() {
	for len(r.groups) > 0 && r.groups[0].deadline <= r.tick {
		g := r.takeGroup(r.groups[0].id)
		r.dropGroup(g)
		for i := range g.reads {
			o := &g.reads[i]
			r.readDone(o.conn, false, 0)
			r.answer(o.conn, o.req.Slot, NotApplied, r.whyLate(o))
		}
		r.refuseAsks(g, ErrTimeout)
		r.refuseQuiet(g.scripts, ErrTimeout)
	}
	if r.reads > 0 {
		r.job.now = r.tick
	}
}
