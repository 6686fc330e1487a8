//go:build linux

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/selftest"
)

// line is a key to which one client appends <1><2><3>..., each exactly once.
type line struct {
	key         string
	sent, acked atomic.Int64
}

// lines appends to as many keys until stop is called, which waits for the last answers.
func lines(t *testing.T, c *selftest.Cluster, many int) (all []*line, stop func()) {
	t.Helper()
	kv, err := client.New(client.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	end := make(chan struct{})
	var wait sync.WaitGroup // of clients that end with end, or their first error
	for i := range many {
		l := &line{key: fmt.Sprintf("line/%d", i)}
		all = append(all, l)
		wait.Go(func() {
			for n := int64(1); ; n++ {
				select {
				case <-end:
					return
				default:
				}
				l.sent.Store(n)
				if _, err := kv.Append(deadline(t), l.key, fmt.Appendf(nil, "<%d>", n)); err != nil {
					t.Errorf("%s: %v", l.key, err)
					return
				}
				l.acked.Store(n)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(end)
		wait.Wait()
		kv.Close()
	})
	t.Cleanup(stop)
	return all, stop
}

// moment is what was acknowledged at one moment.
func moment(all []*line) map[string]int64 {
	acked := map[string]int64{}
	for _, l := range all {
		acked[l.key] = l.acked.Load()
	}
	return acked
}

// whole makes sure that a value has every append up to acked, and no other than those up to sent.
func (l *line) whole(t *testing.T, where, value string, acked int64) {
	t.Helper()
	var b strings.Builder
	n := int64(0)
	for b.Len() < len(value) {
		n++
		fmt.Fprintf(&b, "<%d>", n)
	}
	if b.String() != value || n < acked || n > l.sent.Load() {
		t.Errorf("%s: %s ends with %.20q, %d appends; %d were acknowledged before, %d sent", where, l.key, value[max(0, len(value)-20):], n, acked, l.sent.Load())
	}
}

// succeed runs a command that must succeed, and returns what it says.
func succeed(t *testing.T, args ...string) string {
	t.Helper()
	code, out := raftkv(t, args...)
	if code != 0 {
		t.Fatalf("raftkv %q: code %d: %s", args, code, out)
	}
	return out
}

// A backup has every write that was acknowledged before it, and none that nobody sent, while
// clients write and nodes die, those that make it too.
func TestBackupUnderLoad(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{})
	all, stop := lines(t, c, 4)
	at := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	dir := t.TempDir()
	until(t, "some writes", func() (bool, error) { return all[0].acked.Load() > 20, nil })
	for i := range 6 {
		before, path := moment(all), filepath.Join(dir, fmt.Sprint(i))
		var killed *selftest.Node
		ctx, cancel := context.WithCancel(t.Context())
		var wait sync.WaitGroup // of the killer, which kills one node and ends
		if i%2 == 1 {
			killed = c.Nodes[i/2]
			wait.Go(func() {
				_ = selftest.Until(ctx, "a backup that has begun", func() (bool, error) {
					parts, _ := filepath.Glob(path + ".part-*")
					return len(parts) > 0, nil
				})
				killed.Kill()
			})
		}
		succeed(t, "backup", path, at, "--timeout", "60s")
		cancel()
		wait.Wait()
		succeed(t, "backup", "verify", path)
		for _, l := range all {
			l.whole(t, fmt.Sprintf("backup %d", i), succeed(t, "backup", "show", path, l.key), before[l.key])
		}
		if killed != nil {
			startOne(t, c, killed)
		}
	}
	stop()
	if left, _ := filepath.Glob(filepath.Join(dir, "*.part-*")); len(left) > 0 {
		t.Errorf("left over: %v", left)
	}
}

// A node that stands still in the middle of its backup is left, and another one makes it.
func TestBackupOfPausedNode(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: calm})
	at := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	noise := rand.NewChaCha8([32]byte{})
	value := make([]byte, 1<<20)
	// Retries only if the pause came too late. The node stays paused until the command has
	// ended, so a backup from that node was complete before the pause.
	for try := range 5 {
		for i := range 32 {
			_, _ = noise.Read(value) // never fails
			do(t, c.Nodes[0], "SET", fmt.Sprint(i), string(value))
		}
		before := map[*selftest.Node]uint64{}
		for _, n := range c.Nodes {
			s, err := n.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			before[n] = s.SnapshotIndex
		}
		path := filepath.Join(t.TempDir(), fmt.Sprint(try))
		paused := make(chan *selftest.Node, 1)
		// Pauses the node that has made a snapshot, and ends.
		go func() {
			var maker *selftest.Node
			_ = selftest.Until(t.Context(), "the snapshot for a backup", func() (bool, error) {
				for _, n := range c.Nodes {
					if s, err := n.Status(t.Context()); err == nil && s.SnapshotIndex > before[n] {
						maker = n
						n.Pause()
						return true, nil
					}
				}
				return false, nil
			})
			paused <- maker
		}()
		out := succeed(t, "backup", path, at)
		n := <-paused
		n.Resume()
		succeed(t, "backup", "verify", path)
		if !strings.Contains(out, "from node "+n.Name) {
			return
		}
		t.Logf("%s finished before it was paused; retrying", n.Name)
		ready(t, c)
	}
	t.Error("no node was ever paused in the middle")
}

// Without a majority there is no backup that has all, and the command says so; --stale takes what a node has.
func TestBackupWithoutLeader(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{})
	n := leader(t, c)
	do(t, n, "SET", "k", "v")
	do(t, n, "GET", "k") // it has applied the write, even if it no longer leads
	for _, other := range others(c, n) {
		other.Kill()
	}
	path := filepath.Join(t.TempDir(), "b")
	written := func() bool {
		_, err := os.Stat(path)
		return err == nil
	}
	inTime(t, c, 4, written, "backup", path, "--endpoints="+n.Client)
	succeed(t, "backup", path, "--endpoints="+n.Client, "--stale")
	if out := succeed(t, "backup", "show", path, "k"); out != "v" {
		t.Errorf("k is %q", out)
	}
	if err := os.WriteFile(path, []byte("no backup"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, code := command(t, "backup", "verify", path); code != 65 || !strings.Contains(out, "not a raftkv backup") {
		t.Errorf("%d %s", code, out)
	}
}
