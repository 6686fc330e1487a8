package node

import (
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// prioritized returns a cluster with these priorities, in which node 1 has just been elected.
func prioritized(t *testing.T, priorities ...int) *cluster {
	c := newCluster(t, len(priorities), func(cfg *Config) { cfg.HealthLevel, cfg.Priority = 1, priorities[cfg.Raft.ID-1] })
	c.elect(1)
	return c
}

func (c *cluster) wantLeader(id raft.NodeID, term raft.Term) {
	c.t.Helper()
	if h := c.host(id); !h.r.leads() || h.r.soft.Term != term {
		c.t.Fatalf("node %v leads term %d, want node %v and term %d", h.r.soft.Leader, h.r.soft.Term, id, term)
	}
}

func TestLeadershipMovesOnceToTheHighestPriority(t *testing.T) {
	c := prioritized(t, 0, 1, 2)
	for range 500 {
		clients := []*client{c.host(1).client(), c.host(3).client()}
		for _, k := range clients {
			k.submit("w")
		}
		c.tick(1)
		clients[0].want("ok w")
		if err := clients[1].err(1); err != nil {
			t.Fatal(err)
		}
	}
	c.wantLeader(3, 2)
}

func TestEqualPrioritiesMoveNothing(t *testing.T) {
	c := prioritized(t, 5, 5, 1)
	c.tick(500)
	c.wantLeader(1, 1)
}

func TestUnhealthyNodeDoesNotGetLeadership(t *testing.T) {
	for name, set := range map[string]func(h *host, on bool){
		"stalled applier": func(h *host, on bool) { h.hungApplier = on },
		"stalled disk":    func(h *host, on bool) { h.hungDisk = on },
		"low on space":    func(h *host, on bool) { h.r.Handle(Space{Low: on}) },
		"down":            func(h *host, on bool) { h.down = on },
	} {
		t.Run(name, func(t *testing.T) {
			c := prioritized(t, 0, 0, 1)
			set(c.host(3), true)
			for range 300 {
				k := c.host(1).client()
				k.submit("w")
				c.tick(1)
				k.want("ok w") // an attempt would pause writes
			}
			c.wantLeader(1, 1)
			set(c.host(3), false)
			c.tick(200)
			c.wantLeader(3, 2)
		})
	}
}

func TestFlappingNodeGetsLeadershipEverMoreRarely(t *testing.T) {
	c := prioritized(t, 0, 0, 1)
	h, takeovers := c.host(3), 0
	for range time.Minute / (100 * time.Millisecond) {
		if c.tick(10); h.r.leads() {
			takeovers++
			h.down = true
			c.tick(50)
			h.restart()
			h.down = false
		}
	}
	if takeovers < 2 || takeovers > maxStrikes {
		t.Errorf("%d takeovers in a minute, want 2 to %d", takeovers, maxStrikes)
	}
}

func TestRequestedTransferHoldsForAMinute(t *testing.T) {
	c := prioritized(t, 1, 0, 0)
	c.host(1).r.Handle(Transfer{To: 2, Done: func(error) {}})
	c.tick(5900)
	c.wantLeader(2, 2)
	c.tick(400)
	c.wantLeader(1, 3)
}

func TestStoppingLeaderHandsOverByPriority(t *testing.T) {
	c := prioritized(t, 9, 0, 1)
	c.tick(50)
	c.host(1).r.Handle(Shutdown{Done: func() {}})
	c.tick(2)
	c.wantLeader(3, 2)
}

// A node that reaches only the leader would depose it and then lose the election.
func TestNodeWithoutAMajorityDoesNotGetLeadership(t *testing.T) {
	c := newCluster(t, 5, func(cfg *Config) {
		cfg.HealthLevel, cfg.Priority = 1, int(cfg.Raft.ID/5)
		cfg.ClockOffset = func(raft.Time) []byte { return []byte("tick") }
		cfg.Needs, cfg.PeerLevel = func([]byte) uint32 { return 1 }, func(raft.NodeID) uint32 { return 1 }
	})
	c.cut = func(from, to raft.NodeID) bool { return max(from, to) == 5 && min(from, to) != 1 }
	c.elect(1)
	c.tick(500)
	c.wantLeader(1, 1)
	c.cut = nil
	c.tick(200)
	c.wantLeader(5, 2)
}
