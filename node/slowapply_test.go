package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

func (c *cluster) hangAppliers(hung bool) {
	for _, h := range c.hosts {
		h.hungApplier = hung
	}
}

func TestCommittedWriteWaitsForASlowApplier(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c, _ := taggedCluster(t)
		c.hangAppliers(true)
		var clients []*client
		for i := range 6 { // more than the jobs that the applier takes
			clients = append(clients, c.host(at).client())
			clients[i].submit(fmt.Sprint("a", i), fmt.Sprint("b", i))
			c.tick(2)
		}
		c.tick(3 * c.host(at).cfg.RequestTicks)
		c.hangAppliers(false)
		c.tick(2)
		for i, k := range clients {
			k.want(fmt.Sprintf("ok a%d|ok b%d", i, i))
		}
	}
}

func TestUncommittedWriteTimesOutDespiteASlowApplier(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c, _ := taggedCluster(t)
		c.hangAppliers(true)
		for range 6 {
			c.host(at).client().submit("committed")
			c.tick(2)
		}
		c.host(2).hungDisk, c.host(3).hungDisk = true, true
		k := c.host(at).client()
		k.submit("w")
		c.tick(c.host(at).cfg.RequestTicks + 2*lookTicks)
		k.want("unknown")
	}
}

func TestStalledApplierIsNotReady(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader := c.elect(1)
	c.tick(2 * leader.cfg.RequestTicks) // idle time does not count
	check := func(stalled bool) {
		t.Helper()
		for _, h := range c.hosts {
			s := h.r.Status()
			if s.Ready == stalled || s.ApplyStallSeconds > 0 != stalled || strings.Contains(s.NotReady, "busy") != stalled {
				t.Errorf("node %v: ready %t, stalled for %v s, reason %q; want stalled: %t", h.id, s.Ready, s.ApplyStallSeconds, s.NotReady, stalled)
			}
		}
	}
	c.hangAppliers(true)
	leader.client().submit("w")
	c.tick(leader.cfg.RequestTicks / 2)
	check(false)
	c.tick(leader.cfg.RequestTicks)
	check(true)
	c.hangAppliers(false)
	c.tick(1)
	check(false)
}

// expiringCluster returns a cluster whose state has a deadline that has passed, and which
// proposes no time entry by itself, as during the pause between two.
func expiringCluster(t *testing.T) (*cluster, *host) {
	c, _ := taggedCluster(t)
	leader := withScripts(c).host(1)
	leader.r.timeEntry.next = 1 << 40
	leader.client().submit(fmt.Sprint("due ", int64(leader.r.clocks.clock.now+raft.Time(50*time.Millisecond))))
	c.tick(2)
	k := leader.client()
	last := leader.r.core.Last()
	k.submit("look")
	if c.tick(10); k.replies[1].Outcome != Applied || leader.r.core.Last() != last || leader.m.due == 0 {
		t.Fatalf("before the deadline a read-only script needs no entry: %+v, log from %v to %v", k.replies[1], last, leader.r.core.Last())
	}
	return c, leader
}

func TestScriptIsAnsweredOnceItsExpiryIsCommitted(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c, leader := expiringCluster(t)
		c.host(2).hungDisk, c.host(3).hungDisk = true, true
		k := c.host(at).client()
		k.submit("look")
		c.tick(3)
		k.want("-")
		c.host(2).hungDisk, c.host(3).hungDisk = false, false
		c.tick(1)
		if k.replies[1].Outcome != Applied || leader.m.due != 0 {
			t.Errorf("at node %v: %+v, and reads still see the deadline %d", at, k.replies[1], leader.m.due)
		}
	}
}

// The entry of a later script would have carried the time, but is refused.
func TestScriptIsNotAnsweredIfItsExpiryCannotBeLogged(t *testing.T) {
	c, leader := expiringCluster(t)
	for _, h := range c.hosts {
		h.r.Handle(Space{Low: true})
	}
	c.tick(5)
	k := leader.client()
	k.submit("look", "add x")
	c.tick(5)
	if k.replies[2].Outcome != NotApplied || k.replies[1].Outcome == Applied && leader.m.due != 0 {
		t.Errorf("%+v, and reads see the deadline %d", k.replies, leader.m.due)
	}
}
