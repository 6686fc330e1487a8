package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
)

// failedEntryFile is the marker of a node that panicked on a committed entry. It holds that entry's term and index,
// tells the next start to halt if the entry fails again, and is removed once the entry is applied.
const failedEntryFile = "failed-entry"

// recordFailedEntry writes the file, and returns the start of the log line before the exit.
func (d *daemon) recordFailedEntry(e raft.Entry) string {
	what := fmt.Sprintf("entry %d (%s) cannot be applied; exiting", e.Index, backup.Operation(e))
	if err := d.marker(failedEntryFile).write(uint64(e.Term), uint64(e.Index)); err != nil {
		return fmt.Sprintf("%s. Recording that failed (%v), so the next start cannot halt; see raftkv data salvage --help: ", what, err)
	}
	return what + ", and the next start tries it again: "
}

// readFailedEntry sets d.failedEntry, and marks that entry as committed if it is in the log. The stored commit index
// lags, and with the other nodes halted there would be no leader to say so.
func (d *daemon) readFailedEntry(durable *raft.Durable) {
	numbers, err := d.marker(failedEntryFile).read(2)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil {
		d.log.Warn("ignoring the record of a failed entry; it is safe to remove", "error", err)
		return
	}
	id := raft.EntryID{Term: raft.Term(numbers[0]), Index: raft.Index(numbers[1])}
	if slices.ContainsFunc(durable.Entries, func(e raft.Entry) bool { return e.EntryID == id }) {
		durable.State.Commit = max(durable.State.Commit, id.Index)
	}
	d.failedEntry = id.Index
	d.log.Warn("an entry could not be applied before this start; trying it again", "index", uint64(id.Index))
}

// failsAgain returns the panic in err if this start has not got past the recorded entry, or else nil.
func (d *daemon) failsAgain(err error) *node.ApplyError {
	if e, ok := errors.AsType[*node.ApplyError](err); ok && e.Entry.Index <= d.failedEntry {
		return e
	}
	return nil
}

// clearFailedEntry removes the file once the node is past that entry.
func (d *daemon) clearFailedEntry(ctx context.Context) {
	if d.failedEntry == 0 {
		return
	}
	for d.node.Status().AppliedIndex < uint64(d.failedEntry) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchEvery / 10):
		}
	}
	if err := d.marker(failedEntryFile).remove(); err != nil {
		d.log.Warn("the record of a failed entry could not be removed", "error", err)
	}
	d.log.Info("the node is past the entry that failed before", "index", uint64(d.failedEntry))
}
