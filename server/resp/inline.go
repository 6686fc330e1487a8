package resp

import (
	"bytes"

	"github.com/raftkv/raftkv/node"
)

// Waking the writer costs more than a small reply does. So the goroutine that completes the only open
// request of a connection sends the reply itself, as far as the socket takes it without blocking.

// inlineBytes bounds a reply that is sent inline. It is below bulkDirect, so formatting never waits for the socket.
const inlineBytes = 4 << 10

// DeliverInline implements node.InlineSink.
func (c *conn) DeliverInline(reply node.Reply) {
	c.srv.hub.noteReply(reply.Index)
	if !c.sendInline(&reply) {
		c.Deliver([]node.Reply{reply})
	}
}

// sendInline sends the reply of the only slot: that of the node, or if nil the local one. It does nothing if it returns false.
func (c *conn) sendInline(reply *node.Reply) bool {
	if c.try == nil || !c.writing.TryLock() {
		return false
	}
	defer c.writing.Unlock()
	var taken slot
	if len(c.unsent) > 0 || !c.ring.takeSole(reply, &taken) {
		return false
	}
	d := desks.Get().(*desk)
	d.out[0] = taken
	c.srv.measure(d.out[:1])
	c.format(d, &d.out[0])
	b := d.w.Bytes()
	n := c.try(b)
	c.countWrite(n)
	if n < len(b) {
		c.unsent = bytes.Clone(b[n:])
		notify(c.ring.wake)
	}
	d.out[0] = slot{}
	d.w.Reset(2 * writeChunk)
	d.results.Reset()
	desks.Put(d)
	return true
}

// takeSole is fill and take for the only slot, if the writer would do nothing but send a small reply.
func (r *ring) takeSole(reply *node.Reply, out *slot) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tail != r.head+1 || len(r.pushes) > 0 || r.ended || r.released || r.starving || r.refusal.err != nil || r.oversized() {
		return false
	}
	switch s := &r.slots[r.head&uint64(len(r.slots)-1)]; {
	case s.last || s.mute || s.audit != nil || s.tracked != nil && s.tracked.writes:
		return false
	case reply == nil:
		if s.local == nil || len(s.local) > inlineBytes {
			return false
		}
	case s.done || reply.Slot != r.head || reply.Outcome != node.Applied || len(reply.Result) > inlineBytes || s.cmd.Reply != nil || s.parts != nil:
		return false
	default:
		r.settle(r.head, reply, nil)
	}
	r.pop(out)
	r.charge()
	return true
}
