package migrate

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
)

// resumeOrCopy attaches to every shard. Unless all of them continue at the checkpoint,
// it replaces the cluster's keys by their snapshots.
func (m *migration) resumeOrCopy() error {
	snapshots := make([]*snapshotFile, len(m.shards))
	defer func() {
		for _, s := range snapshots {
			if s != nil {
				s.Close()
			}
		}
	}()
	// One shard after the other, so that they do not fork at the same time.
	for i, sh := range m.shards {
		var from position
		if m.resumable() && !slices.ContainsFunc(snapshots, func(s *snapshotFile) bool { return s != nil }) {
			from = m.at.Shards[i]
		}
		var err error
		if snapshots[i], err = m.attach(sh, from); err != nil {
			return err
		}
	}
	// Only the shards before the first that needed a snapshot have continued.
	if snapshots[len(snapshots)-1] == nil {
		m.bindPositions()
		for _, sh := range m.shards {
			m.Event("resuming at offset %d of %s", sh.at.Offset, sh.at.Addr)
		}
		return nil
	}
	for i := 0; snapshots[i] == nil; i++ {
		m.shards[i].detach()
		var err error
		if snapshots[i], err = m.attach(m.shards[i], position{}); err != nil {
			return err
		}
	}
	return m.copy(func(activity string) rdb.Source {
		return func(yield func(*rdb.Record) error) (err error) {
			for i := 0; err == nil && i < len(m.shards); i++ {
				err = m.readSnapshot(m.shards[i], snapshots[i], activity, yield)
			}
			return err
		}
	})
}

// snapshotFile is a downloaded RDB file. Other bytes may follow it.
type snapshotFile struct {
	*bulk.TempFile
	size int64
}

// attach starts a shard's replication stream, and returns the snapshot before it unless it continues at from.
func (m *migration) attach(sh *shard, from position) (file *snapshotFile, err error) {
	if sh.replica, err = attach(m.ctx, sh.source.server, from); err != nil {
		return nil, err
	}
	if !sh.replica.full {
		sh.replica.start()
		return nil, nil
	}
	if err := m.requireHistory(sh, sh.history()); err != nil {
		return nil, err
	}
	addr := sh.source.server.Addr
	if from.History != "" {
		m.Event("%s no longer has the changes since offset %d (see repl-backlog-size and repl-backlog-ttl); copying again", addr, from.Offset)
	}
	file = new(snapshotFile)
	if file.TempFile, err = bulk.NewTempFile(); err != nil {
		return nil, err
	}
	m.Event("attached to %s as a replica", addr)
	activity := m.describe("downloading", sh)
	if file.size, err = sh.replica.download(file, func(n int64) { m.Status("%s: %d MiB", activity, n>>20) }); err != nil {
		file.Close()
		return nil, err
	}
	sh.replica.start()
	return file, nil
}

func (m *migration) readSnapshot(sh *shard, file *snapshotFile, activity string, yield func(*rdb.Record) error) error {
	in, activity := io.NewSectionReader(file, 0, file.size), m.describe(activity, sh)
	return sh.replica.snapshot.Read(in, func(r *rdb.Record) error {
		done, _ := in.Seek(0, io.SeekCurrent)
		m.Status("%s: %d %%", activity, 100*done/file.size)
		if r.Kind != rdb.Function && m.sharded() && m.shardOf(string(r.Key)) != sh.index {
			return slotsMove("%s holds key %.60q of another shard", sh.source.server.Addr, r.Key)
		}
		return yield(r)
	})
}

// selected returns the records of src that are migrated, with each function library once.
func (m *migration) selected(src rdb.Source) rdb.Source {
	return func(yield func(*rdb.Record) error) error {
		libraries := librarySet{}
		return src(func(r *rdb.Record) error {
			if err := m.ctx.Err(); err != nil || !m.Selection.HasRecord(r) || r.DB == 0 && string(r.Key) == CheckpointKey {
				return err
			}
			if r.Kind == rdb.Function {
				if fresh, err := libraries.add(r); !fresh {
					return err
				}
			}
			return yield(r)
		})
	}
}

// copy reads the data twice: to check it, and to write it in place of the cluster's selected keys.
func (m *migration) copy(data func(activity string) rdb.Source) error {
	opts := bulk.Options{
		DryRun: m.DryRun, Flushed: m.Selection.All(), InPlace: true, Bounded: true,
		SkipUnsupported: m.SkipUnsupported, Deleted: m.selectedUsage,
	}
	plan, err := bulk.Check(m.cluster, m.selected(data("checking")), opts)
	if err != nil {
		return err
	}
	var warnings []string
	for _, sh := range m.shards {
		if r := sh.replica; r != nil && r.snapshot.Warning() != "" && !slices.Contains(warnings, r.snapshot.Warning()) {
			warnings = append(warnings, r.snapshot.Warning())
		}
	}
	if warnings != nil {
		m.Event("warning: %s", strings.Join(warnings, "; "))
	}
	if m.Keys, m.Skipped = plan.Keys, plan.Skipped; plan.Err() != nil || m.DryRun {
		return plan.Err()
	}
	if err := m.startOver(); err != nil {
		return err
	}
	err = plan.Writes(m.selected(data("copying")))(func(r *rdb.Record) error {
		if m.SkipUnsupported && m.writer.Limits().Refuses(r) != "" { // it changed since the check; verification lists it
			return nil
		}
		return m.writer.Put(r)
	})
	if err != nil {
		return err
	}
	m.at.Copied = true
	for _, sh := range m.shards {
		if r := sh.replica; r != nil {
			sh.at.Offset, sh.at.DB = r.from, r.snapshot.StreamDB
		}
	}
	if err := m.writer.Flush(); err != nil {
		m.at.Copied = false
		return err
	}
	m.lastContact = time.Now()
	if m.Event("copied %d keys", plan.Keys); len(plan.Skipped) > 0 {
		m.Event("warning: %d unsupported keys are left out, and listed at the end", len(plan.Skipped))
	}
	return nil
}
