package daemon

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
)

// longLogMemory is the memory for the log from which a node keeps its applied entries on disk only.
// It must hold the active segment, and one that is read back.
const longLogMemory = 64 << 20

// keepsLongLog reports whether a node with this configuration, fitted to its budget, does that.
func keepsLongLog(c config.Config) bool { return c.Raft.RetainedBytes >= longLogMemory }

// diskFor returns the disk space that a node needs for so much data, apart from disk.low_space_bytes:
// two snapshots, the log between them, and the log that is written during a snapshot.
func diskFor(data int64, c config.Config) int64 { return 4*data + 2*int64(c.Snapshot.LogBytes) }

// reportFreeSpace tells the node and the store how much space there is.
func (d *daemon) reportFreeSpace(free uint64, disk config.Disk) {
	d.node.SetFreeSpace(node.FreeSpace{Bytes: free, Low: uint64(disk.LowSpaceBytes), Full: uint64(disk.ReserveBytes)})
	// Spare segments save filling new ones with zeros. A snapshot frees about as many as the data takes.
	data, logBytes := d.limit.memory().Used, int64(d.cfg.Snapshot.LogBytes)
	spares := max(min(6*logBytes, 768<<20), 2*data, 32<<20)
	if free < uint64(int64(disk.LowSpaceBytes)+data+data/2+logBytes) {
		spares = 0
		if err := d.snapshots.Trim(); err != nil {
			d.log.Warn("an old snapshot could not be removed", "error", err)
		}
	}
	d.store.LimitSpares(spares)
}

// warnOfSmallDisk logs a warning if the disk cannot hold as much data as the memory can.
func (d *daemon) warnOfSmallDisk() {
	free, err := d.freeSpace()
	if err != nil {
		return // checkSpace reports it
	}
	data := d.shares.capacity()
	if limit := int64(d.cfg.Memory.MaxMemory); limit > 0 {
		data = min(data, limit)
	}
	have := int64(free) + d.bytesIn(LogDir) + d.bytesIn(SnapshotDir)
	if need := diskFor(data, d.cfg) + int64(d.cfg.Disk.LowSpaceBytes); have < need {
		d.log.Warn("the disk is too small for as much data as the memory allows; enlarge it, or set memory.maxmemory",
			"disk", have, "needed", need, "data_that_fits", max(data-(need-have)/4, 0))
	}
}

// bytesIn returns the size of the files in a folder of the data directory. Errors count as no file.
func (d *daemon) bytesIn(folder string) (n int64) {
	files, _ := os.ReadDir(filepath.Join(d.cfg.Node.DataDir, folder))
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			n += info.Size()
		}
	}
	return n
}

// entriesUpTo returns the newest entries of a loaded log up to last, for about bytes if they must be read from disk.
// It returns none if the log does not hold last.
func entriesUpTo(store *raftlog.Bolt, durable raft.Durable, last raft.EntryID, bytes int) ([]raft.Entry, error) {
	if !raftlog.Holds(durable, last) {
		return nil, nil
	}
	var from raft.Index
	for _, s := range slices.Backward(durable.Spans) {
		if s.Last.Index >= last.Index {
			continue
		}
		if bytes -= s.Bytes; bytes < 0 {
			from = s.Last.Index + 1
			break
		}
	}
	var entries []raft.Entry
	for batch, err := range raftlog.Batches(durable, store.Read, from) {
		if err != nil || batch[0].Index > last.Index {
			return entries, err
		}
		entries = append(entries, batch[:min(raft.Index(len(batch)), last.Index+1-batch[0].Index)]...)
	}
	return entries, nil
}
