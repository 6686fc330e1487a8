package clustertest

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

// shortLog makes nodes take snapshots often and keep little log.
const shortLog = "snapshot: {log_entries: 200, log_bytes: 1MiB, keep_entries: 20}\n"

// leaveBehind kills a follower and writes values until no other node has the log that it needs.
func (c *cluster) leaveBehind(values, valueBytes int) *node {
	c.t.Helper()
	behind, leader := c.follower(), c.leader()
	behind.kill()
	time.Sleep(2 * electionTimeout) // the leader keeps its log for a follower that seems alive
	leader.do("SET", "missed", "1")
	lacks := leader.status().LastIndex
	c.until("the log that "+behind.name+" needs to be dropped", func() bool {
		leader.fill("big", values, valueBytes)
		return !slices.ContainsFunc(c.others(), func(n *node) bool { return n.status().LogFirstIndex <= lacks })
	})
	return behind
}

// fetching reports whether a node has part of a snapshot on its disk.
func (n *node) fetching() bool {
	files, err := filepath.Glob(filepath.Join(n.dataDir(), "snapshots", "*.part"))
	n.c.must(err)
	return len(files) > 0
}

// NP-10: the latency between nodes varies, above the heartbeat interval and below the election timeout.
func TestLatencyAboveTheHeartbeat(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.underLoad(func(w *selftest.Workload) {
			c.withoutElection("latency above the heartbeat", func() {
				for _, ms := range []time.Duration{80, 120, 60, 100} {
					c.slow(ms*time.Millisecond, 0, c.nodes...)
					c.progress(w)
				}
			})
			if n := w.Failed(); n > 0 {
				t.Errorf("%d requests failed", n)
			}
		})
	})
}

// NP-11, SN-10: a snapshot takes seconds to cross a slow link. Heartbeats and writes pass meanwhile.
func TestSnapshotThroughAThinPipe(t *testing.T) {
	run(t, 3, shortLog, func(t *testing.T, c *cluster) {
		behind := c.leaveBehind(300, 8<<10)
		c.underLoadAt(c.others(), func(w *selftest.Workload) {
			c.withoutElection("a snapshot on a slow link", func() {
				c.slow(0, 512<<10, c.nodes...)
				behind.start()
				c.until("the fetch to begin", behind.fetching)
				c.progress(w)
				if !behind.fetching() {
					t.Error("the clients made no progress during the fetch")
				}
				c.caughtUp(behind)
			})
			if n := w.Failed(); n > 0 {
				t.Errorf("%d requests failed", n)
			}
		})
	})
}

// SN-04: the leader dies while a follower fetches its snapshot. The follower gets one from the
// next leader, and no partial file is left.
func TestLeaderDiesDuringAFetch(t *testing.T) {
	run(t, 3, shortLog, func(t *testing.T, c *cluster) {
		behind, old := c.leaveBehind(40, 64<<10), c.leader()
		c.underLoad(func(w *selftest.Workload) {
			c.slow(0, 256<<10, behind)
			behind.start()
			c.until("the fetch to begin", behind.fetching)
			time.Sleep(time.Second)
			if !behind.fetching() {
				t.Fatal("the fetch ended too soon")
			}
			old.kill()
			c.slow(0, 0, behind)
			c.caughtUp(behind)
			if n := behind.metric("raftkv_fetches_total"); n < 1 {
				t.Errorf("%s fetched %v snapshots", behind.name, n)
			}
			c.until("the partial file to go", func() bool { return !behind.fetching() })
			c.progress(w)
			old.start()
		})
	})
}

// NP-21: one node is a second away. Each entry is sent to it once, and it causes no election.
func TestOneNodeFarAway(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		const values, size = 200, 10 << 10
		far := c.follower()
		c.withoutElection("a distant node", func() {
			c.slow(time.Second, 10<<20, far)
			time.Sleep(3 * time.Second) // it misses heartbeats until the first has come the long way
			before, _ := c.traffic(far)
			c.leader().fill("k", values, size)
			c.caughtUp(far)
			if after, _ := c.traffic(far); after-before < values*size || after-before > values*size*5/4 {
				t.Errorf("%d bytes went to and from %s for %d bytes of values", after-before, far.name, values*size)
			}
		})
		c.sameState()
	})
}

// Each value takes several election timeouts to cross each link, first to the leader and then from it.
func TestLargestValueCausesNoElection(t *testing.T) {
	run(t, 3, "limits: {request_timeout: 30s}\nmemory: {budget: 4GiB}\n", func(t *testing.T, c *cluster) {
		for _, size := range []int{900 << 10, 32 << 20} {
			c.slow(0, size/4, c.nodes...)
			c.withoutElection(fmt.Sprintf("a value of %d KiB", size>>10), func() {
				c.follower().do("SET", "large", strings.Repeat("x", size))
				c.sameState()
			})
		}
	})
}
