package resp

import (
	"slices"
	"sync/atomic"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
)

// message is an encoded pub/sub message, invalidation or MONITOR line. Its receivers share it.
type message struct {
	b       []byte
	doubt   *doubt // of an invalidation that may prove needless
	holders atomic.Int32
}

const (
	pushOverhead    = 40 // bytes per message and receiver
	messageOverhead = 48 // bytes per message
)

// hold adds a receiver and returns how many more bytes are in use.
func (m *message) hold() int {
	if m.holders.Add(1) == 1 {
		return pushOverhead + messageOverhead + cap(m.b)
	}
	return pushOverhead
}

// releasePushes returns sent or dropped messages to the pool.
func (r *ring) releasePushes(pushes []push) {
	freed := len(pushes) * pushOverhead
	for _, p := range pushes {
		if p.holders.Add(-1) == 0 {
			freed += messageOverhead + cap(p.b)
		}
	}
	r.intake.pool.Share(-freed)
}

// releaseTaken releases the messages that the writer took. It needs mu.
func (r *ring) releaseTaken() {
	r.releasePushes(r.taken)
	r.intake.pool.Share(-r.copied)
	r.taken, r.takenBytes, r.copied = nil, 0, 0
	r.account.Set(memory.Messages, r.pushBytes)
}

// outbox holds the messages of one connection. The ring's mutex guards it.
type outbox struct {
	pushes    []push
	pushBytes int

	taken      []push // the writer is sending them
	takenBytes int
	copied     int // bytes of them in the writer's buffer, at most
}

// push is a message in an outbox.
type push struct {
	from  uint64     // it is sent after the replies before this slot
	index raft.Index // or, if not 0, after a write of the connection at or after this entry
	*message
}

// ready reports whether p may be sent now. It needs mu.
func (r *ring) ready(p push) bool { return p.from <= r.head || p.index != 0 && p.index <= r.written }

// push queues a message that is sent after the replies before a slot.
func (c *conn) push(from uint64, m *message) { c.enqueue(push{from: from, message: m}) }

// enqueue queues a message for the writer. Publishers do not wait for subscribers, so it may close slow ones.
func (c *conn) enqueue(p push) {
	r, m := c.ring, p.message
	r.mu.Lock()
	if r.released {
		r.mu.Unlock()
		return
	}
	r.pushes = append(r.pushes, p)
	r.pushBytes += len(m.b) + pushOverhead
	r.account.Set(memory.Messages, r.pushBytes+r.takenBytes)
	grew := r.intake.pool.Share(m.hold())
	flooded, ready := r.pushBytes > r.maxBytes, r.ready(r.pushes[0])
	r.mu.Unlock()
	if ready {
		notify(r.wake)
	}
	if flooded {
		c.closeSlow("redis.output_bytes")
		r.release()
	}
	if grew {
		c.srv.Shed()
	}
}

func (c *conn) closeSlow(limit string) {
	c.srv.stats.slow.Add(1)
	c.srv.cfg.Log.Warn("subscriber is not reading messages; connection closed", "remote", c.nc.RemoteAddr().String(), "limit", limit)
	c.kill()
}

// messages takes the messages that may be sent now; it needs mu. The writer takes them before
// replies, so that a message from before an unsubscription precedes its confirmation.
func (r *ring) messages() []push {
	n := 0
	for ; n < len(r.pushes) && r.ready(r.pushes[n]); n++ {
		size := len(r.pushes[n].b) + pushOverhead
		r.pushBytes -= size
		r.takenBytes += size
	}
	if n == 0 {
		return nil
	}
	if n < len(r.pushes)/2 { // copy the smaller part: a long pipeline takes its invalidations one by one
		r.taken = slices.Clone(r.pushes[:n])
		clear(r.pushes[:n])
		r.pushes = r.pushes[n:]
	} else {
		r.taken, r.pushes = r.pushes[:n], append([]push(nil), r.pushes[n:]...)
	}
	return r.taken
}

// sendMessages sends the messages that the writer took. It returns false if the client is gone.
func (c *conn) sendMessages(w *wire.Writer, pushes []push) bool {
	r := c.ring
	r.mu.Lock()
	if len(pushes) > 1 && !r.released {
		r.copied = min(r.takenBytes, writeChunk)
		r.intake.pool.Share(r.copied)
	}
	r.mu.Unlock()
	for _, p := range pushes {
		if r.needless(p) {
			continue
		}
		if len(p.b) > bulkDirect {
			if !c.send(w) || !c.sendBytes(p.b) {
				return false
			}
		} else if w.Raw(p.b); w.Len() >= writeChunk && !c.send(w) {
			return false
		}
	}
	ok := c.send(w)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.releaseTaken()
	return ok
}
