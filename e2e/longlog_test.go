//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// A follower that missed writes of 40 % of the data size to 100 keys gets those entries from the leader's disk, across a
// snapshot of the leader. Log and snapshots have their default settings, and the writes exceed the 32 MiB that
// snapshot.keep_entries retains in any case. After kills, all nodes replay their logs from disk.
func TestFollowerGetsWhatItMissedFromDisk(t *testing.T) {
	parallel(t)
	const size = 100_000
	c := start(t, selftest.Options{YAML: fixedLeader + patient})
	settle(t, c)
	lead, away := leaderAndFollower(t, c)
	fillWith(t, lead, "data", 1000, size)
	synced(t, c, away, "data999")
	away.Kill()
	for range 4 {
		fillWith(t, lead, "data", 100, size+1)
	}
	until(t, "the leader to count the follower as absent", func() (bool, error) {
		s, err := lead.Status(t.Context())
		for _, m := range s.Members {
			if m.Name == away.Name {
				return !m.Active, nil
			}
		}
		return false, err
	})
	do(t, lead, "RAFT", "SNAPSHOT")
	until(t, "the leader to compact its log", func() (bool, error) {
		s, err := lead.Status(t.Context())
		return s.LogFirstIndex > 1000, err
	})
	until(t, "the leader to release its log", func() (bool, error) { return metric(t, lead, "raftkv_log_bytes") < 20<<20, nil })
	startOne(t, c, away)
	sameState(t, c)
	if fetched, read := metric(t, away, "raftkv_fetches_total"), metric(t, lead, "raftkv_log_read_entries_total"); fetched > 0 || read < 200 {
		t.Errorf("%v snapshots were fetched, and %v entries read from disk", fetched, read)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	file := filepath.Join(t.TempDir(), "salvaged.rkvbackup")
	if out := succeed(t, "data", "salvage", "--dir", away.Data, file); !strings.Contains(out, "1000 keys") {
		t.Errorf("salvage of a long log:\n%s", out)
	}
	startAll(t, c)
	sameState(t, c)
	if read, keys := metric(t, away, "raftkv_log_read_entries_total"), do(t, away, "DBSIZE"); read < 1000 || keys != "1000" {
		t.Errorf("%s keys, and %v entries were replayed from disk", keys, read)
	}
}

// With the default thresholds on a small volume, deleting the data ends NOSPACE, and a log of overwrites does not fill the disk.
func TestDiskSpaceComesBack(t *testing.T) {
	parallel(t)
	c, _ := startOnDisks(t, 480, selftest.Options{Voters: 1, YAML: patient})
	n, value := c.Nodes[0], strings.Repeat("v", 1<<20)
	keys := 0
	until(t, "the disk to be low", func() (bool, error) {
		keys++
		outcome, text := write(t, n, "SET", fmt.Sprint(keys), value)
		return outcome != selftest.OK && strings.HasPrefix(text, "NOSPACE"), errors.New(text)
	})
	if log, err := os.ReadFile(n.Log); !strings.Contains(string(log), "the disk is too small") {
		t.Errorf("no warning at startup: %v", err)
	}
	do(t, n, "FLUSHALL")
	takesWrites(t, n)
	for range 400 {
		until(t, "an overwrite", func() (bool, error) {
			outcome, text := write(t, n, "SET", "key", value)
			return outcome == selftest.OK, errors.New(text)
		})
	}
}

// A snapshot that a backup or a follower has read stays beside the next one, but not when space is low.
func TestDiskSpaceComesBackAfterABackup(t *testing.T) {
	parallel(t)
	c, _ := startOnDisks(t, 480, selftest.Options{Voters: 1, YAML: patient})
	n := c.Nodes[0]
	fillWith(t, n, "data", 60, 1<<20)
	succeed(t, "backup", "--endpoints", n.Client, filepath.Join(t.TempDir(), "b.rkvbackup"))
	// With the snapshot, less than disk.low_space_bytes is free, even when the log is gone.
	if err := os.WriteFile(filepath.Join(n.Data, "other"), make([]byte, 140<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	until(t, "the disk to be low", func() (bool, error) {
		_, text := write(t, n, "SET", "key", "value")
		return strings.HasPrefix(text, "NOSPACE"), errors.New(text)
	})
	do(t, n, "FLUSHALL")
	takesWrites(t, n)
}
