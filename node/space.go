package node

import (
	"fmt"
	"strings"

	"github.com/raftkv/raftkv/raft"
)

func (r *Replica) onSpace(ev Space) {
	ev.Low = ev.Low || ev.Full
	if ev == r.space {
		return
	}
	r.space = ev
	r.core.SetFull(ev.Full)
	r.core.SetLow(ev.Low)
	r.statusOld = true
	r.log.Warn("disk space changed", "low", ev.Low, "full", ev.Full)
	r.markStalled()
}

// spared tells whether this leader must refuse a command because space is low at
// so many nodes that those with room are no majority. Deletes go on, so that
// people can free some.
func (r *Replica) spared(cmd []byte) bool {
	return r.core.LowSpace() && (r.cfg.Frees == nil || !r.cfg.Frees(cmd))
}

// SpaceError is ErrNoSpace of a node that knows where space is missing.
type SpaceError struct {
	Low, Full []string // names of voters below the first and below the second threshold
}

func (e *SpaceError) Error() string {
	var parts []string
	if len(e.Low) > 0 {
		parts = append(parts, fmt.Sprintf("below disk.low_space_bytes on %s", strings.Join(e.Low, ", ")))
	}
	if len(e.Full) > 0 {
		parts = append(parts, fmt.Sprintf("below disk.reserve_bytes on %s", strings.Join(e.Full, ", ")))
	}
	return "disk space is low on a majority of the nodes; free some: " + strings.Join(parts, "; ")
}

// Is makes it an ErrNoSpace.
func (e *SpaceError) Is(target error) bool { return target == ErrNoSpace }

// noSpace says where space is missing.
func (r *Replica) noSpace() error {
	s := r.core.Status()
	e := &SpaceError{}
	note := func(id raft.NodeID, low, full bool) {
		m, ok := s.Config.Find(id)
		switch {
		case !ok || m.Learner:
		case full:
			e.Full = append(e.Full, m.Name)
		case low:
			e.Low = append(e.Low, m.Name)
		}
	}
	note(s.ID, r.space.Low, r.space.Full)
	for _, f := range s.Followers {
		note(f.ID, f.Low, f.Full)
	}
	return e
}

// FreeSpace reports the free bytes on the disk, and the thresholds for Space.Low and Space.Full.
// The node uses it to compact its log before the disk fills up.
type FreeSpace struct{ Bytes, Low, Full uint64 }

func (FreeSpace) event() {}

func (r *Replica) onFreeSpace(ev FreeSpace) {
	r.free, r.freeAt = ev, r.metrics.WriteBytes.Load()
	if r.snap.running || r.fetch.running {
		return // its file is part of what is used
	}
	was := r.snap.cannotFit
	if r.snap.cannotFit = r.snapshotCannotFit(); r.snap.cannotFit && !was {
		r.log.Warn("no snapshot fits on the disk, so the log cannot be compacted; free space or delete data", "free", ev.Bytes, "data", r.snap.dataBytes)
	}
}

// minReclaim is the least that a snapshot must free to be taken for disk space: a segment of the log.
const minReclaim = 16 << 20

// freeBytes estimates the free space now, from the last report and the entries since.
func (r *Replica) freeBytes() int64 {
	return int64(r.free.Bytes) - int64(r.metrics.WriteBytes.Load()-r.freeAt)*3/2
}

// snapshotSpace estimates the size of a new snapshot file. With small keys, their headers are a large part of it.
func (r *Replica) snapshotSpace() int64 {
	p, factor := &r.snap, 1.125
	if p.frozenData >= minReclaim {
		factor = max(factor, float64(p.bytes)/float64(p.frozenData))
	}
	return int64(float64(p.dataBytes) * factor)
}

// diskIsTight reports whether space would be low by the time that one more snapshot is written.
func (r *Replica) diskIsTight() bool {
	need := r.snapshotSpace()
	return r.free.Low > 0 && r.freeBytes() < int64(r.free.Low)+need+max(need/2, 2*minReclaim)
}

// snapshotCannotFit reports whether a snapshot would fill the disk, and take the reserve that votes and deletes need.
func (r *Replica) snapshotCannotFit() bool {
	free := r.freeBytes()
	return r.free.Low > 0 && free-int64(r.snap.dataBytes) <= min(int64(r.free.Full), free)/2
}

// snapshotFreesSpace reports whether the disk is tight, and a snapshot fits and would free enough to be worth it.
func (r *Replica) snapshotFreesSpace() bool {
	p, need := &r.snap, r.snapshotSpace()
	worth := int64(minReclaim)
	if !r.space.Low {
		worth = max(worth, need/4)
	}
	reclaimed := int64(p.sinceBytes) + int64(p.frozenData) - int64(p.dataBytes)
	// A full disk leaves half of its reserve to the log, since only a snapshot gets it out of that state.
	return r.diskIsTight() && reclaimed >= worth && r.freeBytes()-need > int64(r.free.Full/2)
}
