package daemon

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
)

// halted is the process of a node that has failed twice on one entry (docs/decisions/0021-panics.md). It only
// says so, until it is stopped. It must not refer to the daemon: raftkv data salvage needs that memory.
type halted struct {
	listen config.HTTP
	tls    *tls.Config
	log    *slog.Logger
	status haltedStatus
}

// haltedStatus is /status. Its other fields are those of node.Status.
type haltedStatus struct {
	Name     string      `json:"name"`
	ID       string      `json:"id"`
	Cluster  string      `json:"cluster"`
	Version  string      `json:"version"`
	Role     string      `json:"role"`
	Ready    bool        `json:"ready"`
	NotReady string      `json:"not_ready"`
	Halted   haltedEntry `json:"halted"`
}

type haltedEntry struct {
	Index     raft.Index `json:"index"`
	Term      raft.Term  `json:"term"`
	Operation string     `json:"operation"`
	NextStep  string     `json:"next_step"`
}

// halt closes all ports and the data directory of a node that has ended with e. end cancels the background work.
func (d *daemon) halt(e *node.ApplyError, end func(), clients net.Listener) (*halted, error) {
	if took := d.node.Progress().DiskWrite; took > 0 {
		return nil, d.explain(fmt.Errorf("%w: a write has been hanging for %v", node.ErrStore, took))
	}
	close(d.stopping)
	end()
	d.control.detach()
	d.peers.Close()
	err := d.transport.Close()

	// Open requests will never be answered, so their connections are closed at once.
	now, cancel := context.WithCancel(context.Background())
	cancel()
	d.cluster.Close()
	d.feed.Close()
	_ = d.http.Shutdown(now)
	_ = d.clients.Shutdown(now)
	if d.sentinel != nil {
		_ = d.sentinel.Shutdown(now)
	}
	for _, ln := range []net.Listener{clients, d.socket} {
		if ln != nil {
			ln.Close() // the server has closed it already, unless it was still holding clients back
		}
	}
	background, cancel := context.WithTimeout(context.Background(), d.cfg.Service.StopTimeout)
	defer cancel()
	d.awaitBackground(background)
	if err := errors.Join(err, d.store.Close(), d.id.Close()); err != nil {
		d.log.Warn("closing the node failed; stop this process if its data directory is still in use", "error", err)
	}

	entry := haltedEntry{Index: e.Entry.Index, Term: e.Entry.Term, Operation: backup.Operation(e.Entry)}
	entry.NextStep = "if the other nodes serve, replace this one; otherwise start the previous or a fixed binary; " +
		"as a last resort, run raftkv data salvage --dir " + d.cfg.Node.DataDir + " FILE and raftkv restore"
	h := &halted{listen: d.cfg.HTTP, tls: d.clientTLS, log: d.log, status: haltedStatus{
		Name: d.cfg.Node.Name, ID: d.id.ID().String(), Cluster: d.id.Cluster().String(), Version: d.version, Role: "halted", Halted: entry,
		NotReady: fmt.Sprintf("halted: entry %d (%s) cannot be applied; %s", entry.Index, entry.Operation, entry.NextStep),
	}}
	d.log.Error(h.status.NotReady, "index", uint64(entry.Index), "operation", entry.Operation, "panic", e.Value, "stack", e.Stack)
	return h, nil
}

// detach makes a reload change nothing but the log level.
func (c *Control) detach() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node = nil
}

// serve answers probes, /status and /metrics, and keeps the supervisor's watchdog quiet, until ctx ends.
func (h *halted) serve(ctx context.Context) error {
	debug.FreeOSMemory()
	failed := make(chan error, 2)
	for _, port := range []struct {
		addr    string
		tls     *tls.Config
		handler http.Handler
	}{
		{h.listen.Listen, h.tls, h.routes()},
		{h.listen.ProbeListen, nil, h.probes()},
	} {
		if port.addr == "" {
			continue
		}
		ln, err := net.Listen("tcp", port.addr)
		if err != nil {
			return fmt.Errorf("listen for HTTP on %s: %w", port.addr, err)
		}
		if port.tls != nil {
			ln = tls.NewListener(ln, port.tls)
		}
		const timeout = 10 * time.Second
		s := &http.Server{Handler: port.handler, ReadTimeout: timeout, WriteTimeout: timeout, ErrorLog: slog.NewLogLogger(h.log.Handler(), slog.LevelDebug)}
		defer s.Close()
		// Owns ln. Ends with that Close.
		go func() { failed <- s.Serve(ln) }()
	}
	TellSupervisor(h.status.NotReady)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		_, _ = systemd.SdNotify(false, systemd.SdNotifyWatchdog)
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return fmt.Errorf("serve HTTP: %w", err)
		case <-tick.C:
		}
	}
}

// probes answers /livez, and everything else, including /readyz, with the reason for the halt.
func (h *halted) probes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("GET /livez", fixedJSON(http.StatusOK, map[string]string{"status": "ok"}))
	mux.Handle("/", fixedJSON(http.StatusServiceUnavailable, map[string]string{"error": h.status.NotReady}))
	return mux
}

func (h *halted) routes() *http.ServeMux {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	gauge := func(name, help string, value float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "raftkv", Name: name, Help: help}, func() float64 { return value }))
	}
	gauge("halted", haltedHelp, 1)
	gauge("ready", "0 on a halted node.", 0)
	gauge("is_leader", "0 on a halted node.", 0)

	mux := h.probes()
	mux.Handle("GET /status", fixedJSON(http.StatusOK, h.status))
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	// Clients of /v1 need to know that they may try another node.
	refusal := fixedJSON(http.StatusServiceUnavailable, map[string]string{"error": h.status.NotReady, "code": "not_ready", "outcome": "not-applied"})
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Raftkv-Outcome", "not-applied")
		refusal(w, r)
	})
	return mux
}

func fixedJSON(status int, v any) http.HandlerFunc {
	body, _ := json.MarshalIndent(v, "", "  ") // plain fields
	body = append(body, '\n')
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(status)
		_, _ = w.Write(body) // the client may be gone
	}
}
