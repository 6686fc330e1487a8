package resp

import (
	"math/bits"
	"sync"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// slot is the place of one reply.
type slot struct {
	cmd   *command.Spec // formats the result
	ran   *row          // whose statistics it counts for; nil if local
	local []byte        // the reply itself, if it was made here
	reply node.Reply
	aux   uint64 // for cmd.Reply
	proto int8   // version at the time of the request
	read  bool
	done  bool
	last  bool // close the connection behind it
	late  bool // refused, but something behind it took effect or may
	mute  bool // nobody wants to see it
	admin bool // of an administrative command: its errors are always sent

	merged uint8 // so many slots after it share its reply, see mergeMessages

	slow  *slow
	bytes int    // charged: of the request, later also of the reply
	at    int64  // when the request was handed over, by Server.clock
	parts []part // of EXEC
	audit *auditRecord

	tracked *trackedRequest // may be nil
}

// ring holds the replies of one connection in the order of its requests.
//
//	head ....done....waiting....done.... tail
//	 │ the writer takes from here          │ the reader adds here
//
// The reader adds, the node's goroutines fill, the writer takes. Nobody holds mu
// while doing anything else, so filling a slot never waits for a socket.
//
// Invariants: head <= tail; tail-head-parked <= limit; bytes is the sum over the slots.
type ring struct {
	mu    sync.Mutex
	slots []slot // a power of two; slot n lives at n & (len-1)
	head  uint64
	tail  uint64

	parkedEnd uint64 // slots before it are answered, and count as bytes rather than against limit

	limit    int // most slots
	maxBytes int
	bytes    int // charged by slots
	reads    int // slots of reads without a reply: how large it will be is not known
	guess    int // what such a read is charged with

	outbox
	scriptKeys []scriptKey // for NOLOOP, by ascending slot

	// With tracking, the reply to a write waits until its invalidations are in the outbox.
	delivered func(raft.Index) bool // if it reports false, the writer is woken later
	written   raft.Index            // of the last such reply that was taken

	refusal refusal
	usage   ringUsage
	intake  *intake
	account *memory.Account // of the connection; the pointer does not change

	ended    bool // no slot will be added
	released bool // the connection is closed: results are dropped
	flooded  bool // replies came to far more than maxBytes
	starving bool // the reader waits for room

	wake chan struct{} // to the writer: the front slot is done, or ended
	room chan struct{} // to the reader: there is room again

	awaited chan node.Reply // to the reader: the one reply that it waits for
}

func newRing(limit, maxBytes int, in *intake, evict func(memory.Kind)) *ring {
	return &ring{
		limit: limit, maxBytes: maxBytes, intake: in, account: in.pool.Open(evict),
		// Until replies were seen, each is taken for large.
		guess: maxBytes / 64,
		wake:  make(chan struct{}, 1), room: make(chan struct{}, 1), awaited: make(chan node.Reply, 1),
	}
}

// idleSlots is how many slots an empty ring may keep.
const idleSlots = 256

// slotPools holds the zeroed arrays of long pipelines, by the logarithm of their length. As garbage they
// would cost more than small commands do.
var slotPools [13]sync.Pool // of *[]slot

// newSlots returns at least n slots, a power of two.
func newSlots(n int) []slot {
	class := bits.Len(uint(n - 1))
	if n > idleSlots && class < len(slotPools) {
		if slots, ok := slotPools[class].Get().(*[]slot); ok {
			return *slots
		}
	}
	return make([]slot, 1<<class)
}

func freeSlots(slots []slot) {
	if class := bits.Len(uint(len(slots) - 1)); len(slots) > idleSlots && class < len(slotPools) {
		slotPools[class].Put(new(slots))
	}
}

// credit is how many slots and bytes the reader may add, and what a read costs.
func (r *ring) credit() (slots, bytes, perRead int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.free()
}

func (r *ring) free() (slots, bytes, perRead int) {
	parked := r.parked()
	return r.window() - int(r.tail-r.head) + parked, r.maxBytes - r.bytes - r.reads*r.guess - parked*parkedBytes, r.guess
}

const (
	parkedBytes = 256                   // about the memory of a slot
	parkAfter   = 10 * time.Millisecond // of waiting for free slots
)

func (r *ring) parked() int { return int(max(r.parkedEnd, r.head) - r.head) }

// park frees the slots' credit if all of them only wait for the client to read. A client that
// sends a long pipeline before it reads any reply would otherwise deadlock with the reader.
func (r *ring) park() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.usage.pending == 0 {
		r.parkedEnd = r.tail
		r.charge()
	}
}

// enough tells whether it is worth to wake a reader that ran out of room.
func (r *ring) enough() bool {
	slots, bytes, _ := r.free()
	return r.head == r.tail || slots >= (r.window()+3)/4 && bytes > r.maxBytes/4
}

// wantRoom tells whether the reader must wait on room.
func (r *ring) wantRoom() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.starving = !r.enough()
	r.refusal.long = r.refusal.long || r.starving
	return r.starving
}

// add appends slots. The caller keeps within credit. After a refusal the node must
// not get their requests, but they are refused with err. If ready, the caller must see to it that the front slot is sent.
func (r *ring) add(batch []slot) (ready bool, err error) {
	r.mu.Lock()
	if need := int(r.tail-r.head) + len(batch); need > len(r.slots) {
		grown := newSlots(need)
		for n := r.head; n != r.tail; n++ {
			grown[n&uint64(len(grown)-1)] = r.slots[n&uint64(len(r.slots)-1)]
		}
		clear(r.slots)
		freeSlots(r.slots)
		r.slots = grown
	}
	mask := uint64(len(r.slots) - 1)
	for i := range batch {
		s := &batch[i]
		r.bytes += s.bytes
		if !s.done {
			r.usage.pending += s.bytes
			r.usage.open++
		}
		switch {
		case s.done:
		case s.read:
			r.reads++
		default:
			r.refusal.writes++
		}
		r.slots[r.tail&mask] = *s
		r.tail++
	}
	ready, err = r.slots[r.head&mask].done, r.refusal.err
	r.charge()
	r.mu.Unlock()
	return ready, err
}

// fill puts replies into their slots. It tells whether the connection holds far
// more than it may and must be closed.
func (r *ring) fill(replies []node.Reply) (flooded bool) {
	r.mu.Lock()
	if len(r.slots) == 0 {
		for i := range replies {
			r.aside(&replies[i])
		}
		r.mu.Unlock()
		return false
	}
	mask := uint64(len(r.slots) - 1)
	var audited auditLine
	for i := range replies {
		n := replies[i].Slot
		if n-r.head >= r.tail-r.head {
			r.aside(&replies[i]) // not a slot of ours: answered already, or none
			continue
		}
		s := &r.slots[n&mask]
		if s.done {
			continue
		}
		rep := &replies[i]
		if s.merged > 0 && len(rep.Result) > 0 && statemachine.ResultKind(rep.Result[0]) == statemachine.ResultArray {
			rep = &node.Reply{Outcome: rep.Outcome, Index: rep.Index, Result: published}
		}
		for k := range 1 + uint64(s.merged) {
			r.settle(n+k, rep, &audited)
		}
	}
	audited.flush()
	ready := r.head != r.tail && r.slots[r.head&mask].done
	if r.bytes > 4*r.maxBytes {
		r.flooded = true
	}
	flooded = r.flooded
	r.charge()
	r.mu.Unlock()
	if ready {
		notify(r.wake)
	}
	return flooded
}

// settle gives slot n its reply. It needs mu.
func (r *ring) settle(n uint64, rep *node.Reply, audited *auditLine) {
	s := &r.slots[n&uint64(len(r.slots)-1)]
	s.reply, s.done = *rep, true
	if s.tracked != nil {
		s.tracked.answered(rep.Index)
	}
	if r.scriptKeys != nil && rep.Outcome == node.Applied {
		r.scriptRan(n, rep.Index)
	}
	if s.audit != nil { // not left to the writer, which ends with the client
		audited.add(s.audit, &s.reply)
	}
	if r.released {
		s.reply.Result = nil
	}
	r.usage.pending -= s.bytes
	r.usage.open--
	s.bytes += len(rep.Result)
	r.bytes += len(rep.Result)
	if s.read {
		r.reads--
	} else {
		r.refusal.wrote(n, rep)
	}
	if s.refused() {
		r.refusal.note(rep.Err)
	}
}

// aside gives the reader the reply that it waits for.
func (r *ring) aside(rep *node.Reply) {
	if rep.Slot != awaitedSlot {
		return
	}
	r.refusal.awaited(r.tail, rep)
	select {
	case r.awaited <- *rep:
	default: // a second one to the same request, which nobody waits for
	}
}

// take moves the finished slots at the front into out, or hands over messages,
// which come before them. more is false once nothing is left and nothing will come.
func (r *ring) take(out []slot) (n int, pushes []push, more bool) {
	r.mu.Lock()
	stop := r.tail
	if len(r.pushes) > 0 {
		if pushes = r.messages(); len(pushes) > 0 {
			r.mu.Unlock()
			return 0, pushes, true
		}
		stop = min(stop, r.pushes[0].from)
	}
	mask := uint64(len(r.slots) - 1)
	r.usage.sending = 0
	for n < len(out) && r.head != stop && r.usage.sending < writeChunk {
		s := &r.slots[r.head&mask]
		if !s.done {
			break
		}
		if s.refused() {
			var known bool
			if s.late, known = r.refusal.tell(r.head); !known {
				break // the last write to end wakes the writer
			}
		}
		if q := s.tracked; q != nil && q.writes {
			index := raft.Index(q.upTo.Load())
			if !r.delivered(index) {
				break
			}
			if r.written = max(r.written, index); len(r.pushes) > 0 && r.ready(r.pushes[0]) {
				stop = r.head + 1
			}
		}
		r.usage.sending += s.bytes
		r.pop(&out[n])
		n++
	}
	r.charge()
	more = r.head != r.tail || !r.ended
	hungry := r.starving && r.enough()
	if hungry {
		r.starving = false
	}
	if r.head == r.tail && r.oversized() {
		freeSlots(r.slots)
		r.slots = nil // a burst is over
	}
	r.mu.Unlock()
	if hungry {
		notify(r.room)
	}
	return n, nil, more
}

// oversized reports whether the ring frees its slots once it is empty. It needs mu.
func (r *ring) oversized() bool {
	return len(r.slots) > idleSlots || r.usage.lean && len(r.slots) > leanSlots
}

// pop moves the front slot to out. It needs mu.
func (r *ring) pop(out *slot) {
	s := &r.slots[r.head&uint64(len(r.slots)-1)]
	*out = *s
	r.bytes -= s.bytes
	if s.tracked != nil {
		s.tracked.popped = true
	}
	if s.read {
		r.guess = max(64, len(s.reply.Result), r.guess-r.guess/8)
	}
	*s = slot{} // what it refers to is free
	r.head++
}

// end says that no slot will be added.
func (r *ring) end() {
	r.mu.Lock()
	r.ended = true
	r.mu.Unlock()
	notify(r.wake)
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
