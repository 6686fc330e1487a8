package node

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// This file decides what a panic in the state machine ends. Reads and scripts leave the state as it is, so only
// their request fails. An entry may have changed half of it, so the node stops. See docs/decisions/0021-panics.md.

// ApplyError means that applying a committed entry panicked. The Machine may be half changed, and must
// not be queried, hashed or saved any more. The error of Node.Run wraps it.
type ApplyError struct {
	Entry raft.Entry
	Panic
}

func (e *ApplyError) Error() string {
	return fmt.Sprintf("apply entry %v: %s\n%s", e.Entry.EntryID, e.Value, e.Stack)
}

// Panic describes a recovered panic.
type Panic struct {
	Value string
	Stack string
}

// NewPanic describes the result of recover. Call it in the deferred function, which still has the stack.
func NewPanic(recovered any) Panic { return Panic{fmt.Sprint(recovered), string(debug.Stack())} }

// blameEntry turns a panic into one with an *ApplyError for the entry that is being applied. It must be deferred.
func (a *Applier) blameEntry() {
	if a.at == nil {
		return
	}
	if p := recover(); p != nil {
		panic(&ApplyError{*a.at, NewPanic(p)})
	}
}

// containRead turns the panic of a read into ErrInternal. It must be deferred.
func (a *Applier) containRead(err *error) {
	if p := recover(); p != nil {
		a.reportPanic("a read", NewPanic(p))
		*err = ErrInternal
	}
}

// panicLogPause is the least time between two log lines with a stack: a client may repeat its request in a loop.
const panicLogPause = raft.Time(time.Second)

// reportPanic counts and logs the panic of a request.
func (a *Applier) reportPanic(what string, p Panic) {
	a.metrics.Panics.Add(1)
	if a.logTime >= a.nextPanicLog {
		a.nextPanicLog = a.logTime + panicLogPause
		a.log.Error(what+" panicked and was answered with an error; please report this bug", "panic", p.Value, "stack", p.Stack)
	}
}

// errInterruptedJob means that a Scripter recovered a panic that was not its own.
var errInterruptedJob = errors.New("the applier panicked while it served reads during a script")

// checkScripts reports the panics of a run, and stops using the Machine if one of them may have changed it.
func (a *Applier) checkScripts(run *scriptRun, interrupted bool) {
	if interrupted {
		a.damaged = errInterruptedJob
	}
	for i, ran := range run.ran {
		if ran.Panic != nil {
			a.reportPanic("a script or transaction", *ran.Panic)
		}
		if ran.Damaged {
			run.culprit = run.ops[i]
			a.damaged = errors.New("a script or transaction panicked while it edited the state in place; the next start rebuilds the state")
			if p := ran.Panic; p != nil {
				a.damaged = fmt.Errorf("%w: %s\n%s", a.damaged, p.Value, p.Stack)
			}
		}
	}
}

// onDamaged stops the node after a job has damaged the state. It first refuses the script that did it:
// without a reply, a follower would send that script to the next leader and stop that one too.
func (r *Replica) onDamaged(j *Job) {
	if run := j.scripts; run != nil && run.culprit != nil && r.scripts.running == run {
		r.scripts.running, r.scripts.waiting = nil, append(run.others(), r.scripts.waiting...)
		r.refuseScripts([]*op{run.culprit}, ErrInternal)
		r.serve.send(r.d)
		r.deliver()
	}
	r.d.Fatal(j.damaged)
}

// others returns the scripts of a run except the culprit.
func (run *scriptRun) others() (ops []*op) {
	for _, o := range run.ops {
		if o != run.culprit {
			ops = append(ops, o)
		}
	}
	return ops
}
