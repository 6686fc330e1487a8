package resp

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// intake applies backpressure: connections that send much are not read while memory is short.
type intake struct {
	pool  *memory.Pool
	limit int64        // Config.RequestBytes: of input, of requests, and of spare buffers
	deep  atomic.Int64 // connections that have had more than leanSlots requests in flight

	answered chan struct{} // wakes one waiting connection, which wakes the next
	// Incomplete requests are freed only by reading more, and some clients read no reply until they have sent
	// everything. So the connection that holds the turn may always go on.
	turn chan struct{}
}

const (
	// openBytes is about what a request in flight takes here and in the node, apart from its data.
	openBytes = 768
	// leanSlots is the pipeline depth that a connection gets when memory is short.
	leanSlots = 16
	// turnLasts is how long a slow sender can keep other large requests waiting.
	turnLasts = time.Second
	// recheckEvery is below Config.PipelinePause, so that waiting does not look like the end of a pipeline.
	recheckEvery = 25 * time.Millisecond
)

// UnsentBytes returns about how many bytes of replies wait for clients to read them.
func (s *Server) UnsentBytes() int64 { return s.cfg.Pool.Used(memory.Replies) }

// Shed closes the slowest connections until the memory of clients is within its limits. Call it when
// Config.ReplyBytes or Config.MustYield has become stricter.
func (s *Server) Shed() {
	c, p := &s.cfg, s.cfg.Pool
	yield := func(k memory.Kind) bool { return c.MustYield != nil && p.Used(k) > 0 && c.MustYield(p.Used(k)) }
	p.Shed()
	p.Evict(turnLasts, func() bool { return yield(memory.Input) }, memory.Input)
	p.Evict(0, func() bool { return c.ReplyBytes != nil && s.UnsentBytes() > c.ReplyBytes() }, memory.Replies)
	p.Evict(0, func() bool {
		return c.MessageBytes > 0 && p.Used(memory.Messages) > int64(c.MessageBytes) || yield(memory.Messages)
	}, memory.Messages)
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

// evict closes the connection for the memory that it holds.
func (c *conn) evict(reason memory.Kind) {
	switch remote := c.nc.RemoteAddr().String(); reason {
	case memory.Messages:
		c.closeSlow("memory budget")
	case memory.Replies:
		c.srv.stats.slow.Add(1)
		c.srv.cfg.Log.Warn("unread replies exceed the memory budget; connection closed", "remote", remote)
	case memory.Kept:
		c.srv.cfg.Log.Warn("subscriptions and watched keys exceed the memory budget; connection closed", "remote", remote)
	default:
		c.srv.cfg.Log.Warn("incomplete requests exceed the memory budget; connection closed", "remote", remote)
	}
	c.kill()
	c.ring.release() // now, because its goroutines take a while to end
}

// awaitBuffers waits until the connection may read more. It returns false if the connection was closed.
func (c *conn) awaitBuffers() bool {
	in, account, held := &c.srv.intake, c.ring.account, c.rd.Buffered()
	if c.multi != nil {
		held += c.multi.bytes + len(c.multi.list)*queuedRoom + c.multi.args*argumentBytes
	}
	// The start of the next request keeps the buffer of a large one, which is at most half empty otherwise.
	if account.Set(memory.Input, max(held, c.rd.Pinned()/2)) > 0 {
		c.srv.Shed()
	}
	if held/memory.Unit < c.inputUnits {
		c.req = command.Request{} // its arguments would pin the buffer of a large request
		c.endTurn()
	}
	c.inputUnits = held / memory.Unit
	c.trimSpare()
	for waited := false; ; waited = true {
		account.Progress(memory.Input) // it has sent something, or waits through no fault of its own
		var turn, answered chan struct{}
		switch {
		case c.stopping.Load():
			return true
		case in.pool.Used(memory.Requests) > in.limit && held+c.ring.pendingBytes() >= memory.Unit:
			answered = in.answered
		case held >= memory.Unit && c.yieldTurn == nil && (in.pool.Used(memory.Input) > in.limit || in.pool.Free() <= 0):
			turn = in.turn
		default:
			if waited {
				notify(in.answered)
			}
			return true
		}
		select {
		case turn <- struct{}{}:
			c.yieldTurn = sync.OnceFunc(func() { <-in.turn })
			time.AfterFunc(turnLasts, c.yieldTurn) // it may still finish its request
		case <-answered:
		case <-time.After(recheckEvery):
		case <-c.ctx.Done():
			return false
		}
	}
}

func (c *conn) endTurn() {
	if c.yieldTurn != nil {
		c.yieldTurn()
		c.yieldTurn = nil
	}
}

// trimSpare frees the buffers that a long pipeline has grown, if all connections together keep too many.
func (c *conn) trimSpare() {
	in, account := &c.srv.intake, c.ring.account
	if c.rd.Buffered() > 0 {
		return
	}
	account.Set(memory.Spare, c.rd.Spare()+2*cap(c.slots)*parkedBytes) // the ring has as many slots
	if account.Held(memory.Spare) == 0 || in.pool.Used(memory.Spare) <= in.limit {
		return
	}
	account.Set(memory.Spare, 0)
	c.rd.Shrink()
	c.slots, c.batch, c.req = nil, nil, command.Request{}
	c.ring.mu.Lock()
	defer c.ring.mu.Unlock()
	c.ring.usage.lean = true
}

// release closes the account, and drops the results and messages that the ring holds or gets later.
func (r *ring) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.usage.deep && !r.released {
		r.intake.deep.Add(-1)
	}
	r.released = true
	for i := range r.slots {
		r.slots[i].reply.Result = nil
	}
	r.releaseTaken()
	r.releasePushes(r.pushes)
	r.outbox = outbox{}
	r.account.Close()
}

// ringUsage is what a ring holds. The ring's mutex guards it.
type ringUsage struct {
	pending int  // bytes of slots without a reply
	open    int  // slots without a reply
	sending int  // bytes of the slots that the writer took last
	lean    bool // the ring frees its slots after each pipeline
	deep    bool // counted in intake.deep
}

// charge brings the account up to date. It needs mu.
func (r *ring) charge() {
	u := &r.usage
	if u.open > leanSlots && !u.deep && !r.released {
		u.deep = true
		r.intake.deep.Add(1)
	}
	if r.account.Set(memory.Requests, u.pending+u.open*openBytes) < 0 {
		notify(r.intake.answered)
	}
	r.account.Set(memory.Replies, r.bytes-u.pending+u.sending+r.parked()*parkedBytes)
}

// window returns how many requests may wait for their replies. It needs mu.
func (r *ring) window() int {
	in := r.intake
	if in.pool.Used(memory.Requests) > in.limit {
		return min(r.limit, leanSlots)
	}
	// A connection keeps the queues that its pipelines have grown, here and in the node. So those with
	// long pipelines divide the limit even if they take turns.
	if deep := in.deep.Load(); deep*int64(r.limit)*openBytes > in.limit {
		return min(r.limit, max(int(in.limit/openBytes/deep), leanSlots))
	}
	return r.limit
}

func (r *ring) pendingBytes() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.usage.pending
}
