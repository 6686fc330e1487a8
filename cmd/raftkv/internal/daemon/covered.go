package daemon

import (
	"path/filepath"

	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/snapshot"
)

// VerifiedSnapshot returns the last entry of the newest intact snapshot in a data directory, for
// raftlog.Options.Snapshot. It returns zero if there is none or after an error: the log's damage is then reported.
func VerifiedSnapshot(dataDir string) raft.EntryID {
	path := filepath.Join(dataDir, SnapshotDir)
	if smallfile.SyncDir(path) != nil { // a killed process may not have synced the file's name
		return raft.EntryID{}
	}
	dir, err := snapshot.OpenDir(snapshot.OS(), path, snapshot.Options{})
	if err != nil {
		return raft.EntryID{}
	}
	ids, _ := dir.List()
	for _, id := range ids {
		if dir.Verify(id, func(int) error { return nil }) == nil {
			return id
		}
	}
	return raft.EntryID{}
}
