package resp

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

const (
	writeChunk = command.ChunkBytes // of replies gathered before they are sent
	bulkDirect = 16 << 10           // a longer value is sent from where it is
)

// desk is the room in which a writer works. One that waits has none: most
// connections do so most of the time, and it is more than all the rest that they take.
type desk struct {
	w   wire.Writer // nothing is in it while nobody has the desk
	out [64]slot

	results statemachine.ResultDecoder
}

var desks = sync.Pool{New: func() any { return new(desk) }}

// write sends replies in the order of their slots until the reader has ended and
// all are sent, or the client takes none. It flushes once a wake-up. A few goroutines that
// write for all connections, without blocking, cost as much CPU.
func (c *conn) write() {
	defer context.AfterFunc(c.ctx, func() { notify(c.ring.wake) })() // cheaper than a select per reply
	for {
		d := desks.Get().(*desk)
		c.writing.Lock()
		more, ok := c.writeReady(d)
		c.writing.Unlock()
		if !more {
			*d = desk{} // what stopped us may have left something
		}
		d.results.Reset()
		desks.Put(d)
		if !ok {
			c.kill()
		}
		if !more {
			return
		}
		if <-c.ring.wake; c.ctx.Err() != nil {
			return
		}
	}
}

// writeReady sends what may be sent now. more: there will be something again. Not
// ok: the client takes nothing.
func (c *conn) writeReady(d *desk) (more, ok bool) {
	w, out := &d.w, &d.out
	w.Raw(c.unsent)
	c.unsent = nil
	for {
		n, pushes, more := c.ring.take(out[:])
		if len(pushes) > 0 && !c.sendMessages(w, pushes) {
			return false, false
		}
		if n > 0 {
			c.srv.measure(out[:n])
			c.ring.account.Progress(memory.Replies) // muted replies never reach the socket
		}
		for i := range out[:n] {
			s := &out[i]
			if !c.format(d, s) || w.Len() >= writeChunk && !c.send(w) {
				return false, false
			}
			last := s.last
			*s = slot{}
			if last {
				c.send(w)
				return false, true // the reader has ended, too
			}
		}
		if n == 0 && len(pushes) == 0 {
			ok := c.send(w)
			c.dropSent()
			c.leave()
			return more && ok, ok
		}
	}
}

// format appends the reply of a slot to the desk's buffer, or sends a large one. It returns false if the client is gone.
func (c *conn) format(d *desk, s *slot) bool {
	w := &d.w
	w.Proto = int(s.proto)
	if s.slow != nil {
		c.srv.slowlog.end(s.slow)
	}
	from := w.Len()
	ok := c.writeReply(w, s, &d.results)
	if s.ran != nil && w.Len() > from {
		c.srv.errors.observe(s.ran, w.Bytes()[from:])
	}
	return ok
}

// measure counts how long the requests took whose replies are about to be sent.
func (s *Server) measure(slots []slot) {
	now := time.Since(s.clock)
	for i, n := 0, 0; i < len(slots); i += n {
		q := &slots[i]
		// Pipelined calls of one command share their updates of the counters.
		for n = 1; i+n < len(slots) && q.ran != nil; n++ {
			if p := &slots[i+n]; p.ran != q.ran || p.at != q.at || p.read != q.read {
				break
			}
		}
		if q.ran != nil {
			q.ran.stats.observe(now-time.Duration(q.at), uint64(n))
		}
		switch {
		case q.local != nil: // the node was not asked
		case q.read:
			s.times.Read.Observe(now-time.Duration(q.at), uint64(n))
		default:
			s.times.Write.Observe(now-time.Duration(q.at), uint64(n))
		}
	}
}

// writeReply writes the reply of a slot. It returns false if the client is gone.
func (c *conn) writeReply(w *wire.Writer, s *slot, results *statemachine.ResultDecoder) bool {
	if !c.hungUp && c.hangsUp(s) {
		c.hungUp = true
		c.stop()
	}
	if c.hungUp {
		return true
	}
	c.formatted.Add(1)
	if s.mute {
		return true
	}
	if s.local != nil {
		w.Raw(s.local)
		return true
	}
	if s.reply.Outcome != node.Applied {
		if isInfo(s.cmd) {
			s.cmd.Reply(c.srv.env, w, statemachine.Result{Kind: statemachine.ResultNil}, s.aux)
			return true
		}
		if s.late {
			w.Error(overtakenText(s.reply.Err))
			return true
		}
		w.Error(outcomeText(s.reply.Outcome, s.reply.Err, s.read))
		return true
	}
	if b := s.reply.Result; isLarge(b, s.parts) {
		return c.writeLarge(w, s, b)
	}
	res, err := results.Decode(s.reply.Result)
	switch {
	case err != nil:
		w.Error("ERR invalid reply from the node: " + err.Error())
	case res.Kind == statemachine.ResultBytes && len(res.Bytes) > bulkDirect && s.cmd.Reply == nil:
		c.srv.env.CountLookups(s.cmd, res, s.aux)
		w.BulkHead(len(res.Bytes))
		if !c.send(w) || !c.sendBytes(res.Bytes) {
			return false
		}
		w.BulkEnd()
	case res.Kind == statemachine.ResultBytes && len(res.Bytes) > bulkDirect && s.cmd.Group == "scripting" && res.Bytes[0] == '$':
		return c.send(w) && c.sendBytes(res.Bytes) // a script's string is the same in both protocols
	case s.parts != nil && res.Kind != statemachine.ResultError:
		replyTransaction(c.srv.env, w, res, s.parts)
	default:
		s.cmd.WriteReply(c.srv.env, w, res, s.aux)
	}
	return true
}

func (c *conn) send(w *wire.Writer) bool {
	if w.Len() == 0 {
		c.sent.Store(c.formatted.Load()) // muted replies
	}
	ok := w.Len() == 0 || c.sendBytes(w.Bytes())
	w.Reset(2 * writeChunk)
	return ok
}

// countWrite records a write of n bytes to the socket.
func (c *conn) countWrite(n int) {
	c.srv.stats.writes.Add(1)
	c.srv.stats.output.Add(uint64(n))
	if n > 0 {
		c.sent.Store(c.formatted.Load())
		c.ring.account.Progress(memory.Replies, memory.Messages)
	}
}

// A blocked writer looks for progress, so that a slow reader does not count as stalled. It backs off while there is none.
const leastProbe, mostProbe = 10 * time.Millisecond, time.Second

// sendBytes writes b. It gives up when the client takes no byte for WriteTimeout.
//
// A subscriber has no timeout. While it works through a full receive buffer, TCP may show no progress for
// minutes; and the pool bounds its memory.
func (c *conn) sendBytes(b []byte) bool {
	if b = b[c.trySend(b):]; len(b) == 0 {
		return true // the usual case needs no deadline
	}
	for moved := time.Now(); len(b) > 0; {
		patience := time.Duration(c.srv.patient.Load())
		var deadline time.Time
		if !c.shared.subscriber() && !c.shared.monitor.Load() {
			deadline = moved.Add(patience)
		}
		probe := time.Now().Add(min(max(time.Since(moved), leastProbe), mostProbe))
		probing := c.try != nil && (deadline.IsZero() || probe.Before(deadline)) // a timeout would end a TLS session
		if probing {
			deadline = probe
		}
		c.nc.SetWriteDeadline(deadline)
		n, err := c.nc.Write(b[:min(len(b), writeChunk)])
		c.countWrite(n)
		timedOut := errors.Is(err, os.ErrDeadlineExceeded)
		if timedOut && n == 0 {
			n = c.trySend(b) // Linux wakes a writer only when a large part of the send buffer is free
		}
		b = b[n:]
		if n > 0 {
			moved = time.Now()
		}
		if err == nil || timedOut && (n > 0 || probing) {
			continue
		}
		if timedOut {
			c.srv.stats.slow.Add(1)
			c.srv.cfg.Log.Warn("client is not reading replies; connection closed", "remote", c.nc.RemoteAddr().String(), "after", patience)
		}
		return false
	}
	return true
}

// trySend writes as much of b as the socket takes without blocking, and returns that count.
func (c *conn) trySend(b []byte) int {
	if c.try == nil {
		return 0
	}
	n := c.try(b)
	c.countWrite(n)
	return n
}
