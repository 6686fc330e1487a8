//go:build linux

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// versionOf returns the version of a key.
func versionOf(t *testing.T, n *selftest.Node, key string) uint64 {
	t.Helper()
	v, err := strconv.ParseUint(strings.TrimSpace(succeed(t, "get", key, "--version", "--endpoints", n.Client)), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// Sessions, versions and watch positions from before a recovery keep their meaning or are refused, also when
// the same state is recovered twice.
func TestRecoveryNeverReissuesAnIndex(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, YAML: patient})
	n := c.Nodes[0]
	do(t, n, "SET", "kept", "v")
	kept := versionOf(t, n, "kept")
	sessions := []string{do(t, n, "SESSION", "OPEN")}
	file, copied := filepath.Join(t.TempDir(), "b"), filepath.Join(t.TempDir(), "copy")
	succeed(t, "backup", file, "--endpoints", n.Client)
	n.Kill()
	copyData := func(from, to string) {
		if err := os.CopyFS(to, os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{to, filepath.Join(to, "identity")} {
			if err := os.Chmod(path, 0o700); err != nil {
				t.Fatal(err)
			}
		}
	}
	copyData(n.Data, copied)
	startAll(t, c)

	restore, recoverCopy := []string{"restore", file}, []string{"data", "recover-cluster", "--i-accept-data-loss"}
	for _, step := range []struct {
		command  []string
		minIndex uint64
	}{{restore, 0}, {restore, 0}, {recoverCopy, 0}, {restore, 4e15}, {recoverCopy, 41e14}} {
		sessions = append(sessions, do(t, n, "SESSION", "OPEN"))
		fill(t, n, "lost", 20)
		do(t, n, "SET", "k", "lost")
		lost := versionOf(t, n, "k")
		n.Kill()
		if err := os.RemoveAll(n.Data); err != nil {
			t.Fatal(err)
		}
		if step.command[0] == "data" {
			copyData(copied, n.Data)
		}
		succeed(t, append(step.command, "--dir", n.Data, "--min-index", strconv.FormatUint(step.minIndex, 10))...)
		startAll(t, c)

		do(t, n, "SET", "k", "new")
		if v := versionOf(t, n, "k"); v <= max(lost, step.minIndex) {
			t.Fatalf("%v: version %d after %d", step, v, lost)
		}
		if v := versionOf(t, n, "kept"); v != kept {
			t.Errorf("%v: an unchanged key went from version %d to %d", step, kept, v)
		}
		conn, err := selftest.Dial(t.Context(), n.Client)
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range sessions {
			if _, _, err := conn.Do(attempt, "ONCE", id, "1", "INCR", "n"); err == nil || !strings.Contains(err.Error(), "SESSIONEXPIRED") {
				t.Errorf("%v: old session %s: %v", step, id, err)
			}
		}
		conn.Close()
		if code, body, err := n.Get(t.Context(), "/v1/watch?prefix=k&after="+strconv.FormatUint(lost, 10)); code != http.StatusGone {
			t.Errorf("%v: a watch resumed at a lost index: %d %s %v", step, code, body, err)
		}
	}
}

// The voters without the backup have an empty directory and a guard file, as if their disks were late.
func TestRestoreOnOneNodeWithGuardFiles(t *testing.T) {
	parallel(t)
	guards := t.TempDir()
	c := start(t, selftest.Options{Wrap: func(node int, argv []string) []string {
		return append([]string{"env", "RAFTKV_NODE_GUARD_FILE=" + filepath.Join(guards, strconv.Itoa(node))}, argv...)
	}})
	do(t, c.Nodes[0], "SET", "k", "v")
	file := filepath.Join(t.TempDir(), "b")
	succeed(t, "backup", file, "--endpoints", c.Nodes[0].Client)
	c.Close()
	for _, n := range c.Nodes {
		if err := os.RemoveAll(n.Data); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes[:2] {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		logSays(t, n, "mount its disk")
	}
	succeed(t, "restore", file, "--dir", c.Nodes[2].Data)
	startAll(t, c)
	if got := do(t, c.Nodes[1], "GET", "k"); got != "v" {
		t.Errorf("GET answered %q", got)
	}
}
