package node

import "github.com/raftkv/raftkv/raft"

// A follower does not end a forward at a read. The write before the read carries it: the read stays on this node and is
// evaluated directly after that write's entry. It then sees the earlier writes of its connection and none of the later
// ones. It needs no read index, because the entry was appended after the read had arrived.
// See docs/decisions/0010-forwarded-writes.md.

// carriedRead is a read that waits for the outcome of a forwarded write.
type carriedRead struct {
	op    op
	after int // position of that write in the forward
}

// carriesReads reports whether a connection's next forward may carry reads. A node that is behind does not risk
// it: later writes would succeed while the reads before them time out.
func (r *Replica) carriesReads(l *lane) bool {
	inForce := r.cfg.CarriedReadsLevel != 0 && r.level.inForce >= r.cfg.CarriedReadsLevel
	current := r.isReady.Load() && !r.space.Full && !r.snapshots.installing()
	return inForce && current && r.tagging() && l.refused == nil
}

// carryReads moves the reads at the front of a lane into a forward, after its last write.
func (r *Replica) carryReads(l *lane, f *forward) {
	for l.waiting.len() > 0 && l.waiting.at(0).req.Kind != Write && len(f.reads) < r.cfg.MaxForwards {
		o := r.takeWaiting(l)
		o.seq = l.nextSeq()
		l.reads++
		r.reads++
		f.reads = append(f.reads, carriedRead{o, len(f.ops) - 1})
		r.metrics.Reads.Add(1)
	}
}

// takeReads removes and returns the reads that the write at a position carries. Writes settle in order.
func (f *forward) takeReads(position int) []carriedRead {
	n := 0
	for n < len(f.reads) && f.reads[n].after == position {
		n++
	}
	taken := f.reads[:n]
	f.reads = f.reads[n:]
	return taken
}

// queueCarried hands the reads of a committed write to the applier. index is the write's entry, or the entry that a
// read-only script saw. passed means that the applier gets them too late to stop at that index.
func (r *Replica) queueCarried(f *forward, position int, index raft.Index, passed bool) {
	reads := f.takeReads(position)
	if len(reads) == 0 {
		return
	}
	last := position == len(f.ops)-1 // the next forward waits for these reads, so any later state will do
	if passed && !last {
		r.refuseCarried(reads, ErrInstalled)
		return
	}
	if f.group == 0 {
		f.group = r.nextRead
		r.nextRead++
	}
	for i := range reads {
		d := reads[i].op.read(index, f.group)
		d.blocksWrites = last
		r.job.reads = append(r.job.reads, d)
	}
	if n := len(r.job.release); n == 0 || r.job.release[n-1] != f.group {
		r.job.release = append(r.job.release, f.group)
	}
}

// refuseCarried answers reads that cannot be retried, because they might see later writes of their connection.
func (r *Replica) refuseCarried(reads []carriedRead, err error) {
	for i := range reads {
		o := &reads[i].op
		r.readDone(o.conn, false, 0)
		r.answer(o.conn, o.req.Slot, NotApplied, err)
	}
}

// refuseForwarded ends a forwarded write as not applied. Its reads go back to the lane, see Replica.unseal.
func (r *Replica) refuseForwarded(f *forward, position int, err error) {
	reads := f.takeReads(position)
	for i := range reads {
		o := &reads[i].op
		o.conn.lane.fail(o, ErrEarlier)
		r.readDone(o.conn, false, 0)
	}
	r.refuse(&f.ops[position], err)
}

// abandonForwarded ends a forwarded write as unknown.
func (r *Replica) abandonForwarded(f *forward, position int, err error) {
	r.refuseCarried(f.takeReads(position), err)
	r.unknown(&f.ops[position], err)
}

// sendCommit sends the commit index to the origin of a forward with reads, which would otherwise wait for the next append.
func (r *Replica) sendCommit(f *served) {
	if f.carriesReads {
		r.core.ReadFor(f.from, 0)
	}
}
