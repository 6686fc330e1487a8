package clustertest

import (
	"strings"
	"testing"
	"time"
)

// A rolling restart stops a node when all pass /readyz?voter. The others must then form a quorum, also when
// stale DNS answers or a firewall keep two followers apart.
func TestVoterProbeNeedsAQuorumWithoutTheLeader(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		leader := c.leader()
		a, b := c.others(leader)[0], c.others(leader)[1]
		passes := func(n *node) bool { code, _ := n.get("/readyz?voter"); return code == 200 }
		allPass := func() bool { return passes(leader) && passes(a) && passes(b) }
		c.until("all to pass", allPass)

		b.kill()
		c.cut(a, b)
		b.start()
		c.ready()
		for range 30 {
			if code, body := b.get("/readyz?voter"); code != 503 || !strings.Contains(body, "no connection to "+a.name) {
				t.Fatalf("the restarted node answers %d %s", code, body)
			}
			if !passes(leader) || !passes(a) {
				t.Fatal("a node that was not restarted fails")
			}
			time.Sleep(time.Second)
		}
		c.heal()
		c.until("all to pass again", allPass)

		c.cut(a, b)
		c.network.reset(a.ip, b.ip) // as TCP keepalive would
		for i := 0; passes(a); i++ {
			if time.Sleep(time.Second); i > 120 {
				t.Fatal("a lasting cut goes unnoticed")
			}
		}
		c.heal()

		a.kill()
		b.kill()
		b.start()
		c.until("a restarted node to pass while another is down", func() bool { return passes(b) && passes(leader) })
	})
}
