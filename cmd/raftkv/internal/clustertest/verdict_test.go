package clustertest

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/server/live"
)

// awaitVerdict waits until the leader's verdict begins with a text.
func (c *cluster) awaitVerdict(prefix string) {
	c.t.Helper()
	c.until("the verdict "+prefix, func() bool {
		var v live.View
		c.must(json.Unmarshal([]byte(c.leader().do("RAFT", "VIEW")), &v))
		return strings.HasPrefix(v.Verdict.String(), prefix)
	})
}

func (n *node) awaitMetric(name string, want float64) {
	n.c.t.Helper()
	n.c.until(name+" at "+n.name, func() bool { return n.metric(name) == want })
}

func TestVerdictAndMetricsFollowAReplacement(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		leader, wiped := c.leader(), c.follower()
		other := c.others(leader, wiped)[0]
		c.awaitVerdict("healthy: survives the loss of 1 node")
		other.awaitMetric("raftkv_failure_tolerance", 1)

		wiped.stop()
		c.awaitVerdict("degraded: " + wiped.name + " doesn't answer")
		other.awaitMetric("raftkv_failure_tolerance", 0)

		c.must(os.RemoveAll(wiped.dataDir()))
		wiped.start("cluster.auto_join=true")
		c.awaitVerdict("degraded: " + wiped.name + " is waiting to join with an empty data directory; run raftkv member remove")
		leader.awaitMetric("raftkv_blocked_joins", 1)

		logged := map[*node]int{}
		for _, n := range c.nodes {
			logged[n] = len(n.log())
			_, _, err := n.process.Load().control.Apply(n.config("cluster.auto_join=true"))
			c.must(err)
		}
		c.awaitVerdict("healthy: survives the loss of 1 node")
		leader.awaitMetric("raftkv_failure_tolerance", 1)
		leader.awaitMetric("raftkv_joining_nodes", 0)
		for _, n := range c.nodes {
			for line := range strings.Lines(n.log()[logged[n]:]) {
				if strings.Contains(line, "raftkv member") || !strings.Contains(line, `"level":"INFO"`) && strings.Contains(line, "address") {
					t.Errorf("%s logs during an automatic replacement: %s", n.name, line)
				}
			}
		}

		leader.stop()
		wiped.stop()
		other.awaitMetric("raftkv_failure_tolerance", -1)
	})
}
