//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// Backups are made on time by one node, by another one when that is gone, and old ones go. Where they
// can't be written, status, metrics and log say so until they can.
func TestScheduledBackups(t *testing.T) {
	parallel(t)
	dir := filepath.Join(t.TempDir(), "backups")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c := start(t, selftest.Options{YAML: calm + patient + "backup: {every: 2s, keep: 2, to: " + dir + "}\n"})
	do(t, c.Nodes[0], "SET", "k", "v")
	list := func() []string {
		files, _ := filepath.Glob(filepath.Join(dir, "*.rkvbackup"))
		slices.Sort(files)
		return files
	}
	// next waits for two new ones, and returns the node that made the newest.
	next := func() string {
		t.Helper()
		before, newest := list(), filepath.Join(t.TempDir(), "newest")
		until(t, "two new backups", func() (bool, error) {
			now := list()
			if len(now) < 2 || len(before) > 0 && now[0] <= before[len(before)-1] {
				return false, nil
			}
			err := os.Link(now[1], newest) // it is pruned within seconds
			return err == nil, err
		})
		if out := succeed(t, "backup", "show", newest, "k"); out != "v" {
			t.Errorf("%s has k = %q", newest, out)
		}
		_, maker, _ := strings.Cut(succeed(t, "backup", "show", newest), " by node ")
		return strings.Fields(maker)[0]
	}
	next() // package clustertest checks which node makes them
	until(t, "old backups to go", func() (bool, error) { return len(list()) <= 3, nil })
	c.Nodes[0].Kill()
	if maker := next(); maker != "n2" && maker != "n3" {
		t.Errorf("after the death of n1, the newest backup is by %s", maker)
	}
	rest := c.Nodes[1:]
	if err := os.Rename(dir, dir+"-away"); err != nil {
		t.Fatal(err)
	}
	for _, n := range rest {
		until(t, n.Name+" to tell that there is no fresh backup", func() (bool, error) {
			_, status, err := n.Get(t.Context(), "/status")
			return strings.Contains(string(status), "the newest backup is "), err
		})
		until(t, n.Name+" to log and count it", func() (bool, error) {
			_, metrics, err := n.Get(t.Context(), "/metrics")
			m := regexp.MustCompile(`(?m)^raftkv_backup_failures_total (\d+)$`).FindSubmatch(metrics)
			return m != nil && string(m[1]) != "0" && strings.Contains(string(logOf(t, n)), "create the directory, or mount its disk"), err
		})
	}
	if err := os.Rename(dir+"-away", dir); err != nil {
		t.Fatal(err)
	}
	next()
	for _, n := range rest {
		until(t, n.Name+" to be content", func() (bool, error) {
			_, metrics, err := n.Get(t.Context(), "/metrics")
			m := regexp.MustCompile(`(?m)^raftkv_backup_taken_seconds (\S+)$`).FindSubmatch(metrics)
			if m == nil {
				return false, err
			}
			taken, err := strconv.ParseFloat(string(m[1]), 64)
			_, status, _ := n.Get(t.Context(), "/status")
			return taken > 1e9 && !strings.Contains(string(status), "the newest backup is "), err
		})
	}
}

// A clock that ran ahead has left a backup of a later century. It doesn't hold up the next ones until then.
func TestBackupFromTheFuture(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	c := start(t, selftest.Options{Voters: 1, YAML: "backup: {every: 1s, keep: 1, to: " + dir + "}\n"})
	var now []string
	made := func() (bool, error) {
		now, _ = filepath.Glob(filepath.Join(dir, "raftkv-*-20??????T*.rkvbackup"))
		return len(now) > 0, nil
	}
	until(t, "a backup", made)
	c.Nodes[0].Kill()
	made()
	for _, path := range now {
		name := strings.Split(filepath.Base(path), "-") // raftkv, cluster, time, index
		name[2] = "29" + name[2][2:]
		if err := os.Rename(path, filepath.Join(dir, strings.Join(name, "-"))); err != nil {
			t.Fatal(err)
		}
	}
	startOne(t, c, c.Nodes[0])
	until(t, "a backup of today", made)
}
