package clustertest

import (
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// Applications set notify-keyspace-events once, when they start. Nobody asks a node for it during the restarts.
func TestKeyspaceEventsSurviveARollingRestart(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.leader().do("CONFIG", "SET", "notify-keyspace-events", "Ex", "slowlog-max-len", "7")
		for _, n := range c.others() {
			n.kill()
			n.wait()
			n.start()
			c.ready()
		}
		for _, n := range c.others() {
			conn := selftest.NewConn(n.dial())
			for name, want := range map[string]string{"notify-keyspace-events": "xE", "slowlog-max-len": "128"} {
				v, _, err := conn.Do(waitLimit, "CONFIG", "GET", name)
				c.must(err)
				if got := v.Array[1].Text(); got != want {
					t.Errorf("%s of %s is %q, want %q", name, n.name, got, want)
				}
			}
		}
	})
}
