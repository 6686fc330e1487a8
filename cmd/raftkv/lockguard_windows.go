package main

import "os/exec"

// lockGuard does nothing here: the job object of sys.Start ends the command and its children with this process.
type lockGuard struct{}

func startLockGuard(*exec.Cmd) (*lockGuard, error) { return nil, nil }
func (*lockGuard) watch(int)                       {}
func (*lockGuard) stop()                           {}
func runLockGuard()                                {}
