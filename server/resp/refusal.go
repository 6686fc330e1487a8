package resp

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// Clients repeat a request that was refused because of the state of the cluster, and
// with it the whole pipeline around it. So nothing behind it may take effect:
//
//	GET a  refused   ─┐ the word that clients repeat is sent once all writes behind
//	INCR b under way  │ it have ended without effect; else one that they don't repeat
//	INCR c not begun ─┘ refused for the same reason, and so is all that still comes
//
// Nobody can tell where a pipeline ends, so the connection does: at once if nothing of
// the pipeline took effect, since a client that misses replies sends all of it again;
// else it is read until the client pauses. See docs/decisions/0003-refused-pipelines.md.

// refusal is what a ring knows of that. Its mutex guards it.
type refusal struct {
	some   atomic.Bool // err is set; for whoever doesn't hold the mutex
	err    error       // why the first one was refused
	writes int         // that the node has
	awaits bool        // one of them is the reader's own, see conn.await
	first  uint64      // slot with which the current pipeline began
	effect uint64      // slot behind the last write that took effect, or may
	long   bool        // the reader had to wait for room since first
	until  time.Time
	pause  time.Duration // Config.PipelinePause
}

// refuseMost bounds the time from the first refusal that was sent to the end of the
// connection, in Config.PipelinePause.
const refuseMost = 10

// beginPipeline is called for input that starts with a new request. It begins a pipeline if the client can have all earlier replies.
func (r *ring) beginPipeline() (began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	began = r.head == r.tail
	if f := &r.refusal; began && f.err == nil {
		f.first, f.long = r.tail, false
	}
	return began
}

// note takes the reason of a refusal.
func (f *refusal) note(err error) {
	if f.err == nil {
		f.err = err
		f.some.Store(true)
	}
}

// wrote notes what became of the write of slot n.
func (f *refusal) wrote(n uint64, r *node.Reply) {
	f.writes--
	if r.Outcome != node.NotApplied {
		f.effect = max(f.effect, n+1)
	}
}

// tell decides how a refusal in slot n, the first that isn't sent, is told. known is
// false while writes behind it are under way.
func (f *refusal) tell(n uint64) (late, known bool) {
	if f.writes > 0 {
		return false, false
	}
	if f.until.IsZero() {
		f.until = time.Now().Add(refuseMost * f.pause)
	}
	return f.effect > n, true
}

// refused tells whether the client reads a refusal that it repeats.
func (s *slot) refused() bool {
	return s.local == nil && refuses(&s.reply) && !isInfo(s.cmd)
}

// isInfo reports whether c is INFO, which is answered without the node, too.
func isInfo(c *command.Spec) bool { return c != nil && c.Name == "info" && c.Parent == nil }

// await readies the ring for a reply that the reader waits for. After a refusal the
// node must not get the request, but it is refused with err.
func (r *ring) await(kind node.Kind) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refusal.err == nil && kind == node.Write {
		r.refusal.writes++
		r.refusal.awaits = true
	}
	return r.refusal.err
}

// awaited notes the reply to such a request, which will have slot n.
func (f *refusal) awaited(n uint64, r *node.Reply) {
	if f.awaits {
		f.awaits = false
		f.wrote(n, r)
	}
	if refuses(r) {
		f.note(r.Err)
	}
}

// refuse makes the ring refuse what comes behind a refusal that was made here.
func (r *ring) refuse(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusal.note(err)
}

// repeatedWords are those first words of errors that clients repeat by themselves.
var repeatedWords = [][]byte{[]byte("TRYAGAIN "), []byte("CLUSTERDOWN "), []byte("LOADING ")}

// noteAnswer looks at a reply that was made here and has no slot yet.
func (c *conn) noteAnswer(b []byte) {
	if len(b) == 0 || b[0] != '-' || c.ring.refusal.some.Load() {
		return
	}
	for _, word := range repeatedWords {
		if text, ok := bytes.CutPrefix(b[1:], word); ok {
			c.flush() // what stands before it; if the connection is over, the reader will see
			c.ring.refuse(errors.New(string(bytes.TrimSpace(text))))
		}
	}
}

// over tells whether the connection should end: at once, or at a time unless the
// client sends more by then.
func (r *ring) over() (now bool, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.refusal
	t := time.Now()
	switch {
	case !f.until.IsZero() && t.After(f.until):
		return true, at
	case r.head != r.tail || f.writes > 0:
		return false, at
	case f.effect <= f.first && !f.long:
		return true, at
	}
	return false, t.Add(f.pause)
}

// leave ends a connection that refuses, if it is time. Writer and reader ask when
// they have nothing to do.
func (c *conn) leave() {
	if !c.ring.refusal.some.Load() {
		return
	}
	if now, at := c.ring.over(); now {
		c.stop()
	} else if !at.IsZero() {
		c.nc.SetReadDeadline(at)
	}
}
