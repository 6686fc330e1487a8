//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// backedUp makes a cluster, lets clients write, backs it up meanwhile, and loses all of it. The lines
// have what was acknowledged before the backup.
func backedUp(t *testing.T) (file string, all []*line, before map[string]int64) {
	t.Helper()
	c := start(t, selftest.Options{})
	at := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	do(t, c.Nodes[0], "ACL", "SETUSER", "ann", "on", ">secret", "~*", "+@all")
	do(t, c.Nodes[0], "SET", "short", "v", "PX", "4000000000")
	all, stop := lines(t, c, 4)
	until(t, "some writes", func() (bool, error) { return all[0].acked.Load() > 50, nil })
	before = moment(all)
	file = filepath.Join(t.TempDir(), "b")
	succeed(t, "backup", file, at)
	stop()
	c.Close()
	return file, all, before
}

// holdsBackup makes sure that every node of a cluster has what was backed up.
func holdsBackup(t *testing.T, c *selftest.Cluster, all []*line, before map[string]int64) {
	t.Helper()
	sameState(t, c)
	for _, n := range c.Nodes {
		for _, l := range all {
			l.whole(t, n.Name+" restored", do(t, n, "GET", l.key), before[l.key])
		}
	}
	if ttl := do(t, c.Nodes[0], "PTTL", "short"); len(ttl) != len("4000000000") {
		t.Errorf("short lives %s ms", ttl)
	}
	if users := do(t, c.Nodes[0], "ACL", "WHOAMI"); users != "default" {
		t.Errorf("I am %s", users)
	}
	at := "--endpoints=" + c.Nodes[0].Client
	if code, out := raftkv(t, "get", "short", at, "--user", "ann", "--password-file", password(t, "secret")); code != 0 || strings.TrimSpace(out) != "v" {
		t.Errorf("ann gets %d %s", code, out)
	}
}

func password(t *testing.T, p string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(path, []byte(p), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A new cluster begins with a backup, whichever of its nodes were given it: nothing that was acknowledged
// before the backup is missing, nothing appears that was never written, and it takes writes.
func TestRestore(t *testing.T) {
	parallel(t)
	file, all, before := backedUp(t)
	for _, given := range [][]int{{0}, {1}, {0, 1, 2}} {
		c := prepare(t, selftest.Options{})
		for _, i := range given {
			succeed(t, "restore", file, "--dir", c.Nodes[i].Data)
		}
		startAll(t, c)
		holdsBackup(t, c, all, before)
		do(t, c.Nodes[2], "SET", "after", "1")
		for range 2 { // its beginning holds over restarts
			c.Close()
			startAll(t, c)
		}
		holdsBackup(t, c, all, before)
		if got := do(t, c.Nodes[0], "GET", "after"); got != "1" {
			t.Errorf("a write after the restore: %q", got)
		}
		if code, out := raftkv(t, "restore", file, "--dir", c.Nodes[0].Data); code != 75 {
			t.Errorf("into a node that runs: %d %s", code, out)
		}
		c.Close()
		if code, out := raftkv(t, "restore", file, "--dir", c.Nodes[0].Data); code != 6 || !strings.Contains(out, "has data") {
			t.Errorf("into a node with data: %d %s", code, out)
		}
		c.Nodes = nil // nothing to show of them
	}
}

// However often nodes die while a cluster begins with a backup, it begins with all of it.
func TestRestoreOverKills(t *testing.T) {
	file, all, before := backedUp(t)
	for round := range rounds(3, 10) {
		c := prepare(t, selftest.Options{})
		given := c.Nodes[round%3]
		succeed(t, "restore", file, "--dir", given.Data)
		for kill := range 6 {
			victim := c.Nodes[(round+kill)%3]
			from := 0
			if b, err := os.ReadFile(victim.Log); err == nil {
				from = strings.Count(string(b), "\n")
			}
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			// Each a step later in its start than the one before.
			until(t, "the next step of "+victim.Name, func() (bool, error) {
				code, _, _ := victim.Get(t.Context(), "/readyz")
				return code == 200 || strings.Count(string(logOf(t, victim)), "\n") >= from+2+kill, nil
			})
			victim.Kill()
			if kill == 3 {
				c.Close()
			}
		}
		startAll(t, c)
		holdsBackup(t, c, all, before)
		c.Close()
		c.Nodes = nil
	}
}

// A backup that is restored beside a living cluster, at the address of one of its members, harms neither.
func TestRestoreBesideALivingCluster(t *testing.T) {
	parallel(t)
	file, _, _ := backedUp(t)
	c := start(t, selftest.Options{})
	do(t, c.Nodes[0], "SET", "k", "living")
	n := follower(t, c)
	n.Kill()
	if err := os.RemoveAll(n.Data); err != nil {
		t.Fatal(err)
	}
	succeed(t, "restore", file, "--dir", n.Data)
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if err := n.Ends(deadline(t), 69); err != nil || !strings.Contains(n.Tail(2), "already exists") {
		t.Errorf("%v\n%s", err, n.Tail(2))
	}
	rest := others(c, n)
	for _, o := range rest {
		if got := do(t, o, "GET", "k"); got != "living" {
			t.Errorf("%s has %q", o.Name, got)
		}
		if got := do(t, o, "EXISTS", "line/0"); got != "0" {
			t.Errorf("%s has a key of the backup", o.Name)
		}
	}
	// The backup is still whole: where nobody lives it begins a cluster.
	alone := prepare(t, selftest.Options{Voters: 1})
	succeed(t, "restore", filepath.Join(n.Data, "restore.rkvbackup"), "--dir", alone.Nodes[0].Data)
	startAll(t, alone)
	if got := do(t, alone.Nodes[0], "EXISTS", "line/0"); got != "1" {
		t.Error("the copy has no key")
	}
}

// A restore that was cut off is found by the start of the node: it doesn't begin empty.
func TestInterruptedRestoreStartsNothing(t *testing.T) {
	parallel(t)
	file, all, before := backedUp(t)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c := prepare(t, selftest.Options{Voters: 1})
	n := c.Nodes[0]
	half := filepath.Join(t.TempDir(), "half")
	if err := os.WriteFile(half, whole[:len(whole)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out := raftkv(t, "restore", half, "--dir", n.Data); code != 65 || !strings.Contains(out, "truncated") {
		t.Errorf("half a file: %d %s", code, out)
	}
	if files, _ := os.ReadDir(n.Data); len(files) > 0 {
		t.Errorf("it left %v", files)
	}
	// As a kill leaves it.
	part := filepath.Join(n.Data, "restore.rkvbackup.part")
	if err := os.WriteFile(part, whole[:len(whole)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if err := n.Ends(deadline(t), 65); err != nil || !strings.Contains(n.Tail(2), "was interrupted") {
		t.Errorf("%v\n%s", err, n.Tail(2))
	}
	succeed(t, "restore", file, "--dir", n.Data)
	startAll(t, c)
	holdsBackup(t, c, all, before)
	if left, _ := filepath.Glob(filepath.Join(n.Data, "restore*")); len(left) > 0 {
		t.Errorf("left over: %v", left)
	}
}
