//go:build linux

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// haltedAt returns the index that a node has halted at, or 0.
func haltedAt(t *testing.T, n *selftest.Node) uint64 {
	var s struct{ Halted struct{ Index uint64 } }
	if _, body, err := n.Get(t.Context(), "/status"); err != nil || json.Unmarshal(body, &s) != nil {
		return 0
	}
	return s.Halted.Index
}

// poisonAndSupervise sends a write that panics when it is applied, and restarts nodes as systemd would until a
// majority has halted. The third node may never learn that the entry is committed.
func poisonAndSupervise(t *testing.T, c *selftest.Cluster) (halted []*selftest.Node) {
	t.Helper()
	until(t, "the write to be sent", func() (bool, error) {
		conn, err := selftest.Dial(deadline(t), leader(t, c).Client)
		if err != nil {
			return false, err
		}
		defer conn.Close()
		_, outcome, err := conn.Do(attempt, "SET", "x", "fault-poison")
		if err == nil {
			t.Fatal("the write was acknowledged")
		}
		return outcome == selftest.Unknown, nil
	})
	exited := map[*selftest.Node]bool{}
	until(t, "a majority to halt", func() (bool, error) {
		halted = nil
		for _, n := range c.Nodes {
			if n.Pid() == 0 {
				if err := n.Ends(t.Context(), 70); err != nil || exited[n] {
					t.Fatalf("%s: %v; it has exited before: %t", n.Name, err, exited[n])
				}
				exited[n] = true
				if err := n.Start(); err != nil {
					return false, err
				}
			} else if haltedAt(t, n) > 0 {
				halted = append(halted, n)
			}
		}
		return len(halted) > len(c.Nodes)/2, nil
	})
	return halted
}

// linesUntilCancelled is lines for a cluster that will stop answering.
func linesUntilCancelled(t *testing.T, c *selftest.Cluster, many int) (all []*line, stop func()) {
	kv, err := client.New(client.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wait sync.WaitGroup // of clients that end with their first error
	for i := range many {
		l := &line{key: fmt.Sprint("line/", i)}
		all = append(all, l)
		wait.Go(func() {
			for n := int64(1); ; n++ {
				l.sent.Store(n)
				if _, err := kv.Append(ctx, l.key, fmt.Appendf(nil, "<%d>", n)); err != nil {
					return
				}
				l.acked.Store(n)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		wait.Wait()
		kv.Close()
	})
	t.Cleanup(stop)
	return all, stop
}

func wantHTTP(t *testing.T, n *selftest.Node, path string, status int, says ...string) {
	t.Helper()
	code, body, err := n.Get(t.Context(), path)
	for _, s := range says {
		if code != status || !strings.Contains(string(body), s) {
			t.Errorf("%s%s: status %d (%v), want %d and %q:\n%.600s", n.Name, path, code, err, status, s, body)
		}
	}
}

// PC-15: a bug in applying one entry halts a loaded cluster without backups. The procedure in
// docs/operations.md brings back every acknowledged write, with the same binary.
func TestSalvageRecoversEveryAcknowledgedWrite(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Bin: withFaults(t), YAML: patient})
	all, stop := linesUntilCancelled(t, c, 8)
	moreWrites := func() {
		from := moment(all)
		until(t, "some writes", func() (bool, error) {
			return !slices.ContainsFunc(all, func(l *line) bool { return l.acked.Load() < from[l.key]+20 }), nil
		})
	}
	moreWrites()
	for _, n := range c.Nodes {
		do(t, n, "RAFT", "SNAPSHOT")
	}
	moreWrites()
	halted := poisonAndSupervise(t, c)
	stop()

	index := haltedAt(t, halted[0])
	names := fmt.Sprintf("halted: entry %d (set) cannot be applied", index)
	for _, n := range halted {
		wantHTTP(t, n, "/livez", http.StatusOK, "ok")
		wantHTTP(t, n, "/readyz", http.StatusServiceUnavailable, names, "raftkv data salvage --dir "+n.Data)
		wantHTTP(t, n, "/status", http.StatusOK, names, `"role": "halted"`, `"operation": "set"`)
		wantHTTP(t, n, "/metrics", http.StatusOK, "\nraftkv_halted 1\n", "\nraftkv_ready 0\n")
		wantHTTP(t, n, "/v1/kv/x", http.StatusServiceUnavailable, names)
		logSays(t, n, names)
		for _, addr := range []string{n.Client, n.Peer} {
			if conn, err := net.Dial("tcp", addr); err == nil {
				conn.Close()
				t.Errorf("%s still listens on %s", n.Name, addr)
			}
		}
	}

	// Stop the nodes that have not halted, salvage every directory, and choose the highest last entry.
	type salvaged struct {
		file        string
		term, index int
	}
	var files []salvaged
	for _, n := range c.Nodes {
		if !slices.Contains(halted, n) {
			n.Kill()
		}
		file := filepath.Join(t.TempDir(), "salvaged.rkvbackup")
		out := runBinary(t, c.Bin, "data", "salvage", "--dir", n.Data, file)
		last := regexp.MustCompile(`up to index (\d+) of term (\d+)`).FindStringSubmatch(out)
		if last == nil {
			t.Fatalf("salvage %s:\n%s", n.Name, out)
		}
		s := salvaged{file: file}
		s.index, _ = strconv.Atoi(last[1])
		s.term, _ = strconv.Atoi(last[2])
		if files = append(files, s); uint64(s.index) >= index && !strings.Contains(out, fmt.Sprintf("STOPPED   entry %d (set)", index)) {
			t.Errorf("salvage %s does not name the entry:\n%s", n.Name, out)
		}
	}
	best := slices.MaxFunc(files, func(a, b salvaged) int { return cmp.Or(cmp.Compare(a.term, b.term), cmp.Compare(a.index, b.index)) })

	for _, n := range halted {
		n.Terminate()
		if err := n.Ends(deadline(t), 0); err != nil {
			t.Error(err)
		}
	}
	for _, n := range c.Nodes {
		if err := os.Rename(n.Data, n.Data+".halted"); err != nil {
			t.Fatal(err)
		}
		runBinary(t, c.Bin, "restore", best.file, "--dir", n.Data)
	}
	startAll(t, c)
	sameState(t, c)
	for _, l := range all {
		l.whole(t, "after the restore", do(t, c.Nodes[1], "GET", l.key), l.acked.Load())
	}
	if got := do(t, c.Nodes[2], "EXISTS", "x"); got != "0" {
		t.Errorf("the entry that was left out has set its key: EXISTS is %s", got)
	}
	do(t, c.Nodes[0], "SET", "after", "1")
}

// runBinary runs a command of the given binary, which must succeed, and returns its output.
func runBinary(t *testing.T, bin string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(deadline(t), bin, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("raftkv %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// PC-15: every start tries the entry again, so a binary that can apply it heals the cluster and loses nothing.
func TestFixedBinaryHealsHaltedNodes(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	c := start(t, selftest.Options{Bin: withFaults(t), YAML: patient})
	do(t, c.Nodes[0], "SET", "before", "1")
	n := poisonAndSupervise(t, c)[0]
	index := haltedAt(t, n)
	c.Close()
	if err := n.Start(); err != nil { // alone, so nobody tells it what is committed
		t.Fatal(err)
	}
	until(t, n.Name+" to halt again", func() (bool, error) {
		s, err := n.Status(t.Context())
		return haltedAt(t, n) == index || err == nil && s.Role != "halted" && s.LastIndex < index, nil // its disk may lack the entry
	})
	c.Close()

	c.Bin = binary
	startAll(t, c)
	for key, want := range map[string]string{"before": "1", "x": "fault-poison"} {
		if got := do(t, c.Nodes[1], "GET", key); got != want {
			t.Errorf("%s is %q", key, got)
		}
	}
	sameState(t, c)
	until(t, "the record of the failure to be removed", func() (bool, error) {
		_, err := os.Stat(filepath.Join(n.Data, "failed-entry"))
		return errors.Is(err, fs.ErrNotExist), nil
	})
}

func TestPanicInAReadFailsThatRequest(t *testing.T) {
	parallel(t)
	n := start(t, selftest.Options{Bin: withFaults(t), Voters: 1, YAML: patient}).Nodes[0]
	conn, err := selftest.Dial(deadline(t), n.Client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, _, err := conn.Do(attempt, "GET", "fault-read"); !contains(err, "ERR internal error") {
		t.Errorf("the read: %v", err)
	}
	if _, _, err := conn.Do(attempt, "SET", "next", "1"); err != nil {
		t.Errorf("the next request on that connection: %v", err)
	}
	wantHTTP(t, n, "/v1/kv/fault-read", http.StatusInternalServerError, `"internal"`)
	wantHTTP(t, n, "/metrics", http.StatusOK, "\nraftkv_request_panics_total 2\n", "\nraftkv_halted 0\n")
	logSays(t, n, "a read panicked")
}
