//go:build linux

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/selftest"
)

// auditLine is a line of a node's log.
type auditLine struct {
	Msg, User, Client, Command string
	Index                      uint64
}

// loggedAs waits until a node has logged count lines with a message, and returns them.
func loggedAs(t *testing.T, n *selftest.Node, message string, count int) (found []auditLine) {
	t.Helper()
	until(t, fmt.Sprintf("%d lines %q", count, message), func() (bool, error) {
		found = nil
		for text := range bytes.Lines(logOf(t, n)) {
			var l auditLine
			if json.Unmarshal(text, &l) == nil && l.Msg == message {
				found = append(found, l)
			}
		}
		return len(found) >= count, nil
	})
	return found
}

// The drill of docs/backup.md: clients write throughout, leaders are killed, someone runs FLUSHALL, and the commands
// of the manual bring every acknowledged key back without undoing a later write.
func TestUndoAFlush(t *testing.T) {
	parallel(t)
	c, dir := archiving(t, selftest.Options{})
	kv, err := client.New(client.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	var sent atomic.Int64 // every one is acknowledged in the end, or the test fails
	var stopped atomic.Bool
	var writers sync.WaitGroup
	stop := func() { stopped.Store(true); writers.Wait() }
	defer stop()
	for range 4 {
		writers.Go(func() {
			for !stopped.Load() {
				i := sent.Add(1)
				if _, err := kv.Append(deadline(t), fmt.Sprint("key", i), fmt.Append(nil, i)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writeMore := func() {
		from := sent.Load()
		until(t, "more writes", func() (bool, error) { return sent.Load() > from+200, nil })
	}
	killLeader := func() {
		writeMore()
		leader(t, c).Kill()
		writeMore()
		startAll(t, c)
	}
	n := c.Nodes[0]
	do(t, n, "HSET", "hash", "f", "v")
	do(t, n, "SET", "rewritten", "old")
	do(t, n, "COPY", "rewritten", "elsewhere", "DB", "3")
	killLeader()
	killLeader()
	do(t, n, "FLUSHALL")
	flush := loggedAs(t, n, "keys flushed", 1)[0].Index
	do(t, n, "SET", "rewritten", "new")
	killLeader()
	if got := do(t, n, "EXISTS", "hash", "key1"); got != "0" {
		t.Fatalf("%s keys survived the flush", got)
	}

	coveredUpTo(t, dir, flush)
	typed := strings.NewReplacer("/mnt/backups/raftkv", dir, "48210", fmt.Sprint(flush-1)).Replace(blocks(t, "../docs/backup.md", "sh")["Undo a mistake"][0])
	shell := exec.CommandContext(deadline(t), "sh", "-ec", typed)
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"), "RAFTKV_ENDPOINTS="+strings.Join(c.Endpoints(), ","))
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	stop()

	wantRaftkv(t, 0, []string{"get", "elsewhere", "--db", "3", "--endpoints", n.Client}, "old")
	const firstWrong = "for i = 1, tonumber(ARGV[1]) do if redis.call('GET', 'key' .. i) ~= tostring(i) then return i end end return 0"
	got := []string{do(t, n, "EVAL", firstWrong, "0", fmt.Sprint(sent.Load())), do(t, n, "DBSIZE"), do(t, n, "HGET", "hash", "f"), do(t, n, "GET", "rewritten")}
	if want := []string{"0", fmt.Sprint(sent.Load() + 2), "v", "new"}; !slices.Equal(got, want) {
		t.Errorf("first wrong key, DBSIZE, hash and rewritten key: %q, want %q", got, want)
	}
}

// A backup of the last release loads into a running cluster, by pattern or whole; a damaged one changes nothing.
func TestLoadABackupFile(t *testing.T) {
	parallel(t)
	n := start(t, selftest.Options{Voters: 1}).Nodes[0]
	at, file := "--endpoints="+n.Client, "testdata/dac477c/backup.rkvbackup"
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{0, len(whole) - 5} {
		wantRaftkv(t, 65, []string{"load", script(t, t.TempDir(), "cut.rkvbackup", string(whole[:size])), at}, "nothing was written")
	}
	succeed(t, "load", file, at, "--match", "*snapshot*")
	if keys := succeed(t, "dump", at); !strings.Contains(keys, "snapshot") || strings.Contains(keys, `"key":"log`) {
		t.Errorf("keys after --match:\n%s", keys)
	}
	piped := exec.CommandContext(deadline(t), binary, "load", at)
	piped.Stdin = bytes.NewReader(whole)
	if out, err := piped.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dump := filepath.Join(t.TempDir(), "dump.jsonl")
	succeed(t, "dump", dump, at)
	if out, err := exec.Command("diff", "testdata/dac477c/dump.jsonl", dump).CombinedOutput(); err != nil {
		t.Errorf("the dump differs from the release's: %v\n%.2000s", err, out)
	}
}

func TestAuditLog(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: fixedLeader + patient})
	if err := c.Upgraded(deadline(t)); err != nil {
		t.Fatal(err)
	}
	l, f := leaderAndFollower(t, c)
	run := func(n *selftest.Node, commands ...string) {
		conn, err := selftest.Dial(t.Context(), n.Client)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, command := range commands {
			if _, _, err := conn.Do(attempt, strings.Fields(command)...); err != nil {
				t.Fatalf("%s: %v", command, err)
			}
		}
	}
	run(f, "ACL SETUSER ann on >hunter2 ~* +@all", "AUTH ann hunter2", "SET k v", "FLUSHALL",
		"SET k v", "MULTI", "FLUSHDB", "FLUSHALL", "EXEC",
		"SET k v", "MULTI", "PING", "FLUSHDB SYNC", "EXEC",
		"WATCH k", "SET k v", "MULTI", "FLUSHALL", "EXEC", // aborted
		"ONCE "+do(t, f, "SESSION", "OPEN")+" 1 FLUSHDB",
		"SET k v", "EVAL redis.call('FLUSHALL') 0",
		"SET k v", "WATCH k", "MULTI", "GET k", "EVAL redis.call('FLUSHDB') 0", "EXEC",
		"EVAL redis.pcall('FLUSHALL','wrong') 0", "SCRIPT FLUSH", "ACL DELUSER bob", "CONFIG SET timeout 500",
		"RAFT SETLIMIT script-steps 50000000", "CONFIG SET maxmemory-policy allkeys-lru")
	removed := others(c, l, f)[0]
	removed.Kill()
	run(l, "RAFT MEMBER REMOVE "+removed.Name+" DRYRUN", "RAFT MEMBER REMOVE "+removed.Name)

	want := []string{"default: ACL SETUSER ann", "ann: FLUSHALL", "ann: FLUSHDB; FLUSHALL", "ann: FLUSHDB SYNC", "ann: FLUSHDB",
		"ann: script: FLUSHALL", "ann: script: FLUSHDB", "ann: SCRIPT FLUSH",
		"ann: ACL DELUSER bob", "ann: CONFIG SET timeout 500", "ann: RAFT SETLIMIT script-steps 50000000",
		"ann: CONFIG SET maxmemory-policy allkeys-lru", "default: RAFT MEMBER REMOVE " + removed.Name}
	all := append(loggedAs(t, f, "audit", len(want)-1), loggedAs(t, l, "audit", 1)...)
	var got []string
	for _, line := range all {
		got = append(got, line.User+": "+line.Command)
		if line.Index == 0 || !strings.HasPrefix(line.Client, "127.") {
			t.Errorf("incomplete: %+v", line)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("logged %q, want %q", got, want)
	}
	for i, flush := range loggedAs(t, l, "keys flushed", 6) {
		if flush.Index != all[1+i].Index {
			t.Errorf("%+v was applied at index %d", all[1+i], flush.Index)
		}
	}
	if changes := loggedAs(t, l, "membership change proposed", 1); changes[len(changes)-1].Index != all[len(all)-1].Index {
		t.Errorf("%+v has another index than the last of %+v", all[len(all)-1], changes)
	}
	if got := do(t, f, "EVAL", "redis.call('FLUSHALL') return 7", "0"); got != "7" {
		t.Errorf("an audited script answers %q, want 7", got)
	}
	if bytes.Contains(logOf(t, f), []byte("hunter2")) {
		t.Error("the log contains a password")
	}
}
