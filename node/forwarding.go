package node

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// forwards is the follower's side: requests of this node's clients at a leader.
//
// A connection has one forward under way at most, so that one that surely did
// nothing can be tried again before any later write of the connection leaves.
type forwards struct {
	boot   uint64
	nextID uint64     // ascends over forwards and reads
	sent   []*forward // ascending by id
	asks   []*ask
	open   *ask       // takes the reads of this batch; sealed when sent
	fresh  []*forward // of this batch
	token  uint64

	tag    [tagMaxBytes]byte // starts with this origin; the rest is scratch
	prefix []byte            // scratch
	packet []byte            // scratch: one copy is cheaper than growing each packet

	holdUntil uint64 // tick, see Replica.awaitsTags; 0 before the first write
}

// scratchPacketBytes bounds the buffer that forwards keeps between packets.
const scratchPacketBytes = 256 << 10

// forward is writes of one connection under way to a leader.
type forward struct {
	id       uint64
	to       raft.NodeID
	term     raft.Term
	conn     uint64 // that it was written to
	token    uint64 // of its packet
	deadline uint64
	ops      []op
	settled  int // ops with a known outcome, by reply or by tag: always a prefix

	reads []carriedRead // of the writes that are not settled, in order
	group uint64        // of those reads at the applier; 0 before the first

	tagged bool
	lost   bool       // its connection broke: the leader may have restarted and forgotten it
	sentAt uint64     // tick
	end    raft.Index // the leader promised that it has no entry after this one; 0 if it has not
	gap    bool       // this node may have missed some of its entries, so a missing tag proves nothing

	committed raft.Index // its last entry known to be committed, see Replica.findCommittedForwards
}

// ask is reads that wait for a read index from the leader.
type ask struct {
	id       uint64
	to       raft.NodeID
	conn     uint64
	token    uint64
	deadline uint64
	reads    []op
}

func (f *forwards) init(id raft.NodeID, boot uint64) {
	f.boot, f.nextID = boot, 1
	binary.BigEndian.PutUint64(f.tag[:], uint64(id))
	binary.BigEndian.PutUint64(f.tag[8:], boot)
}

// find returns the sent forward with an id, or nil.
func (f *forwards) find(id uint64) *forward {
	i, ok := slices.BinarySearchFunc(f.sent, id, func(w *forward, id uint64) int { return cmp.Compare(w.id, id) })
	if !ok {
		return nil
	}
	return f.sent[i]
}

func (f *forwards) dropSettled() {
	f.sent = slices.DeleteFunc(f.sent, func(w *forward) bool { return w.settled == len(w.ops) })
}

// startForward sends the writes at the front of a lane to the leader, up to a read that it cannot carry.
func (r *Replica) startForward(c *Conn, want mode) bool {
	l := &c.lane
	if l.open() > 0 {
		return false // the next forward goes when this one has ended
	}
	if r.awaitsTags() {
		return false
	}
	if o := l.waiting.at(0); r.tooNew(o.req.Data) && r.older(want.leader, o.req.Data) {
		r.overload(c, ErrLevel) // an older leader could not even say why it refuses
		return true
	}
	f := &forward{id: r.fwd.nextID, to: want.leader, term: want.term, deadline: r.tick + uint64(r.cfg.RequestTicks)}
	f.tagged, f.sentAt = r.tagging(), r.tick
	r.fwd.nextID++
	l.mode = want
	carries := r.carriesReads(l)
	for bytes := 0; l.waiting.len() > 0 && len(f.ops) < r.cfg.MaxForwards; {
		next := l.waiting.at(0)
		bytes += len(next.req.Data)
		if next.req.Kind != Write || bytes > r.cfg.MaxForwardBytes && len(f.ops) > 0 {
			break
		}
		o := r.takeWaiting(l)
		o.seq = l.nextSeq()
		l.writes++
		r.writes++
		// One deadline for all: the earliest.
		f.deadline = min(f.deadline, o.deadline)
		f.ops = append(f.ops, o)
		if carries {
			r.carryReads(l, f)
		}
	}
	r.fwd.fresh = append(r.fwd.fresh, f)
	r.metrics.Forwarded.Add(uint64(len(f.ops)))
	return true
}

// ask lets a read wait for a read index of the leader.
func (r *Replica) ask(c *Conn, o op) {
	l := &c.lane
	o.seq = l.nextSeq()
	l.reads++
	r.reads++
	f := &r.fwd
	if f.open == nil || f.open.to != r.soft.Leader {
		f.open = &ask{id: f.nextID, to: r.soft.Leader, reads: r.readLists.get(), deadline: r.tick + uint64(r.cfg.RequestTicks)}
		f.nextID++
		f.asks = append(f.asks, f.open)
		r.metrics.ReadRounds.Add(1)
	}
	f.open.deadline = min(f.open.deadline, o.deadline)
	f.open.reads = append(f.open.reads, o)
	r.metrics.Reads.Add(1)
}

// sendPackets sends what this batch has for other replicas.
func (r *Replica) sendPackets() {
	f := &r.fwd
	for len(f.fresh) > 0 {
		// One packet for forwards to one leader in one term, up to a bound.
		first, n, bytes := f.fresh[0], 0, 0
		b := appendPacket(f.packet[:0], packetForward, f.boot)
		b = appendUvarint(b, uint64(first.term))
		f.token++
		for n < len(f.fresh) && f.fresh[n].to == first.to && f.fresh[n].term == first.term && bytes < r.cfg.MaxForwardBytes {
			w := f.fresh[n]
			w.token = f.token
			if len(w.reads) > 0 {
				b[1] = byte(packetMixedForward)
			}
			b = appendForward(b, w.id, len(w.ops))
			for i := range w.ops {
				b = r.appendForwarded(b, w, i)
				bytes += len(w.ops[i].req.Data)
			}
			n++
		}
		if cap(b) <= scratchPacketBytes {
			f.packet, b = b, slices.Clone(b)
		}
		batch := slices.Clone(f.fresh[:n])
		f.fresh = slices.Delete(f.fresh, 0, n)
		conn, err := r.d.SendPacket(first.to, f.token, b)
		for _, w := range batch {
			if err != nil {
				r.endForward(w, ErrNoLeader)
				continue
			}
			w.conn = conn
			f.sent = append(f.sent, w)
		}
	}
	if a := f.open; a != nil {
		f.open = nil
		f.token++
		a.token = f.token
		conn, err := r.d.SendPacket(a.to, a.token, r.askPacket(a.id))
		a.conn = conn
		if err != nil {
			r.askAgain(func(x *ask) bool { return x == a })
		}
	}
	r.serve.send(r.d)
}

// askPacket encodes a request for a read index. No read may join the request afterwards.
func (r *Replica) askPacket(id uint64) []byte {
	b := make([]byte, 0, packetHeader+2*binary.MaxVarintLen64)
	if r.tagging() { // binaries that know tags know this packet
		b = appendUvarint(appendPacket(b, packetVouchedAsk, r.fwd.boot), uint64(r.core.Vouch()))
	} else {
		b = appendPacket(b, packetReadAsk, r.fwd.boot)
	}
	return appendUvarint(b, id)
}

// endForward ends the unsettled writes of a forward as not applied.
func (r *Replica) endForward(f *forward, err error) {
	for i := f.settled; i < len(f.ops); i++ {
		r.refuseForwarded(f, i, err)
	}
}

// abandonForward ends the unsettled writes of a forward as unknown.
func (r *Replica) abandonForward(f *forward, err error) {
	for i := f.settled; i < len(f.ops); i++ {
		r.abandonForwarded(f, i, err)
	}
}

// takeForwards takes out the forwards for which match is true.
func (r *Replica) takeForwards(match func(*forward) bool) []*forward {
	var taken []*forward
	r.fwd.sent = slices.DeleteFunc(r.fwd.sent, func(f *forward) bool {
		if !match(f) {
			return false
		}
		taken = append(taken, f)
		return true
	})
	return taken
}

// askAgain puts the reads of matching asks back into their lanes. Reads have no
// effect, so each may be asked as often as its deadline lets it. Later reads of
// the same connections go along: an answer to those, fixed before the new
// question, would show less than what stands before it in the pipeline.
func (r *Replica) askAgain(match func(*ask) bool) {
	var reads []op
	r.fwd.asks = slices.DeleteFunc(r.fwd.asks, func(a *ask) bool {
		if !match(a) {
			return false
		}
		if r.fwd.open == a {
			r.fwd.open = nil
		}
		reads = append(reads, a.reads...)
		return true
	})
	if len(reads) == 0 {
		return
	}
	for _, a := range r.fwd.asks {
		a.reads = slices.DeleteFunc(a.reads, func(o op) bool {
			later := slices.ContainsFunc(reads, func(x op) bool { return x.conn == o.conn && x.seq < o.seq })
			if later {
				reads = append(reads, o)
			}
			return later
		})
	}
	slices.SortStableFunc(reads, func(a, b op) int { return cmp.Compare(a.seq, b.seq) }) // of a connection: its order
	for i := range reads {
		r.readDone(reads[i].conn, false, 0)
		r.pause(reads[i].conn, ErrLostLink)
	}
	r.requeue(reads, ErrLostLink)
}

// forgetAsks asks reads again after a change of leader or term: the old answer,
// should it come, is for an id that nobody knows any more.
func (r *Replica) forgetAsks() {
	r.askAgain(func(*ask) bool { return true })
}

func (r *Replica) onUnsent(ev Unsent) {
	for _, f := range r.takeForwards(func(f *forward) bool { return f.to == ev.To && f.token == ev.Token }) {
		r.endForward(f, ErrNoLeader)
	}
	r.askAgain(func(a *ask) bool { return a.to == ev.To && a.token == ev.Token })
}

func (r *Replica) onLost(ev Lost) {
	if ev.Gone {
		r.core.Unreachable(ev.Peer)
	}
	for _, f := range r.takeForwards(func(f *forward) bool { return !f.tagged && f.to == ev.Peer && f.conn == ev.Conn }) {
		r.abandonForward(f, ErrLostLink)
	}
	for _, f := range r.fwd.sent {
		f.lost = f.lost || f.to == ev.Peer && f.conn == ev.Conn
	}
	r.askAgain(func(a *ask) bool { return a.to == ev.Peer && a.conn == ev.Conn && a.token != 0 })
}

func (r *Replica) expireForwards() {
	r.findCommittedForwards()
	for _, f := range r.takeForwards(r.overdue) {
		r.abandonForward(f, ErrTimeout)
	}
	r.fwd.asks = slices.DeleteFunc(r.fwd.asks, func(a *ask) bool {
		if a.deadline > r.tick || a == r.fwd.open {
			return false
		}
		for i := range a.reads {
			o := &a.reads[i]
			r.readDone(o.conn, false, 0)
			r.answer(o.conn, o.req.Slot, NotApplied, ErrTimeout)
		}
		return true
	})
}

// onReplies takes the leader's answers to forwards.
func (r *Replica) onReplies(from raft.NodeID, d *packetReader) {
	var replies []Reply
	for d.more() {
		f, n := r.fwd.find(d.uvarint()), d.count(4)
		replies = slices.Grow(replies[:0], n)
		for range n {
			replies = append(replies, d.reply())
		}
		if d.err != nil || f == nil || f.to != from || len(f.ops) != n {
			continue
		}
		for _, p := range replies[f.settled:] {
			if f.tagged && p.Outcome == Unknown || f.lost && p.Outcome == NotApplied {
				break // the log will tell
			}
			r.answerForwarded(f, f.settled, p)
			f.settled++
		}
	}
	r.fwd.dropSettled()
}

func (r *Replica) answerForwarded(f *forward, position int, p Reply) {
	switch p.Outcome {
	case Applied:
		o := &f.ops[position]
		r.queueCarried(f, position, p.Index, p.Index < r.handed)
		p.Slot = o.req.Slot
		r.reply(o.conn, p)
		r.settled(o, p.Index)
	case NotApplied:
		var other *raft.NotLeaderError
		if errors.As(p.Err, &other) {
			p.Err = &raft.NotLeaderError{Leader: r.soft.Leader}
		}
		r.refuseForwarded(f, position, p.Err)
	default:
		r.abandonForwarded(f, position, p.Err)
	}
}

// onReadTell takes a read index: the reads are evaluated here, once that is applied.
func (r *Replica) onReadTell(from raft.NodeID, d *packetReader) {
	for d.more() {
		id, reason, index := d.uvarint(), d.byte(), raft.Index(d.uvarint())
		if d.err != nil {
			return
		}
		i := slices.IndexFunc(r.fwd.asks, func(a *ask) bool { return a.id == id && a.to == from })
		if i < 0 {
			continue
		}
		a := r.fwd.asks[i]
		if reason != 0 || r.snapshots.restoring() {
			r.askAgain(func(x *ask) bool { return x == a })
			continue
		}
		r.fwd.asks = slices.Delete(r.fwd.asks, i, i+1)
		group := r.nextRead
		r.nextRead++
		for k := range a.reads {
			o := &a.reads[k]
			l := &o.conn.lane
			if l.overtaken(o) {
				// A packet was late: a later read has been answered.
				r.readDone(o.conn, false, 0)
				r.answer(o.conn, o.req.Slot, NotApplied, ErrLostLink)
				continue
			}
			if r.space.Full && max(index, l.shown) > r.core.Last().Index {
				// The entry comes when somebody has freed disk space, which no client waits for.
				r.readDone(o.conn, false, 0)
				r.answer(o.conn, o.req.Slot, NotApplied, ErrFull)
				continue
			}
			l.readSeq = max(l.readSeq, o.seq)
			r.queueRead(o, max(index, l.shown), group)
		}
		r.job.release = append(r.job.release, group)
		r.readLists.put(a.reads)
	}
}
