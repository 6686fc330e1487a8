package resp

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/statemachine"
)

// Config bounds and names a Server. A zero field stands for its default.
type Config struct {
	Databases     int           // that clients may select, at most statemachine.MaxDatabases; default 16
	Clients       int           // connections at a time; default 10,000
	Pipeline      int           // commands of one connection that wait for replies; default 4,096
	OutputBytes   int           // of requests and replies that one connection holds; default 64 MiB
	RequestBytes  int           // of requests in flight on all connections, and of incomplete ones, above which reading slows down; default: no limit
	ScriptBytes   int           // memory of a running script; default 64 MiB
	CallBytes     int           // memory for converting the reply of one redis.call, and for compiled scripts; default: no limit
	MessageBytes  int           // of unsent messages on all connections, above which the slowest subscribers are closed; default: no limit
	CursorBytes   int           // memory of SCAN cursors, above which the least recently used is dropped; default 64 MiB
	KeyBytes      int           // longest key; default 64 KiB
	ValueBytes    int           // longest value in a request; default 32 MiB
	CommandBytes  int           // longest request; default 48 MiB
	WriteTimeout  time.Duration // a client that takes no byte of a reply for so long is closed, unless it subscribes; default 30 s
	IdleTimeout   time.Duration // a connection without a request for so long is closed; default 0: never
	SubmitTimeout time.Duration // a batch that the node has no room for so long is refused as busy; default 100 ms
	AdminTimeout  time.Duration // for a membership change or a transfer; default 30 s
	AuthTimeout   time.Duration // a connection that must authenticate and doesn't for so long is closed; default 10 s
	PipelinePause time.Duration // without a request, after which a pipeline is taken to have ended; default 100 ms
	CutOffAfter   time.Duration // without a leader, after which subscribers and tracking clients are closed and refused; default 5 s
	Access        *access.Store // the users; default: everybody may do everything
	Scripts       *Scripts      // those of the node behind the server; default: EVAL is refused
	Waits         *Waits        // those of the node behind the server; default: BLPOP and its like don't wait
	Feed          *feed.Hub     // the applied changes, for messages; default: there are none
	Events        string        // notify-keyspace-events at the start, as config checks it; default: none
	Moved         bool          // a node that doesn't lead answers MOVED instead of forwarding
	Encrypted     bool          // the listener speaks TLS
	Stop          func()        // ends the node in order, at once or soon; default: SHUTDOWN is refused
	Version       string        // of this program, for INFO
	// Presentation is the kind of server that clients see. Default AsMember.
	Presentation Presentation
	// MasterName is the name under which Sentinel clients find the leader. Default mymaster.
	MasterName string
	// SentinelPortOffset is added to the client ports of the other members in SENTINEL SENTINELS.
	SentinelPortOffset int
	// NoSentinel removes the SENTINEL command and Sentinel's events. It has no effect with AsSentinel.
	NoSentinel bool
	// HideReplicas reports no replicas to Sentinel clients. Set it if the client ports are AsStandalone, which
	// implies it: clients refuse a listed replica whose ROLE is master.
	HideReplicas bool
	// CloseUnavailable closes a connection instead of answering UNKNOWNOUTCOME, CLUSTERDOWN, TRYAGAIN or LOADING.
	CloseUnavailable bool
	// Now is the clock of TIME and of the idle times of streams. Default: time.Now.
	Now func() time.Time
	// Ask asks the servers of the other nodes, whose Server.Answer answers; what doesn't
	// come until ctx ends is missing. Default: there are no others.
	Ask func(ctx context.Context, question []byte) (answers [][]byte)
	// Memory returns the size of the data and its limit. Default: there is no limit, and CONFIG SET cannot set one.
	Memory func() statemachine.Memory
	// ReplyBytes returns the size of unsent replies above which the slowest connections are closed. Default: no limit.
	ReplyBytes func() int64
	// Frequency returns the LFU count of a statemachine.UsageKey, if uses are counted. Default: they are not.
	Frequency func(key uint64) (count uint8, ok bool)
	// Connected reports whether the node with this id is connected. Default: true.
	Connected func(id string) bool
	// OutOfService returns why the server refuses everything but RAFT STATUS and the like, or nil. It is called for
	// every command. Optional.
	OutOfService func() error
	// RefreshStatus asks that Backend.Status be brought up to date soon, for WAIT. It must not block. Optional.
	RefreshStatus func()
	// ExportRDB writes the applied state as an RDB file to the writer that begin returns. Default: SYNC is refused.
	ExportRDB func(ctx context.Context, begin func(size int64) io.Writer) error
	// View returns the cluster as it is now, as JSON in one line: the first view behind seq, and its seq. Default: there is none.
	View     func(ctx context.Context, seq uint64) (view []byte, next uint64, err error)
	Log      *slog.Logger   // default: nowhere
	LogLevel *slog.LevelVar // of the log, for CONFIG SET loglevel; default: there is no such setting

	// Pool accounts for the memory of the connections, together with that of other servers. Only the raftkv command
	// sets it; other programs use ReplyBytes, MessageBytes and MustYield.
	Pool *memory.Pool
	// MustYield reports whether memory is too short for so many bytes of unsent messages, or of incomplete
	// requests. The slowest connections are closed then. Optional.
	MustYield func(bytes int64) bool
	// MakeRoom is asked before a script takes 1 MiB or more of CallBytes. If it returns false, the script fails. It may be nil.
	MakeRoom func(bytes int64) bool
	// MayConnect reports whether there is memory for one more connection than are open. Optional.
	MayConnect func(open int) bool
}

func (c Config) withDefaults() Config {
	def(&c.Databases, 16)
	c.Databases = min(c.Databases, statemachine.MaxDatabases)
	def(&c.Clients, 10_000)
	def(&c.Pipeline, 4096)
	def(&c.OutputBytes, 64<<20)
	def(&c.CursorBytes, 64<<20)
	def(&c.KeyBytes, 64<<10)
	def(&c.ValueBytes, 32<<20)
	def(&c.CommandBytes, 48<<20)
	def(&c.WriteTimeout, 30*time.Second)
	def(&c.SubmitTimeout, 100*time.Millisecond)
	def(&c.AdminTimeout, 30*time.Second)
	def(&c.AuthTimeout, 10*time.Second)
	def(&c.CutOffAfter, 5*time.Second)
	def(&c.PipelinePause, 100*time.Millisecond)
	if c.MasterName == "" {
		c.MasterName = "mymaster"
	}
	if c.Version == "" {
		c.Version = "0.0.0"
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Pool == nil {
		c.Pool = new(memory.Pool)
	}
	if c.Feed == nil {
		c.Feed = feed.New(feed.Config{Events: 1}, 0)
	}
	if c.Access == nil {
		c.Access = access.NewStore(Catalog(), "", c.Log)
	}
	return c
}

func def[T int | time.Duration](v *T, d T) {
	if *v <= 0 {
		*v = d
	}
}

// Backend is the node behind a Server. Its methods may be called from any goroutine.
type Backend interface {
	// Connect opens the way of one connection's commands.
	Connect(s node.Sink) Submitter
	// Status is the node as it is now, or was a moment ago. It must not block for
	// long, even if the node hangs: PING, INFO and HELLO must be answered then, too.
	Status() node.Status
}

// Submitter takes the commands of one connection, from one goroutine.
type Submitter interface {
	// Submit takes a batch, or none of it and an error. It blocks while there is
	// no room, until ctx ends. The replies come to the Sink, perhaps before Submit
	// returns. The slice is used again afterwards, the data isn't.
	Submit(ctx context.Context, reqs []node.Request) error
	// Close ends the connection. Replies that are still due may come or not.
	Close()
}

// Admin changes the cluster. Each method waits for the outcome and returns a
// sentence for people; with dryRun it only says what would happen or why not.
type Admin interface {
	AddMember(ctx context.Context, name, peer string, dryRun bool) (string, error)
	Promote(ctx context.Context, name string, dryRun bool) (string, error)
	Remove(ctx context.Context, name string, dryRun bool) (string, error)
	// Transfer hands leadership to the named node, or to the best one if name is empty.
	Transfer(ctx context.Context, name string) (string, error)
	// Snapshot writes a snapshot now.
	Snapshot(ctx context.Context) (string, error)
}

func (c *Config) now() time.Time {
	if c.Now == nil {
		return time.Now()
	}
	return c.Now()
}
