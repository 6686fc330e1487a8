package node

import (
	"math"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// This file decides how much of the log stays after a snapshot, for followers that still need it.

// followerProgress is a follower's progress through the log, and through a snapshot that it fetches from this node.
type followerProgress struct {
	id      raft.NodeID
	fetched uint64 // bytes of a snapshot, 0 if it fetches none
	bytes   uint64 // estimated size of that snapshot
	match   raft.Index
	began   uint64 // tick at which it was first seen to fetch that snapshot
	grewAt  uint64 // tick at which fetched or match was last seen to change
}

// left estimates how many ticks the rest of the snapshot will take.
func (w *followerProgress) left() int {
	if w.fetched == 0 || w.fetched >= w.bytes {
		return 0
	}
	return int(float64(w.grewAt-w.began) * float64(w.bytes-w.fetched) / float64(w.fetched))
}

// trackFollowers notes the progress of each follower, and reports whether one is fetching a snapshot. A fetch
// postpones new snapshots, which would replace its file.
func (sn *snapshotter) trackFollowers(s raft.Status) (fetching bool) {
	p := &sn.save
	p.fetchTicks = 0
	var next []followerProgress
	for _, f := range s.Followers {
		w := followerProgress{id: f.ID, fetched: f.Fetched, bytes: p.bytes, match: f.Match, began: sn.tick, grewAt: sn.tick}
		if i := slices.IndexFunc(p.followers, func(o followerProgress) bool { return o.id == f.ID }); i >= 0 {
			was := p.followers[i]
			if was.fetched > 0 && was.fetched <= f.Fetched {
				w.bytes, w.began = was.bytes, was.began
			}
			if was.fetched == f.Fetched && was.match == f.Match {
				w.grewAt = was.grewAt
			}
		}
		next = append(next, w)
		if w.fetched > 0 && sn.tick-w.grewAt <= uint64(sn.cfg.FetchTicks) && !sn.dropsStandby(f.ID) {
			if fetching = true; !sn.members.isStandby(f.ID) {
				p.fetchTicks = max(p.fetchTicks, w.left())
			}
		}
	}
	p.followers = next
	return fetching
}

// dropsStandby reports whether a member is a standby learner for which the log is too full to wait. It then fetches
// a newer snapshot. Half of the limit leaves time to take that snapshot before writes slow down.
func (sn *snapshotter) dropsStandby(id raft.NodeID) bool {
	return (sn.logBytes() > sn.logLimit()/2 || sn.tailIsFull()) && sn.members.isStandby(id)
}

// keepFrom returns the first entry to keep in the log. It keeps some entries that the newest snapshot covers, and
// more for a follower that lags or is fetching, which would otherwise need one snapshot after another.
// It ignores a follower that makes no progress, as with a full disk, before the log is so full that writes stop.
func (sn *snapshotter) keepFrom(s raft.Status, fetching bool) raft.Index {
	last, keep := sn.save.meta.Last.Index, sn.save.keep
	if sn.long.unreadable > s.Base.Index {
		return last + 1
	}
	tight := sn.diskIsTight()
	if tight {
		keep = last + 1
	}
	full := sn.logBytes() > sn.logLimit()/4*3 || sn.tailIsFull() || sn.space.Low // where writes slow down or stop
	for _, f := range s.Followers {
		switch {
		case f.ID == s.ID || sn.dropsStandby(f.ID):
		case full && !f.Active: // also if it went down during a fetch
		case fetching && f.Fetch.Index > 0:
			keep = min(keep, f.Fetch.Index+1)
		case full && sn.stuck(f.ID):
		case f.Active:
			keep = min(keep, f.Match+1)
		case sn.logIsLong() && !tight:
			keep = min(keep, sn.keepForAbsent(f, s))
		}
	}
	if sn.logIsLong() {
		return max(keep, sn.core.Within(last, sn.logLimit()/8*7)) // the limit falls when the state shrinks
	}
	return max(keep, last+1-min(last, raft.Index(sn.cfg.MaxTrailingEntries)))
}

// keepForAbsent returns the first entry to keep for a follower that does not answer: what it lacks, for as
// long as that is smaller than a snapshot.
func (sn *snapshotter) keepForAbsent(f raft.FollowerStatus, s raft.Status) raft.Index {
	cheaper := sn.core.Within(s.Last.Index, int(min(sn.save.bytes, math.MaxInt)))
	switch {
	case f.Match == 0: // it has not answered this leader yet
		return cheaper
	case f.Match+1 >= cheaper:
		return f.Match + 1
	}
	return s.Last.Index + 1
}

// stuck reports whether a follower has made no progress for as long as a request may wait.
func (sn *snapshotter) stuck(id raft.NodeID) bool {
	return slices.ContainsFunc(sn.save.followers, func(w followerProgress) bool { return w.id == id && sn.tick-w.grewAt > uint64(sn.cfg.RequestTicks) })
}

// trim compacts the entries that followers no longer need.
func (sn *snapshotter) trim(s raft.Status, fetching bool) {
	if sn.save.meta.Last.Index == 0 {
		return
	}
	// Skip small compactions: each costs a disk write.
	few := raft.Index(max(sn.cfg.TrailingEntries/2, 64))
	if s.LogBytes > sn.cfg.Raft.MaxRetainedBytes/2 || sn.logBytes() > sn.logLimit()/2 || sn.diskIsTight() || sn.long.unreadable > s.Base.Index {
		few = 0 // a few large entries can fill a small log
	}
	if keep := sn.keepFrom(s, fetching); keep > s.Base.Index+1+few {
		sn.core.Compact(sn.save.meta, keep)
	}
}

func (sn *snapshotter) compact(s raft.Status, fetching bool) {
	sn.core.Compact(sn.save.meta, sn.keepFrom(s, fetching))
}

// untrimmableTicks estimates for how long the log cannot be trimmed: until the running snapshot is saved, and until
// followers have fetched theirs.
func (sn *snapshotter) untrimmableTicks() int {
	p := &sn.save
	if !p.running {
		return p.fetchTicks
	}
	all := p.took + p.took/4 // the state has grown
	return max(p.fetchTicks, int(max(all-min(all, sn.tick-p.frozenAt), p.took/4)))
}
