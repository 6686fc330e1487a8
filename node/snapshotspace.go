package node

// FreeSpace reports the free bytes on the disk, and the thresholds for Space.Low and Space.Full.
// The node uses it to compact its log before the disk fills up.
type FreeSpace struct{ Bytes, Low, Full uint64 }

func (FreeSpace) event() {}

func (sn *snapshotter) onFreeSpace(ev FreeSpace) {
	sn.free, sn.freeAt = ev, sn.metrics.WriteBytes.Load()
	if sn.save.running || sn.fetch.running {
		return // its unfinished file counts as used space
	}
	was := sn.save.cannotFit
	if sn.save.cannotFit = sn.snapshotCannotFit(); sn.save.cannotFit && !was {
		sn.log.Warn("no snapshot fits on the disk, so the log cannot be compacted; free space or delete data", "free", ev.Bytes, "data", sn.save.dataBytes)
	}
}

// minReclaim is the least that a snapshot must free to be taken for disk space: a segment of the log.
const minReclaim = 16 << 20

// freeBytes estimates the free space now, from the last report and the entries since.
func (sn *snapshotter) freeBytes() int64 {
	return int64(sn.free.Bytes) - int64(sn.metrics.WriteBytes.Load()-sn.freeAt)*3/2
}

// snapshotSpace estimates the size of a new snapshot file. With small keys, their headers are a large part of it.
func (sn *snapshotter) snapshotSpace() int64 {
	p, factor := &sn.save, 1.125
	if p.frozenData >= minReclaim {
		factor = max(factor, float64(p.bytes)/float64(p.frozenData))
	}
	return int64(float64(p.dataBytes) * factor)
}

// diskIsTight reports whether space would be low by the time that one more snapshot is written.
func (sn *snapshotter) diskIsTight() bool {
	need := sn.snapshotSpace()
	return sn.free.Low > 0 && sn.freeBytes() < int64(sn.free.Low)+need+max(need/2, 2*minReclaim)
}

// snapshotCannotFit reports whether a snapshot would fill the disk, and take the reserve that votes and deletes need.
func (sn *snapshotter) snapshotCannotFit() bool {
	free := sn.freeBytes()
	return sn.free.Low > 0 && free-int64(sn.save.dataBytes) <= min(int64(sn.free.Full), free)/2
}

// snapshotFreesSpace reports whether the disk is tight, and a snapshot fits and would free enough to be worth it.
func (sn *snapshotter) snapshotFreesSpace() bool {
	p, need := &sn.save, sn.snapshotSpace()
	worth := int64(minReclaim)
	if !sn.space.Low {
		worth = max(worth, need/4)
	}
	reclaimed := int64(p.sinceBytes) + int64(p.frozenData) - int64(p.dataBytes)
	// A full disk leaves half of its reserve to the log, since only a snapshot gets it out of that state.
	return sn.diskIsTight() && reclaimed >= worth && sn.freeBytes()-need > int64(sn.free.Full/2)
}
