package node

import (
	"context"
	"runtime"
)

// This file decides when the Loop takes a turn, and on which goroutine. Waking another thread costs more than
// a small turn, so a goroutine that delivers an event takes the turn itself if the Loop is idle, and then runs
// a small job of that turn if the applier is idle.

// loop takes the turns that no other goroutine takes. When it returns, there are no more turns.
func (n *Node) loop(ctx context.Context) error {
	n.turning.Lock()
	n.running = true
	n.turning.Unlock()
	for {
		select {
		case <-n.in.wake:
		case <-ctx.Done():
			return n.endTurns(nil)
		case <-n.stop:
			return n.endTurns(nil)
		case err := <-n.fatal:
			return n.endTurns(err)
		}
		if n.busy.Load() {
			for range gathering {
				runtime.Gosched()
			}
		}
		n.turning.Lock()
		n.turn()
		n.turning.Unlock()
	}
}

// gathering is how often a busy loop yields before its turn, so that requests, messages and disk results that arrive together
// share a turn, a write and a message. At 64 and 256 clients on two cores: +5 and +10 % writes; 4 gains no more than 2.
const gathering = 2

// inlineJobs says which jobs a goroutine may run in place of the applier's.
type inlineJobs uint8

const (
	noJobs      inlineJobs = iota
	releaseJobs            // those that only answer evaluated reads: a peer's reader must not miss heartbeats
	readJobs               // those that evaluate reads too, which can take long: a client waits for the applier anyway
)

func (k inlineJobs) include(j *Job) bool {
	return k != noJobs && j.OnlyReads() && (k == readJobs || len(j.reads) == 0)
}

// tryTurn takes a turn on the calling goroutine, unless that would mean waiting or a smaller batch.
func (n *Node) tryTurn(jobs inlineJobs) (taken bool) {
	if n.busy.Load() || !n.turning.TryLock() {
		return false
	}
	if taken = n.running; taken {
		n.inline = jobs
		n.turn()
	}
	j := n.inlineJob
	n.inline, n.inlineJob = noJobs, nil
	n.turning.Unlock()
	if j != nil {
		n.runInline(j)
		n.in.turnOrSignal(noJobs)
	}
	return taken
}

// keepInline reserves the applier for a job that the goroutine of this turn will run. Earlier jobs must be done.
func (n *Node) keepInline(j *Job) (kept bool) {
	if !n.inline.include(j) || n.replica.jobs > 1 || !n.w.applying.TryLock() {
		return false
	}
	n.inlineJob = j
	return true
}

// runInline runs the job that keepInline kept, and puts it into the inbox before a later one can get there.
func (n *Node) runInline(j *Job) {
	defer n.w.applying.Unlock()
	defer n.w.caught("the applier")
	n.w.unfinished = true
	n.applier.Do(j)
	n.w.unfinished = false
	n.in.change(func(b *batch) { b.jobs = append(b.jobs, j) })
}

// turn needs n.turning. After a fatal error nothing may be acknowledged or promised, so it does nothing.
func (n *Node) turn() {
	if n.failed.Load() {
		return
	}
	defer n.w.caught("the loop")
	now := n.since()
	n.turns.Turn(now)
	if n.replica.statusOld || n.refresh.Load() {
		n.replica.statusOld = false
		n.refresh.Store(false)
		n.publish()
	}
	n.loopAt.Store(int64(now))
	n.busy.Store(n.turns.busy())
	n.in.deferReads(n.turns.awaitsRound())
}

// endTurns answers everything that is open, unless there was a fatal error, which it returns.
func (n *Node) endTurns(fatal error) error {
	n.turning.Lock()
	defer n.turning.Unlock()
	n.running = false
	if !n.failed.Load() {
		n.leave()
	}
	if fatal == nil && n.failed.Load() {
		fatal = <-n.fatal
	}
	return fatal
}

func (n *Node) leave() {
	defer n.w.caught("the loop")
	n.turns.Leave(ErrShutdown)
	n.publish()
}
