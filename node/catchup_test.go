package node

import (
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// behindCluster returns a cluster in which node 3 has just restarted and lacks ten entries.
func behindCluster(t *testing.T) (c *cluster, leader, behind *host) {
	c = newCluster(t, 3, func(cfg *Config) { cfg.ApplyBytes, cfg.MaxJobs = 1, 1 })
	leader, behind = c.elect(1), c.host(3)
	behind.down = true
	for range 10 {
		leader.client().submit("w")
		c.tick(1)
	}
	return c, leader, behind
}

func TestNotReadyUntilTheLeadersCommitIsApplied(t *testing.T) {
	c, leader, h := behindCluster(t)
	h.restart()
	if s := h.r.Status(); !s.LagUnknown {
		t.Errorf("lag %d before a leader was heard, want unknown", s.Lag)
	}
	h.down = false
	for range 1000 {
		for _, o := range c.hosts {
			o.r.Handle(Tick{Wall: c.wall})
		}
		c.step()
		s, want := h.r.Status(), leader.r.core.Commit()
		if !s.LagUnknown && s.Lag != uint64(want-h.r.applied) {
			t.Fatalf("lag %d at entry %d of %d", s.Lag, h.r.applied, want)
		}
		if s.Ready {
			if h.r.applied < want {
				t.Fatalf("ready at entry %d of %d", h.r.applied, want)
			}
			return
		}
	}
	t.Fatal("never ready")
}

func TestNotReadyWhileFetchingASnapshot(t *testing.T) {
	c, leader, h := behindCluster(t)
	leader.r.cfg.MaxTrailingEntries = 0
	leader.r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
	c.tick(20)
	h.down, h.slowFetch = false, true // not restarted: it was ready when it lost contact
	c.tick(20)
	if s := h.r.Status(); h.fetch == nil || s.Ready || s.Lag != 10 {
		t.Errorf("fetching %v, ready %t, lag %d; want a fetch, not ready, lag 10", h.fetch, s.Ready, s.Lag)
	}
	h.slowFetch = false
	c.tick(2)
	if !h.r.Ready() {
		t.Error("not ready after the snapshot")
	}
}

// A long round says nothing about the entries that were committed meanwhile.
func TestSlowCatchUpNeedsAnotherRound(t *testing.T) {
	c, leader, h := behindCluster(t)
	h.restart()
	h.down = false
	for h.r.catchUp.goal == 0 {
		for _, o := range c.hosts {
			o.r.Handle(Tick{Wall: c.wall})
		}
		c.step()
	}
	h.hungApplier = true
	for range 30 {
		leader.client().submit("w")
		c.tick(1)
	}
	c.tick(1) // followers learn the last commit
	h.hungApplier = false
	for c.step() && !h.r.Ready() {
	}
	if want := leader.r.core.Commit(); !h.r.Ready() || h.r.applied != want {
		t.Errorf("ready %t at entry %d, want ready at %d", h.r.Ready(), h.r.applied, want)
	}
}

func TestReadinessDoesNotFlapWithASlowApplier(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader, h := c.elect(1), c.host(3)
	for i := range 300 {
		h.hungApplier = i%80 != 79 // each pause is shorter than a stall
		leader.client().submit("w")
		c.tick(1)
		if !h.r.Ready() {
			t.Fatalf("not ready after %d ticks", i)
		}
	}
}

func TestNotReadyAfterALongPartition(t *testing.T) {
	c := newCluster(t, 3, nil)
	leader, h := c.elect(1), c.host(3)
	c.cut = func(from, to raft.NodeID) bool { return from == 3 || to == 3 }
	leader.client().submit("a", "b")
	c.tick(50)
	if s := h.r.Status(); !s.LagUnknown {
		t.Errorf("lag %d without a leader, want unknown", s.Lag)
	}
	c.cut, h.hungApplier = nil, true
	c.tick(15)
	if s := h.r.Status(); s.Ready || s.Lag != 2 {
		t.Errorf("ready %t with lag %d, want not ready with lag 2", s.Ready, s.Lag)
	}
	h.hungApplier = false
	c.tick(1)
	if !h.r.Ready() {
		t.Error("not ready after catching up")
	}
}
