package httpapi

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raftkv/raftkv/node"
)

// Config is what the HTTP side shows, and how.
type Config struct {
	// Live tells why the node is beyond help (its loop stands still), or nil.
	Live func() error
	// Ready tells why it can't serve linearizable reads at present, or nil.
	Ready func() error
	// Voter returns why a ready node has no vote, or nil. It is optional, and serves /readyz?voter.
	Voter func() error
	// Status is turned into JSON as it is.
	Status func(context.Context) (any, error)
	// View shows the whole cluster, for /status/live.
	View View
	// Metrics are served on /metrics.
	Metrics prometheus.Gatherer
	// Trace is what the flight recorder knows, for /debug/trace.
	Trace func() ([]byte, error)
	// Debug serves /debug even where other machines reach this port.
	Debug bool
	// StartTimeout is how long a request of /v1 waits for Attach before it gets 503. Default: it does not wait.
	StartTimeout time.Duration
	// Connections is how many there may be at a time; one more is closed. Default 10,000.
	Connections int
	Log         *slog.Logger
}

// Limits on whoever connects.
const (
	headerTimeout  = 5 * time.Second
	requestTimeout = 10 * time.Second
	writeTimeout   = 90 * time.Second // a CPU profile takes 30 s by default
	idleTimeout    = 2 * time.Minute
	headerBytes    = 16 << 10
	bodyBytes      = 64 << 10
)

// Server answers on one listener.
type Server struct {
	probes http.Server
	http   http.Server
	ln     net.Listener
	api    atomic.Pointer[api] // nil until Attach
	open   atomic.Int64        // connections
	most   atomic.Int64        // Config.Connections, or what SetConnections made of it
	debug  atomic.Bool         // Config.Debug, or what SetDebug made of it
	time   node.Times
	looks  *budget       // streams of /status/live
	stop   chan struct{} // closed when nobody waits for answers any more

	attached chan struct{} // closed by the first Attach
}

// New makes a server for ln, which it owns from now on. Call Serve.
func New(ln net.Listener, cfg Config) *Server {
	s := &Server{ln: ln, stop: make(chan struct{}), looks: newBudget(maxLooks), attached: make(chan struct{})}
	mux := probeMux(&cfg)
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		s, err := cfg.Status(r.Context())
		if err != nil {
			fail(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		reply(w, http.StatusOK, s)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(cfg.Metrics, promhttp.HandlerOpts{
		ErrorLog: slog.NewLogLogger(cfg.Log.Handler(), slog.LevelWarn), MaxRequestsInFlight: 4, Timeout: requestTimeout,
	}))
	mux.HandleFunc("GET /status/live", func(w http.ResponseWriter, r *http.Request) { s.look(w, r, &cfg) })
	mux.HandleFunc("GET /page/{part}", func(w http.ResponseWriter, r *http.Request) { s.page(w, r, r.PathValue("part")) })
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept")
		if wantsPage(r) {
			s.page(w, r, "index.html")
			return
		}
		reply(w, http.StatusOK, map[string]any{"service": "raftkv", "paths": []string{"/livez", "/readyz", "/status", "/status/live", "/metrics", "/v1/openapi.json"}})
	})
	rest, debug := errorsAsJSON(mux), errorsAsJSON(debugMux(cfg.Trace))
	local := loopback(ln.Addr())
	s.http = http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/debug/") && (local || s.debug.Load()) {
				if f := s.api.Load().sameSite(r); f != nil {
					reply(w, f.status, errorDoc{Error: f.text, Code: f.code})
					return
				}
				debug.ServeHTTP(w, r)
				return
			}
			if !strings.HasPrefix(r.URL.Path, "/v1/") {
				rest.ServeHTTP(w, r)
				return
			}
			if a := s.awaitAPI(r.Context(), cfg.StartTimeout); a != nil {
				a.serveV1(w, r)
				return
			}
			const text, code = "the node is still starting; /readyz says what it waits for", "not_ready"
			if adjourned(w, r, farewell{Error: text, Code: code}) {
				return
			}
			w.Header().Set("Retry-After", "1")
			w.Header().Set(headerOutcome, outcomeNotApplied)
			reply(w, http.StatusServiceUnavailable, errorDoc{Error: text, Code: code, Outcome: outcomeNotApplied})
		}),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       requestTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
	}
	s.probes = http.Server{
		Handler: errorsAsJSON(probeMux(&cfg)), ErrorLog: s.http.ErrorLog,
		ReadTimeout: headerTimeout, WriteTimeout: requestTimeout, MaxHeaderBytes: headerBytes,
	}
	def(&cfg.Connections, 10_000)
	s.SetConnections(cfg.Connections)
	s.SetDebug(cfg.Debug)
	s.http.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if t, ok := c.(*tls.Conn); ok {
			c = t.NetConn() // closing it does not wait for the client
		}
		return context.WithValue(ctx, evictKey{}, func() {
			cfg.Log.Warn("unread HTTP responses exceed the memory budget; connection closed", "remote", c.RemoteAddr().String())
			c.Close()
		})
	}
	s.http.ConnState = func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if s.open.Add(1) > s.most.Load() {
				c.Close() // it is counted until the server has noticed
			}
		case http.StateClosed, http.StateHijacked:
			s.open.Add(-1)
		}
	}
	return s
}

// debugMux serves what shows the inside of the process.
func debugMux(trace func() ([]byte, error)) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/trace", func(w http.ResponseWriter, _ *http.Request) {
		b, err := trace()
		if err != nil {
			fail(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", `attachment; filename="raftkv.rkvtrace"`)
		w.Header().Set("Cache-Control", "no-store")
		_, _ = w.Write(b) // the client may be gone; nobody is left to tell
	})
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

// SetConnections changes Config.Connections. Those that are there stay, even if there are more.
func (s *Server) SetConnections(most int) { s.most.Store(int64(most)) }

// SetDebug changes Config.Debug.
func (s *Server) SetDebug(on bool) { s.debug.Store(on) }

// Attach gives /v1 its node. Until then requests wait for Config.StartTimeout.
func (s *Server) Attach(a API) {
	if s.api.Swap(newAPI(a, &s.time, s.stop)) == nil {
		close(s.attached)
	}
}

// awaitAPI returns the handler of /v1, or nil if Attach is not called in time.
func (s *Server) awaitAPI(ctx context.Context, timeout time.Duration) *api {
	if s.api.Load() == nil {
		select {
		case <-s.attached:
		case <-ctx.Done():
		case <-time.After(timeout):
		}
	}
	return s.api.Load()
}

// Times returns how long the commands took that requests of /v1 sent to the node.
func (s *Server) Times() *node.Times { return &s.time }

// Serve answers until Close. It returns nil after Close.
func (s *Server) Serve() error {
	if err := s.http.Serve(s.ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP on %v: %w", s.ln.Addr(), err)
	}
	return nil
}

// Addr is where the server listens.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

// Shutdown lets requests under way finish until ctx ends, then closes them. Close
// the feed first, which ends the watches. It is called once.
func (s *Server) Shutdown(ctx context.Context) error {
	defer close(s.stop)
	defer s.probes.Close()
	if err := s.http.Shutdown(ctx); err != nil {
		return s.http.Close()
	}
	return nil
}

// loopback tells whether only this machine reaches addr.
func loopback(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

func probe(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			fail(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		reply(w, http.StatusOK, map[string]string{"status": "ok"})
	}
}

func fail(w http.ResponseWriter, code int, text string) {
	reply(w, code, map[string]string{"error": text})
}

func reply(w http.ResponseWriter, code int, v any) {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		code, b = http.StatusInternalServerError, []byte(`{"error": "answer can't be encoded"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_, _ = w.Write(append(b, '\n')) // the client may be gone; nobody is left to tell
}

// errorsAsJSON gives the mux's own answers (404, 405) the form of all others,
// and bounds bodies, which nobody here reads.
func errorsAsJSON(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, bodyBytes)
		if _, pattern := mux.Handler(r); pattern == "" {
			rec := &status{header: http.Header{}}
			mux.ServeHTTP(rec, r)
			for k, v := range rec.header {
				if k != "Content-Type" {
					w.Header()[k] = v
				}
			}
			if rec.code == 0 || rec.code >= 400 {
				fail(w, max(rec.code, 404), fmt.Sprintf("%s %s: %s", r.Method, r.URL.Path, http.StatusText(max(rec.code, 404))))
				return
			}
			w.WriteHeader(rec.code)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// status keeps what the mux would answer, without its body.
type status struct {
	header http.Header
	code   int
}

func (s *status) Header() http.Header         { return s.header }
func (s *status) WriteHeader(code int)        { s.code = code }
func (s *status) Write(b []byte) (int, error) { return len(b), nil }
