package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// poisonValue makes every command of these tests panic after it has applied the entry that contains it.
const poisonValue = "poison of the salvage tests"

func init() {
	backup.Apply = func(m *statemachine.Machine, e raft.Entry, dst []byte) []byte {
		if dst = m.Apply(e, dst); bytes.Contains(e.Data, []byte(poisonValue)) {
			panic("a bug")
		}
		return dst
	}
}

// poisonedLog returns 9 entries that each create a key. Entry 6 cannot be applied.
func poisonedLog() []raft.Entry {
	log := entries(raft.EntryID{Term: 3, Index: 1}, 9)
	log[5].Data = statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpSet, Args: [][]byte{[]byte("bad"), []byte(poisonValue)}})
	return log
}

// poisonedNode returns a data directory with poisonedLog, compacted up to entry 2, and a snapshot at entry 3.
func poisonedNode(t *testing.T) (dir string) {
	state := raft.HardState{Term: 3, Commit: 4}
	dir, _ = survivor(t, &raft.Write{Seq: 1, State: state, Entries: poisonedLog()}, &raft.Write{Seq: 2, State: state, Base: raft.EntryID{Term: 3, Index: 2}})
	rec, err := identity.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	saveSnapshot(t, dir, raft.SnapshotMeta{Last: raft.EntryID{Term: 3, Index: 3}, Config: rec.Birth.Configuration()})
	return dir
}

// runSaying runs a command, checks its exit code and its messages, and returns its standard output.
func runSaying(t *testing.T, want exitCode, args []string, says ...string) string {
	t.Helper()
	code, out, errOut := raftkv(args...)
	if code != want || strings.Contains(errOut, poisonValue) || strings.Contains(errOut, "goroutine ") {
		t.Errorf("%q: exit code %d, want %d:\n%s", args, code, want, errOut)
	}
	for _, s := range says {
		if !strings.Contains(errOut, s) {
			t.Errorf("%q does not say %q:\n%s", args, s, errOut)
		}
	}
	return out
}

func wantBackup(t *testing.T, file string, keys, index int) {
	t.Helper()
	out := runSaying(t, exitOK, []string{"backup", "verify", file})
	if !strings.Contains(out, fmt.Sprintf(" %d keys ", keys)) || !strings.HasSuffix(out, fmt.Sprintf("at entry %d\n", index)) {
		t.Errorf("want %d keys at entry %d: %s", keys, index, out)
	}
}

func TestSalvageSaysWhatItLeavesOut(t *testing.T) {
	dir, out := poisonedNode(t), t.TempDir()
	// A start would remove this file.
	if err := os.WriteFile(filepath.Join(dir, daemon.SnapshotDir, "0000000000000003-0000000000000005.snap.tmp"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	before := bytesOf(t, dir)
	salvage := func(args ...string) []string { return append([]string{"data", "salvage", "--dir", dir}, args...) }

	runSaying(t, exitOK, salvage(out+"/stopped"), "index 9 of term 3", "committed up to 4", "entry 6 (set) cannot be applied: a bug", "entries 6 to 9", "--skip-entry 6")
	wantBackup(t, out+"/stopped", 5, 5)

	file := runSaying(t, exitOK, salvage("-", "--skip-entry", "6", "--skip-entry", "7"), "SKIPPED   entry 6 (set)", "--skip-entry 7 had no effect")
	if err := os.WriteFile(out+"/skipped", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	wantBackup(t, out+"/skipped", 8, 9)

	runSaying(t, exitFail, salvage(out+"/stopped"), "already exists")
	runSaying(t, exitUsage, salvage(filepath.Join(dir, daemon.LogDir, "file")), "inside the data directory")
	if !maps.Equal(before, bytesOf(t, dir)) {
		t.Error("salvage changed the directory")
	}
	runSaying(t, exitDamaged, []string{"data", "recover-cluster", "--dir", dir, "--" + acceptFlag}, "entry 6 (set)", "raftkv data salvage --dir "+dir)
}

func TestSalvageRefusesAnUnusableDirectory(t *testing.T) {
	dir, file := poisonedNode(t), filepath.Join(t.TempDir(), "file")
	args := []string{"data", "salvage", "--dir", dir, file}
	running, err := identity.Take(dir)
	if err != nil {
		t.Fatal(err)
	}
	runSaying(t, exitTaken, args, "stop the node")
	running.Close()

	snapshots, _ := filepath.Glob(filepath.Join(dir, daemon.SnapshotDir, "*.snap"))
	if err := os.Truncate(snapshots[0], 60); err != nil {
		t.Fatal(err)
	}
	damageEntry(t, dir, poisonedLog()[0])
	runSaying(t, exitDamaged, args, "nothing precedes the damage")
	if left, _ := os.ReadDir(filepath.Dir(file)); len(left) > 0 {
		t.Errorf("%s was written", left[0].Name())
	}
}

// damageEntry changes a byte of an entry in the first segment.
func damageEntry(t *testing.T, dir string, e raft.Entry) {
	t.Helper()
	path := filepath.Join(dir, daemon.LogDir, "log-0000000000000001.db")
	b, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(b, e.Data) {
		t.Fatalf("entry %d is not in the file: %v", e.Index, err)
	}
	wrong := bytes.Clone(e.Data)
	wrong[len(wrong)-1]++
	if err := os.WriteFile(path, bytes.ReplaceAll(b, e.Data, wrong), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSalvageOfADamagedLog(t *testing.T) {
	log, out := entries(raft.EntryID{Term: 3, Index: 1}, 9), t.TempDir()
	var writes []*raft.Write
	for i := range log {
		writes = append(writes, &raft.Write{Seq: uint64(i + 1), State: raft.HardState{Term: 3, Commit: raft.Index(i)}, Entries: log[i : i+1]})
	}
	dir, _ := survivor(t, append(writes, &raft.Write{Seq: 10, State: raft.HardState{Term: 3, Commit: 9}, Base: log[0].EntryID})...)
	salvage := func(name string) []string { return []string{"data", "salvage", "--dir", dir, filepath.Join(out, name)} }

	// The snapshot is lost, but the compacted entry is still in the segment.
	runSaying(t, exitOK, salvage("replayed"))
	wantBackup(t, out+"/replayed", 9, 9)

	rec, err := identity.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	saveSnapshot(t, dir, raft.SnapshotMeta{Last: log[2].EntryID, Config: rec.Birth.Configuration()})
	damageEntry(t, dir, log[1])
	runSaying(t, exitOK, salvage("covered"), "WARNING", "entry 2: checksum")
	wantBackup(t, out+"/covered", 9, 9)

	damageEntry(t, dir, log[6])
	before := bytesOf(t, dir)
	runSaying(t, exitOK, salvage("cut"), "index 9 of term 3", "LEFT OUT  entries 7 to 9", "entry 7 in log-0000000000000001.db is damaged")
	wantBackup(t, out+"/cut", 6, 6)
	if !maps.Equal(before, bytesOf(t, dir)) {
		t.Error("salvage changed the directory")
	}
}

func TestRestoreFromTheArchiveStopsBeforeABadEntry(t *testing.T) {
	// An older binary applied and archived all entries.
	store, log := backup.Dir{Path: t.TempDir()}, poisonedLog()
	m := statemachine.New(statemachine.DefaultLimits())
	for _, e := range log {
		m.Apply(e, nil)
	}
	dir, _ := survivor(t, &raft.Write{Seq: 1, State: raft.HardState{Term: 3}, Entries: log[:2]})
	file := runSaying(t, exitOK, []string{"data", "salvage", "--dir", dir, "-"})
	b, err := backup.Open(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	if err := os.WriteFile(filepath.Join(store.Path, backup.Name(b.Cluster, b.Taken, 2)), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	segment := backup.Segment{Cluster: b.Cluster, Entries: log, Wall: make([]int64, len(log)), Hash: m.Hash()}
	if err := segment.Put(t.Context(), store); err != nil {
		t.Fatal(err)
	}

	stopped, skipped := t.TempDir(), t.TempDir()
	runSaying(t, exitOK, []string{"restore", store.Path, "--dir", stopped}, "entry 6 (set)", "entries 6 to 9", "--skip-entry 6", "recovery point: index 5")
	wantBackup(t, filepath.Join(stopped, daemon.RestoreFile), 5, 5)
	runSaying(t, exitOK, []string{"restore", store.Path, "--dir", skipped, "--skip-entry", "6"}, "SKIPPED   entry 6 (set)")
	wantBackup(t, filepath.Join(skipped, daemon.RestoreFile), 8, 9)
	runSaying(t, exitDamaged, []string{"backup", "verify", store.Path}, "entry 6 (set)", "--to-index 5", "--skip-entry 6")
}
