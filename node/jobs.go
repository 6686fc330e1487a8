package node

import (
	"bytes"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// onCommitted puts entries and the tickets that they settle into the job.
func (r *Replica) onCommitted(entries []raft.Entry) {
	if entries[0].Index != r.handed+1 { // behind an if: the arguments would be allocated for each batch
		assert(false, "committed entry %v after %d", entries[0].EntryID, r.handed)
	}
	last := entries[len(entries)-1].EntryID
	r.handed, r.handedTerm = last.Index, last.Term
	r.commits.reached(uint64(r.handed), r.now, &r.metrics.CommitTime)
	assert(len(r.job.entries) == 0, "committed entries for a job that has some")
	r.job.entries = append(r.job.entries, entries...) // a copy: a slow job must not keep a compacted block of the log in memory
	r.job.tickets = r.tickets.settle(entries, r.job.tickets, r.endTicket)
	for i := range r.job.tickets {
		if o := &r.job.tickets[i].op; o.served != nil && o.k == len(o.served.replies)-1 {
			r.sendCommit(o.served)
		}
	}
	r.claimTagged(entries)
	r.closeForwards()
	r.judgeGroups(entries)
	r.dropQuiet(ErrLostLead, func(d *scriptDone) bool { return judge(d.until, entries) == isReplaced })
	for i := range entries {
		if r.isVerify(&entries[i]) {
			r.job.verify = append(r.job.verify, entries[i].Index)
		}
	}
	r.snapshots.onCommitted(entries)
	if slices.ContainsFunc(entries, func(e raft.Entry) bool { return e.Type == raft.EntryConfig }) {
		r.tellCommitted(r.core.Status())
	}
}

// tellCommitted passes on a configuration that can't be rolled back any more:
// whom it removed is refused from now on.
func (r *Replica) tellCommitted(s raft.Status) {
	if r.cfg.Committed != nil {
		r.cfg.Committed(s.Committed)
	}
	r.membership = s.Config
	r.statusOld = true
	r.d.SetMembers(s.Config)
}

func (r *Replica) endTicket(o *op, v verdict) {
	if v == isReplaced {
		r.refuse(o, ErrLostLead)
	} else {
		r.unknown(o, ErrLostLead)
	}
}

// handJob hands the gathered job over if the applier has room.
func (r *Replica) handJob() {
	if r.jobs >= r.cfg.MaxJobs || r.job.empty() {
		return
	}
	r.giveJob()
}

func (r *Replica) giveJob() {
	j := r.job
	j.logTime = r.clocks.now()
	if r.jobs == 0 {
		r.appliedAt = r.tick
	}
	r.jobs++
	if n := len(r.spare); n > 0 {
		r.job, r.spare = r.spare[n-1], r.spare[:n-1]
	} else {
		r.job = &Job{}
	}
	r.d.Apply(j)
}

// onApplied takes a job back.
func (r *Replica) onApplied(j *Job) {
	r.jobs--
	r.appliedAt = r.tick
	assert(r.jobs >= 0, "a job came back that was not given")
	if j.restoreErr != nil {
		r.d.Fatal(j.restoreErr)
		return
	}
	if j.damaged != nil {
		r.onDamaged(j)
		return
	}
	if j.last.Index < r.applied { // behind an if: the arguments would be allocated for each job
		assert(false, "the job up to %v came back after one up to %d", j.last, r.applied)
	}
	if j.restore != nil {
		r.snapshots.endRestore()
	}
	before := r.applied
	if j.last.Index > r.applied {
		r.applied, r.hash = j.last.Index, j.hash
		r.core.Applied(r.applied)
	}
	r.deadline, r.hasDeadline = j.deadline, j.hasDeadline
	r.clocks.setOffset(j.clockOffset)
	r.snapshots.setDataBytes(j.dataBytes)
	results := j.results
	for i := range j.tickets {
		t := &j.tickets[i]
		if t.op.served != nil {
			r.servedOne(&t.op, results[0].reply(t.id.Index))
			results = results[1:]
			continue
		}
		r.settled(&t.op, t.id.Index)
	}
	r.answerScripts()
	r.batcher.onApplied(r.now, r.applied)
	r.noteLevel(j.level, before)
	for _, v := range j.verified {
		r.verifier.onVerified(v)
	}
	for _, d := range j.done {
		if d.err != nil {
			r.noteRefused(d.conn, d.err)
		} else {
			r.succeeded(&d.conn.lane, d.seq)
		}
		r.readDone(d.conn, d.stale, d.index)
	}
	for _, x := range j.recalled {
		x.taken.Store(true)
		r.retryRead(&x.op)
	}
	if j.freezeErr != nil {
		r.snapshots.onSaved(Saved{Err: j.freezeErr})
	}
	if j.freeze {
		r.snapshots.onFrozen()
	}
	if !r.isReady.Load() {
		r.setReady()
	}
	if j.scripts != nil {
		r.onScripts(j.scripts)
	}
	r.proposeTime()
	j.reset()
	r.spare = append(r.spare, j)
}

// install makes the applier replace the state with a fetched snapshot before it applies anything else.
func (r *Replica) install(meta raft.SnapshotMeta) {
	// Entries are asked of the core only when the job can be handed over in the
	// same Flush, so none can be waiting here.
	assert(len(r.job.entries) == 0, "entries before a restore")
	r.job.restore, r.job.before = &meta, len(r.job.reads)
	r.handed, r.handedTerm = meta.Last.Index, meta.Last.Term
	r.snapshots.beginRestore()
	r.tickets.jumped(meta.Last, r.endTicket)
	r.skipForwards(meta.Last)
	for len(r.groups) > 0 {
		r.retryGroup(r.groups[0].id)
	}
	r.dropQuiet(ErrLostLead, func(*scriptDone) bool { return true })
	r.tellCommitted(r.core.Status())
}

// freezeView and thawView implement viewFreezer.
func (r *Replica) freezeView() { r.job.freeze = true }
func (r *Replica) thawView()   { r.job.thaw = true }

// isVerify reports whether a committed entry asks for the state hash.
func (r *Replica) isVerify(e *raft.Entry) bool {
	return len(r.cfg.Verify) > 0 && e.Type == raft.EntryCommand && bytes.Equal(r.untagged(e.Data), r.cfg.Verify)
}
