//go:build unix

package main

import (
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// lockSignals are the signals that raftkv lock handles while its command runs.
var lockSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGTSTP}

// lockJob is the command of raftkv lock, with its descendants. The command leads a process group.
type lockJob struct {
	pid      int
	tree     processTree
	terminal *os.File // the controlling terminal, while it is lent to the command's group
}

// newLockJob must be called before the command starts.
func newLockJob() *lockJob { return &lockJob{tree: adoptDescendants()} }

func (j *lockJob) started(p *os.Process) {
	j.pid = p.Pid
	// Job control must not stop the renewals. Only now, because the command would inherit this.
	signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU)
}

// wait returns how the command ended. Until then it sends each signal that stops the command to stopped.
func (j *lockJob) wait(stopped chan<- syscall.Signal) ended {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED, nil) // also reaps adopted orphans
		switch {
		case err != nil && err != syscall.EINTR:
			return ended{code: -1, err: os.NewSyscallError("wait4", err)}
		case pid != j.pid:
		case status.Exited():
			return ended{code: status.ExitStatus()}
		case status.Signaled():
			return ended{code: -1, signal: status.Signal()}
		default:
			stopped <- status.StopSignal()
		}
	}
}

// passOn forwards a signal that raftkv lock has received.
func (j *lockJob) passOn(sig syscall.Signal) {
	switch sig {
	case syscall.SIGTSTP: // Ctrl-Z would stop the renewals and leave the command running
	case syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2: // requests to a daemon, which would end its workers
		_ = syscall.Kill(j.pid, sig)
		_ = syscall.Kill(-j.pid, syscall.SIGCONT)
	default:
		j.signal(sig)
	}
}

// signal sends sig to all processes of the job, and continues them: a stopped process handles no signal.
func (j *lockJob) signal(sig syscall.Signal) {
	for _, pid := range append([]int{-j.pid}, j.tree.outside(j.pid)...) {
		_ = syscall.Kill(pid, sig) // it may have ended, or belong to another user
		_ = syscall.Kill(pid, syscall.SIGCONT)
	}
}

// kill sends SIGKILL to all processes of the job, and looks again for those that they started meanwhile.
func (j *lockJob) kill() {
	if j.pid > 1 {
		_ = syscall.Kill(-j.pid, syscall.SIGKILL)
	}
	seen := map[int]bool{}
	for again := true; again; {
		again = false
		for _, pid := range j.tree.outside(j.pid) {
			if !seen[pid] && syscall.Kill(pid, syscall.SIGKILL) != syscall.EPERM {
				again = true
			}
			seen[pid] = true
		}
	}
}

// onStop handles a signal that has stopped the command. It reports false if the command
// needs the terminal and cannot have it.
func (j *lockJob) onStop(sig syscall.Signal) bool {
	switch sig {
	case syscall.SIGTTIN, syscall.SIGTTOU:
		if !j.lendTerminal() {
			return false
		}
	case syscall.SIGTSTP: // Ctrl-Z, while the command has the terminal
	default: // SIGSTOP is deliberate, but Ctrl-C must still reach a process that runs
		j.reclaimTerminal()
		return true
	}
	_ = syscall.Kill(-j.pid, syscall.SIGCONT)
	return true
}

// lendTerminal makes the command's group the foreground group, if ours is. It is not done at the start,
// because a calling script and the rest of a pipeline lose the terminal, and Ctrl-C with it.
func (j *lockJob) lendTerminal() bool {
	j.reclaimTerminal()
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	if foreground(terminal) != syscall.Getpgrp() || setForeground(terminal, j.pid) != nil {
		terminal.Close()
		return false
	}
	j.terminal = terminal
	return true
}

// reclaimTerminal undoes lendTerminal, unless the terminal has passed to a group that still exists, such as the shell's.
func (j *lockJob) reclaimTerminal() {
	if j.terminal == nil {
		return
	}
	if group := foreground(j.terminal); group == j.pid || syscall.Kill(-group, 0) == syscall.ESRCH {
		_ = setForeground(j.terminal, syscall.Getpgrp()) // fails after a hangup
		_ = syscall.Kill(0, syscall.SIGCONT)             // a pager in our pipeline may have been stopped
	}
	j.terminal.Close()
	j.terminal = nil
}

// foreground returns the terminal's foreground process group, or 0.
func foreground(terminal *os.File) int {
	n, _ := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return n
}

func setForeground(terminal *os.File, group int) error {
	return unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPGRP, group)
}
