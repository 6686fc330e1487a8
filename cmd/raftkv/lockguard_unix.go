//go:build unix

package main

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// lockGuard is a second process that kills the command's processes if raftkv lock dies. The kernel
// would kill the command at most, and a shell script's children would run on without the lock.
type lockGuard struct {
	cmd  *exec.Cmd
	pipe io.WriteCloser
}

// startLockGuard starts the guard of child, which has not started yet.
func startLockGuard(child *exec.Cmd) (*lockGuard, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	g := &lockGuard{cmd: exec.Command(exe, lockGuardCommand)}
	g.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // signals to our group must not end it
	if g.pipe, err = g.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	// Once we are dead, parent ids no longer lead to the command's descendants; an inherited variable does.
	// Its name is unique, so that a nested lock does not replace it.
	mark := fmt.Sprintf("_RAFTKV_LOCK_%d=%s", os.Getpid(), rand.Text())
	child.Env = append(child.Env, mark)
	fmt.Fprintln(g.pipe, mark)
	return g, g.cmd.Start()
}

func (g *lockGuard) watch(group int) { fmt.Fprintln(g.pipe, group) }

func (g *lockGuard) stop() {
	_ = g.cmd.Process.Kill()
	_ = g.cmd.Wait()
}

// runLockGuard reads a job's mark and process group, and kills the job at the end of its input.
func runLockGuard() {
	signal.Ignore(lockSignals...)
	var mark string
	if _, err := fmt.Scanln(&mark); err != nil {
		return
	}
	job := lockJob{tree: markedProcesses(mark)}
	_, _ = fmt.Scanln(&job.pid) // missing if raftkv lock died while it started the command
	_, _ = io.Copy(io.Discard, os.Stdin)
	job.kill()
}
