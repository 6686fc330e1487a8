// Package migration moves data between real Redis and Valkey servers and a raftkv cluster.
package migration

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/test/compat/cluster"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// The tests share one cluster and run one after the other.
var (
	binary string
	nodes  *cluster.Cluster
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "raftkv-migration")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if binary, err = cluster.Build(context.Background(), "../../..", dir); err != nil {
		log.Panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if nodes, err = cluster.Start(ctx, binary, dir, cluster.Host(0), cluster.Calm+cluster.Patient); err != nil {
		log.Panic(err)
	}
	defer nodes.Stop()
	m.Run()
}

// server is a connection to Redis or to a node.
type server struct {
	*redistest.Link
	t         *testing.T
	addr, dir string
	version   string
	process   *os.Process
}

func dial(t *testing.T, addr string) *server {
	return &server{Link: redistest.Dial(t, "tcp", addr), t: t, addr: addr}
}

func (s *server) must(args ...string) resp.Value {
	s.t.Helper()
	v := s.Do(args...)
	if v.Kind == resp.KindError {
		s.t.Fatalf("%.60q: %s", args, v.Text())
	}
	return v
}

func (s *server) has(command string) bool {
	return s.must("COMMAND", "INFO", command).Array[0].Kind != resp.KindNull
}

// info returns a numeric field of INFO.
func (s *server) info(field string) (n int) {
	s.t.Helper()
	_, rest, _ := strings.Cut(s.must("INFO", "all").Text(), "\n"+field+":")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		s.t.Fatalf("INFO field %s: %v", field, err)
	}
	return n
}

// used returns the size of a node's data.
func (s *server) used() int {
	s.t.Helper()
	s.must("DBSIZE") // a linearizable read: the node has applied what was written through others
	return s.info("used_memory")
}

// limit sets a node's maxmemory and policy until the test ends.
func (s *server) limit(bytes int, policy string) {
	s.must("CONFIG", "SET", "maxmemory", fmt.Sprint(bytes), "maxmemory-policy", policy)
	s.t.Cleanup(func() { s.Do("CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction") })
}

// emptyCluster returns a connection to the flushed cluster.
func emptyCluster(t *testing.T) *server {
	s := dial(t, nodes.Nodes[0].Client)
	testenv.Eventually(t, "the newest cluster version", func() bool {
		s.must("SET", "k", "v")
		return s.Do("RESTORE", "k", "0", s.Do("DUMP", "k").Text(), "REPLACE").Text() == "OK"
	})
	s.must("FLUSHALL")
	s.must("FUNCTION", "FLUSH")
	return s
}

func freeAddr(t *testing.T) (addr, host, port string) {
	ln, err := net.Listen("tcp", cluster.Host(1)+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	host, port, _ = net.SplitHostPort(ln.Addr().String())
	return ln.Addr().String(), host, port
}

// background runs a process until the test ends.
func background(t *testing.T, cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

func awaitServer(t *testing.T, addr string) *server {
	testenv.Eventually(t, addr+" listens", func() bool {
		c, err := net.Dial("tcp", addr)
		return err == nil && c.Close() == nil
	})
	s := dial(t, addr)
	testenv.Eventually(t, addr+" has loaded", func() bool { return !strings.HasPrefix(s.Do("GET", "k").Text(), "LOADING") })
	return s
}

// versions are Debian's Redis 7.0, and those that .ci/run installs from conda-forge.
var versions = []string{"redis-6.2", "redis-7.0", "redis-7.4", "redis-8.8", "valkey-9"}

func serverPath(t *testing.T, version string) string {
	product, _, _ := strings.Cut(version, "-")
	path := product + "-server"
	if cache, _ := os.UserCacheDir(); version != "redis-7.0" {
		path = filepath.Join(cache, "raftkv-compat/conda", version, "bin", path)
	}
	if _, err := exec.LookPath(path); err != nil {
		testenv.Unavailable(t, err.Error())
	}
	return path
}

// startRedis starts a server that loads dump.rdb from dir, if that exists.
func startRedis(t *testing.T, version, dir string, args ...string) *server {
	path := serverPath(t, version)
	if version != "redis-6.2" {
		args = append(args, "--enable-debug-command", "yes")
	}
	addr, host, port := freeAddr(t)
	cmd := exec.Command(path, append([]string{
		"--bind", host, "--port", port, "--dir", dir, "--save", "", "--repl-diskless-sync-delay", "0", "--sanitize-dump-payload", "yes",
	}, args...)...)
	background(t, cmd)
	s := awaitServer(t, addr)
	s.dir, s.version, s.process = dir, version, cmd.Process
	return s
}

func tool(ctx context.Context, args ...string) *exec.Cmd {
	var endpoints []string
	for _, n := range nodes.Nodes {
		endpoints = append(endpoints, n.Client)
	}
	return exec.CommandContext(ctx, binary, append(args, "--timeout", "1m", "--endpoints", strings.Join(endpoints, ","))...)
}

// raftkv runs a command, and checks its exit status and a part of its output.
func raftkv(t *testing.T, status int, want string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := tool(ctx, args...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !bytes.Contains(out, []byte(want)) {
		t.Fatalf("raftkv %s: %v, want status %d and %q:\n%s", args, err, status, want, out)
	}
}

// requireEqual exports the cluster into a new Redis and compares that with the original.
func requireEqual(t *testing.T, original *server) {
	t.Helper()
	requireSame(t, original, exported(t, original.version))
}

// exported returns a new server with the cluster's data.
func exported(t *testing.T, version string) *server {
	t.Helper()
	dir := t.TempDir()
	format := "rdb"
	if version == "valkey-9" {
		format = "rdb-valkey"
	}
	raftkv(t, 0, "RDB version", "dump", "--format", format, filepath.Join(dir, "dump.rdb"))
	if version == "redis-6.2" { // it cannot read stream counters
		version = "redis-7.0"
	}
	return startRedis(t, version, dir)
}

// requireSame compares DEBUG DIGEST, and what that leaves out: expiry times, consumer groups and functions.
func requireSame(t *testing.T, a, b *server) {
	t.Helper()
	for _, db := range []string{"15", "1", "0"} {
		sameReply(t, a, b, "SELECT", db)
		requireSameKeys(t, a, b, "*")
	}
	if sameReply(t, a, b, "DEBUG", "DIGEST"); a.version == b.version {
		sameReply(t, a, b, "FUNCTION", "LIST", "WITHCODE")
	}
}

// requireSameKeys compares the keys of a that match a pattern in the selected database, and returns their number.
func requireSameKeys(t *testing.T, a, b *server, pattern string) int {
	t.Helper()
	keys, fieldTTLs := a.must("KEYS", pattern).Array, a.has("HPEXPIRETIME")
	for _, key := range keys {
		sameReply(t, a, b, "DEBUG", "DIGEST-VALUE", key.Text())
		if a.version == b.version {
			sameReply(t, a, b, "PEXPIRETIME", key.Text())
			if fieldTTLs {
				sameReply(t, a, b, "HPEXPIRETIME", key.Text(), "FIELDS", "1", "n")
			}
			sameReply(t, a, b, "XINFO", "STREAM", key.Text(), "FULL", "COUNT", "0")
		}
	}
	return len(keys)
}

func sameReply(t *testing.T, a, b *server, args ...string) {
	t.Helper()
	if x, y := flatten(a.Do(args...)), flatten(b.Do(args...)); x != y {
		t.Fatalf("%q differs:\n%.3000s\n%.3000s", args, x, y)
	}
}

func flatten(v resp.Value) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%q ", v.Text())
	for i := 0; i < len(v.Array); i++ {
		switch v.Array[i].Text() {
		case "radix-tree-keys", "radix-tree-nodes", "active-time":
			i++
		default:
			b.WriteString(flatten(v.Array[i]))
		}
	}
	return b.String()
}
