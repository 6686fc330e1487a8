package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/raftkv/raftkv/raft"
)

// inlineCaller is a caller that is an InlineSink.
type inlineCaller struct {
	caller
	inline atomic.Int64 // replies that came by DeliverInline
}

func (n *Node) inlineCaller() *inlineCaller {
	k := &inlineCaller{caller: caller{replies: make(chan Reply, 1000)}}
	k.conn = n.Connect(k)
	return k
}

func (k *inlineCaller) DeliverInline(r Reply) {
	k.inline.Add(1)
	k.replies <- r
}

// Clients of all nodes read their own writes, whichever goroutines take the turns.
func TestConcurrentClients(t *testing.T) {
	for _, inline := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newParty(t, 3, func(c *Config) { c.InlineTurns = inline })
			p.leader()
			var clients sync.WaitGroup
			for i := range 36 {
				k := p.lan.node(raft.NodeID(1 + i%3)).inlineCaller()
				clients.Go(func() {
					for j := range 1 + i/3 { // the nodes go from busy to idle
						token := fmt.Sprintf("<%d.%d>", i, j)
						k.do(t, Write, token)
						if r := k.do(t, Read, "r"); strings.Count(string(r.Result), token) != 1 {
							t.Errorf("inline %t: the read after %s: %+v", inline, token, r)
						}
					}
				})
			}
			clients.Wait()
			p.stop()
		})
	}
}

func TestIdleNodeAnswersAReadWithinSubmit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParty(t, 1, func(c *Config) { c.InlineTurns = true })
		k := p.leader().inlineCaller()
		k.do(t, Write, "a")
		for range 3 { // each leaves the node idle for the next
			synctest.Wait()
			before := k.inline.Load()
			if err := k.conn.Submit(context.Background(), []Request{{Kind: Read, Data: []byte("r")}}); err != nil {
				t.Fatal(err)
			}
			if k.inline.Load() == before {
				t.Error("the read was left to other goroutines")
			}
			if r := <-k.replies; string(r.Result) != "a" {
				t.Errorf("reply %+v", r)
			}
		}
		p.stop()
	})
}

// Once the applier is free, its goroutine may return a later job.
func TestInlineJobIsReturnedBeforeTheApplierIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParty(t, 1, nil)
		p.stop()
		n, j := p.build(1), &Job{}
		n.w.applying.Lock()
		n.runInline(j)
		if !slices.Contains(n.in.b.jobs, j) {
			t.Error("the job is not in the inbox")
		}
	})
}

func TestNothingIsAppliedAfterAnInlineJobPanicked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParty(t, 1, nil)
		p.stop()
		n := p.build(1)
		n.w.all.Add(1)
		go n.w.runApplier()
		synctest.Wait()
		n.w.applying.Lock()
		n.runInline(nil)
		n.w.jobs <- &Job{entries: []raft.Entry{{EntryID: raft.EntryID{Term: 1, Index: 1}}}}
		close(n.w.jobs)
		n.w.all.Wait()
		if at := p.m[1].Applied(); at.Index != 0 || len(n.fatal) != 1 {
			t.Errorf("applied %v, with %d fatal errors", at, len(n.fatal))
		}
	})
}

// A job must not overtake one that the applier's goroutine has yet to take, or hold up a peer's reader.
func TestJobsThatRunInline(t *testing.T) {
	release, evaluate, apply := &Job{release: []uint64{1}}, &Job{reads: []read{{}}}, &Job{entries: []raft.Entry{{}}}
	for _, c := range []struct {
		name    string
		allowed inlineJobs
		job     *Job
		earlier int
		want    bool
	}{
		{"a peer's reader releases reads", releaseJobs, release, 0, true},
		{"a peer's reader evaluates a read", releaseJobs, evaluate, 0, false},
		{"a client evaluates a read", readJobs, evaluate, 0, true},
		{"a client applies an entry", readJobs, apply, 0, false},
		{"a client reads behind another job", readJobs, evaluate, 1, false},
		{"the loop releases reads", noJobs, release, 0, false},
	} {
		n := &Node{inline: c.allowed, replica: &Replica{jobs: c.earlier + 1}, w: &workers{}}
		if got := n.keepInline(c.job); got != c.want {
			t.Errorf("%s: inline %t", c.name, got)
		}
	}
}

func TestNoInlineTurnBeforeRunOrAfterFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParty(t, 1, func(c *Config) { c.InlineTurns = true })
		n := p.leader()
		handles := func(n *Node) bool {
			before := n.metrics.Received.Load()
			n.Received([]raft.Message{{Kind: raft.MsgAppendReply, From: 2, To: 1}})
			return n.metrics.Received.Load() > before
		}
		synctest.Wait()
		if !handles(n) {
			t.Error("an idle node left the message to the loop goroutine")
		}
		n.w.Fatal(ErrStore)
		if handles(n) {
			t.Error("a turn after a fatal error")
		}
		<-p.ended[1]
		if handles(p.build(1)) {
			t.Error("a turn before Run")
		}
	})
}

func TestDeferredReadsWakeTheLoopWhenNeeded(t *testing.T) {
	for name, next := range map[string]func(*inbox){
		"the round ends":   func(in *inbox) { in.deferReads(false) },
		"a write arrives":  func(in *inbox) { _ = in.submit(noWait, &Conn{}, []Request{{Kind: Write}}) },
		"a stale read":     func(in *inbox) { _ = in.submit(noWait, &Conn{}, []Request{{Kind: StaleRead}}) },
		"the lane is full": func(in *inbox) { _ = in.submit(noWait, &Conn{}, []Request{{Kind: Read, Data: make([]byte, 101)}}) },
	} {
		in := testInbox()
		in.deferReads(true)
		if err := in.submit(context.Background(), &Conn{}, []Request{{Kind: Read}}); err != nil || len(in.wake) > 0 {
			t.Fatalf("a deferred read: error %v, %d wake-ups", err, len(in.wake))
		}
		if next(in); len(in.wake) == 0 {
			t.Errorf("%s: the loop sleeps on", name)
		}
	}
}
