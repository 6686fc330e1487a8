//go:build linux

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/selftest"
)

// supervisor is the end of the socket that nodes tell their state.
type supervisor struct {
	t    *testing.T
	mu   sync.Mutex
	told []string
}

// supervised makes a cluster whose nodes tell a supervisor.
func supervised(t *testing.T, voters int) (*supervisor, *selftest.Cluster) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	s := &supervisor{t: t}
	// Reads as long as the socket is open: a node would wait for a supervisor that doesn't.
	go func() {
		buf := make([]byte, 4096)
		for {
			k, err := conn.Read(buf)
			if err != nil {
				return
			}
			s.mu.Lock()
			s.told = append(s.told, string(buf[:k]))
			s.mu.Unlock()
		}
	}()
	t.Cleanup(func() { conn.Close() })
	return s, prepare(t, selftest.Options{Voters: voters, Env: []string{"NOTIFY_SOCKET=" + socket}})
}

// await waits until something was told that is ok. In which order things come is left to the machine.
func (s *supervisor) await(what string, ok func(string) bool) {
	s.t.Helper()
	until(s.t, what, func() (bool, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.ContainsFunc(s.told, ok), nil
	})
}

func is(want string) func(string) bool { return func(s string) bool { return s == want } }

// What a supervisor is told (sd_notify): READY after local recovery, a STATUS
// with role and leader, a sign of life for the watchdog, STOPPING at the end.
func TestSupervisorIsTold(t *testing.T) {
	parallel(t)
	s, c := supervised(t, 1)
	n := c.Nodes[0]
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	s.await("READY", is("READY=1"))
	s.await("a status with the role", func(s string) bool {
		return strings.HasPrefix(s, "STATUS=leader of term ") && strings.Contains(s, "n1 leads")
	})
	s.await("a sign of life", is("WATCHDOG=1"))
	n.Terminate()
	s.await("STOPPING", is("STOPPING=1"))
	if code, err := n.Wait(deadline(t)); err != nil || code != 0 {
		t.Errorf("ended with %d, %v", code, err)
	}
}

// The first of three hosts boots while nobody starts the others: its unit is ready, says
// what it waits for, and its watchdog hears of it.
func TestFirstHostIsReadyWhileItWaits(t *testing.T) {
	parallel(t)
	s, c := supervised(t, 3)
	if err := c.Nodes[0].Start(); err != nil {
		t.Fatal(err)
	}
	s.await("READY", is("READY=1"))
	s.await("what it waits for", func(s string) bool { return strings.HasPrefix(s, "STATUS=waiting for node n2 at ") })
	s.await("a sign of life", is("WATCHDOG=1"))
	for _, n := range c.Nodes[1:] {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	ready(t, c)
}

// SIGHUP, by log rotation or by habit, ends no node: it reads the configuration again. A
// faulty file changes nothing.
func TestHangupReloads(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1})
	n := c.Nodes[0]
	good, err := os.ReadFile(n.Config)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ yaml, says string }{
		{"log: {level: loud}", "reload: nothing was changed: the configuration has 1 fault"},
		{"raft: {append_bytes: 2MiB}\nlog: {level: debug}", `"changed":"log.level","waiting":"raft.append_bytes"`},
		{"limits: {command_bytes: 64MiB}\npeer: {frame_bytes: 65MiB, queue_bytes: 65MiB}", `"waiting":"peer.queue_bytes, peer.frame_bytes, limits.command_bytes"`},
		{"log: {level: info}", `"reloaded the configuration"`},
	} {
		if err := os.WriteFile(n.Config, []byte(string(good)+"\n"+tc.yaml+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := os.FindProcess(n.Pid())
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		until(t, tc.says, func() (bool, error) { return strings.Contains(n.Tail(100), tc.says), nil })
	}
	if got := do(t, n, "SET", "alive", "1"); got != "OK" {
		t.Errorf("SET answers %s", got)
	}
}

// reload writes a configuration and waits until the node has read it.
func reload(t *testing.T, n *selftest.Node, yaml string) {
	t.Helper()
	if err := os.WriteFile(n.Config, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	before := strings.Count(n.Tail(1000), "reloaded the configuration")
	p, err := os.FindProcess(n.Pid())
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	until(t, "the node to reload", func() (bool, error) { return strings.Count(n.Tail(1000), "reloaded the configuration") > before, nil })
}

// A shorter request_timeout answers clients from then on: without a leader they would wait for the old one.
func TestRequestTimeoutChangesWhileItRuns(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: "limits: {request_timeout: 10m}\n"})
	n := leader(t, c)
	for _, o := range others(c, n) {
		o.Kill()
	}
	good, err := os.ReadFile(n.Config)
	if err != nil {
		t.Fatal(err)
	}
	reload(t, n, strings.Replace(string(good), "10m", "10ms", 1))
	conn, err := selftest.Dial(t.Context(), n.Client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if v, _, err := conn.Do(attempt, "GET", "k"); !errors.As(err, new(*selftest.ErrorReply)) {
		t.Errorf("GET without a leader: %v, %v", v, err)
	}
}

// Password, notifications, backups and limits change without a restart, and CONFIG SET changes the log.
func TestSettingsChangeWhileItRuns(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1})
	n := c.Nodes[0]
	secret := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(secret, []byte("one\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(n.Config)
	if err != nil {
		t.Fatal(err)
	}
	reload := func(yaml string) {
		t.Helper()
		reload(t, n, string(good)+"\n"+yaml+"\n")
	}
	setting := func(name string) string {
		t.Helper()
		conn, err := selftest.Dial(t.Context(), n.Client)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		v, _, err := conn.Do(attempt, "CONFIG", "GET", name)
		if err != nil || len(v.Array) != 2 {
			t.Fatalf("CONFIG GET %s: %v, %v", name, v, err)
		}
		return v.Array[1].Text()
	}
	if got := do(t, n, "CONFIG", "SET", "loglevel", "debug"); got != "OK" || setting("loglevel") != "debug" {
		t.Errorf("CONFIG SET loglevel answers %s, and GET %s", got, setting("loglevel"))
	}
	reload(`redis: {notify_keyspace_events: KEA, clients: 50, write_timeout: 5s}
http: {connections: 60, debug: true, hosts: example.com, requests: 10, body_bytes: 2MiB, write_timeout: 5s}
limits: {request_timeout: 1s, apply_bytes: 1MiB}
snapshot: {log_bytes: 64MiB, log_entries: 5000, keep_entries: 100, freeze_timeout: 1m}
disk: {low_space_bytes: 1TiB, hang_timeout: 2m}
service: {stop_timeout: 10s, watchdog_timeout: 1m, verify_interval: 1m}`)
	if got := setting("maxclients"); got != "50" {
		t.Errorf("%s clients are served", got)
	}
	if got := setting("notify-keyspace-events"); got != "AKE" || setting("loglevel") != "notice" {
		t.Errorf("notifications of %q, log of %q", got, setting("loglevel"))
	}
	if strings.Contains(n.Tail(1000), "need a restart") {
		t.Errorf("something waits for a restart:\n%s", n.Tail(3))
	}
	if free, _, err := sys.FreeSpace(n.Data); err == nil && free < 1<<40 {
		until(t, "the disk to be too small", func() (bool, error) {
			s, err := n.Status(t.Context())
			return s.LowSpace, err
		})
	}
	reload("limits: {key_bytes: 16}")
	wantRaftkv(t, 1, []string{"get", "a-key-of-18-bytes.", "--endpoints", n.Client}, "above the limit of 16 bytes")
	if code, body, err := n.Get(t.Context(), "/v1/kv/a-key-of-18-bytes."); err != nil || code != 413 {
		t.Errorf("GET of a key that is too long answers %d, %s, %v", code, body, err)
	}
	backups := t.TempDir()
	reload("backup: {every: 1s, to: " + backups + "}")
	until(t, "a backup", func() (bool, error) {
		files, err := filepath.Glob(filepath.Join(backups, "*.rkvbackup"))
		return len(files) > 0, err
	})
	reload("redis: {password_file: " + secret + "}")
	wantRaftkv(t, 1, []string{"get", "k", "--endpoints", n.Client}, "NOAUTH")
	if err := os.WriteFile(secret, []byte("two\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	reload("redis: {password_file: " + secret + "}")
	wantRaftkv(t, 5, []string{"get", "k", "--endpoints", n.Client, "--password-file", secret})
}

// authority signs certificates for nodes.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	dir  string
	n    int64
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	a := &authority{key: key, dir: t.TempDir()}
	a.cert = &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, a.cert, a.cert, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	writePEM(t, filepath.Join(a.dir, "ca.pem"), "CERTIFICATE", der)
	return a
}

func writePEM(t *testing.T, path, kind string, der []byte) {
	t.Helper()
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
}

// yaml issues a certificate and returns the section that uses it.
func (a *authority) yaml(t *testing.T) string {
	t.Helper()
	a.n++
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(1 + a.n), Subject: pkix.Name{CommonName: "node"}, DNSNames: []string{"raftkv"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, a.cert, &key.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	cert, private := filepath.Join(a.dir, fmt.Sprintf("%d.pem", a.n)), filepath.Join(a.dir, fmt.Sprintf("%d.key", a.n))
	writePEM(t, cert, "CERTIFICATE", der)
	writePEM(t, private, "EC PRIVATE KEY", keyDER)
	return fmt.Sprintf("\ntls: {peer: {cert: %s, key: %s, ca: %s}}\n", cert, private, filepath.Join(a.dir, "ca.pem"))
}

// SE-01: nodes with certificates of one authority work together; one with a
// certificate of another never gets in, and doesn't disturb.
func TestPeersAuthenticate(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: newAuthority(t).yaml(t)})
	fill(t, leader(t, c), "k", 20)
	stranger := follower(t, c)
	stranger.Kill()
	b, err := os.ReadFile(stranger.Config)
	if err != nil {
		t.Fatal(err)
	}
	own, _, _ := strings.Cut(string(b), "\ntls:")
	if err := os.WriteFile(stranger.Config, []byte(own+newAuthority(t).yaml(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := stranger.Start(); err != nil {
		t.Fatal(err)
	}
	until(t, "the stranger to say why", func() (bool, error) {
		return strings.Contains(stranger.Tail(40), "certificate"), nil
	})
	fill(t, leader(t, c), "after", 20)
	until(t, "the stranger to answer a probe", func() (bool, error) {
		code, body, err := stranger.Get(t.Context(), "/readyz")
		if code == 200 {
			t.Errorf("the stranger is ready: %s", body)
		}
		return err == nil, err
	})
	// With the right one it is back.
	stranger.Kill()
	if err := os.WriteFile(stranger.Config, b, 0o600); err != nil {
		t.Fatal(err)
	}
	startOne(t, c, stranger)
	caughtUp(t, stranger, leader(t, c))
}
