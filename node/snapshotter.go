package node

import (
	"errors"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// snapshotter decides when this node takes and fetches snapshots, and how much of the log it keeps.
type snapshotter struct {
	*env
	view    viewFreezer
	members *members

	save  saveState
	fetch fetchState
	long  longLog

	free   FreeSpace
	freeAt uint64 // Metrics.WriteBytes when free was reported
}

// viewFreezer asks the applier to freeze a view of the state and save it, or to abandon that view.
type viewFreezer interface {
	freezeView()
	thawView()
}

// saveState tracks this node's own snapshots.
type saveState struct {
	meta  raft.SnapshotMeta // of the newest durable snapshot
	bytes uint64            // of its content, zero if unknown
	keep  raft.Index        // first entry that stays in the log even if no follower needs it

	dataBytes  uint64 // size of the applied state, zero if unknown
	frozenData uint64 // dataBytes of the newest snapshot

	since      int // entries handed to the applier since the last freeze
	sinceBytes int
	// since, sinceBytes and dataBytes at the freeze of the running snapshot. A failure adds the first two back.
	due      int
	dueBytes int
	dueData  uint64

	rewrite  bool // the requested snapshot is taken even if nothing was applied
	running  bool
	reason   snapshotReason
	thawing  bool   // the running snapshot is being aborted
	frozenAt uint64 // tick
	took     uint64 // ticks that the newest snapshot took
	failures int
	retryAt  uint64 // tick before which a failed snapshot is not retried

	cannotFit bool // at the last report of free space

	requested []func(raft.SnapshotMeta, error) // operators who wait for the next snapshot
	saving    []func(raft.SnapshotMeta, error) // operators who wait for the running one

	followers  []followerProgress
	fetchTicks int    // estimated time until all followers have fetched their snapshots
	lacking    uint64 // tick since which a follower without a state has fetched no snapshot; 0 if there is none
}

// entryOverhead is the size of an entry in the log, without its data.
const entryOverhead = 64

// onCommitted counts entries towards the next snapshot.
func (sn *snapshotter) onCommitted(entries []raft.Entry) {
	sn.save.since += len(entries)
	for i := range entries {
		sn.save.sinceBytes += len(entries[i].Data) + entryOverhead
	}
}

func (sn *snapshotter) setDataBytes(n uint64) { sn.save.dataBytes = n }

// onFrozen starts the timeout of a snapshot once the applier has frozen its view.
func (sn *snapshotter) onFrozen() { sn.save.frozenAt = sn.tick }

// newest returns the newest durable snapshot.
func (sn *snapshotter) newest() raft.SnapshotMeta { return sn.save.meta }

// freezeBytes is the amount of data for which a snapshot gets another FreezeTicks.
const freezeBytes = 4 << 30

// maintain starts a snapshot if one is due and trims the log. It is called every lookTicks.
func (sn *snapshotter) maintain(s raft.Status) {
	p := &sn.save
	sn.checkFetch()
	fetching := sn.trackFollowers(s)
	switch {
	case p.running:
		if ticks := uint64(sn.cfg.FreezeTicks) * (1 + p.dueData/freezeBytes); sn.tick-p.frozenAt > ticks && !p.thawing {
			p.thawing = true
			sn.view.thawView()
			sn.log.Warn("a snapshot timed out and was aborted", "ticks", ticks)
		}
	default:
		if reason := sn.snapshotDue(s, fetching); reason != notDue {
			sn.freeze(reason)
		}
	}
	sn.trim(s, fetching)
}

// dataBytesOf returns the size of the keys and values of a machine that knows it.
func dataBytesOf(m Machine) uint64 {
	if m, ok := m.(interface{ DataBytes() int64 }); ok {
		return uint64(m.DataBytes())
	}
	return 0
}

// freeze starts a snapshot.
func (sn *snapshotter) freeze(reason snapshotReason) {
	p := &sn.save
	p.reason, p.rewrite = reason, false
	p.running, p.thawing, p.frozenAt = true, false, sn.tick
	p.saving, p.requested = p.requested, nil
	p.due, p.dueBytes, p.dueData = p.since, p.sinceBytes, p.dataBytes
	p.since, p.sinceBytes, p.lacking = 0, 0, 0
	sn.view.freezeView()
}

func (sn *snapshotter) onSaved(ev Saved) {
	p := &sn.save
	p.running = false
	done := p.saving
	p.saving = nil
	if errors.Is(ev.Err, errThawed) && ev.Meta.Last.Index < p.meta.Last.Index {
		ev.Meta, ev.Err = p.meta, nil // a fetched snapshot has replaced the state
	} else if ev.Err != nil {
		p.failures++
		p.retryAt = sn.tick + uint64(sn.cfg.SnapshotRetryTicks)
		if !errors.Is(ev.Err, errEncode) { // back off only for a failing disk: the log fills up meanwhile
			p.retryAt = sn.tick + uint64(sn.cfg.SnapshotRetryTicks)<<min(p.failures-1, 6)
		}
		p.since, p.sinceBytes = p.since+p.due, p.sinceBytes+p.dueBytes
		sn.view.thawView() // if the file failed, the view is still frozen
		sn.metrics.SnapshotErrors.Add(1)
		sn.log.Error("a snapshot could not be saved; it will be retried", "failures", p.failures, "error", ev.Err)
	} else {
		p.failures, p.retryAt, p.took = 0, 0, sn.tick-p.frozenAt
		sn.metrics.Snapshots.Add(1)
		sn.log.Info("snapshot saved", "last", ev.Meta.Last.String(), "bytes", ev.Bytes, "reason", string(p.reason))
		if ev.Meta.Last.Index > p.meta.Last.Index {
			sn.setNewest(ev.Meta, ev.Bytes)
			p.frozenData = p.dueData
			sn.compact(sn.core.Status(), slices.ContainsFunc(p.followers, func(w followerProgress) bool { return w.fetched > 0 }))
		}
	}
	for _, f := range done {
		f(ev.Meta, ev.Err)
	}
	if len(p.requested) > 0 {
		sn.startRequested()
	}
}

// startRequested starts the snapshot that an operator asked for, unless one is running.
func (sn *snapshotter) startRequested() {
	p := &sn.save
	switch {
	case p.running:
	case p.rewrite:
		sn.freeze(dueDamage)
	case sn.handed <= p.meta.Last.Index:
		done := p.requested
		p.requested = nil
		for _, f := range done {
			f(p.meta, nil) // nothing happened since
		}
	default:
		sn.freeze(dueOnRequest)
	}
}

// setNewest records a durable snapshot as the newest one.
func (sn *snapshotter) setNewest(meta raft.SnapshotMeta, bytes uint64) {
	p := &sn.save
	p.meta, p.bytes, p.frozenData = meta, bytes, bytes
	p.keep = meta.Last.Index + 1 - min(meta.Last.Index, raft.Index(sn.cfg.TrailingEntries))
	if sn.cfg.SnapshotBytes > 0 {
		// Limit the bytes too: 10,000 trailing entries of 64 KiB are 655 MB of memory and disk.
		p.keep = max(p.keep, sn.core.Within(meta.Last.Index, min(sn.cfg.SnapshotBytes, sn.cfg.Raft.MaxRetainedBytes/2)/4))
	}
}

// request takes a snapshot for an operator.
func (sn *snapshotter) request(ev TakeSnapshot) {
	sn.save.requested = append(sn.save.requested, ev.Done)
	sn.startRequested()
}

// stop fails the operators' requests.
func (sn *snapshotter) stop(err error) {
	for _, f := range append(sn.save.requested, sn.save.saving...) {
		f(raft.SnapshotMeta{}, err)
	}
	sn.save.requested, sn.save.saving = nil, nil
}

// fillStatus sets the fields about snapshots. offset converts log time to wall time.
func (sn *snapshotter) fillStatus(s *Status, offset time.Duration) {
	p := &sn.save
	s.SnapshotIndex, s.SnapshotBytes = uint64(p.meta.Last.Index), p.bytes
	s.Saves = SaveStatus{Count: sn.metrics.Snapshots.Load(), LastTook: time.Duration(p.took) * sn.cfg.Tick, LastFailed: p.failures > 0}
	if p.running {
		s.Saves.Running, s.Saves.Elapsed = true, time.Duration(sn.tick-p.frozenAt)*sn.cfg.Tick
	}
	if t := p.meta.Time; t != 0 {
		s.SnapshotTime = int64(t+raft.Time(offset)) / 1_000_000_000
	}
}
