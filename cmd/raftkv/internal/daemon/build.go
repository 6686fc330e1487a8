package daemon

import (
	"context"
	crand "crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/httpapi"
	"github.com/raftkv/raftkv/server/live"
	"github.com/raftkv/raftkv/server/peers"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/snapshot"
	"github.com/raftkv/raftkv/transport"
)

// What lies in a data directory besides the identity file.
const (
	LogDir      = "log"
	SnapshotDir = "snapshots"
)

// daemon is one node with everything around it. Run reads from top to bottom as the node starts.
type daemon struct {
	version  string
	cfg      config.Config
	shares   budget // at the start: it sizes log, feed and buffers
	pressure heapPressure

	budgetBytes atomic.Int64 // see lastBudget
	pool        memory.Pool  // of clients
	log         *slog.Logger
	// flush waits a moment for the log to be written: before os.Exit.
	flush func()
	// control is how whoever runs the process changes the node meanwhile.
	control *Control
	network transport.Network // nil except in tests, see RunOn

	id         *identity.Identity
	transport  *transport.Transport
	store      *raftlog.Bolt
	snapshots  *snapshot.Dir
	node       *node.Node
	feed       *feed.Hub // what happened to the keys, as they are applied
	access     *access.Store
	clientTLS  *tls.Config // nil: clients come in clear text
	clientCert *access.TLS // follows the files behind clientTLS
	clients    *resp.Server
	sentinel   *resp.Server // nil without sentinel.listen
	peers      *peers.Peers
	socket     net.Listener // nil without redis.unix_socket
	scripts    *resp.Scripts
	cluster    *live.Live // what people see of the cluster
	waits      *resp.Waits
	limit      *dataLimit
	joiner     *joiner
	http       *httpapi.Server

	phase   atomic.Pointer[string] // what the start waits for; nil once the node runs
	running atomic.Bool
	// loop and write are watch's: what it waits for. stuck is how long the loop
	// has not turned, in nanoseconds, for whoever asks.
	loop, write patience
	stuck       atomic.Int64
	// diskLost: node.guard_file names data that did not appear. The node may join, but never bootstrap.
	diskLost bool
	// refetching: the own state was wrong. Only the start and then watch use it.
	refetching bool
	// failedEntry is the entry that panicked before this start, or 0. It is constant once the node runs.
	failedEntry raft.Index
	// committed is the newest committed configuration; never nil.
	committed atomic.Pointer[raft.Configuration]
	warnings  atomic.Pointer[[]string] // of certificates, for whoever asks for the status
	survey    atomic.Pointer[survey]   // see lastSurvey
	refusal   atomic.Pointer[refusal]  // nil unless the node refuses clients
	strangers claims                   // nodes of another cluster, at the addresses of members
	removals  claims                   // members that say that this node was removed
	failed    chan error               // the first fault of a listener or of the fatal path
	all       sync.WaitGroup           // what serve started
	stopping  chan struct{}            // closed by stop
	backups   *schedule
	reach     reach
	scrub     scrubber
	// reconnected is signalled when a peer connects.
	reconnected chan struct{}
}

// Run builds a node of its parts and runs it until ctx ends, or until
// something ends it: then the error says why, with an exit code (package exit). version
// is that of the program. flush writes out the log, for ends that do not return. control changes the node while it runs.
func Run(ctx context.Context, version string, cfg config.Config, log *slog.Logger, flush func(), control *Control) error {
	return RunOn(ctx, nil, version, cfg, log, flush, control)
}

// RunOn is Run for tests that have several daemons in one process. Peers, Redis clients and HTTP use network,
// and the daemon leaves the signals of the process alone. Nil means the operating system's network.
func RunOn(ctx context.Context, network transport.Network, version string, cfg config.Config, log *slog.Logger, flush func(), control *Control) error {
	shares, configured := budgetOf(cfg.Memory, processMemory()), cfg
	cfg = shares.fitAndWarn(cfg, log)
	log.Info("memory budget", "bytes", int64(shares), "for_data", shares.capacity(), "lowered", strings.Join(configured.Differences(cfg), " "))
	d := &daemon{shares: shares, version: version, cfg: cfg, log: log, flush: flush, control: control, failed: make(chan error, 1), stopping: make(chan struct{})}
	d.budgetBytes.Store(int64(shares))
	d.pressure = heapPressure{budget: d.lastBudget, live: liveMemory}
	d.pool.Limits = func() (soft, hard int64) {
		return d.lastBudget().clientLimits(d.limit.memory().Used, d.pressure.high())
	}
	d.network, d.reconnected = network, make(chan struct{}, 1)
	d.committed.Store(&raft.Configuration{})
	d.limit, d.joiner = newDataLimit(d), newJoiner(d)
	// Early, because /metrics is served from now on. It knows of nothing yet.
	d.feed = feed.New(feed.Config{Events: cfg.Feed.Events, Bytes: int64(cfg.Feed.Bytes), Lag: cfg.Feed.Lag, Subscribers: cfg.Feed.Watchers}, 0)
	d.say("opening the data directory")
	if err := d.awaitData(ctx); err != nil {
		return unlessStopped(ctx, err)
	}
	if err := d.openIdentity(); err != nil {
		return err
	}
	plan, err := newBackupPlan(cfg)
	if err != nil {
		return err
	}
	d.backups = newSchedule(d, plan)
	if err := d.openAccess(); err != nil {
		return err
	}
	if err := d.whenThere(ctx, "peer.listen", cfg.Peer.Listen, d.listenPeers); err != nil {
		return unlessStopped(ctx, err)
	}
	d.cfg.Redis.Clients, d.cfg.HTTP.Connections = d.shareFiles(cfg)
	if err := d.whenThere(ctx, "http.listen", cfg.HTTP.Listen, d.serveHTTP); err != nil {
		return unlessStopped(ctx, err)
	}
	if err := d.whenThere(ctx, "http.probe_listen", cfg.HTTP.ProbeListen, d.serveProbes); err != nil {
		return unlessStopped(ctx, err)
	}
	if err := d.waitForSpace(ctx); err != nil {
		return unlessStopped(ctx, err)
	}
	d.say("waiting for the other nodes")
	if err := d.bootstrap(ctx); err != nil {
		return unlessStopped(ctx, err)
	}
	d.noteData() // while a staged backup still overrides the old guard
	if err := d.restore(); err != nil {
		return err
	}
	d.say("reading log and snapshot")
	warnOfHeapLimit(d.log, d.usableMemory())
	d.exitIfDiskAppeared()
	var pages largePages
	endStart := startCollector(d.heapToRead(), &pages, d.usableMemory)
	err = d.openNode()
	endStart(d.heapToReplay())
	if err != nil {
		return err
	}
	background, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	d.serve("tune the collector", func() error { tuneCollector(background, &pages, d.usableMemory); return nil })
	if err := d.startSurveys(background); err != nil {
		return err
	}
	var clients net.Listener
	if err := d.whenThere(ctx, "redis.listen", cfg.Redis.Listen, func() (err error) {
		clients, err = d.listenClients()
		return err
	}); err != nil {
		return unlessStopped(ctx, err)
	}
	d.serve("relieve memory pressure", func() error { d.relievePressure(background); return nil })
	if err := d.whenThere(ctx, "sentinel.listen", cfg.Sentinel.Listen, func() error { return d.serveSentinel(background) }); err != nil {
		return unlessStopped(ctx, err)
	}
	d.serve("let nodes join", func() error { d.joiner.run(background); return nil })
	d.serve("retry the failed entry", func() error { d.clearFailedEntry(background); return nil })
	err = d.run(ctx, background, end, clients)
	failed := d.failsAgain(err)
	if failed == nil || background.Err() != nil { // stop has closed everything
		return err
	}
	h, err := d.halt(failed, end, clients)
	if err != nil {
		return err
	}
	return h.serve(ctx)
}

// unlessStopped is err, or nil where somebody asked to stop before there was a node.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// say tells what the start is doing: on /readyz and in the log.
func (d *daemon) say(phase string) {
	d.phase.Store(&phase)
	d.log.Debug("start", "phase", phase)
	TellSupervisor(phase)
}

// random is any number.
func random() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // never fails: crypto/rand ends the program instead
	return binary.LittleEndian.Uint64(b[:])
}

// fatal is called when the node must not go on. When the store failed, what the
// disk holds is unknown, and only a new process that reads it again may tell. Nothing is closed.
// It returns only if the node must halt.
func (d *daemon) fatal(err error) {
	if d.failsAgain(err) != nil {
		return
	}
	code, what := exit.Internal, "ending at once: "
	if errors.Is(err, node.ErrStore) || errors.Is(err, node.ErrLogRead) {
		code, what = exit.Disk, "the disk failed; exiting now, the log is recovered at the next start: "
	} else if diverged, ok := errors.AsType[*node.DivergedError](err); ok {
		what = d.noteDiverged(diverged)
	} else {
		if failed, ok := errors.AsType[*node.ApplyError](err); ok {
			what = d.recordFailedEntry(failed.Entry)
		}
		d.writeTrace(err.Error())
	}
	d.endAtOnce(code, what+err.Error(), "meaning", code.String())
}

// endAtOnce ends the process, says why, and closes nothing.
func (d *daemon) endAtOnce(code exit.Code, why string, args ...any) {
	d.log.Error(why, append(args, "code", int(code))...)
	TellSupervisor(why)
	d.flush()
	os.Exit(int(code))
}

// onCommitted notes who belongs to the cluster for good. It runs on the node's loop.
func (d *daemon) onCommitted(c raft.Configuration) {
	d.committed.Store(&c)
	d.id.SetMembers(func() raft.Configuration { return *d.committed.Load() })
	if c.WasRemoved(d.id.ID()) {
		d.fail(d.removed())
	}
}

// fail ends the daemon, in order, with err.
func (d *daemon) fail(err error) {
	select {
	case d.failed <- err:
	default: // one is enough
	}
}
