package node

import "github.com/raftkv/raftkv/raft"

// Conn is one client connection as a node sees it. Its requests take effect in
// the order in which they were submitted.
type Conn struct {
	sink   Sink
	inline InlineSink // sink, if it is one and the node takes inline turns
	node   *Node      // nil in the simulator

	lane lane   // the loop's
	out  outbox // the applier's
	gone bool   // the inbox's: Close was called
}

// NewConn makes a connection for a Replica that is driven without a Node, as
// the simulator does. Servers use Node.Connect.
func NewConn(s Sink) *Conn { return &Conn{sink: s} }

// outbox gathers the replies of one batch of the applier.
type outbox struct {
	replies []Reply
	queued  bool
}

// op is one request on its way, whoever asked.
type op struct {
	conn     *Conn // nil if served or done is set
	req      Request
	seq      uint64 // in the order in which they were started; a new one at each attempt
	deadline uint64 // tick
	err      error  // why its last attempt surely did nothing

	served *served // a command of another node, its k-th
	k      int
	turn   uint64                  // of a script that waits: lower ones run first
	done   func(raft.Index, error) // an operator's
}

// mode says where the open requests of a connection went. Requests of another
// mode wait until those have ended: this is what keeps their order.
type mode struct {
	leader raft.NodeID
	term   raft.Term
	kind   Kind // on the leader always Write: there all kinds may mix
}

// lane is what the loop knows of one connection.
//
//	waiting ──start──> open (writes, reads, stale) ──> applied | unknown
//	   ^                        │
//	   └── retried ── failed <──┘ surely not applied
//
// When a request surely did nothing, the lane is sealed: nothing more is started
// until the open requests have ended. Then the failed ones are retried, in order,
// if nothing behind them took or may take effect; else they are answered.
type lane struct {
	waiting ring[op]
	bytes   int // of Data in waiting

	mode   mode
	writes int // open
	reads  int // open, linearizable
	stale  int // open, stale

	seq     uint64       // given to the last request that was started
	readSeq uint64       // highest seq of a read that got its index from another node
	last    raft.EntryID // last local proposal
	shown   raft.Index   // highest index that this connection was shown

	batching batchClient

	renewed   uint64 // earliest deadline of waiting requests, see Replica.succeeded
	notBefore uint64 // tick of the next attempt after a refused one

	scripting turns // its scripts in Replica.scripts

	refused error // what Request.Behind refuses with: an earlier request was, for this reason

	sealed  bool
	broken  bool   // an open write became unknown
	failed  []op   // surely not applied
	settled uint64 // highest seq of a request that succeeded or became unknown

	closed  bool
	dirty   bool // in Replica.dirty
	stalled bool // in Replica.stalled
	queued  bool // in Replica.replying
	replies []Reply
}

// putBack lets a request that was started wait again, before all others. Callers put the
// latest request back first.
func (r *Replica) putBack(l *lane, o op) {
	r.count(l, &o, 1)
	l.waiting.pushFront(o)
}

// count notes that a request came into a lane (1), or left it (-1).
func (r *Replica) count(l *lane, o *op, n int) {
	r.waiting += n
	r.waitingBytes += n * len(o.req.Data)
	l.bytes += n * len(o.req.Data)
}

// fail seals the lane and keeps a request that surely did nothing for Replica.unseal.
func (l *lane) fail(o *op, err error) {
	l.sealed = true
	if !l.closed {
		o.err = err
		l.failed = append(l.failed, *o)
	}
}

// deadline returns the deadline of a request that is not open.
func (l *lane) deadline(o *op) uint64 { return max(o.deadline, l.renewed) }

func (l *lane) open() int { return l.writes + l.reads + l.stale }
