//go:build unix

package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// lockSignals are the signals that raftkv lock handles while its command runs.
var lockSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGTSTP}

// passOn gives a signal to the command of raftkv lock.
func passOn(child *os.Process, sig syscall.Signal) {
	switch sig {
	case syscall.SIGTSTP: // Ctrl-Z would stop the renewals and leave the command running
	case syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2: // requests to a daemon, which would end its workers
		_ = child.Signal(sig)
	default:
		_ = syscall.Kill(-child.Pid, sig)
	}
}

// lockGuard is a second process that kills the command's process group if raftkv lock dies. The kernel
// would kill the command at most, and a shell script's children would run on without the lock.
type lockGuard struct {
	cmd  *exec.Cmd
	pipe io.WriteCloser
}

func startLockGuard() (*lockGuard, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	g := &lockGuard{cmd: exec.Command(exe, lockGuardCommand)}
	g.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // signals to our group must not end it
	if g.pipe, err = g.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	return g, g.cmd.Start()
}

func (g *lockGuard) watch(group int) { fmt.Fprintln(g.pipe, group) }

func (g *lockGuard) stop() {
	_ = g.cmd.Process.Kill()
	_ = g.cmd.Wait()
}

// runLockGuard reads the id of a process group, and kills that group at the end of its input.
func runLockGuard() {
	signal.Ignore(lockSignals...)
	var group int
	if _, err := fmt.Scanln(&group); err == nil && group > 1 {
		_, _ = io.Copy(io.Discard, os.Stdin)
		_ = syscall.Kill(-group, syscall.SIGKILL)
	}
}
