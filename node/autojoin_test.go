package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// joinCluster returns a cluster with health reports, in which node 1 leads and every node lists n1 to n<listed>.
func joinCluster(t *testing.T, voters, listed int) (*cluster, *host) {
	c := newCluster(t, voters, func(cfg *Config) { cfg.HealthLevel = 1 })
	l := c.elect(1)
	c.list(listed)
	c.tick(20)
	return c, l
}

// list gives every node a roster with the names n1 to n<listed> and the empty hosts.
func (c *cluster) list(listed int, empty ...*host) {
	var r Roster
	for i := range listed {
		r.Voters = append(r.Voters, fmt.Sprint("n", i+1))
	}
	for _, h := range empty {
		r.Empty = append(r.Empty, raft.Member{ID: h.id, Name: h.cfg.Name})
	}
	for _, h := range c.hosts {
		h.r.Handle(r)
	}
}

// empty starts a host without data.
func (c *cluster) empty(name string) *host {
	id := raft.NodeID(len(c.hosts) + 1)
	h := &host{t: c.t, c: c, id: id, cfg: testConfig(id), part: 3, disk: &disk{files: map[raft.EntryID]file{}}}
	h.cfg.Name, h.cfg.HealthLevel = name, 1
	c.hosts = append(c.hosts, h)
	h.start()
	return h
}

// wantMembers checks a host's latest configuration, as "n1=1 (n2=4)" with learners in parentheses.
func (h *host) wantMembers(want string) {
	h.t.Helper()
	if got := h.memberList(); got != want {
		h.t.Fatalf("members %s, want %s; joining: %v", got, want, h.r.Status().Joining)
	}
}

func (h *host) memberList() string {
	var list []string
	for _, m := range h.r.core.Status().Config.Members {
		text := fmt.Sprintf("%s=%v", m.Name, m.ID)
		if m.Learner {
			text = "(" + text + ")"
		}
		list = append(list, text)
	}
	return strings.Join(list, " ")
}

// history lets ticks pass and returns each configuration that the host had meanwhile.
func (h *host) history(ticks int) string {
	seen := []string{h.memberList()}
	for range ticks {
		h.c.tick(1)
		seen = append(seen, h.memberList())
	}
	return strings.Join(slices.Compact(seen), "; ")
}

func (h *host) wantStep(text string, blocked bool) {
	h.t.Helper()
	steps := h.r.Status().Joining
	if !slices.ContainsFunc(steps, func(s JoinStatus) bool { return strings.Contains(s.Step, text) && s.Blocked == blocked }) {
		h.t.Fatalf("joining: %+v, want %q, blocked %t", steps, text, blocked)
	}
}

// replacing returns a cluster in which node 3 is down and its replacement, node 4, is a learner that applies nothing.
func replacing(t *testing.T) (c *cluster, leader, learner *host) {
	c, leader = joinCluster(t, 3, 3)
	c.host(3).down = true
	learner = c.empty("n3")
	learner.hungApplier = true
	c.list(3, learner)
	c.tick(200)
	leader.wantMembers("n1=1 n2=2 n3=3 (n3=4)")
	return c, leader, learner
}

func TestDeadVoterIsRemovedBeforeItsReplacementIsPromoted(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	l.client().submit("a")
	c.host(3).down = true
	c.list(3, c.empty("n3"))
	want := "n1=1 n2=2 n3=3; n1=1 n2=2 n3=3 (n3=4); n1=1 n2=2 (n3=4); n1=1 n2=2 n3=4"
	if got := l.history(200); got != want {
		t.Errorf("members were %s\nwant %s", got, want)
	}
	c.wantAll("a")
	if steps := l.r.Status().Joining; steps != nil {
		t.Errorf("still joining: %v", steps)
	}
}

func TestListedNamesJoinOneAtATime(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	c.list(5, c.empty("n4"), c.empty("n5"))
	want := strings.ReplaceAll("*; * (n4=4); * n4=4; * n4=4 (n5=5); * n4=4 n5=5", "*", "n1=1 n2=2 n3=3")
	if got := l.history(200); got != want {
		t.Errorf("members were %s\nwant %s", got, want)
	}
}

func TestReplacementDoesNotWaitForGrowth(t *testing.T) {
	c, l := joinCluster(t, 3, 4)
	slow := c.empty("n4")
	slow.hungApplier = true
	c.list(4, slow)
	c.tick(50)
	c.host(3).down = true
	c.list(4, c.empty("n3"))
	c.tick(200)
	l.wantMembers("n1=1 n2=2 (n4=4) n3=5")
}

func TestUnlistedNamesNeitherJoinNorVote(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	standby := c.empty("standby")
	l.r.Handle(ChangeMember{ID: standby.id, Member: &raft.Member{ID: standby.id, Name: "standby", Learner: true}, Done: func(error) {}})
	c.list(3, c.empty("decommissioned"))
	c.tick(200)
	l.wantMembers("n1=1 n2=2 n3=3 (standby=4)")
}

func TestLiveMemberKeepsItsName(t *testing.T) {
	for _, name := range []string{"n1", "n3"} {
		c, l := joinCluster(t, 3, 3)
		c.list(3, c.empty(name))
		c.tick(200)
		l.wantMembers("n1=1 n2=2 n3=3")
		l.wantStep("stop one of the two", false)
	}
}

func TestShortSilenceDoesNotCostTheName(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	c.list(3, c.empty("n3"))
	for range 5 {
		c.host(3).down = true
		c.tick(30)
		c.host(3).down = false
		c.tick(5)
	}
	l.wantMembers("n1=1 n2=2 n3=3")
}

// Followers do not hear each other, so a new leader knows nothing of a member's silence.
func TestNewLeaderCountsSilenceAfresh(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	c.tick(100)
	c.host(3).down = true
	l.r.Handle(Transfer{To: 2, Done: func(error) {}})
	c.tick(2)
	c.list(3, c.empty("n3"))
	c.tick(30)
	c.host(2).wantMembers("n1=1 n2=2 n3=3")
	c.host(2).wantStep("fall silent", false)
}

func TestDeadVoterStaysWithoutACaughtUpReplacement(t *testing.T) {
	c, l, learner := replacing(t)
	l.wantStep("catching up", false)
	learner.hungApplier, learner.down = false, true
	c.tick(200)
	l.wantMembers("n1=1 n2=2 n3=3 (n3=4)")
	l.wantStep("does not answer", true)
}

func TestNextLeaderFinishesAReplacement(t *testing.T) {
	c, l, learner := replacing(t)
	l.r.Handle(Transfer{To: 2, Done: func(error) {}})
	c.tick(2)
	learner.hungApplier = false
	c.tick(35)
	c.host(2).wantStep("making sure", false)
	c.tick(100)
	c.host(2).wantMembers("n1=1 n2=2 n3=4")
}

func TestReturningVoterStays(t *testing.T) {
	c, l, learner := replacing(t)
	c.host(3).down, learner.hungApplier = false, false
	c.tick(200)
	l.wantMembers("n1=1 n2=2 n3=3 (n3=4)")
	l.wantStep("keeps its vote", true)
	learner.down = true
	c.tick(100)
	l.wantMembers("n1=1 n2=2 n3=3")
}

func TestLearnerThatLosesItsDiskIsReplaced(t *testing.T) {
	c, l, learner := replacing(t)
	c.list(3, c.empty("n3"))
	c.tick(100)
	l.wantMembers("n1=1 n2=2 n3=3 (n3=4)") // it still answers
	learner.down = true
	c.tick(200)
	l.wantMembers("n1=1 n2=2 n3=5")
}

func TestNothingJoinsWithoutAQuorum(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	c.host(2).down, c.host(3).down = true, true
	two, three := c.empty("n2"), c.empty("n3")
	for range 20 {
		c.list(3, two, three)
		c.tick(10)
	}
	l.wantMembers("n1=1 n2=2 n3=3")
}

func TestJoiningWaitsForTheClusterVersion(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	l.r.cfg.HealthLevel = 2
	c.host(3).down = true
	c.list(3, c.empty("n3"))
	c.tick(200)
	l.wantMembers("n1=1 n2=2 n3=3")
	l.wantStep("cluster version 2", true)
}

// Operators name members, so only automatic joining may make a name ambiguous.
func TestManualChangesKeepNamesUnique(t *testing.T) {
	c, l := joinCluster(t, 3, 0)
	c.host(3).down = true
	c.tick(100)
	refused := func(l *host, m raft.Member) {
		t.Helper()
		var got error
		l.r.Handle(ChangeMember{ID: m.ID, Member: &m, DryRun: true, Done: func(err error) { got = err }})
		if got == nil || !strings.Contains(got.Error(), "is taken") {
			t.Errorf("%+v: %v, want a taken name", m, got)
		}
	}
	refused(l, raft.Member{ID: 9, Name: "n3", Learner: true})
	_, l, _ = replacing(t)
	refused(l, raft.Member{ID: 4, Name: "n3"})
	refused(l, raft.Member{ID: 3, Name: "n3", Learner: true})
	for _, name := range []string{"n2", "n3"} { // a live voter's; a second learner
		if err := l.r.core.CheckChange(9, &raft.Member{ID: 9, Name: name, Learner: true}); err == nil {
			t.Errorf("the core adds another %s", name)
		}
	}
	if err := l.r.core.CheckChange(4, &raft.Member{ID: 4, Name: "n3", Peer: "moved:1", Learner: true}); err != nil {
		t.Errorf("moving the replacement: %v", err)
	}
}

func TestNodeThatKeepsLosingItsDiskBacksOff(t *testing.T) {
	c, l := joinCluster(t, 3, 3)
	current := c.host(3)
	for range 2 * time.Minute / (100 * time.Millisecond) {
		if l.r.core.Status().Committed.IsVoter(current.id) {
			current.down = true
			current = c.empty("n3")
			next := c.host(3 - l.id) // the count must survive this
			l.r.Handle(Transfer{To: next.id, Done: func(error) {}})
			l = next
		}
		c.list(3, current)
		c.tick(10)
	}
	// Two joins at once, then pauses of 10, 20 and 40 seconds.
	if removed := len(l.r.core.Status().Config.Removed); removed != 5 {
		t.Errorf("%d IDs were removed in two minutes, want 5", removed)
	}
	l.wantStep("persistent disk", true)
}

// A learner applies committed entries from memory, so it can be ready with nothing on its disk.
func TestLearnerWithAStalledDiskReplacesNobody(t *testing.T) {
	c, l, learner := replacing(t)
	learner.hungDisk = true
	l.client().submit("a")
	c.tick(5)
	learner.hungApplier = false
	c.tick(200)
	if !learner.r.Ready() {
		t.Error("the learner is not ready")
	}
	l.wantMembers("n1=1 n2=2 n3=3 (n3=4)")
}
