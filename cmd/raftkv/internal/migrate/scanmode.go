package migrate

import (
	"fmt"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
)

// copyByScan migrates without a replication stream. Changes are found by comparing all keys.
func (m *migration) copyByScan() error {
	const passes = 3
	m.Event("copying by SCAN, which cannot follow changes: writes must pause for the final comparison")
	for _, sh := range m.shards {
		if err := m.requireHistory(sh, sh.history()); err != nil {
			return err
		}
	}
	if m.resumable() {
		m.bindPositions()
	} else if err := m.copy(m.scanned); err != nil || m.DryRun {
		return err
	}
	if err := m.awaitFinish(); err != nil {
		return err
	}
	for range passes {
		recopied := m.Recopied
		before, err := m.activity()
		if err != nil {
			return err
		}
		select { // on little data, a comparison would fit between two writes
		case <-m.ctx.Done():
			return m.ctx.Err()
		case <-time.After(quietPeriod):
		}
		if err := m.verifyAll(); err != nil {
			return err
		}
		if err := m.restoreLost(); err != nil {
			return err
		}
		after, err := m.activity()
		switch {
		case err != nil:
			return err
		case m.Recopied > recopied:
			m.Event("copied %d keys that had changed", m.Recopied-recopied)
		case after.changes > before.changes && after.expiredFields == before.expiredFields:
			m.Event("Redis still receives writes")
		case m.verified && !m.evictions.suspected:
			return m.finish()
		}
	}
	return fmt.Errorf("the source still changes after %d comparisons; stop its writers and run this command again", passes)
}

// activity holds counters that show a write to a key which a comparison has already passed.
type activity struct {
	changes       int64 // by clients; 0 if that cannot be told
	expiredFields int64 // some servers count these as changes
}

// activity also checks that no shard has become stale.
func (m *migration) activity() (a activity, err error) {
	for _, sh := range m.shards {
		v, err := ask(sh.source, 0, "INFO")
		if err != nil {
			return a, err
		}
		info := bulk.ParseInfo(v)
		if err := m.requireCurrent(sh.source, info); err != nil {
			return a, err
		}
		// A replica counts expiry too, and writes to other keys may go on.
		if info["role"] == "master" && m.Selection.All() {
			a.changes += info.Int("rdb_changes_since_last_save")
			a.expiredFields += info.Int("expired_subkeys") + info.Int("expired_fields")
		}
	}
	return a, nil
}

// awaitFinish keeps the session alive and watches the source until the operator is ready.
func (m *migration) awaitFinish() error {
	if m.finishing() {
		return nil
	}
	m.prompt("ready")
	for {
		select {
		case <-m.Enter:
			m.Finish = true
			return nil
		case <-m.ctx.Done():
			return m.ctx.Err()
		case <-time.After(10 * time.Second):
		}
		if _, err := m.activity(); err != nil {
			return err
		}
		m.lastContact = time.Now()
		if err := m.writer.Flush(); err != nil {
			return err
		}
	}
}

// scanned returns the source's data as read by SCAN and DUMP.
func (m *migration) scanned(activity string) rdb.Source {
	return func(yield func(*rdb.Record) error) error {
		for _, sh := range m.shards {
			libraries, _, err := sh.source.functions() // syncFunctions warns of a refusal
			for i := 0; err == nil && i < len(libraries); i++ {
				err = yield(libraries[i])
			}
			if err != nil {
				return err
			}
		}
		return m.scanShards(activity, func(sh *shard, db int, page []string) error {
			sizes, err := sh.source.sizes(db, page)
			if err != nil {
				return err
			}
			return inGroups(page, sizes, func(keys []string) error {
				d, err := sh.source.dump(db, keys, dumpPlain)
				for i := 0; err == nil && i < len(keys); i++ {
					err = d.values[i].records(bulk.Key{DB: db, Name: keys[i]})(yield)
				}
				return err
			})
		})
	}
}
