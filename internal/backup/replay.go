package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// Apply is how Replay applies an entry. Only tests replace it, to inject a panic.
var Apply = (*statemachine.Machine).Apply

// EntryError means that applying an entry panicked. The machine may be half changed and must be discarded.
type EntryError struct {
	Index     raft.Index
	Operation string // see Operation
	Cause     error  // a *statemachine.StopError if this binary does not know the entry
}

func (e *EntryError) Error() string {
	return fmt.Sprintf("entry %d (%s) cannot be applied: %v", e.Index, e.Operation, e.Cause)
}

func (e *EntryError) Unwrap() error { return e.Cause }

// Replay applies the entries that follow m.Applied and ignores earlier ones. Its only error is an *EntryError.
func Replay(m *statemachine.Machine, entries []raft.Entry) error {
	return new(Recovery).replay(m, entries)
}

// Recovery rebuilds a state although some entries cannot be applied. It stops before the
// first such entry, unless the operator has named it in Skip.
type Recovery struct {
	// Skip lists the entries to leave out if they fail. One that can be applied is applied.
	Skip []raft.Index

	Skipped []*EntryError // in log order
	Stopped *EntryError   // the state ends before this entry; nil if it is complete
}

// retry calls build, which must start from a new machine each time, until no entry fails.
func (r *Recovery) retry(build func() error) error {
	for {
		err := build()
		failed, ok := errors.AsType[*EntryError](err)
		switch {
		case !ok:
			return err
		case slices.Contains(r.Skip, failed.Index) && !r.skips(failed.Index):
			r.Skipped = append(r.Skipped, failed)
		default:
			r.Stopped = failed
			r.Skipped = slices.DeleteFunc(r.Skipped, func(e *EntryError) bool { return e.Index >= failed.Index })
		}
	}
}

func (r *Recovery) skips(index raft.Index) bool {
	return slices.ContainsFunc(r.Skipped, func(e *EntryError) bool { return e.Index == index })
}

// replay is Replay without the entries that have failed before.
func (r *Recovery) replay(m *statemachine.Machine, entries []raft.Entry) (err error) {
	var e raft.Entry
	defer func() {
		if p := recover(); p != nil {
			cause, ok := p.(error)
			if !ok {
				cause = fmt.Errorf("%v", p)
			}
			err = &EntryError{e.Index, Operation(e), cause}
		}
	}()
	var result []byte
	for _, e = range entries {
		switch {
		case e.Index <= m.Applied().Index:
		case r.Stopped != nil && e.Index >= r.Stopped.Index:
			return nil
		case r.skips(e.Index):
			result = Apply(m, placeholder(e), result[:0])
		default:
			result = Apply(m, e, result[:0])
		}
	}
	return nil
}

// placeholder returns the entry that replaces a skipped one. It writes nothing, but uses up the sequence number of a
// session: otherwise all later writes of that session, which may have been acknowledged, would be refused.
func placeholder(e raft.Entry) raft.Entry {
	var c statemachine.Command
	switch err := c.Decode(statemachine.Untagged(e.Data)); {
	case e.Type == raft.EntryCommand && err == nil && c.Op == statemachine.OpOnce:
		c.Args = [][]byte{statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpBlock})}
	case e.Type == raft.EntryCommand && err == nil && c.Op == statemachine.OpEffects && len(c.Args) >= 2:
		c.Args = c.Args[:2] // the session and the reply, without the writes
	default:
		return raft.Entry{EntryID: e.EntryID, Type: raft.EntryNoop, Time: e.Time}
	}
	e.Data = statemachine.AppendCommand(nil, c)
	return e
}

// Operation names what an entry does, without keys or values: "set", or "exec: xdel, xack".
func Operation(e raft.Entry) string {
	switch e.Type {
	case raft.EntryNoop:
		return "no-op"
	case raft.EntryConfig:
		return "membership change"
	}
	return commandName(statemachine.Untagged(e.Data), 2)
}

// commandName names a command and those inside it, to the given depth.
func commandName(b []byte, depth int) string {
	var c statemachine.Command
	if c.Decode(b) != nil {
		return "unknown"
	}
	name, inner := c.Op.String(), [][]byte(nil)
	switch {
	case depth == 0:
	case c.Op == statemachine.OpOnce && len(c.Args) == 1:
		return commandName(c.Args[0], depth-1)
	case c.Op == statemachine.OpEffects && len(c.Args) >= 2:
		name, inner = "script", c.Args[2:]
	case c.Op == statemachine.OpBlock && c.Num >= 0 && c.Num <= int64(len(c.Args)/2):
		inner = c.Args[2*c.Num:]
	case c.Op == statemachine.OpPipeline && len(c.Args) >= 2:
		inner = c.Args[2:]
	}
	var names []string
	for _, b := range inner {
		if n := commandName(b, 0); !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	if len(names) == 0 {
		return name
	}
	return name + ": " + strings.Join(names, ", ")
}
