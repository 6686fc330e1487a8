package resp

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// buffers accounts for the memory of all connections together, and applies backpressure:
// above the limit, connections that hold much are not read.
type buffers struct {
	limit int64 // of input, of requests, and of spare; 0: none

	input    atomic.Int64 // incomplete requests and queued transactions
	requests atomic.Int64 // submitted and not answered yet
	replies  atomic.Int64 // answered and not sent yet
	spare    atomic.Int64 // empty buffers that connections keep for their next pipeline
	deep     atomic.Int64 // connections that have had more than leanSlots requests in flight

	mu    sync.Mutex
	freed chan struct{} // closed when waiting may be over; nil if nobody waits
	// Incomplete requests are freed only by reading more. So one connection at a time may exceed the limit.
	exempt      *conn
	exemptSince time.Time
}

const (
	// bufferUnit is the granularity of the accounting, in bytes. A connection that holds less
	// never touches the shared counters and never waits.
	bufferUnit = 32 << 10
	// openBytes is about what a request in flight takes here and in the node, apart from its data.
	openBytes = 768
	// leanSlots is the pipeline depth that a connection gets when memory is short.
	leanSlots = 16
	// exemptFor is how long a slow sender can keep other large requests waiting.
	exemptFor = time.Second
	// recheckEvery is below Config.PipelinePause, so that waiting does not look like the end of a pipeline.
	recheckEvery = 25 * time.Millisecond
)

// UnsentBytes returns about how many bytes of replies wait for clients to read them.
func (s *Server) UnsentBytes() int64 { return s.buffers.replies.Load() }

// shedReplies frees memory for large replies by closing the other connections that have stalled longest.
// The node refuses reads long before that, but it cannot refuse a write that was applied.
func (c *conn) shedReplies(replies []node.Reply) {
	size := 0
	for i := range replies {
		size += len(replies[i].Result)
	}
	if size >= writeChunk {
		c.srv.closeStalled(c)
	}
}

// Shed closes stalled connections until unsent replies and messages are within their limits. Call it when
// Config.ReplyBytes or Config.MustYield has become stricter.
func (s *Server) Shed() {
	s.closeStalled(nil)
	s.backlog.shed()
}

// CloseNewest closes all connections but the oldest keep, and returns how many it closed.
func (s *Server) CloseNewest(keep int) int {
	conns := s.connections()
	newest := conns[min(keep, len(conns)):]
	for _, c := range newest {
		c.kill()
	}
	return len(newest)
}

func (s *Server) closeStalled(except *conn) {
	for s.cfg.ReplyBytes != nil && s.UnsentBytes() > s.cfg.ReplyBytes() {
		victim := s.longestStalled(except)
		if victim == nil {
			return
		}
		s.stats.slow.Add(1)
		s.cfg.Log.Warn("unread replies exceed the memory budget; connection closed", "remote", victim.nc.RemoteAddr().String())
		victim.kill()
		victim.ring.release() // now, because its goroutines take a while to end
	}
}

// longestStalled returns the connection whose unsent replies have not shrunk for the longest time, or nil.
func (s *Server) longestStalled(except *conn) (found *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var oldest time.Time
	for c := range s.conns {
		c.ring.mu.Lock()
		if u := &c.ring.usage; c != except && u.replies > 0 && (found == nil || u.since.Before(oldest)) {
			found, oldest = c, u.since
		}
		c.ring.mu.Unlock()
	}
	return found
}

// charge sets one connection's part of a total to bytes.
func (b *buffers) charge(total *atomic.Int64, part *int, bytes int) {
	bytes -= bytes % bufferUnit
	if bytes == *part {
		return
	}
	change := int64(bytes - *part)
	*part = bytes
	if now := total.Add(change); now <= b.limit && now-change > b.limit {
		b.mu.Lock()
		b.wake()
		b.mu.Unlock()
	}
}

// wake needs mu.
func (b *buffers) wake() {
	if b.freed != nil {
		close(b.freed)
		b.freed = nil
	}
}

// blocked returns nil if c may read more, or else a channel to wait on. overdue is a connection
// that must be closed, because there is no memory for both its incomplete request and that of c.
func (b *buffers) blocked(c *conn) (freed <-chan struct{}, overdue *conn) {
	if b.limit == 0 || b.requests.Load() <= b.limit && b.input.Load() <= b.limit {
		return nil, nil
	}
	pending := c.ring.pendingBytes() // before mu: the ring calls charge under its own lock
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.requests.Load() > b.limit && c.input+pending >= bufferUnit:
	case c.input == 0 || b.input.Load() <= b.limit || c.exempt:
		return nil, nil
	case b.exempt == nil || time.Since(b.exemptSince) > exemptFor:
		if yield := c.srv.cfg.MustYield; b.exempt != nil && yield != nil && yield(b.input.Load()) {
			overdue = b.exempt
		}
		b.exempt, b.exemptSince, c.exempt = c, time.Now(), true
		return nil, overdue
	}
	if b.freed == nil {
		b.freed = make(chan struct{})
	}
	return b.freed, nil
}

// chargeInput records how much input the connection holds. A completed request ends its exemption.
func (c *conn) chargeInput(bytes int) {
	b, before := &c.srv.buffers, c.input
	b.charge(&b.input, &c.input, bytes)
	if !c.exempt || c.input >= before {
		return
	}
	c.exempt = false
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.exempt == c {
		b.exempt = nil
		b.wake()
	}
}

// awaitBuffers waits until the connection may read more. It returns false if the connection was closed.
func (c *conn) awaitBuffers() bool {
	held := c.rd.Buffered()
	if c.multi != nil {
		held += c.multi.bytes + len(c.multi.list)*queuedRoom
	}
	if c.input > held {
		c.req = command.Request{} // its arguments would pin the buffer of a large request
	}
	c.chargeInput(held)
	c.trimSpare()
	for {
		freed, overdue := c.srv.buffers.blocked(c)
		if overdue != nil {
			c.srv.cfg.Log.Warn("incomplete requests exceed the memory budget; connection closed", "remote", overdue.nc.RemoteAddr().String())
			overdue.kill()
		}
		if freed == nil || c.stopping.Load() {
			return true
		}
		select {
		case <-freed:
		case <-time.After(recheckEvery):
		case <-c.ctx.Done():
			return false
		}
	}
}

// trimSpare frees the buffers that a long pipeline has grown, if all connections together keep too many.
func (c *conn) trimSpare() {
	b := &c.srv.buffers
	if b.limit == 0 || c.rd.Buffered() > 0 {
		return
	}
	b.charge(&b.spare, &c.spare, c.rd.Spare()+2*cap(c.slots)*parkedBytes) // the ring has as many slots
	if c.spare == 0 || b.spare.Load() <= b.limit {
		return
	}
	b.charge(&b.spare, &c.spare, 0)
	c.rd.Shrink()
	c.slots, c.batch, c.req = nil, nil, command.Request{}
	c.ring.mu.Lock()
	defer c.ring.mu.Unlock()
	c.ring.usage.lean = true
}

// releaseBuffers takes a closed connection out of the accounting. Replies may still arrive.
func (c *conn) releaseBuffers() {
	c.chargeInput(0)
	c.srv.buffers.charge(&c.srv.buffers.spare, &c.spare, 0)
	c.srv.backlog.remove(c)
	c.ring.release()
}

// release drops the results that a closed connection holds, and those that arrive later.
func (r *ring) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.released = true
	for i := range r.slots {
		r.slots[i].reply.Result = nil
	}
	r.usage.report(0, 0)
	if r.usage.deep && r.usage.of != nil {
		r.usage.of.deep.Add(-1)
	}
	r.usage.of = nil
}

// ringUsage is a ring's part in the buffers. The ring's mutex guards it.
type ringUsage struct {
	of                *buffers  // nil: not accounted
	pending           int       // bytes of slots without a reply
	open              int       // slots without a reply
	sending           int       // bytes of the slots that the writer took last
	requests, replies int       // as charged
	since             time.Time // when replies last shrank, or rose from zero
	lean              bool      // the ring frees its slots after each pipeline
	deep              bool      // counted in buffers.deep
}

func (u *ringUsage) report(requests, replies int) {
	if b := u.of; b != nil {
		b.charge(&b.requests, &u.requests, requests)
		if u.open > leanSlots && !u.deep {
			u.deep = true
			b.deep.Add(1)
		}
		before := u.replies
		b.charge(&b.replies, &u.replies, replies)
		if u.replies > 0 && (before == 0 || u.replies < before) {
			u.since = time.Now()
		}
	}
}

// account needs mu.
func (r *ring) account() {
	u := &r.usage
	u.report(u.pending+u.open*openBytes, r.bytes-u.pending+u.sending+r.parked()*parkedBytes)
}

// window returns how many requests may wait for their replies. It needs mu.
func (r *ring) window() int {
	b := r.usage.of
	if b == nil || b.limit == 0 {
		return r.limit
	}
	if b.requests.Load() > b.limit {
		return min(r.limit, leanSlots)
	}
	// A connection keeps the queues that its pipelines have grown, here and in the node. So those with
	// long pipelines divide the limit even if they take turns.
	if deep := b.deep.Load(); deep*int64(r.limit)*openBytes > b.limit {
		return min(r.limit, max(int(b.limit/openBytes/deep), leanSlots))
	}
	return r.limit
}

func (r *ring) pendingBytes() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.usage.pending
}
