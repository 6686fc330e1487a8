package node

import (
	"errors"
	"log/slog"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// Config is what a node needs to know of itself.
type Config struct {
	Raft raft.Config

	Name    string // of the node, for people
	Cluster string // the cluster's UUID, for people
	Version string // of the program, for people

	// Tick is the unit of all timers of the core and of this package.
	Tick time.Duration
	// Tuning is what Node.Tune changes.
	Tuning

	// MaxJobs bounds the jobs at the applier, at least 1. One is worked on while
	// the next one waits.
	MaxJobs int

	// MaxWaiting and MaxWaitingBytes bound what one connection may have waiting
	// for a leader or for its own earlier requests; beyond that it hears ErrBusy.
	MaxWaiting      int
	MaxWaitingBytes int

	// MaxForwards and MaxForwardBytes bound the commands of one connection in one
	// forward to the leader. The answer comes before the next forward goes.
	MaxForwards     int
	MaxForwardBytes int
	// MaxServed bounds the commands of other nodes that are open here; beyond
	// that they are refused aloud.
	MaxServed int

	// Inbox bounds what waits for the loop.
	Inbox InboxLimits

	// SnapshotRetryTicks is the pause after a first failed save or fetch; it
	// doubles with each further one, 64-fold at most.
	SnapshotRetryTicks int
	// FetchTicks is how long a fetch may bring no byte before it is broken off.
	FetchTicks int
	// StepBytes is about how much of a snapshot is encoded between two jobs.
	StepBytes int

	// Frees tells whether a command frees space, so that it is taken while space is
	// low. Nil: none does.
	Frees func(cmd []byte) bool

	// Level makes the command that raises the level of commands to n. It is proposed
	// once MaxLevel, which is what this binary knows, and PeerLevel of every other member (0: not
	// known at present) allow it. Nil: never. Needs is the level that a command needs: below it
	// it is refused. It is asked only while the level is below MaxLevel. Nil: none.
	Level     func(n uint32) []byte
	MaxLevel  uint32
	PeerLevel func(raft.NodeID) uint32
	Needs     func(cmd []byte) uint32
	// HeldLevel is the highest level that this node proposes; 0: MaxLevel. To stop other leaders
	// too, the node must announce no higher one to them.
	HeldLevel uint32

	// ClockOffset makes the command that sets the offset from log time to wall time, which the Machine returns from
	// a method ClockOffset() raft.Time. It requires Needs and PeerLevel. Nil: nodes exchange no clocks, and a
	// new leader trusts its own.
	ClockOffset func(offset raft.Time) []byte

	// HealthLevel is the level from which members report their health to the leader. Roster and Priority depend on
	// those reports. 0: never.
	HealthLevel uint32

	// CarriedReadsLevel is the level from which a follower forwards the writes of a pipeline together, even if there
	// are reads between them. It requires Tags. 0: never.
	CarriedReadsLevel uint32

	// LongLogLevel is the level from which applied entries leave memory, and the log may grow as large as the
	// state. It requires a Store that is a LogReader. 0: never.
	LongLogLevel uint32

	// InForce, if set, is called with the level in force: by New, and on the loop when the entry that raises it is
	// applied. From then on no older binary may come back to this data. It must not block.
	InForce func(level uint32)

	// Check tells whether this binary knows a command. Those of other nodes, which
	// may be newer, are checked before they enter the log: a committed one that a node doesn't
	// know ends it. Nil: no check.
	Check func(cmd []byte) error

	// Memory keeps the applier within a memory budget. Nil: there is none.
	Memory Memory

	// Tags lets forwarded writes survive a failover. All nodes need the same. Nil: a forwarded write
	// whose reply is lost has an unknown outcome.
	Tags Tagger

	// CancelWaits makes the command that ends the blocked commands of a node. The leader proposes it when a node that
	// has forwarded writes does not answer for an election timeout. Nil: never.
	CancelWaits func(raft.NodeID) []byte

	// Scripts runs scripts over the state. Nil: there are none.
	Scripts Scripter

	// Verify is the command at which states are compared; it must change nothing.
	// Nil: none are.
	Verify []byte

	// Committed, if set, is told the newest committed configuration: at start, and
	// whenever it changes. It is called on the loop, before Network.SetMembers, and must not block.
	Committed func(raft.Configuration)
	// Applied, if set, receives each batch of applied entries and the state hash after it. It is called on the
	// applier's goroutine, and must neither block nor keep the slice.
	Applied func(entries []raft.Entry, hash [16]byte)

	// TraceEvents and TraceBytes bound one window of the flight recorder, which
	// keeps two; bytes are about what it holds in memory. Zero events: nothing is recorded.
	TraceEvents int
	TraceBytes  int

	// StopTimeout bounds the wait for workers when Run ends.
	StopTimeout time.Duration
	// InlineTurns lets the goroutine that delivers an event process it, which saves a thread wake-up. The Network must then
	// allow calls of its own methods from within Handler.Received and Handler.Packet. Such goroutines also
	// call Machine and Memory for reads, never at the same time as the applier's.
	InlineTurns bool

	// Logger gets what people should know; what happens per request is a metric.
	Logger *slog.Logger
	// Fatal, if set, is called by Run when the node must not go on (the store
	// failed). The process should exit in it without closing anything.
	// If it is nil or returns, Run returns the same error.
	Fatal func(error)
}

// Tuning is the part of Config that may change while the node runs.
type Tuning struct {
	// RequestTicks is how long a request may stay open before it is answered with
	// a timeout. The time starts again whenever an earlier request of its connection succeeds while it is queued.
	RequestTicks int
	// ApplyBytes bounds the committed entries of one job, so that reads and
	// snapshots get their turn.
	ApplyBytes int

	// A snapshot is taken when this much was applied since the last one, or up to twice as
	// many bytes as that has. Zero switches that trigger off.
	SnapshotEntries int
	SnapshotBytes   int
	// TrailingEntries stay in the log behind a snapshot, so that a follower that
	// lags a little needs no snapshot; fewer, if they have more than a quarter of SnapshotBytes.
	TrailingEntries int
	// MaxTrailingEntries bounds what stays in the log for followers that lag more
	// or are fetching. From Config.LongLogLevel on, the size of the state bounds it instead.
	MaxTrailingEntries int
	// FreezeTicks is how long a view for a snapshot may stay frozen, for each started 4 GiB of data.
	FreezeTicks int

	// VerifyTicks is the pause between two comparisons of states, 0: this node proposes
	// none as leader, but answers those of others.
	VerifyTicks int

	// Priority makes a leader with a lower one hand over to this node, once this node has been healthy for a while.
	Priority int
}

// InboxLimits bounds the lanes of the inbox.
type InboxLimits struct {
	Requests     int // of clients, until Submit waits
	RequestBytes int
	Messages     int // of peers' cores, until they are dropped
	MessageBytes int
	Packets      int // forwarded requests, until they are refused
	PacketBytes  int
	Admin        int // changes, transfers, status questions, until they hear ErrBusy
}

// DefaultConfig has every field but those of identity, for a tick of 10 ms.
func DefaultConfig() Config {
	return Config{
		Raft: raft.DefaultConfig(),
		Tick: 10 * time.Millisecond,
		Tuning: Tuning{
			RequestTicks:       500,
			ApplyBytes:         1 << 20,
			SnapshotEntries:    1 << 20,
			SnapshotBytes:      256 << 20,
			TrailingEntries:    10_000,
			MaxTrailingEntries: 1 << 20,
			FreezeTicks:        60_000,
			VerifyTicks:        3000,
		},
		MaxJobs:         2,
		MaxWaiting:      4096,
		MaxWaitingBytes: 32 << 20,
		MaxForwards:     1024,
		MaxForwardBytes: 1 << 20,
		MaxServed:       64 << 10,
		Inbox: InboxLimits{
			Requests:     64 << 10,
			RequestBytes: 64 << 20,
			Messages:     4096,
			MessageBytes: 64 << 20,
			Packets:      4096,
			PacketBytes:  64 << 20,
			Admin:        64,
		},
		SnapshotRetryTicks: 100,
		FetchTicks:         3000,
		StepBytes:          256 << 10,
		StopTimeout:        10 * time.Second,
		Logger:             slog.New(slog.DiscardHandler),
	}
}

// Validate reports every field that is out of bounds.
func (c Config) Validate() error {
	errs := []error{c.Raft.Validate()}
	check := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New("node config: "+what))
		}
	}
	check(c.Tick > 0, "Tick below 1ns")
	errs = append(errs, c.Tuning.Validate())
	check(c.MaxJobs >= 1, "MaxJobs below 1")
	check(c.MaxWaiting >= 1, "MaxWaiting below 1")
	check(c.MaxWaitingBytes >= 1, "MaxWaitingBytes below 1")
	check(c.MaxForwards >= 1 && c.MaxForwards <= maxForwardItems, "MaxForwards not in 1..65536")
	check(c.MaxForwardBytes >= 1, "MaxForwardBytes below 1")
	check(c.MaxServed >= 1, "MaxServed below 1")
	check(c.Inbox.Requests >= 1 && c.Inbox.RequestBytes >= 1, "Inbox.Requests or RequestBytes below 1")
	check(c.Inbox.Messages >= 1 && c.Inbox.MessageBytes >= 1, "Inbox.Messages or MessageBytes below 1")
	check(c.Inbox.Packets >= 1 && c.Inbox.PacketBytes >= 1, "Inbox.Packets or PacketBytes below 1")
	check(c.Inbox.Admin >= 1, "Inbox.Admin below 1")
	check(c.SnapshotRetryTicks >= 1, "SnapshotRetryTicks below 1")
	check(c.FetchTicks >= 1, "FetchTicks below 1")
	check(c.StepBytes >= 1, "StepBytes below 1")
	check(c.TraceEvents >= 0 && c.TraceBytes >= 0, "TraceEvents or TraceBytes below 0")
	check(c.StopTimeout > 0, "StopTimeout below 1ns")
	check(c.ClockOffset == nil || c.Needs != nil && c.PeerLevel != nil, "ClockOffset without Needs and PeerLevel")
	check(c.Logger != nil, "no Logger")
	return errors.Join(errs...)
}

// Validate reports every field that is out of bounds.
func (t Tuning) Validate() error {
	var errs []error
	check := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New("node config: "+what))
		}
	}
	check(t.RequestTicks >= 1, "RequestTicks below 1")
	check(t.ApplyBytes >= 1, "ApplyBytes below 1")
	check(t.SnapshotEntries >= 0 && t.SnapshotBytes >= 0, "SnapshotEntries or SnapshotBytes below 0")
	check(t.TrailingEntries >= 0, "TrailingEntries below 0")
	check(t.MaxTrailingEntries >= t.TrailingEntries, "MaxTrailingEntries below TrailingEntries")
	check(t.FreezeTicks >= 1, "FreezeTicks below 1")
	check(t.VerifyTicks >= 0, "VerifyTicks below 0")
	check(t.Priority >= 0, "Priority below 0")
	return errors.Join(errs...)
}
