package node

import (
	"math"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// snapshotReason says why a snapshot is taken. It is logged.
type snapshotReason string

const (
	notDue           snapshotReason = ""
	dueOnRequest     snapshotReason = "requested"
	dueForFollower   snapshotReason = "a follower needs a newer snapshot"
	dueLogUnreadable snapshotReason = "the log is unreadable"
	dueDamage        snapshotReason = "a file is damaged"
	dueDiskSpace     snapshotReason = "it frees disk space"
	dueLogMemory     snapshotReason = "the log fills its memory"
	dueIdle          snapshotReason = "idle with a long log"
	dueEntries       snapshotReason = "number of log entries"
	dueBytes         snapshotReason = "size of the log"
	dueLogLimit      snapshotReason = "the log nears its limit"
)

// snapshotDue returns the first reason for a snapshot that applies. fetching means that a follower is fetching one.
func (sn *snapshotter) snapshotDue(s raft.Status, fetching bool) snapshotReason {
	p := &sn.save
	idle := sn.restedOnLongLog() // tracks the idle time, so it runs at every call
	used, limit := sn.logBytes(), sn.logLimit()
	switch {
	case sn.handed <= p.meta.Last.Index:
		return notDue
	case len(p.requested) > 0:
		return dueOnRequest
	case sn.tick < p.retryAt || sn.snapshotCannotFit():
		return notDue
	case sn.followerNeedsNewer(s):
		return dueForFollower
	case sn.long.unreadable > p.meta.Last.Index:
		return dueLogUnreadable
	case sn.snapshotFreesSpace():
		return dueDiskSpace
	case sn.tailIsFull() && p.sinceBytes > sn.cfg.Raft.MaxRetainedBytes/8:
		return dueLogMemory
	case fetching && used < limit/4*3: // the remaining reasons can wait for the fetch
		return notDue
	case idle:
		return dueIdle
	case sn.cfg.SnapshotEntries > 0 && p.since >= sn.staggered(sn.snapshotEntries()):
		return dueEntries
	case sn.cfg.SnapshotBytes > 0 && p.sinceBytes >= sn.staggered(sn.snapshotBytes()):
		return dueBytes
	case used > limit/2 && p.sinceBytes > limit/8:
		return dueLogLimit
	}
	return notDue
}

// snapshotBytes returns how much log makes a snapshot due. For a large state it is twice its size, so that snapshots add
// only half to the bytes written. Many entries make a restart slow, so for those it is half the state's size,
// or with a long log of larger entries its size.
// The upper bound is half of what memory may retain, or for a long log the size of the state if that is more.
func (sn *snapshotter) snapshotBytes() int {
	size, least := sn.save.bytes, sn.leastSnapshotBytes()
	if least >= ampleLog {
		size = max(size, sn.save.dataBytes) // while the data grows, a snapshot would be as large as the log it replaces
	}
	spaced, most := 2*size, uint64(sn.cfg.Raft.MaxRetainedBytes/2)
	n := sn.cfg.SnapshotEntries
	if n > 0 && sn.save.since > n/2 {
		spaced = size / 2
		if sn.logIsLong() && sn.save.sinceBytes/sn.save.since >= 2*(least/n) {
			spaced = size
		}
	}
	if sn.logIsLong() {
		most = min(max(most, size), math.MaxInt/8)
	}
	return max(least, int(min(spaced, most)))
}

// leastSnapshotBytes returns Tuning.SnapshotBytes. A setting for a long log is lowered to fit memory until that level is in force.
func (sn *snapshotter) leastSnapshotBytes() int {
	if sn.cfg.LongLogLevel != 0 && !sn.logIsLong() {
		return min(sn.cfg.SnapshotBytes, sn.cfg.Raft.MaxRetainedBytes/2)
	}
	return sn.cfg.SnapshotBytes
}

// ampleLog is the SnapshotBytes from which snapshots are spaced for throughput. A lower setting asks for a short log.
const ampleLog = 128 << 20

// staggered lowers a threshold of an ample log by up to a quarter, depending on the node's rank among the members.
// Otherwise all nodes would write their snapshots at the same time, and every quorum would be slow.
func (sn *snapshotter) staggered(threshold int) int {
	rank := slices.IndexFunc(sn.membership.Members, func(m raft.Member) bool { return m.ID == sn.cfg.Raft.ID })
	if sn.snapshotBytes() < ampleLog || rank < 0 {
		return threshold
	}
	return threshold - threshold/8*(rank%3)
}

// snapshotEntries returns how many entries make a snapshot due. For a large state it grows with snapshotBytes.
func (sn *snapshotter) snapshotEntries() int {
	n := sn.cfg.SnapshotEntries
	if sn.cfg.SnapshotBytes > 0 {
		n = int(min(float64(n)*float64(sn.snapshotBytes())/float64(sn.leastSnapshotBytes()), math.MaxInt/2)) // an int can't hold more
	}
	return n
}

// followerNeedsNewer reports whether a follower has lost its state and cannot use the newest snapshot, because
// its log starts after it. Without writes, no newer one would ever be due.
func (sn *snapshotter) followerNeedsNewer(s raft.Status) bool {
	p := &sn.save
	if !slices.ContainsFunc(s.Followers, func(f raft.FollowerStatus) bool {
		return f.Refetch && f.Active && f.Fetch == raft.EntryID{}
	}) {
		p.lacking = 0
		return false
	}
	if p.lacking == 0 {
		p.lacking = sn.tick // the offered snapshot may still do
	}
	return sn.tick-p.lacking > uint64(sn.cfg.Raft.ElectionTicks)
}

// quietTime is how long a node with a long log waits for writes before it takes a snapshot, to make its next start fast.
const quietTime = time.Minute

// restedOnLongLog reports whether hardly anything was written for quietTime, and much before.
func (sn *snapshotter) restedOnLongLog() bool {
	l, since := &sn.long, sn.save.sinceBytes
	if since < l.quietBytes || since-l.quietBytes > sn.cfg.SnapshotBytes/128 {
		l.quietSince, l.quietBytes = sn.tick, since
	}
	return sn.logIsLong() && sn.cfg.SnapshotBytes > 0 && since >= sn.cfg.SnapshotBytes && time.Duration(sn.tick-l.quietSince)*sn.cfg.Tick >= quietTime
}
