package node

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// Tagger encodes tags in log entries. A follower tags each write that it forwards, so that it can read the
// outcome from the log when the leader's reply never arrives (docs/decisions/0010-forwarded-writes.md).
//
// Machine.Apply must ignore a tag. Scripter.Run must return an Entry, itself untagged, for every tagged request.
type Tagger interface {
	// Level returns the first level at which entries may carry tags.
	Level() uint32
	// Append appends the prefix that tags the command after it.
	Append(dst, tag []byte) []byte
	// Split returns the tag of an entry, or nil, and its command, which is a suffix of data.
	Split(data []byte) (tag, cmd []byte)
}

// A tag is the origin's node ID and boot, big endian, then the forward's id and the position in it, as uvarints.
const (
	tagOriginBytes = 16
	tagMaxBytes    = tagOriginBytes + 2*binary.MaxVarintLen64
)

// tagging reports whether every present and future leader accepts tags.
func (r *Replica) tagging() bool {
	return r.cfg.Tags != nil && r.level.inForce >= r.cfg.Tags.Level()
}

// awaitsTags reports whether writes should wait because this node is about to apply the level of tags: the cluster
// is new, or the node is replaying its log. They wait once per boot, for an election timeout at most.
func (r *Replica) awaitsTags() bool {
	if r.cfg.Tags == nil || r.cfg.PeerLevel == nil || r.tagging() {
		return false
	}
	if f := &r.fwd; f.holdUntil == 0 {
		f.holdUntil = 1
		if r.nextLevel() >= r.cfg.Tags.Level() {
			f.holdUntil = r.tick + uint64(min(r.cfg.Raft.ElectionTicks, r.cfg.RequestTicks/2))
		}
	}
	return r.tick < r.fwd.holdUntil
}

// appendForwarded appends the command at a position of a forward to a packet. The tag is added here, where the
// command is copied anyway.
func (r *Replica) appendForwarded(b []byte, f *forward, position int) []byte {
	cmd, s := f.ops[position].req.Data, &r.fwd
	if !f.tagged {
		return appendCommand(b, cmd)
	}
	tag := appendUvarint(appendUvarint(s.tag[:tagOriginBytes], f.id), uint64(position))
	s.prefix = r.cfg.Tags.Append(s.prefix[:0], tag)
	b = appendUvarint(b, uint64(len(s.prefix)+len(cmd)))
	return append(append(b, s.prefix...), cmd...)
}

// untagged returns the command in a forwarded request or a command entry.
func (r *Replica) untagged(data []byte) []byte {
	if r.cfg.Tags != nil {
		_, data = r.cfg.Tags.Split(data)
	}
	return data
}

// scriptRequest returns the request for the Scripter. A forwarded script keeps its tag, and so gets an entry, if later
// writes follow it: otherwise the origin could find those in the log and have no result for the script.
func (r *Replica) scriptRequest(o *op) []byte {
	if o.served != nil && o.k == len(o.served.replies)-1 {
		return r.untagged(o.req.Data)
	}
	return o.req.Data
}

// taggedLike returns the effects of a script with the tag of its request.
func (r *Replica) taggedLike(request, effects []byte) []byte {
	n := len(request) - len(r.untagged(request))
	if n == 0 {
		return effects
	}
	return slices.Concat(request[:n], effects)
}

// claimTagged turns this node's forwarded writes among committed entries into tickets: the applier answers them,
// and a later reply of the leader is ignored.
func (r *Replica) claimTagged(entries []raft.Entry) {
	if len(r.fwd.sent) == 0 || r.cfg.Tags == nil {
		return
	}
	local := len(r.job.tickets)
	for i := range entries {
		e := &entries[i]
		f, position := r.forwardOf(e)
		switch {
		case f == nil || position < uint64(f.settled):
		case position > uint64(f.settled):
			f.gap = true
		default:
			r.job.tickets = append(r.job.tickets, Ticket{id: e.EntryID, op: f.ops[position]})
			r.queueCarried(f, f.settled, e.Index, false)
			f.settled++
		}
	}
	if local > 0 {
		slices.SortFunc(r.job.tickets, func(a, b Ticket) int { return cmp.Compare(a.id.Index, b.id.Index) })
	}
}

// forwardOf returns this node's open forward that an entry belongs to, or nil, and the position in it.
func (r *Replica) forwardOf(e *raft.Entry) (f *forward, position uint64) {
	tag, _ := r.cfg.Tags.Split(e.Data)
	if e.Type != raft.EntryCommand || len(tag) < tagOriginBytes || [tagOriginBytes]byte(tag) != [tagOriginBytes]byte(r.fwd.tag[:]) {
		return nil, 0
	}
	d := packetReader{b: tag[tagOriginBytes:]}
	return r.fwd.find(d.uvarint()), d.uvarint()
}

// closeForwards ends the tagged forwards that can have no entry after the last one handed to the applier. Their
// remaining writes are not in the log, and are retried.
func (r *Replica) closeForwards() {
	r.fwd.dropSettled()
	for _, f := range r.takeForwards(func(f *forward) bool {
		return f.tagged && (f.term < r.handedTerm || f.end != 0 && f.end <= r.handed)
	}) {
		if f.gap {
			r.abandonForward(f, ErrLostLead)
		} else {
			r.endForward(f, ErrLostLink)
		}
	}
}

// skipForwards marks the forwards whose entries may be hidden in an installed snapshot.
func (r *Replica) skipForwards(snapshot raft.EntryID) {
	for _, f := range r.fwd.sent {
		f.gap = f.gap || f.term <= snapshot.Term
	}
	r.closeForwards()
}

// probeForwards asks the leader about overdue forwards: a packet can be lost without an election. It is called
// every lookTicks.
func (r *Replica) probeForwards() {
	for _, f := range r.fwd.sent {
		if f.tagged && f.end == 0 && r.tick-f.sentAt >= lookTicks {
			p := r.serve.packet(f.to, packetProbe, r.fwd.boot)
			p.b = appendUvarint(appendUvarint(p.b, f.id), uint64(f.term))
		}
	}
}

// onProbe tells the origin of a forward that it has no entry after the present end of the log. Only the leader of the
// forward's term can promise that, and only once it has finished the forward or made sure that it never starts.
func (r *Replica) onProbe(from raft.NodeID, boot uint64, d *packetReader) {
	for d.more() {
		id, term := d.uvarint(), raft.Term(d.uvarint())
		if d.err != nil || !r.leadsTerm(term) || r.serve.active[forwardID{from, boot, id}] {
			continue
		}
		r.serve.fresh(from, boot, id) // a late arrival is dropped from now on
		p := r.serve.packet(from, packetProbeReply, boot)
		p.b = appendUvarint(appendUvarint(p.b, id), uint64(r.core.Last().Index))
	}
}

func (r *Replica) onProbeReply(from raft.NodeID, d *packetReader) {
	for d.more() {
		f, end := r.fwd.find(d.uvarint()), raft.Index(d.uvarint())
		if d.err == nil && f != nil && f.to == from {
			f.end = end
		}
	}
	r.closeForwards()
}

// leadsTerm asks the core, because r.soft lags until the next Flush.
func (r *Replica) leadsTerm(term raft.Term) bool {
	return r.core.Role() == raft.Leader && r.core.Term() == term
}
