package resp

import (
	"sync"
	"sync/atomic"

	wire "github.com/raftkv/raftkv/resp"
)

// message is an encoded pub/sub message, invalidation or MONITOR line. Its receivers share it.
type message struct {
	b       []byte
	change  *keyChange // of an invalidation that NOLOOP may suppress
	holders atomic.Int32
}

// backlog accounts for the unsent messages of all connections. Publishers do not wait for
// subscribers, so above the limit the connections that are furthest behind are closed.
type backlog struct {
	limit int64        // 0: none
	bytes atomic.Int64 // counts a shared message once

	mustYield func(int64) bool // Config.MustYield

	mu    sync.Mutex // taken before a ring's
	conns map[*conn]struct{}
}

const (
	pushOverhead    = 32 // bytes per message and receiver
	messageOverhead = 48 // bytes per message
)

// hold adds a receiver and returns how many more bytes are in use.
func (m *message) hold() int {
	if m.holders.Add(1) == 1 {
		return pushOverhead + messageOverhead + cap(m.b)
	}
	return pushOverhead
}

func (b *backlog) release(pushes []push) {
	freed := len(pushes) * pushOverhead
	for _, p := range pushes {
		if p.holders.Add(-1) == 0 {
			freed += messageOverhead + cap(p.b)
		}
	}
	b.bytes.Add(-int64(freed))
}

func (b *backlog) exceeded() bool {
	n := b.bytes.Load()
	return b.limit > 0 && n > b.limit || b.mustYield != nil && b.mustYield(n)
}

// outbox holds the messages of one connection. The ring's mutex guards it.
type outbox struct {
	pushes    []push
	pushBytes int

	taken      []push // the writer is sending them
	takenBytes int
	copied     int // bytes of them in the writer's buffer, at most

	listed bool // in backlog.conns
	closed bool // it accepts no more messages
}

// push is a message in an outbox.
type push struct {
	from uint64 // it is sent after the replies before this slot
	*message
}

// push queues a message for the writer, and closes connections that have too many.
func (c *conn) push(from uint64, m *message) {
	r, all := c.ring, &c.srv.backlog
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return
	}
	r.pushes = append(r.pushes, push{from, m})
	r.pushBytes += len(m.b) + pushOverhead
	all.bytes.Add(int64(m.hold()))
	flooded, ready, listed := r.pushBytes > r.maxBytes, r.head >= r.pushes[0].from, r.listed
	r.listed = true
	r.mu.Unlock()
	if ready {
		notify(r.wake)
	}
	if !listed {
		all.add(c)
	}
	if flooded {
		all.remove(c)
		c.closeSlow("redis.output_bytes")
	}
	all.shed()
}

func (c *conn) closeSlow(limit string) {
	c.srv.stats.slow.Add(1)
	c.srv.cfg.Log.Warn("subscriber is not reading messages; connection closed", "remote", c.nc.RemoteAddr().String(), "limit", limit)
	c.kill()
}

func (b *backlog) add(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conns == nil {
		b.conns = make(map[*conn]struct{})
	}
	b.conns[c] = struct{}{}
}

// remove discards the messages of a connection that is being closed.
func (b *backlog) remove(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeLocked(c)
}

func (b *backlog) removeLocked(c *conn) {
	delete(b.conns, c)
	r := c.ring
	r.mu.Lock()
	defer r.mu.Unlock()
	b.releaseTaken(&r.outbox)
	b.release(r.pushes)
	r.outbox = outbox{closed: true}
}

func (b *backlog) releaseTaken(o *outbox) {
	b.release(o.taken)
	b.bytes.Add(-int64(o.copied))
	o.taken, o.takenBytes, o.copied = nil, 0, 0
}

// shed closes connections until the backlog is within its limit.
func (b *backlog) shed() {
	for b.exceeded() {
		c := b.removeSlowest()
		if c == nil {
			return
		}
		c.closeSlow("memory budget")
	}
}

func (b *backlog) removeSlowest() (slowest *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	most := 0
	for c := range b.conns {
		c.ring.mu.Lock()
		if n := c.ring.pushBytes + c.ring.takenBytes; n > most {
			slowest, most = c, n
		}
		c.ring.mu.Unlock()
	}
	if slowest == nil || !b.exceeded() {
		return nil
	}
	b.removeLocked(slowest)
	return slowest
}

// messages takes the messages that may be sent now; it needs mu. The writer takes them before
// replies, so that a message from before an unsubscription precedes its confirmation.
func (r *ring) messages() []push {
	n := 0
	for ; n < len(r.pushes) && r.pushes[n].from <= r.head; n++ {
		size := len(r.pushes[n].b) + pushOverhead
		r.pushBytes -= size
		r.takenBytes += size
	}
	if n == 0 {
		return nil
	}
	r.taken, r.pushes = r.pushes[:n], append([]push(nil), r.pushes[n:]...)
	return r.taken
}

// sendMessages sends the messages that the writer took. It returns false if the client is gone.
func (c *conn) sendMessages(w *wire.Writer, pushes []push) bool {
	r, all := c.ring, &c.srv.backlog
	r.mu.Lock()
	if len(pushes) > 1 {
		r.copied = min(r.takenBytes, writeChunk)
		all.bytes.Add(int64(r.copied))
	}
	r.mu.Unlock()
	for _, p := range pushes {
		if p.change != nil && r.sawChange(*p.change) {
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
	all.releaseTaken(&r.outbox)
	return ok
}
