package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/raftkv/raftkv/raft"
)

// buggyReads is a Machine whose reads and prefetches panic while broken is set.
type buggyReads struct {
	*machine
	broken bool
}

func (m *buggyReads) Query(cmd, dst []byte) []byte {
	m.Prefetch(nil)
	return m.machine.Query(cmd, dst)
}

func (m *buggyReads) Prefetch([][]byte) {
	if m.broken {
		panic("a bug in a read")
	}
}

func TestPanicInAReadFailsOnlyThatRead(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c := newCluster(t, 3, nil)
		c.elect(1)
		h := c.host(at)
		var log bytes.Buffer
		m := &buggyReads{machine: h.m, broken: true}
		h.a.m, h.a.log = m, slog.New(slog.NewTextHandler(&log, nil))
		k := h.client()
		k.behind = true
		k.submit("a", "r", "b", "s")
		c.tick(3)
		m.broken = false
		k.submit("r")
		c.tick(3)
		k.want("ok a|not applied|ok b|not applied|a,b")
		if !errors.Is(k.err(2), ErrInternal) || h.fatal != nil || h.metrics.Panics.Load() < 2 {
			t.Errorf("node %v: %v, fatal %v, %d panics counted", at, k.err(2), h.fatal, h.metrics.Panics.Load())
		}
		if !strings.Contains(log.String(), "a bug in a read") || !strings.Contains(log.String(), "buggyReads") {
			t.Errorf("node %v: the log lacks the panic or its stack: %s", at, &log)
		}
	}
}

// buggyScripts is a Scripter whose first script has the given outcome.
type buggyScripts struct {
	fakeScripts
	first func(stop func() bool) Ran
}

func (b *buggyScripts) Run(now raft.Time, _ [][]byte, stop func() bool) (raft.Time, []Ran) {
	return now, []Ran{b.first(stop)}
}

func withBuggyScripts(t *testing.T, first func(stop func() bool) Ran) (*cluster, *host) {
	c, _ := taggedCluster(t)
	for _, h := range c.hosts {
		h.r.cfg.Scripts = &buggyScripts{first: first}
	}
	return c, c.host(1)
}

func TestPanicInAScriptIsCounted(t *testing.T) {
	c, leader := withBuggyScripts(t, func(func() bool) Ran { return Ran{Result: []byte("error"), Panic: &Panic{Value: "a bug"}} })
	k := leader.client()
	k.submit("look", "a")
	c.tick(3)
	k.want("error|ok a")
	if n := leader.metrics.Panics.Load(); n != 1 || leader.fatal != nil {
		t.Errorf("%d panics counted, fatal %v", n, leader.fatal)
	}
}

// The script is refused first. Otherwise its follower would send it to the next leader.
func TestScriptThatDamagesTheStateStopsOneNode(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c, leader := withBuggyScripts(t, func(func() bool) Ran { return Ran{Panic: &Panic{Value: "a bug"}, Damaged: true} })
		leader.badSave = true // keeps a view frozen
		leader.r.Handle(TakeSnapshot{Done: func(raft.SnapshotMeta, error) {}})
		c.settle()
		k := c.host(at).client()
		k.submit("add x", "add y")
		c.settle()
		k.want("not applied|not applied")
		if !errors.Is(k.err(1), ErrInternal) || leader.fatal == nil || !strings.Contains(leader.fatal.Error(), "a bug") {
			t.Errorf("at node %v: %v, fatal %v", at, k.err(1), leader.fatal)
		}
		leader.badSave = false
		late := leader.client()
		late.submit("s")
		c.settle()
		late.want("-")
		if !leader.a.Freezing() || len(leader.saved) > 0 {
			t.Errorf("at node %v the snapshot of a damaged state went on", at)
		}
	}
}

func TestScripterCannotHideAPanicOfTheApplier(t *testing.T) {
	c, leader := withBuggyScripts(t, func(stop func() bool) (ran Ran) {
		defer func() { _ = recover() }()
		stop()
		return ran
	})
	leader.a.Meanwhile = func() { panic("a bug") }
	leader.client().submit("look")
	c.settle()
	if !errors.Is(leader.fatal, errInterruptedJob) {
		t.Errorf("fatal %v", leader.fatal)
	}
}

func TestRunReturnsTheEntryThatPanicked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParty(t, 1, nil)
		k := p.leader().caller()
		k.do(t, Write, "a")
		p.m[1].poison = "bad"
		if err := k.conn.Submit(context.Background(), []Request{{Data: []byte("b")}, {Data: []byte("bad")}, {Data: []byte("c")}}); err != nil {
			t.Fatal(err)
		}
		e, ok := errors.AsType[*ApplyError](<-p.ended[1])
		if !ok || string(e.Entry.Data) != "bad" || e.Value != "poison" {
			t.Errorf("got %+v", e)
		}
	})
}
