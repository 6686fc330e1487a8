//go:build linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// Three copies of raftkv lock compete, each through one node only, so that a fault of that node costs it the lock.
// Their commands keep appending their token to one file, from a child process. If two ever
// ran at the same time, a lower token would follow a higher one.
func TestLockHoldersNeverOverlap(t *testing.T) {
	parallel(t)
	c, links := linked(t, selftest.Options{})
	file := filepath.Join(t.TempDir(), "tokens")
	const script = `(while echo $RAFTKV_LOCK_TOKEN $1 >>"$0"; do sleep 0.05; done) & wait`
	var holders sync.WaitGroup
	processes := make([]atomic.Pointer[os.Process], len(c.Nodes))
	t.Cleanup(holders.Wait)
	for i, n := range c.Nodes {
		holders.Go(func() { // restarts its holder, as a supervisor would, until the test ends
			for t.Context().Err() == nil {
				cmd := exec.CommandContext(t.Context(), binary, "lock", "job", "--endpoints", n.Client, "--ttl", "3s", "--grace", "1.5s", "--", "sh", "-c", script, file, strconv.Itoa(i))
				if err := cmd.Start(); err != nil {
					if t.Context().Err() == nil {
						t.Error(err)
					}
					return
				}
				processes[i].Store(cmd.Process)
				_ = cmd.Wait()
			}
		})
	}
	type holder struct{ token, node int }
	// after waits for a holder with a higher token, and checks the whole file.
	after := func(old holder) (now holder) {
		t.Helper()
		until(t, "the next holder", func() (bool, error) {
			b, err := os.ReadFile(file)
			now = holder{}
			for line := range strings.Lines(string(b)) {
				var h holder
				if _, err := fmt.Sscanf(line, "%d %d\n", &h.token, &h.node); err != nil || !strings.HasSuffix(line, "\n") {
					return false, err // it is being written
				}
				if h.token < now.token || h.token == now.token && h != now {
					t.Fatalf("%+v ran after %+v had started", h, now)
				}
				now = h
			}
			return now.token > old.token, err
		})
		return now
	}
	h := after(holder{})
	for _, leads := range []bool{true, false} {
		for _, fault := range []func(*selftest.Node) (heal func()){
			func(n *selftest.Node) func() { n.Kill(); return func() { startOne(t, c, n) } },
			func(n *selftest.Node) func() { pause(t, n); return n.Resume },
			func(n *selftest.Node) func() { links.Isolate(n); return links.Heal },
		} {
			n := c.Nodes[h.node]
			to := n
			if !leads {
				to = others(c, n)[0]
			}
			until(t, to.Name+" to lead", func() (bool, error) {
				_, err := c.Command(deadline(t), "transfer", to.Name, "--endpoints", strings.Join(c.Endpoints(), ","))
				return leader(t, c) == to, err
			})
			h = after(holder{token: h.token - 1})
			heal := fault(c.Nodes[h.node])
			h = after(h)
			heal()
			ready(t, c)
		}
	}
	h = after(holder{token: h.token - 1})
	_ = processes[h.node].Load().Kill() // raftkv lock itself
	after(h)
	until(t, "the last holder to write again", func() (bool, error) { // time enough for a survivor to show
		b, err := os.ReadFile(file)
		now := after(holder{})
		return strings.Count(string(b), fmt.Sprintln(now.token, now.node)) >= 5, err
	})
}
