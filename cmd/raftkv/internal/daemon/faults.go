//go:build faults

package daemon

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// faulty gives a node the faults that no test can provoke from outside. It is in
// no binary but the one that package e2e builds for itself. What a command holds says
// which node shall do what:
//
//	fault-diverge@NAME   applies it wrongly
//	fault-stall@NAME     its loop stands still when it proposes it
//	fault-panic@NAME     its loop panics when it proposes it
//	fault-poison         it panics when it applies it, on every node, and so do commands that replay the log
//	fault-read           it panics when it evaluates this read
//	fault-wait:PATH      this read takes until the file exists
func faulty(c *node.Config, m node.Machine) node.Machine {
	check, stall, fall := c.Check, []byte("fault-stall@"+c.Name), []byte("fault-panic@"+c.Name)
	c.Check = func(cmd []byte) error {
		switch {
		case bytes.Contains(cmd, stall):
			select {}
		case bytes.Contains(cmd, fall):
			panic("fault-panic")
		}
		return check(cmd)
	}
	return &faultyMachine{Machine: m, diverge: []byte("fault-diverge@" + c.Name)}
}

type faultyMachine struct {
	node.Machine
	diverge []byte
}

func (m *faultyMachine) Apply(e raft.Entry, dst []byte) []byte {
	defer poison(e)
	if i := bytes.Index(e.Data, m.diverge); i >= 0 {
		e.Data = bytes.Clone(e.Data)
		e.Data[i] = 'F'
	}
	return m.Machine.Apply(e, dst)
}

func (m *faultyMachine) Query(cmd, dst []byte) []byte {
	if bytes.Contains(cmd, []byte("fault-read")) {
		panic("fault-read")
	}
	if _, path, ok := bytes.Cut(cmd, []byte("fault-wait:")); ok {
		poll(context.Background(), time.Hour, func() bool { _, err := os.Stat(string(path)); return err == nil })
	}
	return m.Machine.Query(cmd, dst)
}

func init() {
	backup.Apply = func(m *statemachine.Machine, e raft.Entry, dst []byte) []byte {
		defer poison(e)
		return m.Apply(e, dst)
	}
}

// poison is deferred, so that the state has changed when it panics.
func poison(e raft.Entry) {
	if bytes.Contains(e.Data, []byte("fault-poison")) {
		panic("fault-poison")
	}
}
