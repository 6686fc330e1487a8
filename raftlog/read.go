package raftlog

import (
	"fmt"
	"iter"

	"github.com/raftkv/raftkv/raft"
)

// ReadFunc reads entries that a raft.Durable has only as spans. Bolt.Read is one.
type ReadFunc func(from, to raft.Index) ([]raft.Entry, error)

// Read returns what Open with Options.Released and Load would return for the log in dir, and changes nothing.
// The ReadFunc works for as long as no node opens the log.
// Errors: ErrLocked while a node has the log open, ErrCorrupt, ErrVersion, ErrDisk.
func Read(dir string) (_ raft.Durable, _ ReadFunc, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read log in %s: %w", dir, err)
		}
	}()
	unlock, err := lockShared(dir)
	if err != nil {
		return raft.Durable{}, nil, err
	}
	defer unlock()
	n, err := readNotes(dir)
	if err != nil {
		return raft.Durable{}, nil, err
	}
	c, err := readChainTail(dir, true, func([]raft.Entry) {})
	if err != nil {
		return raft.Durable{}, nil, err
	}
	_, err = c.settle(n, func(string, ...any) {}) // a repair that matters shows as a fence
	return c.durable, c.reader(dir), err
}

// reader returns the ReadFunc of a chain that is not written.
func (c *chain) reader(dir string) ReadFunc {
	l := &sealedLog{dir: dir}
	l.view.Store(&sealedView{c.sealed, c.record.from})
	return l.readRange
}

// Batches yields the entries of a loaded log from an index on, and ends after an error.
func Batches(d raft.Durable, read ReadFunc, from raft.Index) iter.Seq2[[]raft.Entry, error] {
	return func(yield func([]raft.Entry, error) bool) {
		next := max(from, d.Base.Index+1)
		for _, s := range d.Spans {
			for next <= s.Last.Index {
				batch, err := read(next, s.Last.Index)
				if !yield(batch, err) || err != nil {
					return
				}
				next += raft.Index(len(batch))
			}
		}
		if n := len(d.Entries); n > 0 && next <= d.Entries[n-1].Index {
			yield(d.Entries[next-d.Entries[0].Index:], nil)
		}
	}
}

// LastOf returns the last entry of a loaded log, or its base.
func LastOf(d raft.Durable) raft.EntryID {
	if n := len(d.Entries); n > 0 {
		return d.Entries[n-1].EntryID
	}
	if n := len(d.Spans); n > 0 {
		return d.Spans[n-1].Last
	}
	return d.Base
}

// Holds reports whether id is an entry of a loaded log, or its base.
func Holds(d raft.Durable, id raft.EntryID) bool {
	if id.Index <= d.Base.Index || id.Index > LastOf(d).Index {
		return id == d.Base
	}
	for _, s := range d.Spans {
		if id.Index <= s.Last.Index {
			return id.Term == s.Last.Term
		}
	}
	return d.Entries[id.Index-d.Entries[0].Index].Term == id.Term
}
