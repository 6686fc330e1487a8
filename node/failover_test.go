package node

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// testTags is a Tagger; its value is its level.
type testTags uint32

func (t testTags) Level() uint32 { return uint32(t) }

func (testTags) Append(dst, tag []byte) []byte { return append(append(dst, 0, byte(len(tag))), tag...) }

func (testTags) Split(data []byte) (tag, cmd []byte) {
	if len(data) < 2 || data[0] != 0 || int(data[1]) > len(data)-2 {
		return nil, data
	}
	return data[2:][:data[1]], data[2:][data[1]:]
}

// taggedCluster returns three nodes with tags and scripts, led by node 1, and a client of node 2.
func taggedCluster(t *testing.T) (*cluster, *client) {
	c := withScripts(newCluster(t, 3, func(cfg *Config) { cfg.Tags, cfg.CarriedReadsLevel = testTags(1), 1 }))
	c.elect(1)
	return c, c.host(2).client()
}

func (c *cluster) isolate(id raft.NodeID) {
	c.cut = func(from, to raft.NodeID) bool { return from == id || to == id }
}

// intercept lets the cluster settle and takes the packets sent meanwhile off the network.
func (c *cluster) intercept() []packet {
	c.hold = true
	c.settle()
	packets := c.packets
	c.packets, c.hold = nil, false
	return packets
}

func (c *cluster) deliverAll(packets []packet) {
	for _, p := range packets {
		c.deliver(p)
	}
}

// The leader fails after every number of steps of a pipeline. Clients get the results of an undisturbed run.
func TestFailoverAtEveryStep(t *testing.T) {
	for pipeline, want := range map[string]string{
		"a|b|c":               "ok a|ok b|ok c",
		"a|r|b|r":             "ok a|a|ok b|a,b",
		"r|a|s|b":             "|ok a|a|ok b",
		"a|r|s|look|r|b|c|r":  "ok a|a|a|a|a|ok b|ok c|a,b,c",
		"a|r|look|r":          "ok a|a|a|a",
		"look|a":              "|ok a",
		"a|add x|look|b|look": "ok a|ok x@1|a,x@1|ok b|a,x@1,b",
		"look|add x|look|r|b": "|ok x@0|x@0|x@0|ok b",
	} {
		var state []string
		for reply := range strings.SplitSeq(want, "|") {
			if cmd, ok := strings.CutPrefix(reply, "ok "); ok {
				state = append(state, cmd)
			}
		}
		for _, fault := range []string{"killed", "partitioned", "link lost"} {
			for at := raft.NodeID(1); at <= 3; at++ {
				for steps := 0; steps < 30 && (at != 1 || fault == "partitioned"); steps++ {
					c, _ := taggedCluster(t)
					k := c.host(at).client()
					k.behind = true
					k.submit(strings.Split(pipeline, "|")...)
					for range steps {
						c.step()
					}
					if fault != "partitioned" {
						c.packets = nil
						k.h.r.Handle(Lost{Peer: 1, Conn: connOf(1, at)})
					}
					if fault != "link lost" {
						c.host(1).down = fault == "killed"
						c.isolate(1)
						c.elect(3)
						c.cut = nil
					}
					c.tick(4 * lookTicks)
					k.want(want)
					c.wantAll(strings.Join(state, ","))
					if t.Failed() {
						t.Fatalf("%s at node %v, %s after %d steps", pipeline, at, fault, steps)
					}
				}
			}
		}
	}
}

// Below the level of tags a leader may be an older binary, and a missing tag proves nothing.
func TestUntaggedForwardIsNotRetried(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.Tags = testTags(2) })
	c.elect(1)
	k := c.host(2).client()
	k.submit("a")
	c.deliverAll(c.intercept())
	c.intercept()
	c.host(1).down = true
	c.elect(3)
	c.tick(110)
	k.want("unknown")
	c.wantAll("a")
}

func TestFirstWritesWaitForTags(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) {
		cfg.Tags, cfg.MaxLevel, cfg.PeerLevel = testTags(2), 2, func(raft.NodeID) uint32 { return 2 }
	})
	leader := c.elect(1)
	k, stuck := c.host(2).client(), c.host(3).client()
	stuck.h.hungApplier = true
	k.submit("a")
	stuck.submit("b")
	c.tick(2)
	leader.client().submit("level 2")
	c.tick(3)
	k.want("ok a")
	stuck.want("-")
	c.tick(leader.cfg.Raft.ElectionTicks)
	stuck.want("ok b")
	stuck.h.hungApplier = false
	c.tick(1)
	c.wantAll("level 2,a,b")
}

func TestRetriedForwardIsNotProposedInALaterTerm(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a")
	late := c.intercept()
	for _, to := range []raft.NodeID{3, 1} {
		c.host(4 - to).r.Handle(Transfer{To: to, Done: func(error) {}})
		c.tick(4)
	}
	if !c.host(1).r.leads() {
		t.Fatal("node 1 does not lead again")
	}
	c.deliverAll(late)
	c.tick(3)
	k.want("ok a")
	c.wantAll("a")
}

func TestProbedForwardIsDroppedWhenItArrives(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a")
	late := c.intercept()
	for i := 0; i < 3*lookTicks && len(k.h.r.fwd.sent) > 0; i++ {
		c.tick(1)
	}
	c.deliverAll(late) // before the retry
	c.tick(3)
	k.want("ok a")
	c.wantAll("a")
}

func TestProbeDoesNotEndAQueuedForward(t *testing.T) {
	c, k := taggedCluster(t)
	c.host(1).hungApplier = true
	k.submit("add x", "a")
	c.tick(4 * lookTicks)
	c.host(1).hungApplier = false
	c.tick(3)
	k.want("ok x@0|ok a")
	c.wantAll("x@0,a")
}

// The leader sent the entry, but crashed before its own disk had it.
func TestRestartedLeaderIgnoresProbes(t *testing.T) {
	c, k := taggedCluster(t)
	c.host(1).hungDisk = true
	k.submit("a")
	c.deliverAll(c.intercept())
	c.cut = func(_, to raft.NodeID) bool { return to == 1 }
	c.settle()
	c.host(1).restart()
	c.host(1).hungDisk, c.cut, c.standing = false, nil, 9
	c.tick(3 * lookTicks)
	c.elect(3)
	c.tick(3)
	k.want("ok a")
	c.wantAll("a")
}

func TestLeadersUnknownSettlesNothing(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a")
	c.deliverAll(c.intercept())
	c.host(1).r.Handle(Stop{})
	c.host(1).down = true
	c.elect(3)
	c.tick(3)
	k.want("ok a")
	c.wantAll("a")
}

func TestForwardHiddenInASnapshotIsUnknown(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a")
	c.deliverAll(c.intercept())
	c.isolate(2)
	c.tick(3 * lookTicks)
	c.host(1).r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
	c.settle()
	c.cut = nil
	c.tick(3 * lookTicks)
	k.want("unknown")
	c.wantAll("a")
}

// Forward ids start again at each boot.
func TestTagOfAnEarlierBootIsIgnored(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("old")
	old := c.intercept()
	k.h.restart()
	c.tick(3)
	k = k.h.client()
	k.submit("new")
	c.intercept()
	c.deliverAll(old)
	c.tick(3 * lookTicks)
	k.want("ok new")
	c.wantAll("old,new")
}

// A restarted leader refuses a duplicate of a forward that it had proposed. That says nothing about the original.
func TestRefusalAfterALostConnectionSettlesNothing(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a")
	forward := c.intercept()
	c.deliverAll(forward)
	c.isolate(2)
	c.settle()
	c.host(1).restart()
	k.h.r.Handle(Lost{Peer: 1, Conn: connOf(1, 2)})
	c.cut = nil
	c.deliverAll(forward)
	c.settle()
	c.elect(3)
	c.tick(20)
	c.wantAll("a")
}

func TestRetriesKeepTheirDeadline(t *testing.T) {
	c, k := taggedCluster(t)
	k.submit("a")
	c.hold = true
	for range k.h.cfg.RequestTicks + lookTicks {
		c.tick(1)
		packets := slices.DeleteFunc(c.packets, func(p packet) bool { return packetKind(p.b[1]) == packetForward })
		c.packets = nil
		c.deliverAll(packets)
	}
	if k.err(1) == nil || k.h.metrics.Retried.Load() < 2 {
		t.Errorf("reply %+v after %d retries, want an error after several", k.replies[1], k.h.metrics.Retried.Load())
	}
}

// At a follower each switch between reads and writes takes a round trip, so a long pipeline outlasts the timeout.
func TestProgressingPipelineDoesNotTimeOut(t *testing.T) {
	c, k := taggedCluster(t)
	n := k.h.cfg.RequestTicks
	k.submit(slices.Repeat([]string{"a", "r"}, n)...)
	c.hold = true
	for range 5 * n {
		c.tick(1)
		packets := c.packets
		c.packets = nil
		c.deliverAll(packets)
	}
	for slot := uint64(1); slot <= k.next; slot++ {
		if p := k.replies[slot]; p.Outcome != Applied {
			t.Fatalf("request %d: %+v", slot, p)
		}
	}
}

func TestStopAnswersRecalledReads(t *testing.T) {
	_, k := taggedCluster(t)
	a := k.h.a
	next := raft.EntryID{Term: a.applied.Term + 1, Index: a.applied.Index + 1}
	a.Do(&Job{
		reads:   []read{{conn: k.conn, slot: 1, index: next.Index, term: a.applied.Term, group: 1}},
		release: []uint64{1}, entries: []raft.Entry{{EntryID: next, Type: raft.EntryNoop}},
	})
	a.Stop()
	if !errors.Is(k.err(1), ErrShutdown) {
		t.Errorf("reply %+v", k.replies[1])
	}
}
