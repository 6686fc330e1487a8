package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// fakeScripts runs "add x", which appends x@n, n being how many commands it saw, and
// "look", which answers them.
type fakeScripts struct {
	h     *host
	most  int    // scripts of one run, 0: all
	seen  func() // called while they run
	stops bool   // what stop said last
}

func (*fakeScripts) IsScript(cmd []byte) bool {
	return strings.HasPrefix(string(cmd), "add ") || string(cmd) == "look"
}

func (f *fakeScripts) Run(now raft.Time, requests [][]byte, stop func() bool) (raft.Time, []Ran) {
	list := append([]string(nil), f.h.m.list...)
	var ran []Ran
	for i, b := range requests {
		if f.most > 0 && i == f.most {
			break
		}
		if f.seen != nil {
			f.seen()
		}
		if f.stops = stop(); f.stops {
			return 0, nil
		}
		tag, b := testTags(0).Split(b)
		if name, ok := strings.CutPrefix(string(b), "add "); ok {
			did := fmt.Sprintf("%s@%d", name, len(list))
			list = append(list, did)
			ran = append(ran, Ran{Entry: []byte(did)})
		} else if tag != nil {
			ran = append(ran, Ran{Entry: []byte("saw " + strings.Join(list, ","))})
		} else {
			ran = append(ran, Ran{Result: []byte(strings.Join(list, ","))})
		}
	}
	return max(now, f.h.m.now), ran
}

// withScripts gives every host a Scripter.
func withScripts(c *cluster) *cluster {
	for _, h := range c.hosts {
		h.cfg.Scripts = &fakeScripts{h: h}
		h.r.cfg.Scripts = h.cfg.Scripts
	}
	return c
}

func (h *host) scripts() *fakeScripts { return h.cfg.Scripts.(*fakeScripts) }

// wantSeen checks that each script stands behind exactly what it saw.
func (c *cluster) wantSeen() {
	c.t.Helper()
	for _, h := range c.hosts {
		for i, did := range h.m.list {
			name, at, script := strings.Cut(did, "@")
			if script && at != fmt.Sprint(i) {
				c.t.Errorf("node %v: %s stands behind %d commands: %v", h.id, name, i, h.m.list)
			}
		}
	}
}

// Scripts see all that was proposed before them and take effect in the order of their connections, wherever those are.
func TestScriptsInPipelines(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c := withScripts(newCluster(t, 3, nil))
		leader := c.elect(1)
		k, o := c.host(at).client(), leader.client()
		k.submit("a", "add x", "r", "look", "b", "add y", "add z", "r", "look")
		o.submit("look", "add o")
		c.tick(5)
		c.wantSeen()
		var list []string
		for _, did := range leader.m.list {
			if !strings.HasPrefix(did, "o@") {
				name, _, _ := strings.Cut(did, "@")
				list = append(list, name)
			}
		}
		if got := strings.Join(list, " "); got != "a x b y z" {
			t.Errorf("at node %v they took effect as %s", at, got)
		}
		for slot := uint64(1); slot <= k.next; slot++ {
			if k.replies[slot].Outcome != Applied {
				t.Errorf("at node %v request %d: %+v", at, slot, k.replies[slot])
			}
		}
		if got := string(k.replies[3].Result); !strings.Contains(got, "x@") || strings.Contains(got, "y@") {
			t.Errorf("at node %v a read behind a script and before another finds %s", at, got)
		}
		if got := string(k.replies[9].Result); !strings.Contains(got, "z@") {
			t.Errorf("at node %v a script behind others finds %s", at, got)
		}
	}
}

// A pipeline of scripts runs in one go: one run, and one write to the disk, for all of it.
func TestPipelinedScriptsRunTogether(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c := withScripts(newCluster(t, 3, nil))
		leader := c.elect(1)
		k := c.host(at).client()
		cmds, want := slices.Repeat([]string{"add x"}, 100), []string(nil)
		for i := range cmds {
			want = append(want, fmt.Sprintf("ok x@%d", i))
		}
		k.submit(cmds...)
		c.tick(5)
		k.want(strings.Join(want, "|"))
		c.wantSeen()
		if n := leader.metrics.ScriptRuns.Load(); n != 1 {
			t.Errorf("at node %v 100 scripts took %d runs", at, n)
		}
	}
}

// A long pipeline of slow scripts lets those of others take turns with its own.
func TestPipelinesOfScriptsTakeTurns(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c := withScripts(newCluster(t, 3, nil))
		leader := c.elect(1)
		leader.scripts().most = 2
		long, o := c.host(at).client(), leader.client()
		leader.scripts().seen = func() {
			leader.scripts().seen = nil
			o.submit("add o", "add o")
		}
		long.submit(slices.Repeat([]string{"add x"}, 20)...)
		c.tick(30)
		c.wantSeen()
		var others []int
		for i, did := range leader.m.list {
			if strings.HasPrefix(did, "o@") {
				others = append(others, i)
			}
		}
		if len(leader.m.list) != 22 || len(others) != 2 || others[1] > 6 {
			t.Errorf("at node %v others ran at %v of %v", at, others, leader.m.list)
		}
	}
}

// While a script waits nothing may come between what it sees and what it does: no write of a
// client here or elsewhere, no entry of the node itself, no change of members.
func TestNothingComesBetweenAScriptAndWhatItSaw(t *testing.T) {
	c := withScripts(newCluster(t, 3, func(cfg *Config) {
		cfg.Raft.ElectionTicks = 50
		cfg.Verify, cfg.VerifyTicks = []byte("verify"), 1
		cfg.MaxLevel, cfg.Level = 2, func(n uint32) []byte { return fmt.Appendf(nil, "level %d", n) }
		cfg.PeerLevel = func(raft.NodeID) uint32 { return 2 }
	}))
	h := c.elect(1)
	k, o, far := h.client(), h.client(), c.host(2).client()
	k.submit("due 1")
	c.settle()
	changed := errors.New("not answered")
	h.scripts().seen = func() { // the script runs: all of this comes now
		h.scripts().seen = nil
		last := h.r.core.Last()
		o.submit("b")
		h.r.Handle(Packet{From: 2, Bytes: forwardOf(7, h.r.soft.Term, 1, "c", "add f", "d")})
		h.r.Handle(ChangeMember{ID: 3, Done: func(err error) { changed = err }})
		for range 2 * lookTicks {
			h.r.Handle(Tick{Elapsed: 1e7, Wall: c.wall + 1e12})
			h.r.Flush()
		}
		if h.r.core.Last() != last {
			t.Errorf("%v came behind %v while a script ran", h.r.core.Last(), last)
		}
	}
	far.submit("e")
	k.submit("add a")
	c.tick(5)
	c.wantSeen()
	if changed != nil {
		t.Errorf("the change of members: %v", changed)
	}
	if got := h.m.list; len(got) != 8 {
		t.Errorf("the state is %v", got)
	}
	if got := h.metrics.ScriptsAgain.Load(); got != 0 {
		t.Errorf("%d scripts ran again", got)
	}
	if h.r.level.inForce != 2 || h.metrics.TimeEntries.Load() == 0 || h.r.verifier.last == 0 {
		t.Errorf("level %d, %d time entries, compared at %d: one of them was forgotten", h.r.level.inForce, h.metrics.TimeEntries.Load(), h.r.verifier.last)
	}
}

// A follower's script that arrives while others wait shares their run, and so their disk write.
func TestAForwardedScriptJoinsThoseThatWait(t *testing.T) {
	c := withScripts(newCluster(t, 3, nil))
	h := c.elect(1)
	h.hungApplier = true
	h.client().submit("a")
	for _, script := range []string{"add b", "add c"} {
		c.host(2).client().submit(script)
		c.settle()
	}
	h.hungApplier = false
	c.tick(5)
	c.wantSeen()
	if runs := h.metrics.ScriptRuns.Load(); runs != 1 || len(h.m.list) != 3 {
		t.Errorf("%d runs, state %v", runs, h.m.list)
	}
}

// What a script did is proposed once. If another leader's entry stands in its place the script runs again, over what there is then.
func TestAScriptRunsAgainAfterItsEntryWasReplaced(t *testing.T) {
	for _, at := range []raft.NodeID{1, 3} {
		c := withScripts(newCluster(t, 3, nil))
		h := c.elect(1)
		k := c.host(at).client()
		k.submit("a")
		c.settle()
		c.cut = func(from, to raft.NodeID) bool {
			return from == 1 && to == 2 || from == 2 && to == 1 || from == 1 && to == 3
		}
		k.submit("add x", "look")
		c.settle()
		if h.r.core.Last().Index != h.r.applied+1 {
			t.Fatalf("at node %v the log ends at %v, applied is %d: the script has not run", at, h.r.core.Last(), h.r.applied)
		}
		o := c.elect(2).client()
		o.submit("b", "c")
		c.tick(3)
		c.cut = nil
		c.tick(15)
		c.wantSeen()
		o.want("ok b|ok c")
		if at == 1 {
			k.want("ok a|ok x@3|a,b,c,x@3")
			c.wantAll("a,b,c,x@3")
		} else if k.replies[2].Outcome == Applied != strings.Contains(strings.Join(h.m.list, ","), "x@") {
			t.Errorf("node %v was told %+v, the state is %v", at, k.replies[2], h.m.list)
		}
	}
}

// What a script saw may be lost with the leadership, so that its answer waits, though it changed nothing.
func TestAnswersWaitForWhatTheScriptSaw(t *testing.T) {
	for _, pipeline := range [][]string{{"add x", "look"}, {"look"}} {
		c := withScripts(newCluster(t, 3, nil))
		h := c.elect(1)
		c.cut = func(from, to raft.NodeID) bool { return from == 1 || to == 1 }
		var ks []*client
		for _, cmd := range pipeline { // of several clients, so that they run together
			k := h.client()
			k.submit(cmd)
			ks = append(ks, k)
		}
		silent := func() {
			t.Helper()
			for _, k := range ks {
				k.want("-")
			}
		}
		c.settle()
		silent()
		o := c.elect(2).client()
		o.submit("b")
		c.tick(3)
		silent()
		c.cut = nil
		c.tick(15)
		looked, list := string(ks[len(ks)-1].replies[1].Result), strings.Join(h.m.list, ",")
		if !strings.HasPrefix(looked, "b") || !strings.HasPrefix(list, looked) {
			t.Errorf("%v: it saw %q, the state became %q", pipeline, looked, list)
		}
	}
}

// A leader that is deposed while scripts run uses nothing of that run.
func TestLeadershipLostWhileScriptsRun(t *testing.T) {
	c := withScripts(newCluster(t, 3, nil))
	h := c.elect(1)
	k, far := h.client(), c.host(3).client()
	h.hungApplier = true
	k.submit("add x", "b")
	far.submit("add y")
	c.settle()
	if len(h.jobs) != 1 || h.jobs[0].scripts == nil {
		t.Fatalf("no scripts are at the applier: %d jobs", len(h.jobs))
	}
	c.elect(2)
	if !h.jobs[0].scripts.void.Load() {
		t.Error("they are not told to stop")
	}
	h.hungApplier = false
	c.tick(15)
	c.wantSeen()
	if k.replies[1].Outcome != Applied || k.replies[2].Outcome != Applied || far.replies[1].Outcome != Applied || len(h.m.list) != 3 {
		t.Errorf("answers %+v, %+v, state %v", k.replies, far.replies, h.m.list)
	}
}

// Scripts never keep plain writes from being proposed, nor one run all the others.
func TestWritesGoOnBesideScripts(t *testing.T) {
	c := withScripts(newCluster(t, 1, nil))
	h := c.elect(1)
	h.scripts().most = 2
	var ks []*client
	for range 5 {
		k := h.client()
		k.submit("add x", "add x", "add x")
		ks = append(ks, k)
	}
	w := h.client()
	w.submit("a", "b", "c")
	c.settle()
	w.want("ok a|ok b|ok c")
	c.wantSeen()
	at := 0
	for i, did := range h.m.list {
		if did == "c" {
			at = i
		}
	}
	if at > 5 {
		t.Errorf("a plain write waited for %d commands: %v", at, h.m.list)
	}
	for _, k := range ks {
		if len(k.replies) != 3 {
			t.Errorf("a client has %d answers", len(k.replies))
		}
	}
}

// fullScripts is a cluster without disk space, which refuses whatever begins with "grow".
func fullScripts(t *testing.T) *cluster {
	c := withScripts(newCluster(t, 3, func(cfg *Config) {
		cfg.Frees = func(cmd []byte) bool { return !strings.HasPrefix(string(cmd), "grow") }
	}))
	for _, h := range c.hosts {
		h.r.Handle(Space{Low: true})
	}
	c.elect(1)
	c.tick(3)
	return c
}

// A script that can't be proposed is refused, with what stands behind it; those that saw it run again.
func TestRefusedScripts(t *testing.T) {
	c := fullScripts(t)
	h := c.host(1)
	a, b, o := h.client(), h.client(), h.client()
	a.submit("add grow", "a")
	b.submit("add b", "b")
	o.submit("look")
	h.r.Handle(Packet{From: 2, Bytes: forwardOf(7, h.r.soft.Term, 1, "add f", "add grow", "g")}) // the first in the queue
	c.settle()
	a.want("not applied|not applied")
	if !errors.Is(a.err(1), ErrNoSpace) || !errors.Is(a.err(2), ErrEarlier) {
		t.Errorf("refused with %v, %v", a.err(1), a.err(2))
	}
	b.want("ok b@1|ok b")
	c.wantSeen()
	if got := string(o.replies[1].Result); got != "f@0,b@1" {
		t.Errorf("a script behind a refused one sees %s", got)
	}
}

// What scripts did needs room in the log. Where it is too much at once, it takes more runs.
func TestLargeScriptsTakeTheirTime(t *testing.T) {
	c := withScripts(newCluster(t, 3, func(cfg *Config) { cfg.Raft.MaxUncommittedBytes = 700 }))
	h := c.elect(1)
	large := strings.Repeat("x", 300)
	k := h.client()
	k.submit(slices.Repeat([]string{"add " + large}, 5)...)
	c.tick(5)
	c.wantSeen()
	if len(h.m.list) != 5 {
		t.Errorf("%d of 5 happened", len(h.m.list))
	}
}

// Of a pipeline of scripts nothing happens behind a refused one.
func TestScriptsBehindARefusedOne(t *testing.T) {
	// A script that arrives during the run of the refused one.
	c := fullScripts(t)
	k := c.host(1).client()
	k.h.hungApplier = true
	k.submit("add grow")
	c.settle()
	k.submit("add y")
	c.settle()
	k.h.hungApplier = false
	c.tick(5)
	k.want("not applied|not applied")

	for _, at := range []raft.NodeID{1, 2} {
		c := fullScripts(t)
		k, o := c.host(at).client(), c.host(at).client()
		k.submit("add x", "add grow", "add y", "look", "b")
		o.submit("look", "add o")
		c.tick(5)
		if k.replies[1].Outcome != Applied || !errors.Is(k.err(2), ErrNoSpace) {
			t.Errorf("at node %v: %v, %v", at, k.replies[1].Outcome, k.err(2))
		}
		for slot := uint64(3); slot <= 5; slot++ {
			if p := k.replies[slot]; p.Outcome != NotApplied {
				t.Errorf("at node %v request %d behind a refused one: %+v", at, slot, p)
			}
		}
		c.wantSeen()
		if got := strings.Join(c.host(1).m.list, ","); got != "x@0,o@1" {
			t.Errorf("at node %v the state is %s", at, got)
		}
	}
}

// Who waited too long hears so; nothing of it happens later.
func TestScriptsExpire(t *testing.T) {
	c := withScripts(newCluster(t, 1, nil))
	h := c.elect(1)
	h.hungApplier = true
	k, late := h.client(), h.client()
	k.submit("add x", "add x", "b")
	c.tick(60)
	late.submit("add y")
	k.submit("add x")
	c.tick(60)
	k.want("not applied|not applied|not applied|not applied")
	late.want("-")
	h.hungApplier = false
	c.tick(15)
	late.want("ok y@0")
	c.wantAll("y@0")
	if h.r.writes != 0 || h.r.gate.closed {
		t.Errorf("%d writes are open, closed %v", h.r.writes, h.r.gate.closed)
	}
}

// Whoever leaves waits for scripts, too, and none is left without an answer.
func TestScriptsAtTheEnd(t *testing.T) {
	c := withScripts(newCluster(t, 1, nil))
	h := c.elect(1)
	k, o := h.client(), h.client()
	h.hungApplier = true
	k.submit("add x")
	c.settle()
	done := false
	h.r.Handle(Shutdown{Done: func() { done = true }})
	c.settle()
	if done {
		t.Error("gone before the script ended")
	}
	o.submit("look")
	h.hungApplier = false
	c.settle()
	k.want("ok x@0")
	o.want("not applied")
	if !done {
		t.Error("still there")
	}

	c = withScripts(newCluster(t, 1, nil))
	h = c.elect(1)
	k = h.client()
	h.hungApplier = true
	k.submit("add x", "look")
	c.settle()
	h.r.Handle(Stop{})
	k.want("not applied|not applied")
}

// slowScripts runs one script that ends once a read was answered, or after a second.
type slowScripts struct{ running, answered chan struct{} }

func (slowScripts) IsScript(cmd []byte) bool { return string(cmd) == "slow" }

func (s slowScripts) Run(now raft.Time, _ [][]byte, stop func() bool) (raft.Time, []Ran) {
	close(s.running)
	for range 1000 {
		select {
		case <-s.answered:
			return now, []Ran{{Result: []byte("a read was answered meanwhile")}}
		case <-time.After(time.Millisecond):
			stop()
		}
	}
	return now, []Ran{{Result: []byte("nobody was answered")}}
}

// Reads go on while a script runs, with all goroutines of a node.
func TestReadsGoOnWhileScriptsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slowScripts{make(chan struct{}), make(chan struct{})}
		p := newParty(t, 1, func(cfg *Config) { cfg.Scripts = s })
		lead := p.leader()
		k, reader, writer := lead.caller(), lead.caller(), lead.caller()
		if r := k.do(t, Write, "a"); r.Outcome != Applied {
			t.Fatalf("reply %+v", r)
		}
		submit := func(k *caller, cmd string) {
			if err := k.conn.Submit(t.Context(), []Request{{Kind: Write, Data: []byte(cmd)}}); err != nil {
				t.Error(err)
			}
		}
		submit(k, "slow")
		<-s.running
		submit(writer, "b")
		if r := reader.do(t, Read, "r"); string(r.Result) != "a" {
			t.Errorf("the read: %+v", r)
		}
		close(s.answered)
		if r := <-k.replies; string(r.Result) != "a read was answered meanwhile" {
			t.Errorf("the script: %+v", r)
		}
		if r := <-writer.replies; string(r.Result) != "ok b" {
			t.Errorf("the write: %+v", r)
		}
		p.stop()
	})
}
