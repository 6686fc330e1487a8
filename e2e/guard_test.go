//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// guarded is a cluster of one node that keeps a guard file.
func guarded(t *testing.T) (c *selftest.Cluster, n *selftest.Node, file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "guard")
	c = start(t, selftest.Options{Voters: 1, Env: []string{"RAFTKV_NODE_GUARD_FILE=" + file}})
	n = c.Nodes[0]
	do(t, n, "SET", "k", "v")
	return c, n, file
}

func logSays(t *testing.T, n *selftest.Node, what string) {
	t.Helper()
	until(t, n.Name+" to say "+what, func() (bool, error) {
		b, err := os.ReadFile(n.Log)
		return strings.Contains(string(b), what), err
	})
}

// The disk of a one-node cluster is mounted after the daemon starts. On the empty directory below it the node would
// found a new cluster, and serve it.
func TestLateDiskIsAwaited(t *testing.T) {
	parallel(t)
	c, n, _ := guarded(t)
	n.Kill()
	away := n.Data + ".disk"
	if err := os.Rename(n.Data, away); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(n.Data, 0o700); err != nil { // the mount point
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	logSays(t, n, "mount its disk")
	if err := syscall.Rename(away, n.Data); err != nil { // in place of an empty directory, as a mount comes
		t.Fatal(err)
	}
	ready(t, c)
	if got := do(t, n, "GET", "k"); got != "v" {
		t.Errorf("GET answered %q", got)
	}
}

// Whoever gives the data up says so, as the message does: then there is a new cluster.
func TestGuardIsRemovedWithTheData(t *testing.T) {
	parallel(t)
	c, n, file := guarded(t)
	n.Kill()
	if err := os.RemoveAll(n.Data); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	logSays(t, n, "remove "+file+" to bootstrap a new cluster")
	n.Terminate()
	if err := n.Ends(deadline(t), 0); err != nil {
		t.Errorf("stopping it while it waits: %v", err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	startAll(t, c)
	if got := do(t, n, "DBSIZE"); got != "0" {
		t.Errorf("%s keys in a new cluster", got)
	}
}
