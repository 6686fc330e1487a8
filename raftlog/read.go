package raftlog

import (
	"fmt"

	"github.com/raftkv/raftkv/raft"
)

// Read returns what Open and Load would return for the log in dir, and changes nothing.
// Errors: ErrLocked while a node has the log open, ErrCorrupt, ErrVersion, ErrDisk.
func Read(dir string) (_ raft.Durable, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read log in %s: %w", dir, err)
		}
	}()
	unlock, err := lockShared(dir)
	if err != nil {
		return raft.Durable{}, err
	}
	defer unlock()
	n, err := readNotes(dir)
	if err != nil {
		return raft.Durable{}, err
	}
	c, err := readChain(dir, true)
	if err != nil {
		return raft.Durable{}, err
	}
	_, err = c.settle(n, func(string, ...any) {}) // a repair that matters shows as a fence
	return c.durable, err
}
