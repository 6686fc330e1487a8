package resp

import (
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/statemachine"
)

// waiting is what others may know of a connection whose client waits.
type waiting struct {
	now     atomic.Bool
	unblock atomic.Int32 // what CLIENT UNBLOCK wants: its client waits no more
}

const (
	unblockTimeout = 1 // as if its time was over
	unblockError   = 2
)

// watchBytes is how much a client that waits may send ahead while it is watched.
const watchBytes = 64 << 10

// unknownWait is how long an answer may take that could be lost, before the client is told so.
const unknownWait = 5 * time.Second

// waitPause is the time between attempts to wait anew while the node is overloaded.
const waitPause = 50 * time.Millisecond

// wait runs a blocking command. Its parser builds the non-blocking form, and sets Request.Blocks.
func wait(c *conn, args [][]byte) bool {
	r := c.prepare(c.newest, args)
	if r == nil {
		return true
	}
	if !r.Blocks || c.srv.cfg.Waits == nil {
		c.request(r)
		return true
	}
	if size := 2*statemachine.EncodedSize(r.Cmd) + len(args)*blockedArgumentBytes; size > freeBlockedBytes {
		if !c.keep(size) {
			c.w.Error(errKeptMemory)
			c.answer()
			return true
		}
		defer c.keep(0)
	}
	cmd, aux := r.Spec, r.Aux
	inner := r.Cmd
	inner.Args = nil
	for _, a := range r.Cmd.Args {
		inner.Args = append(inner.Args, append([]byte{}, a...)) // the client may send more
	}
	c.slow = nil // Redis doesn't log how long they waited
	limit := r.Timeout
	if answered, ok := c.runAhead(); answered || !ok {
		return ok
	}
	c.waiting.now.Store(true)
	result, text, end := c.waitFor(blockedCommand{inner: inner}, limit)
	c.waiting.now.Store(false)
	res := statemachine.Result{Kind: statemachine.ResultNil}
	if len(result) > writeChunk {
		c.wrote = c.wrote || !inner.Op.ReadOnly()
		if cmd.Group != "stream" {
			c.notePopped(inner, result)
		}
		c.answerPaged(cmd, slot{aux: aux, proto: int8(c.w.Proto)}, result)
		return true
	} else if result != nil {
		res, text, _ = decoded(result)
	}
	switch {
	case end == waitGone:
		return false
	case end == waitHangUp:
		c.turnAway(c.newest, text)
		return true
	case text != "":
		c.w.Error(text)
	case res.Kind == statemachine.ResultNil:
		c.w.NullArray()
	default:
		c.wrote = c.wrote || !inner.Op.ReadOnly()
		c.dropSent()
		c.notePopped(inner, result)
		cmd.WriteReply(c.srv.env, &c.w, &res, aux)
	}
	c.answer()
	return true
}

// waitEnd says how a blocking command ended.
type waitEnd int

const (
	waitReply  waitEnd = iota // with a result or an error
	waitHangUp                // with nothing popped: the client should block again elsewhere, see turnAway
	waitGone                  // the client has disconnected
)

// waitFor waits for the result of a command, forever if limit is 0. text is the error reply if there is none.
func (c *conn) waitFor(b blockedCommand, limit time.Duration) (result []byte, text string, end waitEnd) {
	var until time.Time
	if limit > 0 {
		until = time.Now().Add(limit)
		c.srv.stats.timedWaits.Add(1)
		defer c.srv.stats.timedWaits.Add(-1)
	}
	if text, ok := c.pinStreamIDs(b); !ok {
		return nil, "", waitGone
	} else if text != "" {
		return nil, text, waitReply
	}
	for first := true; ; first = false {
		result, failure, ok := c.waitOnce(b, until)
		switch {
		case !ok:
			return nil, "", waitGone
		case result != nil:
			return result, "", waitReply
		case failure == nil:
		case first || failure.Outcome == node.Unknown:
			return nil, outcomeText(failure.Outcome, failure.Err, false), waitReply
		case refuses(failure):
			return nil, outcomeText(failure.Outcome, failure.Err, false), waitHangUp // a connection takes no requests after a refusal
		case !c.watch(nil, time.Now().Add(waitPause), true):
			return nil, "", waitGone
		}
		if text, stop := c.disturbed(); stop || limit > 0 && !time.Now().Before(until) {
			return nil, text, waitReply
		}
		if c.closing() {
			return nil, outcomeText(node.NotApplied, node.ErrShutdown, false), waitHangUp
		}
		// A new term ended the wait: begin another.
	}
}

// waitOnce runs one OpWait or OpPipeline to its end. result is nil if it popped nothing for the client. failure is the
// reply to the OpWait if that was refused or its outcome stays unknown. ok is false if the client is gone.
func (c *conn) waitOnce(b blockedCommand, until time.Time) (result []byte, failure *node.Reply, ok bool) {
	waits := c.srv.cfg.Waits
	x := waits.add(func() { c.nc.SetReadDeadline(time.Unix(1, 0)) })
	c.bounded = true // so that read undoes it
	cancel := func() { c.srv.cancelWait(x, b) }
	defer func() {
		if !ok {
			c.abandoned = cancel
		}
	}()
	rep, ok := c.ask(node.Write, b.entry(x.id))
	switch {
	case !ok:
		return nil, nil, false
	case rep.Outcome == node.NotApplied:
		waits.forget(x)
		return nil, &rep, true
	case rep.Outcome == node.Unknown:
		failure = &rep // unless the OpUnwait below settles it
	case len(rep.Result) == 0 || statemachine.ResultKind(rep.Result[0]) != statemachine.ResultOK:
		waits.forget(x)
		c.growLookahead()
		return rep.Result, nil, true
	default:
		c.lookahead = 0
		waits.hold(x, rep.Index)
		if !c.watch(x.known, until, true) {
			return nil, nil, false
		}
	}
	if _, known := x.ended(); !known {
		// An element popped before this entry belongs to the client, so wait until this node has applied it.
		unwait, ok := c.ask(node.Write, x.unwait())
		if !ok || unwait.Outcome == node.Applied && !c.watch(x.known, time.Now().Add(unknownWait), false) {
			return nil, nil, false
		}
	}
	if result, known := x.ended(); known {
		waits.forget(x)
		if result == nil && b.pipeline != nil {
			return nil, failure, true // a snapshot may hide its entry, and its writes must not run twice
		}
		return result, nil, true
	}
	waits.detach(x)
	// Owns x. Ends once the wait is cancelled, or cannot be during a shutdown. Waits.Settle waits for it.
	waits.requeues.Go(cancel)
	return nil, failure, true
}

// pinStreamIDs replaces each $ of an XREAD with the ID of the stream's newest entry. Otherwise a wait that
// begins again after a failover would skip the entries added in between. The results are those of conn.await.
func (c *conn) pinStreamIDs(b blockedCommand) (text string, ok bool) {
	if b.inner.Op != statemachine.OpXRead {
		return "", true
	}
	const lowest, highest = "0-0", "18446744073709551615-18446744073709551615"
	keys, ids := b.inner.Args[:len(b.inner.Args)/2], b.inner.Args[len(b.inner.Args)/2:]
	for i, key := range keys {
		id := string(ids[i])
		if id != "$" && id != "+" {
			continue
		}
		newest := statemachine.Command{Op: statemachine.OpXRange, DB: b.inner.DB, Flags: statemachine.FlagReverse, Num: 1, Args: [][]byte{key, []byte(lowest), []byte(highest)}}
		res, text, ok := c.await(node.Read, statemachine.AppendCommand(nil, newest))
		if !ok || text != "" {
			return text, ok
		}
		if len(res.Array) == 0 {
			ids[i] = []byte(lowest)
		} else if id == "$" { // "+" is answered at once
			ids[i] = res.Array[0].Array[0].Bytes
		}
	}
	return "", true
}

func decoded(result []byte) (res statemachine.Result, text string, ok bool) {
	res, err := statemachine.DecodeResult(result)
	if err != nil {
		return res, "ERR invalid reply from the node: " + err.Error(), true
	}
	return res, "", true
}

// disturbed tells whether the client is to wait no more, for another reason than its time. text is then the error reply, or "".
func (c *conn) disturbed() (text string, stop bool) {
	switch c.waiting.unblock.Swap(0) {
	case unblockTimeout:
		return "", true
	case unblockError:
		return "UNBLOCKED client unblocked via CLIENT UNBLOCK", true
	}
	return "", false
}

// closing reports whether the server is ending the connection.
func (c *conn) closing() bool { return c.stopping.Load() || c.draining() }

// watch waits until known is closed or a time comes; if interruptible, also until a shutdown or CLIENT UNBLOCK.
// It buffers input meanwhile, to notice a disconnect, and returns false once the client is gone.
func (c *conn) watch(known <-chan struct{}, until time.Time, interruptible bool) bool {
	c.bounded = true
	for {
		c.nc.SetReadDeadline(until)
		// Asked behind it, which may have undone what was to wake this.
		select {
		case <-known:
			return true
		default:
		}
		if interruptible && (c.closing() || c.waiting.unblock.Load() != 0) || !until.IsZero() && !time.Now().Before(until) {
			return true
		}
		var err error
		if c.rd.Buffered() < watchBytes {
			err = c.rd.Fill()
		} else {
			select { // it is there, or it would not have sent so much
			case <-known:
			case <-c.ctx.Done():
				return false
			case <-time.After(waitPause):
			}
		}
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			c.ended = isEOF(err)
			return false
		}
	}
}
