package node

import (
	"fmt"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// waitingCluster returns three nodes, led by node 1. Node 2 has forwarded the command "wait".
func waitingCluster(t *testing.T) (*cluster, *host) {
	c := withScripts(newCluster(t, 3, func(cfg *Config) {
		cfg.CancelWaits = func(id raft.NodeID) []byte { return fmt.Appendf(nil, "cancel %d", id) }
	}))
	leader := c.elect(1)
	c.host(2).client().submit("wait")
	c.tick(3 * leader.cfg.Raft.ElectionTicks)
	c.wantAll("wait")
	return c, leader
}

func TestWaitsOfASilentNodeAreCancelledOnce(t *testing.T) {
	for name, fail := range map[string]func(*cluster){
		"frozen":                 func(c *cluster) { c.host(2).down = true },
		"cut off":                func(c *cluster) { c.isolate(2) },
		"campaigns, but is deaf": func(c *cluster) { c.cut = func(_, to raft.NodeID) bool { return to == 2 } },
	} {
		t.Run(name, func(t *testing.T) {
			c, leader := waitingCluster(t)
			fail(c)
			c.tick(leader.cfg.Raft.ElectionTicks - 1)
			leader.client().submit("early")
			c.settle()
			c.tick(1)
			leader.client().submit("late")
			c.tick(10 * leader.cfg.Raft.ElectionTicks)
			c.host(2).down, c.cut = false, nil
			c.tick(5)
			c.host(2).client().submit("wait again")
			c.tick(3 * leader.cfg.Raft.ElectionTicks)
			c.wantAll("wait,early,cancel 2,late,wait again")
		})
	}
}

func TestSilentNodeWithoutWritesCostsNoEntry(t *testing.T) {
	c, leader := waitingCluster(t)
	c.host(3).down = true
	c.tick(3 * leader.cfg.Raft.ElectionTicks)
	c.wantAll("wait")
}

func TestLateWaitOfASilentNodeIsCancelledToo(t *testing.T) {
	c, leader := waitingCluster(t)
	c.host(2).client().submit("late wait")
	late := c.intercept()
	c.host(2).down = true
	c.tick(2 * leader.cfg.Raft.ElectionTicks)
	c.deliverAll(late)
	leader.client().submit("push")
	c.tick(2)
	c.wantAll("wait,cancel 2,late wait,cancel 2,push")
}

func TestCancellationPrecedesTheWritesThatWaitedForAScript(t *testing.T) {
	c, leader := waitingCluster(t)
	leader.hungApplier, c.host(2).down = true, true
	leader.client().submit("look")
	c.settle()
	c.host(3).client().submit("push")
	c.tick(2 * leader.cfg.Raft.ElectionTicks)
	leader.hungApplier = false
	c.tick(2)
	c.wantAll("wait,cancel 2,push")
}
