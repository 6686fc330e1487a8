package main

import (
	"os"
	"syscall"

	"github.com/raftkv/raftkv/internal/sys"
)

// lockSignals are the signals that raftkv lock handles while its command runs.
var lockSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT}

func passOn(child *os.Process, sig syscall.Signal) { _ = sys.SignalGroup(child, sig) }

// lockGuard does nothing here: the job object of sys.Start ends the command and its children with this process.
type lockGuard struct{}

func startLockGuard() (*lockGuard, error) { return nil, nil }
func (*lockGuard) watch(int)              {}
func (*lockGuard) stop()                  {}
func runLockGuard()                       {}
