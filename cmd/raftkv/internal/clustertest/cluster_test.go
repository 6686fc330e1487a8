package clustertest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

func TestMain(m *testing.M) {
	os.Setenv("GOGC", "100") // the daemons share one garbage collector, so none of them may tune it
	os.Exit(m.Run())
}

// waitLimit bounds every wait, in virtual time.
const waitLimit = 30 * time.Second

// cluster is a set of daemons in the test's process. Only the test's goroutine changes it.
type cluster struct {
	t       *testing.T
	dir     string
	network *network
	clients *sockets // no fault touches their routes
	http    *http.Client
	voters  int
	nodes   []*node
	running sync.WaitGroup
}

// node is one daemon, running or not. It has a machine to itself.
type node struct {
	c        *cluster
	name, ip string
	yaml     string // added to its configuration
	process  atomic.Pointer[process]
}

// process is one run of a daemon.
type process struct {
	number  int
	sockets *sockets
	control *daemon.Control
	cancel  func()
	ended   chan struct{} // closed when err is set
	err     error
	killed  atomic.Bool
	mayExit atomic.Bool // the test expects it to end by itself
}

// run calls test in virtual time, with a cluster whose nodes are all ready.
func run(t *testing.T, voters int, yaml string, test func(t *testing.T, c *cluster)) {
	t.Parallel()
	dir := testenv.MemoryDir(t)
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, dir: dir, network: newNetwork(), voters: voters}
		c.clients = &sockets{network: c.network, ip: "127.0.0.100"}
		c.http = &http.Client{Timeout: waitLimit, Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return c.clients.Dial(ctx, addr) },
		}}
		t.Cleanup(c.close)
		for range voters {
			c.add().yaml = yaml
		}
		for _, n := range c.nodes {
			n.start()
		}
		c.ready()
		c.until("the cluster version and the memory limit to be set", func() bool { return c.leader().metric("raftkv_data_limit_bytes") > 0 })
		test(t, c)
	})
}

// close ends all daemons. Synctest then fails the test if one has left a goroutine behind.
func (c *cluster) close() {
	for _, n := range c.nodes {
		if c.t.Failed() {
			lines := strings.SplitAfter(n.log(), "\n")
			c.t.Logf("end of the log of %s:\n%s", n.name, strings.Join(lines[max(0, len(lines)-30):], ""))
		}
		n.kill()
	}
	c.clients.kill()
	c.running.Wait()
	time.Sleep(3 * waitLimit) // after a failure, clients retry their last write for a minute
}

// add returns a new node that does not run yet. Beyond the first voters, it waits to be added as a member.
func (c *cluster) add() *node {
	i := len(c.nodes) + 1
	n := &node{c: c, name: fmt.Sprint("n", i), ip: fmt.Sprint("127.0.0.", i)}
	c.nodes = append(c.nodes, n)
	return n
}

func (n *node) clientAddr() string { return n.ip + ":5001" }
func (n *node) peerAddr() string   { return n.ip + ":5101" }
func (n *node) httpAddr() string   { return n.ip + ":5201" }
func (n *node) dataDir() string    { return filepath.Join(n.c.dir, n.name) }
func (n *node) logFile() string    { return n.dataDir() + ".log" }

// config writes the node's YAML file and loads it, with settings such as "node.priority=1".
func (n *node) config(settings ...string) config.Config {
	yaml := fmt.Sprintf("node: {name: %s, data_dir: %q}\ncluster:\n  voters:\n", n.name, n.dataDir())
	voters := n.c.nodes[:n.c.voters]
	for _, v := range voters {
		yaml += fmt.Sprintf("    - {name: %s, peer: %q, client: %q, http: %q}\n", v.name, v.peerAddr(), v.clientAddr(), v.httpAddr())
	}
	if !slices.Contains(voters, n) {
		settings = append(settings, "cluster.join=true", "redis.listen="+n.clientAddr(), "peer.listen="+n.peerAddr(), "http.listen="+n.httpAddr())
	}
	o := config.Options{File: n.dataDir() + ".yaml"}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		o.Flags = append(o.Flags, config.Flag{Name: "--set", Key: key, Value: value})
	}
	n.c.must(os.WriteFile(o.File, []byte(yaml+n.yaml), 0o600))
	loaded, err := config.Load(o)
	n.c.must(err)
	return loaded.Config
}

// start starts the daemon, once its previous run has ended. If it ends without kill or expectExit, the test fails.
func (n *node) start(settings ...string) {
	cfg := n.config(settings...)
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{
		number: 1, sockets: &sockets{network: n.c.network, ip: n.ip}, control: daemon.NewControl(cfg, new(slog.LevelVar)),
		cancel: cancel, ended: make(chan struct{}),
	}
	if previous := n.process.Load(); previous != nil {
		n.wait()
		p.number += previous.number
	}
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	n.c.must(err)
	// A daemon flushes before it calls os.Exit, which ends all tests.
	flush := func() { fmt.Fprintf(os.Stderr, "%s: %s exits:\n%s", n.c.t.Name(), n.name, n.log()) }
	n.process.Store(p)
	n.c.running.Go(func() {
		defer close(p.ended)
		defer log.Close()
		defer p.sockets.kill()
		p.err = daemon.RunOn(ctx, p.sockets, "test", cfg, slog.New(slog.NewJSONHandler(log, nil)), flush, p.control)
		if !p.killed.Load() && !p.mayExit.Load() {
			n.c.t.Errorf("%s ended by itself: %v", n.name, p.err)
		}
	})
}

// expectExit allows the running daemon to end by itself.
func (n *node) expectExit() { n.process.Load().mayExit.Store(true) }

// kill closes all sockets of the daemon at once, so that peers and clients see a crash. Its disk sees a shutdown.
func (n *node) kill() {
	if p := n.process.Load(); p != nil {
		p.killed.Store(true)
		p.sockets.kill()
		p.cancel()
	}
}

// wait waits for the daemon to end and returns its exit status.
func (n *node) wait() exit.Code {
	n.c.t.Helper()
	p := n.process.Load()
	select {
	case <-p.ended:
	case <-time.After(2 * waitLimit):
		n.c.t.Fatalf("%s did not end", n.name)
	}
	if p.err == nil {
		return 0
	}
	return exit.OfDaemon(p.err)
}

func (n *node) runs() bool {
	p := n.process.Load()
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return !p.killed.Load()
	}
}

func (n *node) log() string {
	b, _ := os.ReadFile(n.logFile()) // missing if it never ran
	return string(b)
}

// get returns the status code and body of an HTTP request, or 0 and the error.
func (n *node) get(path string) (int, string) {
	r, err := n.c.http.Get("http://" + n.httpAddr() + path)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err.Error()
	}
	return r.StatusCode, string(body)
}

// status returns the zero value if the node does not answer.
func (n *node) status() (s selftest.Status) {
	if code, body := n.get("/status"); code == http.StatusOK {
		if err := json.Unmarshal([]byte(body), &s); err != nil {
			n.c.t.Errorf("status of %s: %v", n.name, err)
		}
	}
	return s
}

func (n *node) metric(name string) float64 {
	n.c.t.Helper()
	_, body := n.get("/metrics")
	_, rest, _ := strings.Cut(body, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		n.c.t.Fatalf("%s has no metric %s", n.name, name)
	}
	return v
}

// dial opens a client connection that lasts until the test ends.
func (n *node) dial() net.Conn {
	n.c.t.Helper()
	nc, err := n.c.clients.Dial(n.c.t.Context(), n.clientAddr())
	n.c.must(err)
	return nc
}

// try sends one command, once.
func (n *node) try(args ...string) (string, error) {
	n.c.t.Helper()
	conn := selftest.NewConn(n.dial())
	defer conn.Close()
	v, _, err := conn.Do(2*waitLimit, args...)
	return v.Text(), err
}

// do sends one command, once. An error fails the test.
func (n *node) do(args ...string) string {
	n.c.t.Helper()
	text, err := n.try(args...)
	if err != nil {
		n.c.t.Fatalf("%.60q at %s: %v", args, n.name, err)
	}
	return text
}

// fill writes the keys prefix0, prefix1 and so on.
func (n *node) fill(prefix string, count, valueBytes int) {
	n.c.t.Helper()
	for i := range count {
		n.do("SET", fmt.Sprint(prefix, i), strings.Repeat("v", valueBytes))
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) until(what string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(waitLimit); !ok(); time.Sleep(20 * time.Millisecond) {
		if reached(end) {
			c.t.Fatalf("waited %v for %s", waitLimit, what)
		}
	}
}

// others returns the nodes that run, without some.
func (c *cluster) others(without ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.runs() || slices.Contains(without, n) })
}

// ready waits until every running node serves and follows the same leader.
func (c *cluster) ready() {
	c.t.Helper()
	c.until("all nodes to be ready", func() bool {
		want := c.leader().status()
		return !slices.ContainsFunc(c.others(), func(n *node) bool {
			s := n.status()
			return !s.Ready || s.Term != want.Term || s.Leader != want.ID
		})
	})
}

// leader waits for a ready leader that is not one of without.
func (c *cluster) leader(without ...*node) (leader *node) {
	c.t.Helper()
	c.until("a leader", func() bool {
		var term uint64
		for _, n := range c.others(without...) {
			if s := n.status(); s.Role == "leader" && s.Ready && s.Term > term {
				leader, term = n, s.Term
			}
		}
		return leader != nil
	})
	return leader
}

func (c *cluster) follower() *node {
	c.t.Helper()
	return c.others(c.leader())[0]
}

// caughtUp waits until a node has applied what the leader has committed now.
func (c *cluster) caughtUp(n *node) {
	c.t.Helper()
	want := c.leader().status().CommitIndex
	c.until(n.name+" to catch up", func() bool { return n.status().AppliedIndex >= want })
}

// sameState waits until the running nodes have applied the same entries, and compares their states.
func (c *cluster) sameState() {
	c.t.Helper()
	c.until("all nodes to reach the same index", func() bool {
		want := c.leader().status()
		for _, n := range c.others() {
			s := n.status()
			if s.AppliedIndex != want.AppliedIndex {
				return false
			}
			if s.StateHash != want.StateHash || s.StateHash == "" {
				c.t.Fatalf("at entry %d the state of %s is %q, that of %s is %q", s.AppliedIndex, s.Name, s.StateHash, want.Name, want.StateHash)
			}
		}
		return true
	})
}

// goroutines counts the goroutines of this test that have text in their stack trace. Other tests share the process.
func (c *cluster) goroutines(text string) (count int) {
	c.t.Helper()
	var dump strings.Builder
	c.must(pprof.Lookup("goroutine").WriteTo(&dump, 2))
	bubble := regexp.MustCompile(`synctest bubble \d+`)
	own := bubble.FindString(dump.String()) // the caller comes first
	for stack := range strings.SplitSeq(dump.String(), "\n\n") {
		if bubble.FindString(stack) == own && strings.Contains(stack, text) {
			count++
		}
	}
	if count == 0 {
		c.t.Fatalf("no goroutine of %q has %q in its stack trace", own, text)
	}
	return count
}

// withoutElection fails the test if any node enters a new term during f.
func (c *cluster) withoutElection(what string, f func()) {
	c.t.Helper()
	before := c.leader().status()
	f()
	for _, n := range c.others() {
		if s := n.status(); s.Term > before.Term || s.ID == before.ID && s.Role != "leader" {
			c.t.Fatalf("%s: %s led term %d, and now %s is %s of term %d", what, before.Name, before.Term, s.Name, s.Role, s.Term)
		}
	}
}
