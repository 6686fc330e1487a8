//go:build linux

package e2e

import (
	"crypto/sha1"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/statemachine"
)

// Each folder of testdata holds what one node of that release wrote: its data directory, a backup, a directory
// restored from that, a dump, and from ad1a160 on a log archive.
// Keys of every type, a user and a script exist twice: named "snapshot" in the snapshot, and "log" only in the log.
// From ad1a160 on, the log also holds writes and a transaction that a full node refused, and evictions.
func TestDataOfTheReleaseOpensWhole(t *testing.T) {
	parallel(t)
	for _, file := range strings.Fields(`dac477c/data.tar.gz dac477c/restored.tar.gz dac477c/backup.rkvbackup
		ad1a160/data.tar.gz ad1a160/restored.tar.gz ad1a160/backup.rkvbackup ad1a160/archive
		d69405c/data.tar.gz d69405c/restored.tar.gz d69405c/backup.rkvbackup d69405c/archive`) {
		t.Run(file, func(t *testing.T) {
			path := filepath.Join("testdata", file)
			c := prepare(t, selftest.Options{Voters: 1, YAML: patient})
			n := c.Nodes[0]
			if err := os.Mkdir(n.Data, 0o700); err != nil {
				t.Fatal(err)
			}
			install := exec.Command(binary, "restore", path, "--dir", n.Data)
			if strings.HasSuffix(file, ".tar.gz") {
				install = exec.Command("tar", "--no-same-owner", "-xzf", path, "-C", n.Data)
			}
			if out, err := install.CombinedOutput(); err != nil {
				t.Fatalf("%v: %v\n%s", install, err, out)
			}
			startAll(t, c)
			until(t, "the current level", func() (bool, error) {
				s, err := n.Status(t.Context())
				return s.Level == statemachine.New(statemachine.DefaultLimits()).MaxLevel(), err
			})
			wantReleasedData(t, n, filepath.Dir(file))

			do(t, n, "RAFT", "SNAPSHOT") // in the current format
			n.Kill()
			startAll(t, c)
			wantReleasedData(t, n, filepath.Dir(file))
		})
	}
}

func wantReleasedData(t *testing.T, n *selftest.Node, release string) {
	t.Helper()
	dump := filepath.Join(t.TempDir(), "dump.jsonl")
	wantRaftkv(t, 0, []string{"dump", dump, "--endpoints", n.Client})
	if out, err := exec.Command("diff", filepath.Join("testdata", release, "dump.jsonl"), dump).CombinedOutput(); err != nil {
		t.Errorf("the dump differs from the release's: %v\n%.2000s", err, out)
	}
	for _, name := range strings.Fields("snapshot log") {
		if got := do(t, n, "AUTH", name, "secret"); got != "OK" {
			t.Errorf("AUTH %s: %s", name, got)
		}
		sha := fmt.Sprintf("%x", sha1.Sum([]byte("return '"+name+"'")))
		if got := do(t, n, "EVALSHA", sha, "0"); got != name {
			t.Errorf("script %s returned %q", name, got)
		}
		if release != testenv.Level4Commit {
			if got := do(t, n, "FCALL", name, "0"); got != name {
				t.Errorf("function %s returned %q", name, got)
			}
		}
	}
}

// ad1a160 panics on this transaction, and again at each start.
func TestDirectoryThatCrashesTheReleaseOpens(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, Bin: testenv.Release(t, "ad1a160"), YAML: patient + "memory: {budget: 128MiB}\n"})
	settle(t, c)
	n := c.Nodes[0]
	for from := 1; from < 17_000; from += 500 {
		do(t, n, "EVAL", "for i = ARGV[1], ARGV[1] + 499 do redis.call('XADD', 'events', i .. '-1', 'f', ARGV[2]) end", "0", fmt.Sprint(from), strings.Repeat("x", 1000))
	}
	removal := []string{"XDEL", "events"}
	for i := 1; i < 15_000; i += 3 {
		removal = append(removal, fmt.Sprint(i, "-1"))
	}
	conn, err := selftest.Dial(t.Context(), n.Client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, command := range [][]string{{"MULTI"}, removal, {"XACK", "events", "workers", "1-1"}, {"INCR", "done"}, {"EXEC"}} {
		if _, _, err := conn.Do(attempt, command...); (err != nil) != (command[0] == "EXEC") {
			t.Fatalf("%s: %v", command[0], err)
		}
	}
	if code, err := n.Wait(deadline(t)); err != nil || code == 0 {
		t.Fatalf("the release exited with status %d, %v", code, err)
	}
	c.Bin = binary
	startAll(t, c)
	if length, done := do(t, n, "XLEN", "events"), do(t, n, "GET", "done"); length != "12000" || done != "1" {
		t.Errorf("%s entries, done = %q", length, done)
	}
}

// d69405c serves blocked readers of a stream without a charge, and is killed for memory then and at each start. That entry must
// replay with its old result, so the cure is more memory, as docs/memory.md says.
func TestDirectoryThatExhaustsTheReleaseOpensWithMoreMemory(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	wrap, resize := inResizableCgroups(t, 1, 128<<20)
	c := start(t, selftest.Options{Voters: 1, Bin: testenv.Release(t, "d69405c"), YAML: patient, Wrap: wrap})
	settle(t, c)
	n := c.Nodes[0]
	const entries, groups = 10_000, 200
	for g := range groups {
		do(t, n, "XGROUP", "CREATE", "events", fmt.Sprint(g), "$", "MKSTREAM")
		if err := connTo(t, n).conn.Send("XREADGROUP", "GROUP", fmt.Sprint(g), "w", "BLOCK", "0", "STREAMS", "events", ">"); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "the readers to block", func() (bool, error) {
		return strings.Contains(do(t, n, "INFO", "clients"), fmt.Sprint("blocked_clients:", groups)), nil
	})
	do(t, n, "SET", "after", "the readers")
	writer := connTo(t, n).conn
	for _, command := range slices.Concat([]string{"MULTI"}, slices.Repeat([]string{"XADD events * f v"}, entries), []string{"EXEC"}) {
		if err := writer.Send(strings.Fields(command)...); err != nil {
			t.Fatal(err)
		}
	}
	// At the limit, the kernel may evict the program's pages for minutes before it kills the process.
	until(t, "the release to exhaust its memory", func() (bool, error) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Pid()))
		_, rest, runs := strings.Cut(string(status), "RssAnon:")
		kib := 0
		_, err := fmt.Sscan(rest, &kib)
		return !runs || kib > 116<<10, err
	})
	n.Kill()

	resize(1 << 30)
	c.Bin = binary
	startAll(t, c)
	if got := do(t, n, "EVAL", "return redis.call('XPENDING', 'events', ARGV[1])[1]", "0", fmt.Sprint(groups-1)); got != fmt.Sprint(entries) {
		t.Errorf("%s entries are pending, want %d", got, entries)
	}
	for g := range groups {
		do(t, n, "XGROUP", "DESTROY", "events", fmt.Sprint(g))
	}
	do(t, n, "RAFT", "SNAPSHOT")
	n.Kill()
	resize(128 << 20)
	startAll(t, c)
	if got := do(t, n, "XLEN", "events"); got != fmt.Sprint(entries) {
		t.Errorf("%s entries with the old memory, want %d", got, entries)
	}
}
