package node

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/raftkv/raftkv/raft"
)

// scripts is the queue of scripts at the leader. What a script does rests on what it
// saw, so nothing may come in between:
//
//	open ──a script waits──> closed: the gate admits no proposal
//	                           │ all that was proposed is applied
//	                           v
//	                         running, over a view of the state: the applier does it
//	                           │ the log ends where the view was made
//	                           v
//	open <── what each script did is proposed, one behind the other; then whatever waited
//
// By Raft's log matching the entry of a script then stands behind exactly what the script
// saw, on every node and under every leader. If the log ends elsewhere by then, or this node
// leads no more, nothing is proposed and the scripts run again, here or at the next leader.
// What a script did is proposed once. If its entry is replaced the script runs again.
//
// The scripts of a pipeline that follow one another run together: each sees what those before it did. If one is
// refused, so are those behind it.
type scripts struct {
	waiting []*op  // taken from their lanes and forwards, each in its order
	turn    uint64 // of the scripts that come now
	running *scriptRun
	done    []scriptDone // changed nothing, and wait until what they saw is applied; ascending
}

// turns is what a connection or a forward has among the scripts.
type turns struct {
	open int    // that wait or run, and are not proposed
	last uint64 // op.turn of the newest
}

// add lets a script wait. The scripts of one pipeline get turns one after the other, and what comes now gets the
// turn after those that ran: so pipelines take turns with one another and with single scripts.
func (s *scripts) add(o *op, t *turns) {
	t.open++
	t.last = max(t.last+1, s.turn)
	o.turn = t.last
	s.waiting = append(s.waiting, o)
}

// scriptRun is scripts that run together, on the applier.
type scriptRun struct {
	ops      []*op // the loop's
	requests [][]byte
	with     Scripter
	base     raft.EntryID // what they see: the end of the log, applied
	now      raft.Time
	// void: nothing of it will be used. The loop says so, the applier looks.
	void atomic.Bool

	// Filled by the applier.
	ran []Ran // may be fewer than requests
	at  raft.Time
	// culprit has damaged the state, see Ran.Damaged.
	culprit *op
}

// scriptDone is the answer of a script that changed nothing.
type scriptDone struct {
	op     *op
	result []byte
	saw    raft.Index   // the entry behind which it ran
	until  raft.EntryID // it is certain once that is applied, under any leader
}

// maxScripts bounds the scripts of one run.
const maxScripts = 1024

// isScript tells whether a command asks for a script.
func (r *Replica) isScript(cmd []byte) bool {
	return r.cfg.Scripts != nil && r.cfg.Scripts.IsScript(cmd)
}

// joinsScripts tells whether a request may start while scripts before it on its connection are not proposed.
func (r *Replica) joinsScripts(l *lane, o *op) bool {
	return r.leads() && o.req.Kind == Write && r.isScript(o.req.Data) && l.scripting.open < maxScripts
}

// forwardJoinsScripts reports whether a forward may start while the gate is closed: it has only scripts, and overtakes no other.
func (r *Replica) forwardJoinsScripts(f *served) bool {
	return len(r.gate.deferred.forwards) == 0 && !slices.ContainsFunc(f.cmds, func(cmd []byte) bool { return !r.isScript(r.untagged(cmd)) })
}

// queueScript takes the first waiting request of a connection, a script. Nothing behind it but
// scripts starts before what it did is proposed.
func (r *Replica) queueScript(c *Conn, want mode) {
	l := &c.lane
	o := r.takeWaiting(l)
	o.seq = l.nextSeq()
	l.mode = want
	l.writes++
	r.writes++
	r.batcher.onReturn(&l.batching)
	r.scripts.add(&o, &l.scripting)
}

// lookAtScripts runs the scripts that wait as soon as all that was proposed is applied.
func (r *Replica) lookAtScripts() {
	s := &r.scripts
	if s.running != nil || !r.leads() || !r.clocks.ready() {
		return
	}
	if len(s.waiting) == 0 || !r.gate.closed && r.quietBytes() > maxQuietBytes {
		if r.gate.closed {
			r.openGate()
		}
		return
	}
	r.gate.close()
	last := r.core.Last()
	if r.applied != last.Index || r.batcher.awaitsClients(r.now) {
		return
	}
	slices.SortStableFunc(s.waiting, func(a, b *op) int { return cmp.Compare(a.turn, b.turn) })
	n := min(len(s.waiting), maxScripts)
	run := &scriptRun{ops: slices.Clone(s.waiting[:n]), with: r.cfg.Scripts, base: last, now: r.clocks.now()}
	for i := range run.ops {
		run.requests = append(run.requests, r.scriptRequest(run.ops[i]))
	}
	s.waiting = slices.Delete(s.waiting, 0, n)
	s.running, r.job.scripts = run, run
	r.metrics.ScriptRuns.Add(1)
}

// onScripts takes scripts back that ran.
func (r *Replica) onScripts(run *scriptRun) {
	s := &r.scripts
	if s.running != run {
		return // given up meanwhile: whoever waited for them knows
	}
	s.running = nil
	switch {
	case run.void.Load() || r.core.Last() != run.base:
		r.runAgain(run.ops)
	case len(run.ran) == 0 || run.ran[0].Prepare == nil:
		r.proposeScripts(run)
	case r.prepareScript(run):
		return // the gate stays closed, or other writes could take the memory that was freed
	}
	r.openGate()
}

// prepareScript proposes the command that the first script of a run needs, and reports whether the scripts wait for it.
func (r *Replica) prepareScript(run *scriptRun) bool {
	command := run.ran[0].Prepare
	if _, err := r.proposeScript(command, run.at); err != nil {
		r.refuseRun(run, 0, err)
		return false
	}
	r.batcher.onProposed(len(command))
	r.runAgain(run.ops)
	return true
}

// runAgain lets scripts wait that were taken for a run.
func (r *Replica) runAgain(ops []*op) {
	r.metrics.ScriptsAgain.Add(uint64(len(ops)))
	r.scripts.waiting = append(slices.Clone(ops), r.scripts.waiting...)
}

// proposeScripts proposes what scripts did. Those that didn't run, or saw what will not happen, wait again.
func (r *Replica) proposeScripts(run *scriptRun) {
	last, ok := r.logExpiry(run)
	if !ok {
		return
	}
	var quiet []scriptDone
	var refused error
	n := 0 // proposed
	for i, ran := range run.ran {
		o := run.ops[i]
		if ran.Entry == nil {
			quiet = append(quiet, scriptDone{op: o, result: ran.Result, saw: last.Index})
		} else {
			id, err := r.proposeScript(r.taggedLike(o.req.Data, ran.Entry), run.at)
			if errors.Is(err, raft.ErrBusy) && last != run.base {
				break // there is room when these are applied
			}
			if err != nil {
				refused = err
				break
			}
			assert(id.Index == last.Index+1, "what a script did stands at %v, behind %v", id, last)
			last = id
			r.tickets.add(id, *o)
			r.batcher.onProposed(len(ran.Entry))
			r.metrics.Scripts.Add(1)
		}
		r.scriptStarted(o, last)
		r.scripts.turn = max(r.scripts.turn, o.turn+1)
		n++
	}
	if refused == nil {
		r.runAgain(run.ops[n:])
	} else {
		r.refuseRun(run, n, refused)
	}
	if refused != nil && last == run.base && r.sawExpiry(run) {
		r.refuseQuiet(quiet, refused) // no entry carries their time
		return
	}
	r.answerQuiet(quiet, run.base, last)
}

// logExpiry proposes a time entry for a run of read-only scripts that may have seen a key expired.
// Reads judge expiry by the log alone, and would otherwise find that key again.
// It returns the end of the log, or false if it has refused or requeued the scripts.
func (r *Replica) logExpiry(run *scriptRun) (last raft.EntryID, ok bool) {
	if !r.sawExpiry(run) || slices.ContainsFunc(run.ran, func(x Ran) bool { return x.Entry != nil }) {
		return run.base, true
	}
	if !r.clocks.readable() {
		r.runAgain(run.ops)
		return last, false
	}
	last, err := r.core.Propose(r.timeEntry.command, max(run.at, r.clocks.now()))
	if err != nil {
		if errors.Is(err, raft.ErrNoSpace) {
			err = r.noSpace()
		}
		r.refuseScripts(run.ops, err)
		return last, false
	}
	r.timeEntry.last = last.Index
	r.metrics.TimeEntries.Add(1)
	return last, true
}

// sawExpiry reports whether anything was due at the time of a run.
func (r *Replica) sawExpiry(run *scriptRun) bool { return r.hasDeadline && r.deadline <= run.at }

// refuseRun refuses the n-th script of a run, and lets those behind it run again. If the log is full, the
// others that write are refused as well: trying them one by one would run all n of them n times.
func (r *Replica) refuseRun(run *scriptRun, n int, err error) {
	no := map[*turns]bool{run.ops[n].turns(): true} // looked up only
	for i := n; isBusy(err) && i < len(run.ran); i++ {
		if run.ran[i].Entry != nil {
			no[run.ops[i].turns()] = true
		}
	}
	var again, refused []*op
	for _, o := range run.ops[n:] {
		if no[o.turns()] {
			refused = append(refused, o)
		} else {
			again = append(again, o)
		}
	}
	r.runAgain(again)
	r.refuseScripts(refused, err)
}

func (r *Replica) proposeScript(entry []byte, at raft.Time) (raft.EntryID, error) {
	if r.spared(r.untagged(entry)) {
		return raft.EntryID{}, r.noSpace()
	}
	if !r.brake.lets(&r.brake.scripts, len(entry)) {
		return raft.EntryID{}, raft.ErrBusy
	}
	return r.core.Propose(entry, at)
}

// answerQuiet lets scripts that changed nothing wait for their answers. A result is certain
// once the entries that the script saw are applied, and at least one of this run, which proves that
// nobody else led when it ran. Without any new entry another look at the followers has to tell that.
func (r *Replica) answerQuiet(quiet []scriptDone, base, last raft.EntryID) {
	r.metrics.Scripts.Add(uint64(len(quiet)))
	if last != base {
		for i := range quiet {
			d := &quiet[i]
			d.until = raft.EntryID{Term: last.Term, Index: max(d.saw, base.Index+1)}
			if c := d.op.conn; c != nil && c.lane.last.Index < d.until.Index {
				c.lane.last = d.until // a later read must not succeed if the script is retried
			}
		}
		r.scripts.done = append(r.scripts.done, quiet...)
		return
	}
	if len(quiet) == 0 {
		return
	}
	if g := r.openGroup(); g != nil {
		g.scripts = append(g.scripts, quiet...)
		return
	}
	r.refuseQuiet(quiet, ErrLostLead)
}

// answerScripts answers those that wait for no more than what is applied.
func (r *Replica) answerScripts() {
	s := &r.scripts
	n := 0
	for n < len(s.done) && s.done[n].until.Index <= r.applied {
		r.answerScript(&s.done[n])
		n++
	}
	s.done = slices.Delete(s.done, 0, n)
}

func (r *Replica) answerScript(d *scriptDone) {
	p := Reply{Slot: d.op.req.Slot, Outcome: Applied, Result: d.result, Index: d.saw}
	if d.op.served != nil {
		r.servedOne(d.op, p)
		return
	}
	r.reply(d.op.conn, p)
	r.settled(d.op, d.saw)
}

func (r *Replica) refuseQuiet(quiet []scriptDone, err error) {
	for i := range quiet {
		r.refuse(quiet[i].op, err)
	}
}

// scriptStarted lets go on what stands behind a script. It must see at least what the script saw.
func (r *Replica) scriptStarted(o *op, saw raft.EntryID) {
	if f := o.served; f != nil {
		if f.scripting.open--; f.scripting.open == 0 {
			r.gate.deferForward(f)
		}
		return
	}
	l := &o.conn.lane
	l.last = saw
	l.scripting.open--
	r.markDirty(o.conn)
}

// refuseScripts tells that scripts which are not proposed did nothing, nor will what stands behind them on their
// connections and in their forwards.
func (r *Replica) refuseScripts(ops []*op, err error) {
	if len(ops) == 0 {
		return
	}
	told := make(map[*turns]bool, len(ops)) // never walked
	for _, o := range ops {
		told[o.turns()] = false
	}
	ops = slices.Clip(ops)
	r.scripts.waiting = slices.DeleteFunc(r.scripts.waiting, func(o *op) bool {
		_, behind := told[o.turns()]
		if behind {
			ops = append(ops, o)
		}
		return behind
	})
	for _, o := range ops {
		t, why := o.turns(), err
		if told[t] {
			why = ErrEarlier
		}
		told[t] = true
		t.open--
		r.refuse(o, why)
		if o.served != nil {
			r.refuseRest(o.served, err)
		}
	}
}

// turns is those of the connection or the forward that a script belongs to.
func (o *op) turns() *turns {
	if o.served != nil {
		return &o.served.scripting
	}
	return &o.conn.lane.scripting
}

// endScripts gives up the scripts that wait or run. None of them did anything, so their
// connections may try again.
func (r *Replica) endScripts(err error) {
	s := &r.scripts
	ops := s.waiting
	if s.running != nil {
		s.running.void.Store(true)
		ops = append(slices.Clone(s.running.ops), ops...)
	}
	s.waiting, s.running = nil, nil
	r.refuseScripts(ops, err)
	r.openGate()
}

// expireScripts answers those that waited too long. It is called every lookTicks.
func (r *Replica) expireScripts() {
	s := &r.scripts
	late := func(o *op) bool { return o.deadline <= r.tick }
	if run := s.running; run != nil && slices.ContainsFunc(run.ops, late) {
		run.void.Store(true)
		s.running = nil
		s.waiting = append(slices.Clone(run.ops), s.waiting...)
	}
	var ended []*op
	s.waiting = slices.DeleteFunc(s.waiting, func(o *op) bool {
		if late(o) {
			ended = append(ended, o)
		}
		return late(o)
	})
	r.refuseScripts(ended, ErrTimeout)
	r.dropQuiet(ErrTimeout, func(d *scriptDone) bool { return late(d.op) })
}

// dropQuiet refuses the matching scripts among those whose results wait for an entry.
func (r *Replica) dropQuiet(err error, match func(*scriptDone) bool) {
	s := &r.scripts
	kept := s.done[:0]
	for i := range s.done {
		if d := &s.done[i]; match(d) {
			r.refuse(d.op, err)
		} else {
			kept = append(kept, *d)
		}
	}
	clear(s.done[len(kept):])
	s.done = kept
}

// runScripts runs scripts over the state as it is. Meanwhile, if it is set, is called now and then.
func (a *Applier) runScripts(run *scriptRun) {
	if run.void.Load() || a.applied != run.base {
		return
	}
	unfinished := 0 // calls of Meanwhile
	run.at, run.ran = run.with.Run(run.now, run.requests, func() bool {
		unfinished++
		if a.Meanwhile != nil {
			a.Meanwhile()
		}
		unfinished--
		return run.void.Load()
	})
	a.checkScripts(run, unfinished > 0)
}
