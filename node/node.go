package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// Ports are the dependencies of a node: its log, state machine, snapshot files and network.
type Ports struct {
	Store     Store
	Machine   Machine // with the state of the newest snapshot
	Snapshots Snapshots
	Network   Network
}

// Node is a Replica with its goroutines: the public face of this package. The
// Handler that the network calls is its loop's.
type Node struct {
	Handler
	cfg     Config
	ports   Ports
	metrics *Metrics
	turns   *Loop    // needs turning
	in      *inbox   // of turns: anybody's
	replica *Replica // of turns
	applier *Applier
	w       *workers

	turning sync.Mutex  // held during a turn
	running bool        // turns may be taken; needs turning
	busy    atomic.Bool // Loop.busy after the last turn
	failed  atomic.Bool // fatal has received an error, or is about to

	inline    inlineJobs // what the goroutine of this turn may run; needs turning
	inlineJob *Job       // what it will run; needs turning

	life    atomic.Int32
	ended   chan struct{} // closed when Run returns
	stop    chan struct{} // receives one: Run shall end
	fatal   chan error    // receives the first fatal error
	status  atomic.Pointer[Status]
	refresh atomic.Bool  // see RefreshStatus
	started atomic.Int64 // nanoseconds since the epoch of the monotonic clock below
	epoch   time.Time

	loopAt    atomic.Int64 // last turn of the loop, nanoseconds since epoch
	diskAt    atomic.Int64 // last write that ended
	diskSince atomic.Int64 // start of the write that is under way, 0 if none
}

// What a Node's life has come to.
const (
	lifeNew  int32 = iota
	lifeRun        // Run was called
	lifeShut       // Shutdown was called before that
)

var (
	errConnClosed  = errors.New("the connection is closed")
	errNoLogReader = errors.New("a log that is not all in memory needs a store that can read it back")
	errRanAlready  = errors.New("the node ran already; make a new one")
)

// New makes a node of what its disk holds. The machine has restored
// durable.Snapshot already. Nothing runs before Run.
func New(cfg Config, durable raft.Durable, ports Ports) (*Node, error) {
	n := &Node{
		cfg: cfg, ports: ports,
		metrics: &Metrics{},
		ended:   make(chan struct{}),
		stop:    make(chan struct{}, 1),
		fatal:   make(chan error, 1),
		epoch:   time.Now(),
	}
	if err := cfg.Validate(); err != nil {
		return nil, err // before anything is sized by it
	}
	if _, ok := ports.Store.(LogReader); !ok && (cfg.LongLogLevel != 0 || len(durable.Spans) > 0) {
		return nil, errNoLogReader
	}
	n.w = newWorkers(n)
	var err error
	n.turns, n.applier, err = Assemble(cfg, durable, ports.Machine, n.w, n.w, n.metrics, ports.Snapshots.Open)
	if err != nil {
		return nil, err
	}
	n.Handler, n.in, n.replica = n.turns, n.turns.in, n.turns.replica
	if cfg.InlineTurns {
		n.in.tryTurn = n.tryTurn
	}
	n.publish()
	return n, nil
}

// Connect begins a client connection whose replies go to s.
func (n *Node) Connect(s Sink) *Conn {
	c := &Conn{sink: s, node: n}
	if n.cfg.InlineTurns {
		c.inline, _ = s.(InlineSink)
	}
	return c
}

// Submit takes all of the requests, in order, or none and an error: then they
// surely did nothing. It waits while the inbox is full. The slice may be
// used again afterwards, the data may not. One goroutine calls it.
func (c *Conn) Submit(ctx context.Context, requests []Request) error {
	if len(requests) == 0 {
		return nil
	}
	return c.node.in.submit(ctx, c, requests)
}

// Close ends the connection. Replies of what is open may still come, for a while.
func (c *Conn) Close() { c.node.in.gone(c) }

// Metrics returns the counters.
func (n *Node) Metrics() *Metrics { return n.metrics }

// Trace is Replica.Trace: anybody may ask, at any time.
func (n *Node) Trace(reason string, now raft.Time) ([]byte, error) {
	return n.replica.Trace(reason, now)
}

// Ready tells whether linearizable reads can be served now.
func (n *Node) Ready() bool { return n.replica.Ready() }

// Status is the state of the node some ticks ago at most, or when it ended. It
// doesn't block.
func (n *Node) Status() Status {
	s := *n.status.Load()
	if at := n.started.Load(); at > 0 {
		s.UptimeSeconds = (n.since() - time.Duration(at)).Seconds()
	}
	s.Ready = s.Ready && n.Ready()
	return s
}

// RefreshStatus makes the next turn of the loop update Status, which is within one tick. It doesn't block.
func (n *Node) RefreshStatus() { n.refresh.Store(true) }

// publish is called by the loop, or before there is one.
func (n *Node) publish() {
	s := n.replica.Status()
	n.status.Store(&s)
}

func (n *Node) since() time.Duration { return time.Since(n.epoch) }

// Progress tells a watchdog whether the node is alive.
type Progress struct {
	Loop      time.Duration // since the last turn of the loop; it turns at each tick
	Disk      time.Duration // since the last write ended, or since the start
	DiskWrite time.Duration // that the write under way has taken, zero if none is

	// Turn and Write change with each turn of the loop and with each write. Who looks
	// now and then learns from them that nothing got on, whatever the clock says: it
	// jumps, and a process that was stopped for a while is not stuck.
	Turn, Write int64
}

// Progress tells when loop and disk last got on.
func (n *Node) Progress() Progress {
	now := n.since()
	p := Progress{
		Loop: now - time.Duration(n.loopAt.Load()),
		Disk: now - time.Duration(n.diskAt.Load()),
	}
	p.Turn, p.Write = n.loopAt.Load(), n.diskSince.Load()
	if p.Write > 0 {
		p.DiskWrite = now - time.Duration(p.Write)
	}
	return p
}

// SetSpace tells whether the disk is short of space: see Space.
func (n *Node) SetSpace(low, full bool) { n.in.slow(Space{Low: low, Full: full}) }

// SetFreeSpace reports how much space the disk has. Call it regularly.
func (n *Node) SetFreeSpace(s FreeSpace) { n.in.slow(s) }

// ChangeMember adds or changes (m) or removes (nil) one member, and waits until
// that is committed. With dryRun it only tells what would stand in the way.
// Errors: raft's, ErrTimeout, ErrLostLead, ErrBusy, ErrShutdown, and of ctx. After
// one of ErrTimeout and ctx the change may be made or not: look at the status.
func (n *Node) ChangeMember(ctx context.Context, id raft.NodeID, m *raft.Member, dryRun bool) error {
	_, err := n.ChangeMemberIndex(ctx, id, m, dryRun)
	return err
}

// ChangeMemberIndex is ChangeMember, and also returns the index of the change's log entry; 0 with dryRun.
func (n *Node) ChangeMemberIndex(ctx context.Context, id raft.NodeID, m *raft.Member, dryRun bool) (raft.Index, error) {
	return question(ctx, n, func(done func(raft.Index, error)) Event {
		var index raft.Index
		return ChangeMember{ID: id, Member: m, DryRun: dryRun, Proposed: func(i raft.Index) { index = i }, Done: func(err error) { done(index, err) }}
	})
}

// MoveMember gives a member the addresses of m, and waits as ChangeMember does. Name and vote of the member
// stay, whatever m says.
func (n *Node) MoveMember(ctx context.Context, m raft.Member) error {
	_, err := question(ctx, n, func(done func(struct{}, error)) Event {
		return ChangeMember{ID: m.ID, Member: &m, Moved: true, Done: func(err error) { done(struct{}{}, err) }}
	})
	return err
}

// Transfer hands leadership to a voter, or with raft.None to the one that is
// nearest to the end of the log, and waits until this node leads no more.
func (n *Node) Transfer(ctx context.Context, to raft.NodeID) error {
	_, err := question(ctx, n, func(done func(struct{}, error)) Event {
		return Transfer{To: to, Done: func(err error) { done(struct{}{}, err) }}
	})
	return err
}

// Snapshot takes a snapshot and waits until it is durable.
func (n *Node) Snapshot(ctx context.Context) (raft.SnapshotMeta, error) {
	return question(ctx, n, func(done func(raft.SnapshotMeta, error)) Event { return TakeSnapshot{Done: done} })
}

// Shutdown hands leadership over, refuses new requests, waits for the open ones
// and ends Run. When ctx ends first, what is open is answered as unknown. A Run that
// is called later ends at once.
func (n *Node) Shutdown(ctx context.Context) error {
	if n.life.CompareAndSwap(lifeNew, lifeShut) || n.life.Load() == lifeShut {
		return nil // Run, on its way perhaps, does nothing
	}
	_, err := question(ctx, n, func(done func(struct{}, error)) Event {
		return Shutdown{Done: func() { done(struct{}{}, nil) }}
	})
	if errors.Is(err, ErrShutdown) {
		err = nil // it was on its way down already
	}
	select {
	case n.stop <- struct{}{}:
	default:
	}
	<-n.ended
	return err
}

// question puts an operator's event into the inbox and waits for its answer.
func question[T any](ctx context.Context, n *Node, ev func(done func(T, error)) Event) (T, error) {
	type answer struct {
		v   T
		err error
	}
	answers := make(chan answer, 1) // the loop never waits for the asker
	var none T
	if err := n.in.ask(ev(func(v T, err error) { answers <- answer{v, err} })); err != nil {
		return none, err
	}
	select {
	case a := <-answers:
		return a.v, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	case <-n.ended:
		select {
		case a := <-answers:
			return a.v, a.err
		default:
			return none, ErrShutdown
		}
	}
}

// InTransit reports that a long frame to or from a peer is making progress, so that the heartbeats
// that wait behind it cause no election. The network may call it from any goroutine.
func (n *Node) InTransit(peer raft.NodeID) { n.in.link(inTransit{peer}) }
