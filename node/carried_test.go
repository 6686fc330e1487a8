package node

import (
	"errors"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// No tick passes, so the reads cannot have waited for a heartbeat either.
func TestMixedPipelineIsOneForward(t *testing.T) {
	c, k := taggedCluster(t)
	c.tick(lookTicks)
	writes := c.host(1).metrics.Writes.Load()
	k.submit("a", "r", "b", "r", "s", "c", "r")
	c.settle()
	k.want("ok a|a|ok b|a,b|a,b|ok c|a,b,c")
	if writes, asks := c.host(1).metrics.Writes.Load()-writes, k.h.metrics.ReadRounds.Load(); writes != 1 || asks != 0 {
		t.Errorf("%d disk writes at the leader and %d requests for a read index, want 1 and 0", writes, asks)
	}
}

func TestReadsAreNotCarriedBelowTheirLevel(t *testing.T) {
	c, k := taggedCluster(t)
	k.h.r.cfg.CarriedReadsLevel = 2
	k.submit("a", "r", "b")
	packets := c.intercept()
	if len(packets) != 1 || packetKind(packets[0].b[1]) != packetForward {
		t.Fatalf("an older leader cannot read %v", packets)
	}
	c.deliverAll(packets)
	c.settle()
	k.want("ok a|a|ok b")
}

// settleWithoutAppends lets packets pass, but drops the Raft messages to node 2.
func (c *cluster) settleWithoutAppends() {
	for c.step() {
		kept := c.msgs[:0]
		for _, m := range c.msgs {
			if m.To != 2 {
				kept = append(kept, m)
			}
		}
		c.msgs = kept
	}
}

func TestCarriedReadsWaitForTheLogAfterTheLeadersReply(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a", "r", "b", "r")
	c.settleWithoutAppends()
	k.submit("c")
	c.settleWithoutAppends()
	k.want("ok a|-|ok b|-|-")
	c.tick(lookTicks)
	k.want("ok a|a|ok b|a,b|ok c")
}

func TestSnapshotNeverShowsACarriedReadALaterWrite(t *testing.T) {
	for _, replyFirst := range []bool{true, false} {
		c, k := taggedCluster(t)
		k.submit("a", "r", "b", "r")
		forward := c.intercept()
		c.isolate(2)
		c.host(1).r.Handle(Packet{From: 2, Bytes: forward[0].b})
		reply := c.intercept()
		c.host(1).r.cfg.MaxTrailingEntries = 0
		c.host(1).r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
		c.settle()
		c.cut, c.hold = nil, true
		if replyFirst {
			c.deliverAll(reply)
		}
		c.tick(lookTicks / 2)
		c.deliverAll(reply)
		c.tick(1)
		k.want("ok a|not applied|ok b|a,b")
		if k.h.metrics.Fetches.Load() != 1 || !errors.Is(k.err(2), ErrInstalled) {
			t.Errorf("reply first: %t: %d fetches, error %v", replyFirst, k.h.metrics.Fetches.Load(), k.err(2))
		}
	}
}

func TestCarriedReadsRunWithoutTheirRefusedWrites(t *testing.T) {
	c, k := taggedCluster(t)
	c.host(1).r.cfg.Check = func(cmd []byte) error {
		if string(cmd) == "b" {
			return ErrNoSpace
		}
		return nil
	}
	k.submit("a", "r", "b", "r", "c", "r")
	c.tick(2)
	k.want("ok a|a|not applied|a|not applied|a")
}

func TestCarriedReadsOfUnknownWritesAreRefused(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a", "r", "b", "r")
	c.isolate(2)
	c.tick(k.h.cfg.RequestTicks + lookTicks)
	k.want("unknown|not applied|unknown|not applied")
	if n := k.h.open(); n != 0 {
		t.Errorf("%d requests are still open", n)
	}
}
