package clustertest

import (
	"strconv"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

// A transfer takes one term, and no client of any node sees an error.
func TestTransferFailsNoRequest(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.underLoad(func(w *selftest.Workload) {
			for i := range 10 {
				old := c.leader()
				term, next := old.status().Term, c.others(old)[i%2]
				old.do("RAFT", "TRANSFER", next.name)
				c.ready()
				if s := next.status(); s.Role != "leader" || s.Term != term+1 {
					t.Fatalf("after a transfer in term %d, %s is %s of term %d", term, next.name, s.Role, s.Term)
				}
				c.progress(w)
			}
			if n := w.Failed(); n > 0 {
				t.Errorf("%d requests failed", n)
			}
		})
	})
}

// A transfer to a node that is cut off fails. The leader stays and takes writes again.
func TestTransferToAnUnreachableNodeFails(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		leader, target := c.leader(), c.follower()
		c.isolate(target)
		c.withoutElection("a failed transfer", func() {
			leader.do("SET", "k", "1") // the target lacks it, so it is not told to campaign
			if text, err := leader.try("RAFT", "TRANSFER", target.name); err == nil {
				t.Errorf("the transfer replied %q", text)
			}
			leader.do("SET", "k", "2")
			c.heal()
			c.ready()
			c.sameState()
		})
	})
}

// The layout "Three zones" of docs/layouts.md, with the leader in the distant zone at first.
func TestLeaderMovesToThePreferredZone(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		far := c.leader()
		preferred, near := c.others(far)[0], c.others(far)[1]
		c.slow(50*time.Millisecond, 0, far)
		_, _, err := preferred.process.Load().control.Apply(preferred.config("node.priority=1"))
		c.must(err)
		writes := 0
		c.until("the preferred node to lead", func() bool {
			writes++
			if got := near.do("INCR", "n"); got != strconv.Itoa(writes) {
				t.Fatalf("write %d replied %s", writes, got)
			}
			return c.leader() == preferred
		})
		c.isolate(preferred) // its zone fails
		c.leader(preferred)
		far.do("SET", "k", "v")
		c.heal()
		c.ready()
		c.until("leadership to return", func() bool { return c.leader() == preferred })
	})
}
