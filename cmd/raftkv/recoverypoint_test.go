package main

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

// In a pod, load shares a memory limit with the node.
func TestLoadStaysWithinTheFreeMemory(t *testing.T) {
	const backupIndex = 5
	store, log := backup.Dir{Path: t.TempDir()}, poisonedLog()[:backupIndex]
	dir, _ := survivor(t, &raft.Write{Seq: 1, State: raft.HardState{Term: 3}, Entries: log})
	file := runSaying(t, exitOK, []string{"data", "salvage", "--dir", dir, "-"})
	b, err := backup.Open(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	name := filepath.Join(store.Path, backup.Name(b.Cluster, b.Taken, backupIndex))
	if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer func(real func() int64) { freeMemory = real }(freeMemory)
	const none, tight, plenty = -1 << 40, 200 << 20, 1 << 40
	// load runs with the given free memory at each look; the last value stays.
	load := func(free []int64, want exitCode, says ...string) (keys string) {
		t.Helper()
		freeMemory = func() int64 {
			now := free[0]
			free = free[min(1, len(free)-1):]
			return now
		}
		addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
		runSaying(t, want, []string{"load", store.Path, "--endpoints", addr}, says...)
		return strings.TrimSpace(runSaying(t, exitOK, []string{"len", "--endpoints", addr}))
	}
	inBackup := load([]int64{none}, exitOK, "recovery point: index 5")

	next := log[backupIndex-1]
	next.Index++
	next.Data = statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpSet, Args: [][]byte{[]byte("later"), []byte("v")}})
	log = append(log, next)
	m := statemachine.New(statemachine.DefaultLimits())
	for _, e := range log {
		m.Apply(e, nil)
	}
	segment := backup.Segment{Cluster: b.Cluster, Entries: log, Wall: make([]int64, len(log)), Hash: m.Hash()}
	if err := segment.Put(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	refusedAtOnce := load([]int64{none}, exitFail, "needs about", name, "nothing was written")
	refusedLater := load([]int64{plenty, none}, exitFail, "needs more than", name)
	inMemory, spooled := load([]int64{plenty}, exitOK), load([]int64{plenty, plenty, tight}, exitOK)
	if inBackup == "0" || refusedAtOnce != "0" || refusedLater != "0" || inMemory == inBackup || spooled != inMemory {
		t.Errorf("keys: %s from the backup, %s and %s after refusals, %s and %s after replays", inBackup, refusedAtOnce, refusedLater, inMemory, spooled)
	}
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	if _, err := os.Stat(os.TempDir()); err != nil { // not on Windows
		load([]int64{plenty, plenty, tight}, exitFail, "temporary file")
	}
}
