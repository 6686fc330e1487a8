package resp

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// Waits are the clients of this node that wait for an element (BLPOP and its like). They wait
// in the state machine, which tells here what became of them, see statemachine.OpWait.
//
//	add ──> OpWait ──> ended, by what another client wrote ──> the client gets it
//	                └> OpUnwait, at a timeout, shutdown or disconnect. An element popped by then is delivered or put back
type Waits struct {
	prefix string // of all ids: this node, and this life of it
	node   raft.NodeID

	requeues sync.WaitGroup // goroutines that cancel waits and put elements back

	mu   sync.Mutex
	last uint64
	open map[string]*waiter
	held int // of them the state knows
}

// waiter is one client that waits, or did and left.
type waiter struct {
	id    string
	wake  func()        // called once something is known; must not block
	known chan struct{} // closed when result is
	// result is that of the command; nil: the client is to wait anew. It is set before known is closed.
	result []byte
	held   bool
	began  raft.Index // its entry; 0 until the reply has come
	missed raft.Index // the last entry of the newest snapshot that this node took meanwhile, if nobody waits there by this id
}

// NewWaits makes the Waits of a machine, for the node with this id.
func NewWaits(m *statemachine.Machine, id raft.NodeID) *Waits {
	w := &Waits{node: id, open: make(map[string]*waiter)}
	w.prefix = string(binary.BigEndian.AppendUint64(statemachine.WaitID(id), rand.Uint64()))
	m.OnWaits(w.ended, w.jumped)
	return w
}

// add makes a waiter. It is known here before the log has it, so that no end of it is missed.
func (w *Waits) add(wake func()) *waiter {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last++
	x := &waiter{id: string(binary.BigEndian.AppendUint64([]byte(w.prefix), w.last)), wake: wake, known: make(chan struct{})}
	w.open[x.id] = x
	return x
}

// forget ends a waiter of which nothing more can come. Behind it nobody wakes its client.
func (w *Waits) forget(x *waiter) {
	w.mu.Lock()
	w.drop(x)
	w.mu.Unlock()
}

// detach stops a waiter from waking its connection, which has gone on to other commands.
func (w *Waits) detach(x *waiter) {
	w.mu.Lock()
	x.wake = func() {}
	w.mu.Unlock()
}

func (w *Waits) drop(x *waiter) {
	if x.held {
		w.held--
		x.held = false
	}
	delete(w.open, x.id)
}

// hold notes that the state knows of a waiter, from an entry on. This node may have yet to apply that.
func (w *Waits) hold(x *waiter, began raft.Index) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open[x.id] != x {
		return
	}
	if x.began = began; began <= x.missed {
		w.lose(x)
	} else if !x.held {
		w.held++
		x.held = true
	}
}

// lose ends a waiter whose result was in entries that this node never saw.
func (w *Waits) lose(x *waiter) {
	w.drop(x)
	x.end(statemachine.AppendResult(nil, statemachine.Result{Kind: statemachine.ResultError,
		Bytes: []byte(unknownPrefix + " this node installed a snapshot and missed the result of the blocked command; check the key")}))
}

// Len is the number of clients that wait here.
func (w *Waits) Len() int {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.held
}

// ended is called while an entry is applied.
func (w *Waits) ended(id, result []byte) {
	if !strings.HasPrefix(string(id), w.prefix) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if x := w.open[string(id)]; x != nil {
		w.drop(x)
		x.end(result)
	}
}

// end is called with the lock held.
func (x *waiter) end(result []byte) {
	x.result = result
	close(x.known)
	x.wake()
}

// ended returns what became of the wait, if that is known.
func (x *waiter) ended() (result []byte, known bool) {
	select {
	case <-x.known:
		return x.result, true
	default:
		return nil, false
	}
}

// jumped is called when a snapshot replaced the state. Who began to wait behind its last entry will be found there by the
// entries that follow: a node that is behind forwards what its clients ask, and hears of it long before it applies that.
func (w *Waits) jumped(to raft.Index, waits func(id string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, x := range w.open {
		if waits(id) {
			continue
		}
		if x.missed = to; x.began != 0 && x.began <= to {
			w.lose(x)
		}
	}
}

// Lost makes a leader cancel the waits of a node whose connection has ended, sooner than node.Config.CancelWaits would.
// Elements popped for them would be lost with that node. If it is alive, it registers its clients again.
func (w *Waits) Lost(b Backend, peer raft.NodeID) {
	// Ends with the reply, which nobody needs. The caller must not wait.
	go func() {
		if b.Status().Role == "leader" {
			submitAlone(b, statemachine.CancelWaitsCommand(peer))
		}
	}()
}

// alone is a connection of the server's own, for one request.
type alone chan node.Reply

// Deliver implements node.Sink.
func (a alone) Deliver(replies []node.Reply) {
	for _, r := range replies {
		select {
		case a <- r:
		default:
		}
	}
}

// submitAlone sends a write and waits for its reply.
func submitAlone(b Backend, command []byte) node.Reply {
	a := make(alone, 1)
	s := b.Connect(a)
	defer s.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := s.Submit(ctx, []node.Request{{Kind: node.Write, Data: command}}); err != nil {
		return node.Reply{Outcome: node.NotApplied, Err: err}
	}
	select {
	case r := <-a:
		return r
	case <-ctx.Done():
		return node.Reply{Outcome: node.Unknown, Err: ctx.Err()}
	}
}

// unwait returns the command that cancels the wait.
func (x *waiter) unwait() []byte {
	return statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpUnwait, Args: [][]byte{[]byte(x.id)}})
}
