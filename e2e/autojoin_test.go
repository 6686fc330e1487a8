//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

// TestSelfTestCommand replaces every node under load and grows the cluster. These tests cover what must not join.

func allVote(t *testing.T, c *selftest.Cluster) {
	t.Helper()
	if err := c.AllVote(deadline(t)); err != nil {
		t.Fatal(err)
	}
}

func wipe(t *testing.T, nodes ...*selftest.Node) {
	t.Helper()
	for _, n := range nodes {
		n.Kill()
		if err := os.RemoveAll(n.Data); err != nil {
			t.Fatal(err)
		}
	}
}

// editConfig replaces the first occurrence of a text in a node's file.
func editConfig(t *testing.T, n *selftest.Node, from, to string) {
	t.Helper()
	b, err := os.ReadFile(n.Config)
	if err != nil || !strings.Contains(string(b), from) {
		t.Fatalf("no %q in the configuration of %s: %v", from, n.Name, err)
	}
	if err := os.WriteFile(n.Config, []byte(strings.Replace(string(b), from, to, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
}

func mustStart(t *testing.T, nodes ...*selftest.Node) {
	t.Helper()
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

// A node joins only once the leader lists it at its address. It says so meanwhile.
func TestOnlyListedNodesJoin(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, AutoJoin: true, YAML: patient})
	n1 := c.Nodes[0]
	do(t, n1, "SET", "k", "v")
	if err := c.Grow(1); err != nil {
		t.Fatal(err)
	}
	n2 := c.Nodes[1]
	editConfig(t, n1, "name: n2", "name: other")
	logSays(t, n1, "applied the new cluster.voters")
	mustStart(t, n2)
	logSays(t, n2, "the leader, n1, does not list n2")
	editConfig(t, n1, `name: other, peer: "`+n2.Peer, `name: n2, peer: "`+c.Host+":4990")
	untilOutput(t, []string{"status", "--endpoints", n1.Client}, func(_ int, out string) bool { return strings.Contains(out, "n2 cannot join") })
	editConfig(t, n1, c.Host+":4990", n2.Peer)
	allVote(t, c)
	logSays(t, n1, "automatic join: done")
	if got := do(t, n2, "GET", "k"); got != "v" {
		t.Errorf("GET answered %q", got)
	}
}

// After a quorum loss nothing happens until the operator has chosen. From then on the empty nodes join by themselves.
func TestEmptyMajorityWaitsForTheOperator(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{AutoJoin: true, YAML: patient})
	n3 := c.Nodes[2]
	do(t, n3, "SET", "k", "v")
	sameState(t, c)
	synced(t, c, n3, "k")
	wipe(t, c.Nodes[:2]...)
	mustStart(t, c.Nodes[:2]...)
	logSays(t, c.Nodes[0], "choose between raftkv data recover-cluster on n3")
	n3.Kill()
	wantRaftkv(t, 0, []string{"data", "recover-cluster", "--dir", n3.Data, "--i-accept-data-loss"}, "")
	mustStart(t, n3)
	allVote(t, c)
	if got := do(t, c.Nodes[0], "GET", "k"); got != "v" {
		t.Errorf("GET answered %q", got)
	}
}

// A node with a guard file waits for its disk and then joins. Without a cluster to join, it never bootstraps one.
func TestGuardedNodeJoinsButNeverBootstraps(t *testing.T) {
	parallel(t)
	c := prepare(t, selftest.Options{Bin: withFaults(t), AutoJoin: true})
	n1 := c.Nodes[0]
	editConfig(t, n1, "node:\n", "node:\n  guard_file: "+filepath.Join(t.TempDir(), "guard")+"\n")
	startAll(t, c)
	if err := c.Upgraded(deadline(t)); err != nil {
		t.Fatal(err)
	}
	wipe(t, n1)
	until(t, "n1 to give its disk up", func() (bool, error) {
		mustStart(t, n1) // it exits if the others are electing a leader just then
		b, err := os.ReadFile(n1.Log)
		return strings.Contains(string(b), "did not appear; joining"), err
	})
	allVote(t, c)
	// As if the old disk were mounted now.
	if err := os.Rename(filepath.Join(n1.Data, "identity"), filepath.Join(t.TempDir(), "identity")); err != nil {
		t.Fatal(err)
	}
	if err := n1.Ends(deadline(t), 74); err != nil {
		t.Error(err)
	}
	wipe(t, c.Nodes...)
	mustStart(t, c.Nodes...)
	if err := n1.Ends(deadline(t), 74); err != nil {
		t.Error(err)
	}
}

// prefer gives a node a priority, as an operator does while it runs.
func prefer(t *testing.T, n *selftest.Node) {
	t.Helper()
	editConfig(t, n, "node:\n", "node:\n  priority: 1\n")
	if err := syscall.Kill(n.Pid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
}

// With the leader in a distant zone, raftkv status advises node.priority, and a reload applies it.
func TestStatusAdvisesAPriority(t *testing.T) {
	parallel(t)
	c, links := linked(t, selftest.Options{YAML: patient})
	far := leader(t, c)
	near := others(c, far)
	for _, n := range near {
		links.Slow(far, n, 50*time.Millisecond, 0)
	}
	untilOutput(t, []string{"status", "--endpoints", far.Client}, func(_ int, out string) bool {
		if l := leader(t, c); l != far { // the scenario needs the distant node to lead
			raftkv(t, "transfer", far.Name, "--endpoints", l.Client)
		}
		return strings.Contains(out, "round trips from "+far.Name) && strings.Contains(out, "node.priority")
	})
	links.SlowAll(50*time.Millisecond, 0)
	links.Slow(near[0], near[1], 0, 0)
	prefer(t, near[0])
	until(t, "the preferred node to lead", func() (bool, error) { return leader(t, c) == near[0], nil })
}

// The layout "A learner at a standby site" of docs/layouts.md.
func TestStandbyLearnerTakesOverALostSite(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{AutoJoin: true, YAML: patient})
	site := slices.Clone(c.Nodes)
	standby, err := c.Add()
	if err != nil {
		t.Fatal(err)
	}
	editConfig(t, standby, "node:\n", "node:\n  priority: 9\n") // a learner never leads
	mustStart(t, standby)
	logSays(t, standby, "does not list n4")
	changeMember(t, c, "ADD", standby)
	ready(t, c)
	do(t, site[0], "SET", "k", "v")

	if err := c.Upgraded(deadline(t)); err != nil {
		t.Fatal(err)
	}
	wipe(t, site[0]) // a whole replacement passes, and leaves the standby a learner
	mustStart(t, site[0])
	until(t, "n1 to vote again", func() (bool, error) {
		code, _, err := site[0].Get(t.Context(), "/readyz?voter")
		return code == 200, err
	})
	if _, body, _ := standby.Get(t.Context(), "/readyz?voter"); !strings.Contains(string(body), "learner") && !strings.Contains(string(body), "no leader") {
		t.Errorf("the standby answers %s", body)
	}

	sameState(t, c)
	synced(t, c, standby, "k")
	c.Close()
	wantRaftkv(t, 0, []string{"data", "recover-cluster", "--dir", standby.Data, "--i-accept-data-loss"}, "")
	startOne(t, c, standby)
	if got := do(t, standby, "GET", "k"); got != "v" {
		t.Errorf("GET answered %q", got)
	}
}

func TestMemberAddPromotes(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, YAML: small})
	fill(t, c.Nodes[0], "k", 300)
	n2, err := c.Add()
	if err != nil {
		t.Fatal(err)
	}
	mustStart(t, n2)
	logSays(t, n2, "raftkv member add")
	for range 2 { // it can be run again
		wantRaftkv(t, 0, []string{"member", "add", "n2", n2.Peer, "--promote", "--timeout", "1m", "--endpoints", c.Nodes[0].Client}, "n2 is a voter now")
		allVote(t, c)
	}
}
