package main

import (
	"log"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotByBytes takes snapshots at the log size at which raftkv does with its default settings (snapshotBytes and
// staggered in node/snapshotdue.go). The library's own trigger counts entries, and is checked only every few minutes.
// The rank is this node's index among the members.
func snapshotByBytes(r *raft.Raft, f *fsm, rank int) {
	for range time.Tick(100 * time.Millisecond) {
		f.mu.RLock()
		logBytes, dataBytes := f.logBytes, f.dataBytes
		f.mu.RUnlock()
		threshold := max(128<<20, min(2*dataBytes, max(512<<20, dataBytes)))
		if logBytes < threshold-threshold/8*(rank%3) {
			continue
		}
		if err := r.Snapshot().Error(); err != nil {
			log.Print("snapshot: ", err)
			continue
		}
		f.mu.Lock()
		f.logBytes -= logBytes
		f.mu.Unlock()
	}
}
