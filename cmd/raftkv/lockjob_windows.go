package main

import (
	"os"
	"syscall"

	"github.com/raftkv/raftkv/internal/sys"
)

// lockSignals are the signals that raftkv lock handles while its command runs.
var lockSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT}

// lockJob is the command of raftkv lock. Windows has no job control that could stop it.
type lockJob struct{ process *os.Process }

func newLockJob() *lockJob                   { return new(lockJob) }
func (j *lockJob) started(p *os.Process)     { j.process = p }
func (j *lockJob) passOn(sig syscall.Signal) { j.signal(sig) }
func (j *lockJob) signal(sig syscall.Signal) { _ = sys.SignalGroup(j.process, sig) }
func (j *lockJob) kill()                     { j.signal(syscall.SIGKILL) }
func (*lockJob) onStop(syscall.Signal) bool  { return true }
func (*lockJob) reclaimTerminal()            {}

func (j *lockJob) wait(chan<- syscall.Signal) ended {
	state, err := j.process.Wait()
	if err != nil {
		return ended{code: -1, err: err}
	}
	return ended{code: state.ExitCode()}
}
