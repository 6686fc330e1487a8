package resp_test

import (
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/internal/testcert"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

const maxClients = "-ERR max number of clients reached"

func TestAdministrationWorksAtTheClientLimit(t *testing.T) {
	testenv.NotShort(t)
	log := counting{lines: new(atomic.Int64)}
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{Clients: 1, Log: slog.New(&log)})
	newTalker(t, addr).expect("+PONG", "ping")
	if len(s.Warnings()) > 0 {
		t.Errorf("below the limit: %q", s.Warnings())
	}
	admin := newTalker(t, addr)
	status := func() {
		t.Helper()
		if got := admin.say("raft status"); !strings.HasPrefix(got, "{") {
			t.Fatalf("RAFT STATUS: %s", got)
		}
	}
	status()
	var flood []*talker
	for range 50 {
		flood = append(flood, newTalker(t, addr))
	}
	testenv.Eventually(t, "the flood to be accepted", func() bool { return s.Stats().Refused == 51 })
	status() // it was not displaced
	admin = newTalker(t, addr)
	status() // and a new one gets in
	for _, request := range []string{"set k v", "ping", "raft id", "hello 3", "info", "multi", "subscribe c", "monitor", "nonsense"} {
		admin.expect(maxClients, request)
	}
	if w := s.Warnings(); len(w) != 1 || !strings.Contains(w[0], "redis.clients") || log.lines.Load() != 1 || s.Connections() != 1 {
		t.Errorf("warnings %q, %d lines in the log, %d clients", w, log.lines.Load(), s.Connections())
	}
	admin.expect(":1", "client kill id 1")
	for _, k := range flood {
		if got := k.hear(); got != maxClients {
			t.Fatalf("a silent client hears %q", got)
		}
	}
}

// Refusing a TLS client must not make the accept loop wait for its handshake.
func TestSilentTLSClientsAboveTheLimitBlockNobody(t *testing.T) {
	files := testcert.New(t, "ca").Issue(t, t.TempDir(), "n1", 1)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	_, s := resptest.Start(t, resptest.NewMemory(), resp.Config{Clients: 1})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(tls.NewListener(ln, &tls.Config{Certificates: []tls.Certificate{pair}})) // ends with the server
	for range 40 {
		defer dial(t, ln.Addr().String()).Close()
	}
	testenv.Eventually(t, "all to be accepted", func() bool { st := s.Stats(); return st.Accepted+st.Refused == 40 })
}
