package resp

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/statemachine"
)

// A blocking command pops in the state machine, whether or not its client is still there.
// This file puts back the elements that no client will receive.

// requeuePause is the time between attempts to cancel a wait or to put an element back.
const requeuePause = 250 * time.Millisecond

// blockedCommand is a blocking command as the state machine runs it, or a pipeline that starts with one.
type blockedCommand struct {
	inner    statemachine.Command
	pipeline []pipelined
}

// entry returns the OpWait or OpPipeline with the id of a waiter.
func (b blockedCommand) entry(id string) []byte {
	c := statemachine.Command{Op: statemachine.OpWait, Args: make([][]byte, 2, 2+len(b.pipeline))}
	if c.Args[0] = []byte(id); b.pipeline == nil {
		c.Args[1] = statemachine.AppendCommand(nil, b.inner)
	} else {
		c.Op, c.Args[1] = statemachine.OpPipeline, make([]byte, len(b.pipeline))
	}
	for i := range b.pipeline {
		if c.Args = append(c.Args, b.pipeline[i].encoded); b.pipeline[i].waits {
			c.Args[1][i] = 1
		}
	}
	return statemachine.AppendCommand(make([]byte, 0, statemachine.EncodedSize(c)), c)
}

// popped is the result of a blocking command whose reply the writer may not have sent yet.
type popped struct {
	inner  statemachine.Command
	slot   uint64
	result []byte
}

// notePopped keeps a result, which gets the next reply slot, until the writer has sent it.
func (c *conn) notePopped(inner statemachine.Command, result []byte) {
	c.poppedMu.Lock()
	defer c.poppedMu.Unlock()
	c.popped = append(c.popped, popped{inner, c.next + uint64(len(c.slots)), result})
}

// dropSent frees the results that the client has received. Reader and writer call it.
func (c *conn) dropSent() {
	c.poppedMu.Lock()
	defer c.poppedMu.Unlock()
	sent := c.sent.Load()
	c.popped = slices.DeleteFunc(c.popped, func(p popped) bool { return p.slot < sent })
}

// release closes the connection's submitter and puts back what the client did not receive.
// Reader and writer have ended.
func (c *conn) release() {
	if c.dropSent(); c.abandoned == nil && len(c.popped) == 0 {
		c.sub.Close()
		return
	}
	// Owns the connection. Ends once the log has its entries, or cannot take them during a shutdown. Waits.Settle waits for it.
	c.srv.cfg.Waits.requeues.Go(func() {
		// The node may still retry an unanswered OpWait. If that followed its OpUnwait, it would pop for nobody.
		if c.ring.awaitsWrite() {
			<-c.ring.awaited
		}
		c.sub.Close()
		if c.abandoned != nil {
			c.abandoned()
		}
		for _, p := range slices.Backward(c.popped) {
			res, _, _ := decoded(p.result)
			c.srv.requeue(p.inner, res)
		}
	})
}

// awaitsWrite reports whether the node has yet to answer a write that was sent with conn.ask.
func (r *ring) awaitsWrite() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusal.awaits
}

// cancelWait ends a wait that has no client any more, and puts back what it popped. Its OpWait must have been answered.
func (s *Server) cancelWait(x *waiter, b blockedCommand) {
	defer s.cfg.Waits.forget(x)
	result, known := x.ended()
	for !known {
		rep, pause := submitAlone(s.backend, x.unwait()), requeuePause
		if rep.Outcome == node.Applied {
			pause = unknownWait // for this node to apply the entry too
		}
		select {
		case <-x.known:
		case <-time.After(pause):
		}
		if result, known = x.ended(); !known && !s.mayRetry(rep) {
			return
		}
	}
	res, _, _ := decoded(result)
	if b.pipeline == nil {
		s.requeue(b.inner, res)
		return
	}
	for i, res := range slices.Backward(res.Array) {
		if p := &b.pipeline[i]; p.waits {
			s.requeue(p.inner, res)
		}
	}
}

// requeue puts back the elements in the result of a blocking command.
func (s *Server) requeue(inner statemachine.Command, res statemachine.Result) {
	back, ok := undo(inner, res)
	if !ok {
		return
	}
	if s.memory().Limit() > 0 { // which implies the level that the flag needs
		back.Flags |= statemachine.FlagRequeue
	}
	command := statemachine.AppendCommand(nil, back)
	rep := submitAlone(s.backend, command)
	for rep.Outcome == node.NotApplied && s.mayRetry(rep) {
		time.Sleep(requeuePause)
		rep = submitAlone(s.backend, command)
	}
	if res, _, _ := decoded(rep.Result); res.Kind == statemachine.ResultError {
		rep.Err = errors.New(string(res.Bytes))
	}
	if rep.Err != nil {
		s.cfg.Log.Warn("an element popped for a disconnected client may be lost: putting it back failed", "error", rep.Err)
	}
}

// mayRetry reports whether to send a command of the server's own again. A shutdown waits out overload, but not quorum loss.
func (s *Server) mayRetry(rep node.Reply) bool {
	overloaded := rep.Outcome == node.NotApplied && !node.Repeated(rep.Err)
	return overloaded || !s.isStopped() && !errors.Is(rep.Err, node.ErrLevel)
}

// Settle waits until every element that was popped for a closed connection is put back, or ctx ends.
// Call it after Server.Shutdown, while the node still runs.
func (w *Waits) Settle(ctx context.Context) error {
	done := make(chan struct{})
	// Ends with the last requeue, at the latest when the node stops.
	go func() { w.requeues.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
