package node

import (
	"errors"
	"math"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// snapshots is the policy of this node's own snapshots: when one is taken, and
// how much of the log stays behind it.
type snapshots struct {
	meta  raft.SnapshotMeta // newest durable one
	bytes uint64            // of its content, zero if unknown
	keep  raft.Index        // first entry that stays in the log behind it, though nobody needs it

	dataBytes  uint64 // of the applied state, zero if unknown
	frozenData uint64 // the same of the newest snapshot

	since      int // entries handed to the applier since the last freeze
	sinceBytes int
	due        int // the same, of the freeze that is running: what a failure leaves to be done
	dueBytes   int
	dueData    uint64 // dataBytes at that freeze

	running  bool
	thawing  bool   // told to give up
	frozenAt uint64 // tick
	took     uint64 // ticks that the newest one took
	failures int
	notAt    uint64 // tick before which no other is begun

	cannotFit bool // at the last report of free space

	wanted []func(raft.SnapshotMeta, error) // by operators, for the next one
	saving []func(raft.SnapshotMeta, error) // for the one that is running

	sources []source
	theirs  int // about how many ticks until all of them have their snapshots
	// lacking is since when a follower without a state has taken none of this
	// node's snapshots, as a tick; 0 if there is none.
	lacking uint64
}

// source is the progress of a follower: with a snapshot that it fetches from here, and with the log.
type source struct {
	id      raft.NodeID
	fetched uint64 // bytes of a snapshot, 0 if it fetches none
	bytes   uint64 // size of that snapshot, about
	match   raft.Index
	began   uint64 // tick at which it was first seen to fetch that snapshot
	grewAt  uint64 // tick at which fetched or match was last seen to change
}

// left estimates how many ticks the rest of the snapshot will take.
func (w *source) left() int {
	if w.fetched == 0 || w.fetched >= w.bytes {
		return 0
	}
	return int(float64(w.grewAt-w.began) * float64(w.bytes-w.fetched) / float64(w.fetched))
}

// freezeBytes is the amount of data for which a snapshot gets another FreezeTicks.
const freezeBytes = 4 << 30

// lookAtSnapshots starts a snapshot if one is due and trims the log.
func (r *Replica) lookAtSnapshots(s raft.Status) {
	p := &r.snap
	if r.fetch.running && r.tick-r.fetch.grewAt > uint64(r.cfg.FetchTicks) {
		r.d.StopFetch()
		r.fetch.grewAt = r.tick
	}
	fetching := r.watchSources(s)
	switch {
	case p.running:
		if ticks := uint64(r.cfg.FreezeTicks) * (1 + p.dueData/freezeBytes); r.tick-p.frozenAt > ticks && !p.thawing {
			p.thawing = true
			r.job.thaw = true
			r.log.Warn("a snapshot timed out and was aborted", "ticks", ticks)
		}
	case r.snapshotDue(s, fetching):
		r.freeze()
	}
	r.trim(s, fetching)
}

// watchSources notes the progress of each follower, and reports whether one is fetching a snapshot. While
// somebody does, no new snapshot replaces the file, within limits.
func (r *Replica) watchSources(s raft.Status) (fetching bool) {
	p := &r.snap
	p.theirs = 0
	var next []source
	for _, f := range s.Followers {
		w := source{id: f.ID, fetched: f.Fetched, bytes: p.bytes, match: f.Match, began: r.tick, grewAt: r.tick}
		if i := slices.IndexFunc(p.sources, func(o source) bool { return o.id == f.ID }); i >= 0 {
			was := p.sources[i]
			if was.fetched > 0 && was.fetched <= f.Fetched {
				w.bytes, w.began = was.bytes, was.began
			}
			if was.fetched == f.Fetched && was.match == f.Match {
				w.grewAt = was.grewAt
			}
		}
		next = append(next, w)
		if w.fetched > 0 && r.tick-w.grewAt <= uint64(r.cfg.FetchTicks) {
			fetching, p.theirs = true, max(p.theirs, w.left())
		}
	}
	p.sources = next
	return fetching
}

func (r *Replica) snapshotDue(s raft.Status, fetching bool) bool {
	p := &r.snap
	rested := r.restedOnLongLog()
	if (r.tick < p.notAt || r.snapshotCannotFit()) && len(p.wanted) == 0 || r.handed <= p.meta.Last.Index {
		return false
	}
	if len(p.wanted) > 0 || r.lacking(s) || r.long.unreadable > p.meta.Last.Index || r.snapshotFreesSpace() ||
		r.tailIsFull() && p.sinceBytes > r.cfg.Raft.MaxRetainedBytes/8 {
		return true
	}
	used, limit := r.logBytes(), r.logLimit()
	if fetching && used < limit/4*3 {
		return false
	}
	return rested || r.cfg.SnapshotEntries > 0 && p.since >= r.staggered(r.snapshotEntries()) ||
		r.cfg.SnapshotBytes > 0 && p.sinceBytes >= r.staggered(r.snapshotBytes()) ||
		// The retained log nears its bound, and the part behind a new snapshot could go.
		used > limit/2 && p.sinceBytes > limit/8
}

// snapshotBytes is how much log makes a snapshot due. For a large state it is twice its size, so that snapshots add
// only half to the bytes written. Many entries make a restart slow, so for those it is half the state's size,
// or with a long log of larger entries its size.
// The upper bound is half of what memory may retain, or for a long log the size of the state if that is more.
func (r *Replica) snapshotBytes() int {
	size, least := r.snap.bytes, r.leastSnapshotBytes()
	if least >= ampleLog {
		size = max(size, r.snap.dataBytes) // while the data grows, a snapshot would be as large as the log it replaces
	}
	spaced, most := 2*size, uint64(r.cfg.Raft.MaxRetainedBytes/2)
	n := r.cfg.SnapshotEntries
	if n > 0 && r.snap.since > n/2 {
		spaced = size / 2
		if r.logIsLong() && r.snap.sinceBytes/r.snap.since >= 2*(least/n) {
			spaced = size
		}
	}
	if r.logIsLong() {
		most = min(max(most, size), math.MaxInt/8)
	}
	return max(least, int(min(spaced, most)))
}

// leastSnapshotBytes is Tuning.SnapshotBytes. A setting for a long log is lowered to fit memory until that level is in force.
func (r *Replica) leastSnapshotBytes() int {
	if r.cfg.LongLogLevel != 0 && !r.logIsLong() {
		return min(r.cfg.SnapshotBytes, r.cfg.Raft.MaxRetainedBytes/2)
	}
	return r.cfg.SnapshotBytes
}

// ampleLog is the SnapshotBytes from which snapshots are spaced for throughput. A lower setting asks for a short log.
const ampleLog = 128 << 20

// staggered lowers a threshold of an ample log by up to a quarter, depending on the node's place among the members.
// Otherwise all nodes would write their snapshots at the same time, and every quorum would be slow.
func (r *Replica) staggered(threshold int) int {
	place := slices.IndexFunc(r.membership.Members, func(m raft.Member) bool { return m.ID == r.cfg.Raft.ID })
	if r.snapshotBytes() < ampleLog || place < 0 {
		return threshold
	}
	return threshold - threshold/8*(place%3)
}

// dataBytesOf returns the size of the keys and values of a machine that knows it.
func dataBytesOf(m Machine) uint64 {
	if m, ok := m.(interface{ DataBytes() int64 }); ok {
		return uint64(m.DataBytes())
	}
	return 0
}

// snapshotEntries is how many entries make a snapshot due. Where the state is large it grows as the bytes do.
func (r *Replica) snapshotEntries() int {
	n := r.cfg.SnapshotEntries
	if r.cfg.SnapshotBytes > 0 {
		n = int(min(float64(n)*float64(r.snapshotBytes())/float64(r.leastSnapshotBytes()), math.MaxInt/2)) // an int can't hold more
	}
	return n
}

// lacking tells whether a follower lost its state and can't use the newest
// snapshot here: its log starts above it. Nobody but a newer one helps it,
// and without writes none would ever be due.
func (r *Replica) lacking(s raft.Status) bool {
	p := &r.snap
	if !slices.ContainsFunc(s.Followers, func(f raft.FollowerStatus) bool {
		return f.Refetch && f.Active && f.Fetch == raft.EntryID{}
	}) {
		p.lacking = 0
		return false
	}
	if p.lacking == 0 {
		p.lacking = r.tick // the one that is offered may do
	}
	return r.tick-p.lacking > uint64(r.cfg.Raft.ElectionTicks)
}

// freeze lets the applier fix a view of the state.
func (r *Replica) freeze() {
	p := &r.snap
	p.running, p.thawing, p.frozenAt = true, false, r.tick
	p.saving, p.wanted = p.wanted, nil
	p.due, p.dueBytes, p.dueData = p.since, p.sinceBytes, p.dataBytes
	p.since, p.sinceBytes, p.lacking = 0, 0, 0
	r.job.freeze = true
}

func (r *Replica) onSaved(ev Saved) {
	p := &r.snap
	p.running = false
	done := p.saving
	p.saving = nil
	if errors.Is(ev.Err, errThawed) && ev.Meta.Last.Index < p.meta.Last.Index {
		ev.Meta, ev.Err = p.meta, nil // a fetched snapshot has replaced the state
	} else if ev.Err != nil {
		p.failures++
		p.notAt = r.tick + uint64(r.cfg.SnapshotRetryTicks)
		if !errors.Is(ev.Err, errEncode) { // only a failing disk is spared: the log fills up meanwhile
			p.notAt = r.tick + uint64(r.cfg.SnapshotRetryTicks)<<min(p.failures-1, 6)
		}
		p.since, p.sinceBytes = p.since+p.due, p.sinceBytes+p.dueBytes
		r.job.thaw = true // if the file failed, the view is still frozen
		r.metrics.SnapshotErrors.Add(1)
		r.log.Error("a snapshot could not be saved; it will be retried", "failures", p.failures, "error", ev.Err)
	} else {
		p.failures, p.notAt, p.took = 0, 0, r.tick-p.frozenAt
		r.metrics.Snapshots.Add(1)
		r.log.Info("snapshot saved", "last", ev.Meta.Last.String(), "bytes", ev.Bytes)
		if ev.Meta.Last.Index > p.meta.Last.Index {
			r.newest(ev.Meta, ev.Bytes)
			p.frozenData = p.dueData
			r.compact(r.core.Status(), slices.ContainsFunc(p.sources, func(w source) bool { return w.fetched > 0 }))
		}
	}
	for _, f := range done {
		f(ev.Meta, ev.Err)
	}
	if len(p.wanted) > 0 {
		r.wanted()
	}
}

// left estimates for how many ticks the log can't be trimmed: until the snapshot that is running is done, and until
// followers have fetched theirs.
func (p *snapshots) left(tick uint64) int {
	if !p.running {
		return p.theirs
	}
	all := p.took + p.took/4 // the state has grown
	return max(p.theirs, int(max(all-min(all, tick-p.frozenAt), p.took/4)))
}

// wanted starts the snapshot that an operator asked for, unless one is running.
func (r *Replica) wanted() {
	p := &r.snap
	switch {
	case p.running:
	case r.handed <= p.meta.Last.Index:
		done := p.wanted
		p.wanted = nil
		for _, f := range done {
			f(p.meta, nil) // nothing happened since
		}
	default:
		r.freeze()
	}
}

// newest takes a durable snapshot for the newest one.
func (r *Replica) newest(meta raft.SnapshotMeta, bytes uint64) {
	p := &r.snap
	p.meta, p.bytes, p.frozenData = meta, bytes, bytes
	p.keep = meta.Last.Index + 1 - min(meta.Last.Index, raft.Index(r.cfg.TrailingEntries))
	if r.cfg.SnapshotBytes > 0 {
		// By bytes, too: 10,000 trailing entries of 64 KiB are 655 MB of memory and disk.
		p.keep = max(p.keep, r.core.Within(meta.Last.Index, min(r.cfg.SnapshotBytes, r.cfg.Raft.MaxRetainedBytes/2)/4))
	}
}

// keepFrom is the first entry that stays in the log behind the newest
// snapshot. Some always stay; more, if a follower that answers lags behind them
// or is fetching: it would else need a snapshot, and after that another one. But a follower that
// answers and takes no entries, as with a full disk, must not make the log so full that writes stop.
func (r *Replica) keepFrom(s raft.Status, fetching bool) raft.Index {
	last, keep := r.snap.meta.Last.Index, r.snap.keep
	if r.long.unreadable > s.Base.Index {
		return last + 1
	}
	tight := r.diskIsTight()
	if tight {
		keep = last + 1
	}
	full := r.logBytes() > r.logLimit()/4*3 || r.tailIsFull() || r.space.Low // where writes slow down or stop
	for _, f := range s.Followers {
		switch {
		case f.ID == s.ID:
		case full && !f.Active: // also if it went down during a fetch
		case fetching && f.Fetch.Index > 0:
			keep = min(keep, f.Fetch.Index+1)
		case full && r.stuck(f.ID):
		case f.Active:
			keep = min(keep, f.Match+1)
		case r.logIsLong() && !tight:
			keep = min(keep, r.keepForAbsent(f, s))
		}
	}
	if r.logIsLong() {
		return max(keep, r.core.Within(last, r.logLimit()/8*7)) // the limit falls when the state shrinks
	}
	return max(keep, last+1-min(last, raft.Index(r.cfg.MaxTrailingEntries)))
}

// keepForAbsent returns the first entry to keep for a follower that does not answer: what it lacks, for as
// long as that is smaller than a snapshot.
func (r *Replica) keepForAbsent(f raft.FollowerStatus, s raft.Status) raft.Index {
	cheaper := r.core.Within(s.Last.Index, int(min(r.snap.bytes, math.MaxInt)))
	switch {
	case f.Match == 0: // it has not answered this leader yet
		return cheaper
	case f.Match+1 >= cheaper:
		return f.Match + 1
	}
	return s.Last.Index + 1
}

// stuck reports whether a follower has made no progress for as long as a request may wait.
func (r *Replica) stuck(id raft.NodeID) bool {
	return slices.ContainsFunc(r.snap.sources, func(w source) bool { return w.id == id && r.tick-w.grewAt > uint64(r.cfg.RequestTicks) })
}

// trim gives back what was kept for followers that need it no more.
func (r *Replica) trim(s raft.Status, fetching bool) {
	if r.snap.meta.Last.Index == 0 {
		return
	}
	// Not for a few entries: each compaction is work for the disk.
	few := raft.Index(max(r.cfg.TrailingEntries/2, 64))
	if s.LogBytes > r.cfg.Raft.MaxRetainedBytes/2 || r.logBytes() > r.logLimit()/2 || r.diskIsTight() || r.long.unreadable > s.Base.Index {
		few = 0 // a few large entries can fill a small log
	}
	if keep := r.keepFrom(s, fetching); keep > s.Base.Index+1+few {
		r.core.Compact(r.snap.meta, keep)
	}
}

func (r *Replica) compact(s raft.Status, fetching bool) {
	r.core.Compact(r.snap.meta, r.keepFrom(s, fetching))
}

// fetching is the policy of snapshots that come from another node.
type fetching struct {
	running bool
	// restoring: the applier has not read yet what came last. The file of the next one
	// would take its place on the disk.
	restoring bool

	grewAt   uint64 // tick
	bytes    uint64
	failures int
	notAt    uint64
}

func (f *fetching) room(tick uint64) bool { return !f.running && !f.restoring && tick >= f.notAt }

func (r *Replica) onInstall(in raft.Install) {
	assert(!r.fetch.running, "a second fetch while one is under way")
	r.fetch.running, r.fetch.grewAt, r.fetch.bytes = true, r.tick, 0
	r.log.Info("fetching a snapshot", "from", in.From.String(), "last", in.Meta.Last.String())
	r.d.Fetch(in.From, in.Meta)
}

func (r *Replica) onFetchProgress(ev FetchProgress) {
	if ev.Bytes > r.fetch.bytes {
		r.fetch.bytes, r.fetch.grewAt = ev.Bytes, r.tick
	}
	r.core.Fetching(ev.Last, ev.Bytes)
}

func (r *Replica) onFetched(ev Fetched) {
	f := &r.fetch
	f.running = false
	if ev.Err != nil {
		f.failures++
		f.notAt = r.tick + uint64(r.cfg.SnapshotRetryTicks)<<min(f.failures-1, 6)
		r.metrics.FetchErrors.Add(1)
		r.core.Fetching(raft.EntryID{}, 0) // the leader must not believe that it goes on
		r.log.Warn("a snapshot could not be fetched; it will be retried", "last", ev.Meta.Last.String(), "error", ev.Err)
		return
	}
	f.failures, f.notAt = 0, 0
	r.metrics.Fetches.Add(1)
	replace := r.core.Installed(ev.Meta)
	r.log.Info("snapshot fetched", "last", ev.Meta.Last.String(), "replaces", replace)
	if ev.Meta.Last.Index > r.snap.meta.Last.Index {
		r.newest(ev.Meta, f.bytes)
	}
	if replace {
		r.install(ev.Meta)
	}
}

// install lets the applier replace the state before it applies anything else.
func (r *Replica) install(meta raft.SnapshotMeta) {
	// Entries are asked of the core only when the job can be handed over in the
	// same Flush, so none can be waiting here.
	assert(len(r.job.entries) == 0, "entries before a restore")
	r.job.restore, r.job.before = &meta, len(r.job.reads)
	r.fetch.restoring = true
	r.handed, r.handedTerm = meta.Last.Index, meta.Last.Term
	r.snap.since, r.snap.sinceBytes = 0, 0
	r.tickets.jumped(meta.Last, r.endTicket)
	r.skipForwards(meta.Last)
	for len(r.groups) > 0 {
		r.retryGroup(r.groups[0].id)
	}
	r.dropQuiet(ErrLostLead, func(*scriptDone) bool { return true })
	r.tellCommitted(r.core.Status())
}
