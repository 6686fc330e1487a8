package resp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// Server serves any number of listeners. Its methods may be called from any goroutine.
type Server struct {
	exports atomic.Int32 // running SYNC commands

	cfg     Config
	backend Backend
	admin   Admin
	table   *table
	env     *command.Env
	access  *access.Store
	denied  denied
	hub     *hub
	events  atomic.Pointer[eventSet]
	stats   stats
	times   node.Times
	clock   time.Time             // begins with the server: slots count from it
	since   atomic.Pointer[Stats] // what CONFIG RESETSTAT sets INFO's counters back to
	most    atomic.Int64          // Config.Clients, or what SetClients made of it
	patient atomic.Int64          // Config.WriteTimeout, or what SetWriteTimeout made of it
	idle    atomic.Int64          // Config.IdleTimeout, or what CONFIG SET made of it
	slowlog slowlog
	saving  atomic.Bool // BGSAVE
	browser seldom      // telling of HTTP requests
	crowded seldom      // logging refused clients
	refusal atomic.Pointer[lastRefusal]
	looks   looks
	intake  intake
	pause   pause
	errors  errorStats

	announced announced

	monitored atomic.Bool
	monitorMu sync.Mutex
	monitors  map[*conn]uint64 // the slot behind which they see requests
	ok        []byte
	pong      []byte

	mu       sync.Mutex
	lns      map[net.Listener]struct{}
	conns    map[*conn]struct{}
	overflow []*conn // those of conns that are above the client limit, oldest first
	stopped  bool
	quit     chan struct{} // closed by Shutdown
	quitOnce sync.Once
	lastID   uint64
	all      sync.WaitGroup // one for each connection
}

// seldom is for a line of the log that anybody can cause: it may be written once a minute.
type seldom struct{ last atomic.Pointer[time.Time] }

// seldomPause is Redis's, for the same line.
const seldomPause = time.Minute

func (s *seldom) may(now time.Time) bool {
	last := s.last.Load()
	return (last == nil || now.Sub(*last) >= seldomPause) && s.last.CompareAndSwap(last, &now)
}

// stats are counters for INFO and metrics.
type stats struct {
	timedWaits                                  atomic.Int64  // clients blocked with a timeout
	replicaWaits                                atomic.Int64  // clients blocked in WAIT
	reads, writes                               atomic.Uint64 // calls on sockets, since CONFIG RESETSTAT
	expiredAtReset, evictedAtReset, peakMemory  atomic.Uint64
	accepted, refused, commands, protocol, slow atomic.Uint64
	input, output                               atomic.Uint64
}

// Stats are the counters of a Server since its start.
type Stats struct {
	Accepted       uint64 // connections taken
	Refused        uint64 // connections above Config.Clients
	Commands       uint64 // commands that were understood
	ProtocolErrors uint64 // connections closed because of what they said
	Slow           uint64 // connections closed because they took no replies
	Connections    int    // now
	Hits, Misses   uint64 // keys that were asked for, there or not
	InputBytes     uint64 // from clients
	OutputBytes    uint64 // to clients
}

// New makes a Server. a may be nil: then changes of the cluster are refused.
func New(cfg Config, b Backend, a Admin) *Server {
	cfg = cfg.withDefaults()
	s := &Server{
		cfg: cfg, access: cfg.Access, backend: b, admin: a,
		env: cfg.newEnv(), ok: []byte(replyOK), pong: []byte(replyPong),
		clock: time.Now(), lastID: cfg.firstClientID(),
		lns: make(map[net.Listener]struct{}), conns: make(map[*conn]struct{}), quit: make(chan struct{}),
	}
	s.table, s.hub = s.commands(), newHub(s)
	s.env.RemoteCursor, s.env.BelowLevel = s.remoteCursor, s.belowLevel
	s.intake = intake{pool: cfg.Pool, limit: cmp.Or(int64(cfg.RequestBytes), math.MaxInt64), answered: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	if cfg.Scripts != nil {
		cfg.Scripts.server.Store(s)
	}
	events, ok := parseEvents(cfg.Events)
	if !ok {
		panic("resp: classes of events " + cfg.Events)
	}
	s.events.Store(events)
	s.monitors = make(map[*conn]uint64)
	s.since.Store(&Stats{})
	s.idle.Store(int64(cfg.IdleTimeout))
	s.SetClients(cfg.Clients)
	s.SetWriteTimeout(cfg.WriteTimeout)
	s.slowlog.threshold.Store(-1)
	s.slowlog.keep.Store(slowKeep)
	s.access.OnChange(s.usersChanged)
	return s
}

// ErrClosed is what Serve returns after Shutdown.
var ErrClosed = errors.New("server is shut down")

// Serve takes connections until Shutdown, then returns ErrClosed. It closes ln. An
// accept that is refused for lack of descriptors or memory is tried again.
func (s *Server) Serve(ln net.Listener) error {
	defer ln.Close()
	s.mu.Lock()
	if s.stopped {
		s.mu.Unlock()
		return ErrClosed
	}
	s.lns[ln] = struct{}{}
	s.look()
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.lns, ln)
		s.mu.Unlock()
	}()
	s.announce()
	pause := time.Duration(0)
	for {
		nc, err := ln.Accept()
		if err != nil {
			if s.isStopped() {
				return ErrClosed
			}
			if errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("accept clients on %v: %w", ln.Addr(), err)
			}
			// Out of descriptors, most likely: wait for some to come back, and say it once.
			if pause == 0 {
				s.cfg.Log.Error("accepting client connections failed; retrying", "listen", ln.Addr().String(), "err", err)
			}
			pause = min(max(5*time.Millisecond, 2*pause), time.Second)
			time.Sleep(pause)
			continue
		}
		pause = 0
		s.take(nc)
	}
}

// take starts a connection. Above the client limit it is an overflow connection, or is refused.
func (s *Server) take(nc net.Conn) {
	s.mu.Lock()
	if s.stopped {
		s.mu.Unlock()
		nc.Close()
		return
	}
	open := len(s.conns) - len(s.overflow)
	full := open >= int(s.most.Load()) || s.cfg.MayConnect != nil && !s.cfg.MayConnect(open)
	s.lastID++
	c := newConn(s, nc, s.lastID)
	var refused *conn
	if full {
		refused = s.admitOverflow(c)
	}
	if refused != c {
		s.conns[c] = struct{}{}
		s.all.Add(1)
	}
	s.mu.Unlock()
	if full {
		s.noteRefusal(open)
	} else {
		s.stats.accepted.Add(1)
	}
	if refused != nil {
		refused.closeOverflow()
	}
	if refused == c {
		return
	}
	// Owns the reading half of the socket and, in the end, all of it. Stops when the
	// client leaves, is cut off, or the server stops. Shutdown waits for it.
	go func() {
		defer s.all.Done()
		c.serve()
		s.mu.Lock()
		s.forget(c)
		s.mu.Unlock()
	}()
}

func (s *Server) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// Shutdown closes the listeners, finishes the pipelines that have begun, cancels blocked commands, sends the
// replies and messages that are due and closes the connections. The backend must still run. When ctx ends it
// closes what is left and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	s.StopAccepting()
	s.announce() // the successor of this node
	s.quitOnce.Do(func() { close(s.quit) })
	s.mu.Lock()
	for c := range s.conns {
		c.drain()
	}
	s.mu.Unlock()
	// Ends with the last connection, which the close below brings about.
	done := make(chan struct{})
	go func() { s.all.Wait(); close(done) }()
	var err error
	select {
	case <-done:
	case <-ctx.Done():
		err = ctx.Err()
		s.mu.Lock()
		for c := range s.conns {
			c.kill()
		}
		s.mu.Unlock()
		<-done
	}
	return err
}

// Connections is how many clients are connected.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns) - len(s.overflow)
}

// Times returns how long the requests took that went to the node. It may be read at any time.
func (s *Server) Times() *node.Times { return &s.times }

// Stats returns the counters.
func (s *Server) Stats() Stats {
	hits, misses := s.env.Hits.Load(), s.env.Misses.Load()
	if x := s.cfg.Scripts; x != nil {
		hits, misses = hits+x.lookups.hits.Load(), misses+x.lookups.misses.Load()
	}
	return Stats{
		Accepted: s.stats.accepted.Load(), Refused: s.stats.refused.Load(), Commands: s.stats.commands.Load(),
		ProtocolErrors: s.stats.protocol.Load(), Slow: s.stats.slow.Load(), Connections: s.Connections(),
		Hits: hits, Misses: misses, InputBytes: s.stats.input.Load(), OutputBytes: s.stats.output.Load(),
	}
}

// addr is the address of a TCP listener.
func (s *Server) addr() (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ln := range s.lns {
		if a := ln.Addr(); a.Network() != "unix" {
			return a.String(), true
		}
	}
	return "", false
}

// SetClients changes Config.Clients. Connections that are there stay, even if there are more.
func (s *Server) SetClients(most int) { s.most.Store(int64(most)) }

// SetWriteTimeout changes Config.WriteTimeout.
func (s *Server) SetWriteTimeout(d time.Duration) { s.patient.Store(int64(d)) }

// Sizes bound what clients may send, in bytes. Config has those of the start.
type Sizes struct{ Key, Value, Command int }

// SetSizes changes them, for connections that are there, too.
func (s *Server) SetSizes(n Sizes) { s.env.SetSizes(command.Sizes(n)) }

// sizes returns the current limits. The pointer changes whenever they do.
func (s *Server) sizes() *Sizes { return (*Sizes)(s.env.Sizes()) }

// newEnv returns the environment in which a server with this configuration parses commands.
func (c Config) newEnv() *command.Env {
	env := &command.Env{
		Databases: c.Databases, Now: c.now, Cursors: command.NewCursors(c.CursorBytes),
		Frequency: c.Frequency, ReadsCounted: c.Scripts != nil, BelowLevel: func(uint32) bool { return false },
	}
	env.SetSizes(command.Sizes{Key: c.KeyBytes, Value: c.ValueBytes, Command: c.CommandBytes})
	return env
}
