//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/selftest"
)

// archiving starts a cluster that archives its log to dir, and waits for the first backup.
func archiving(t *testing.T, o selftest.Options) (c *selftest.Cluster, dir string) {
	t.Helper()
	dir = t.TempDir()
	o.YAML += patient + "backup: {every: 1h, to: " + dir + ", archive_log: true, archive_buffer_bytes: 2MiB}\n"
	c = start(t, o)
	coveredUpTo(t, dir, 1)
	return c, dir
}

// coveredUpTo waits until backup show lists a recovery point at or above index, and returns the covered ranges.
func coveredUpTo(t *testing.T, dir string, index uint64) (covered []backup.Range) {
	t.Helper()
	until(t, fmt.Sprint("a recovery point at index ", index), func() (bool, error) {
		_, out := raftkv(t, "backup", "show", dir, "-o", "json")
		var shown []struct{ Covered []backup.Range }
		if json.Unmarshal([]byte(out), &shown) == nil {
			covered = shown[0].Covered
		}
		if len(covered) == 0 || uint64(covered[len(covered)-1].Last) < index {
			return false, fmt.Errorf("backup show: %s", out)
		}
		return true, nil
	})
	return covered
}

// writeOn waits for more acknowledged appends.
func writeOn(t *testing.T, all []*line) {
	t.Helper()
	from := all[0].acked.Load()
	until(t, "more writes", func() (bool, error) { return all[0].acked.Load() > from+60, nil })
}

// The archive has no gap after each node was killed under load, and recovery points have the state hash that the
// live cluster had at their index.
func TestRecoveryPointsMatchTheLiveState(t *testing.T) {
	parallel(t)
	c, dir := archiving(t, selftest.Options{YAML: small})
	all, stop := lines(t, c, 4)
	hashes := map[uint64]string{}
	for _, victim := range c.Nodes {
		for _, n := range c.Nodes {
			do(t, n, "EVAL", "redis.call('SADD', 's', math.random(1e6), 'x'); redis.call('XADD', 'x', '*', 'f', 'v'); return redis.call('SPOP', 's')", "0")
			do(t, n, "SET", "brief", "v", "PX", "20")
			writeOn(t, all)
			s, err := n.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			hashes[s.AppliedIndex] = s.StateHash
		}
		victim.Kill()
		writeOn(t, all)
		startAll(t, c)
		coveredUpTo(t, dir, versionOf(t, victim, all[0].key))
	}
	stop()
	do(t, c.Nodes[0], "SET", "last", "v")
	last := versionOf(t, c.Nodes[0], "last")
	for _, n := range c.Nodes { // a graceful shutdown archives the rest
		n.Terminate()
		if err := n.Ends(deadline(t), 0); err != nil {
			t.Fatal(err)
		}
	}
	covered := coveredUpTo(t, dir, last)
	if len(covered) != 1 {
		t.Fatalf("the archive has gaps: %v", covered)
	}
	for index, hash := range hashes {
		wantRaftkv(t, 0, []string{"backup", "show", dir, "-o", "json", "--to-index", fmt.Sprint(index)}, hash)
	}

	restore := []string{"restore", dir, "--dir", filepath.Join(t.TempDir(), "data")}
	wantRaftkv(t, 5, append(restore, "--to-index", fmt.Sprint(covered[0].Last+1)), "beyond the log archive")
	wantRaftkv(t, 5, append(restore, "--to-time", "2999-01-01T00:00:00Z"), "is the latest point")
	wantRaftkv(t, 5, append(restore, "--to-time", "1999-01-01T00:00:00Z"), "is before the", "recovery points range from")
	for _, at := range []string{"1999-01-01T01:00:00+0100", "1999-01-01 01:00:00.000 +01:00", "1999-01-01 00:00:00 UTC"} {
		wantRaftkv(t, 5, append(restore, "--to-time", at), "1999-01-01T00:00:00.000Z is before")
	}
	wantRaftkv(t, 6, []string{"restore", dir, "--dir", dir}, "--dir must be node.data_dir", "this is the latest point")
	wantRaftkv(t, 1, []string{"backup", "verify", dir + "-typo", "--to-index", "5"}, "no such file")
	wantRaftkv(t, 0, []string{"backup", "verify", dir, "--to-index", fmt.Sprint(covered[0].First)}, "no keys at this point")
	wantRaftkv(t, 2, append(restore, "--to-time", "2026-01-01 10:00:00"), "time zone")
}

func TestRestoreToATime(t *testing.T) {
	parallel(t)
	c, dir := archiving(t, selftest.Options{Voters: 1})
	n := c.Nodes[0]
	var written []time.Time
	for i := range 3 { // one segment each
		const write = "redis.call('SET', 'k', ARGV[1]) redis.call('SET', 'brief', 'v', 'PX', 4000) return redis.call('PEXPIRETIME', 'brief')"
		expiry, err := strconv.ParseInt(do(t, n, "EVAL", write, "0", fmt.Sprint(i)), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		end := coveredUpTo(t, dir, versionOf(t, n, "k"))[0].To // the segment may include the key's expiry
		written = append(written, slices.MinFunc([]time.Time{end, time.UnixMilli(expiry - 1)}, time.Time.Compare))
	}
	c.Close()
	restored := prepare(t, selftest.Options{Voters: 1})
	wantRaftkv(t, 0, []string{"restore", dir, "--to-time", written[0].Format(time.RFC3339Nano), "--dir", restored.Nodes[0].Data}, "recovery point: index", "1 key will expire")
	startAll(t, restored)
	if got := do(t, restored.Nodes[0], "GET", "k"); got != "0" {
		t.Errorf("k is %q", got)
	}
	if got := do(t, restored.Nodes[0], "EXISTS", "brief"); got != "0" {
		t.Error("a key outlived its TTL")
	}

	segments, _ := filepath.Glob(filepath.Join(dir, "log", "*.rkvlog"))
	middle := segments[len(segments)-2]
	restore := []string{"restore", dir, "--dir", filepath.Join(t.TempDir(), "data")}
	if err := os.Truncate(middle, 40); err != nil {
		t.Fatal(err)
	}
	wantRaftkv(t, 65, restore, filepath.Base(middle), "checksum")
	if err := os.Remove(middle); err != nil {
		t.Fatal(err)
	}
	wantRaftkv(t, 65, restore, strings.Join(strings.Split(filepath.Base(middle), "-")[:3], "-"), "missing")
	wantRaftkv(t, 0, []string{"backup", "show", dir}, "GAP")
}

// Writes continue while the destination is away. The gap that this leaves is reported and triggers a backup.
func TestArchiveGapTriggersABackup(t *testing.T) {
	parallel(t)
	c, dir := archiving(t, selftest.Options{Voters: 1})
	n := c.Nodes[0]
	do(t, n, "SET", "k", "before")
	coveredUpTo(t, dir, versionOf(t, n, "k"))
	if err := os.Rename(dir, dir+"-away"); err != nil {
		t.Fatal(err)
	}
	fillWith(t, n, "large", 6, 512<<10)
	until(t, "a warning", func() (bool, error) {
		_, status, err := n.Get(t.Context(), "/status")
		return strings.Contains(string(status), "s behind: "), err
	})
	if err := os.Rename(dir+"-away", dir); err != nil {
		t.Fatal(err)
	}
	do(t, n, "SET", "k", "after")
	if covered := coveredUpTo(t, dir, versionOf(t, n, "k")); len(covered) != 2 {
		t.Errorf("covered: %v", covered)
	}
	if _, metrics, err := n.Get(t.Context(), "/metrics"); !strings.Contains(string(metrics), "\nraftkv_archive_gaps_total 1\n") {
		t.Errorf("the gap is not counted: %v", err)
	}
	wantRaftkv(t, 0, []string{"backup", "show", dir, "k"}, "after")
}
