package migrate

import (
	"errors"
	"fmt"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
)

const (
	pollInterval = 50 * time.Millisecond
	// quietPeriod is how long the source must be without writes before the migration finishes.
	quietPeriod = time.Second
	// clockTolerance is how far the clocks of the source and the cluster may differ.
	clockTolerance = time.Second
	// copyPause is how many times its duration a round of copying stale keys is followed by a pause,
	// because DUMP blocks the source.
	copyPause = 4
	// drainTimeout is how long the replication stream is still received after the source has failed.
	drainTimeout = 2 * time.Second
	// Dirty keys are verified at dirtyBatch, which bounds the work left when writes stop.
	// At dirtyMax they are forgotten and all keys are verified again, which bounds memory.
	dirtyBatch = 50_000
	dirtyMax   = 2_000_000
)

// follow replays and verifies changes until writes have stopped and the cluster equals the source.
func (m *migration) follow() error {
	if err := m.learnCommands(); err != nil {
		return err
	}
	m.lastWrite = time.Now()
	var nextCopy time.Time
	for warned := false; ; {
		asked, finishing := time.Now(), m.finishing()
		lag, err := m.catchUpAll()
		if err != nil {
			return err
		}
		quiet := asked.Sub(m.lastWrite) >= quietPeriod
		switch {
		case !m.verified:
			err = m.verifyAll()
		case len(m.dirty) >= dirtyBatch || finishing && quiet && len(m.dirty) > 0:
			err = m.verifyKeys(m.dirty)
		case len(m.stale) > 0 && asked.After(nextCopy):
			began := time.Now()
			err = m.verifyKeys(m.stale)
			nextCopy = time.Now().Add(max(copyPause*time.Since(began), pollInterval))
		case finishing && quiet:
			if err = m.checkEvictions(); err == nil && m.verified {
				return nil
			}
		case finishing && !warned && m.lastWrite.After(asked):
			m.Event("Redis still receives writes; waiting until they stop")
			warned = true
		case !finishing && !m.prompted && len(m.stale) > 0:
			m.prompt(fmt.Sprintf("verified, except for %d keys that keep changing and wait for a new copy", len(m.stale)))
		case !finishing && !m.prompted:
			m.prompt("verified and in sync")
		default:
			state := "in sync"
			if len(m.stale) > 0 {
				state = fmt.Sprintf("behind: %d keys wait for a new copy", len(m.stale))
			}
			m.Status("%s: lag %d bytes, %d ms; %d commands replayed", state, lag, time.Since(asked).Milliseconds(), m.Replayed)
			time.Sleep(pollInterval - time.Since(asked))
		}
		if err != nil {
			return err
		}
	}
}

// drain applies the changes that were received before the source failed. It may never send them again.
func (m *migration) drain() error {
	for _, sh := range m.shards {
		defer time.AfterFunc(drainTimeout, sh.replica.conn.Close).Stop()
	}
	for _, sh := range m.shards {
		for args := range sh.replica.commands {
			if sh.replica.gap || m.replay(sh, args) != nil {
				break
			}
		}
	}
	return m.writer.Flush()
}

func (m *migration) learnCommands() error {
	list, err := m.cluster.Do("COMMAND")
	m.known = map[string]bool{}
	for _, c := range list.Array {
		if len(c.Array) > 0 {
			m.known[c.Array[0].Text()] = true
		}
	}
	return err
}

// catchUpAll applies what every shard has done so far, and returns how many bytes that was.
func (m *migration) catchUpAll() (lag int64, err error) {
	for _, sh := range m.shards {
		info, err := ask(sh.source, 0, "INFO", "replication")
		if err != nil {
			return 0, err
		}
		start := sh.at.Offset
		if err := m.advance(sh, bulk.ParseInfo(info)); err != nil {
			return 0, err
		}
		lag += sh.at.Offset - start
	}
	if lag == 0 {
		return 0, nil
	}
	return lag, m.writer.Flush()
}

// catchUp applies a shard's stream up to the offset in a reply of INFO replication, and no further.
func (m *migration) catchUp(sh *shard, info bulk.Info) error {
	start := sh.at.Offset
	if err := m.advance(sh, info); err != nil || sh.at.Offset == start {
		return err
	}
	return m.writer.Flush()
}

// advance is catchUp without waiting for the cluster.
func (m *migration) advance(sh *shard, info bulk.Info) error {
	if err := m.requireCurrent(sh.source, info); err != nil {
		return err
	}
	if info["master_replid"] != sh.at.History {
		return fromSource(errors.New("its replication id changed"))
	}
	for offset := info.Int("master_repl_offset"); sh.at.Offset < offset; {
		args, ok := <-sh.replica.commands
		if !ok {
			return sh.replica.err
		}
		m.lastContact = time.Now()
		if err := m.replay(sh, args); err != nil {
			sh.replica.gap = true
			return err
		}
		if lag := offset - sh.at.Offset; lag > 1<<20 {
			m.Status("catching up: lag %d MiB", lag>>20)
		}
	}
	m.lastContact = time.Now()
	return nil
}
