package migrate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/resp"
)

const (
	pollInterval = 50 * time.Millisecond
	// reportInterval is how often the cluster and the topology are checked, and then the state is reported.
	reportInterval = time.Second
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
	var nextCopy, nextReport time.Time
	var searched time.Time // the last write before the last search for lost keys at the switch
	for warned := false; ; {
		asked, finishing := time.Now(), m.finishing()
		lag, err := m.catchUpAll()
		if err != nil {
			return err
		}
		switching := finishing && asked.Sub(m.lastWrite) >= quietPeriod
		switch {
		case !m.verified:
			err = m.verifyAll()
		case switching && len(m.dirty)+len(m.postponed) > 0:
			maps.Copy(m.dirty, m.postponed)
			err = m.verifyKeys(m.dirty)
		case switching && (m.evictions.suspected || !searched.Equal(m.lastWrite)):
			searched = m.lastWrite
			err = m.restoreLost()
		case switching:
			if err = m.pollEvictions(); err == nil && !m.evictions.suspected {
				return nil
			}
		case len(m.dirty) >= dirtyBatch:
			err = m.verifyBatch()
		case asked.After(nextCopy) && len(m.due(m.stale)) > 0:
			began := time.Now()
			err = m.verifyAgain(m.due(m.stale))
			nextCopy = time.Now().Add(max(copyPause*time.Since(began), pollInterval))
		case finishing && !warned && m.lastWrite.After(asked):
			m.Event("Redis still receives writes; waiting until they stop")
			warned = true
		case asked.After(nextReport):
			err = m.report(lag, time.Since(asked))
			nextReport = time.Now().Add(reportInterval)
		default:
			time.Sleep(pollInterval - time.Since(asked))
		}
		if err != nil {
			return err
		}
	}
}

// report tells the operator the state, after it has checked for what the replication streams do not show.
func (m *migration) report(lag int64, took time.Duration) error {
	if err := m.pollEvictions(); err != nil {
		return err
	}
	if m.evictions.suspected {
		return m.restoreLost()
	}
	state := "in sync"
	if len(m.stale) > 0 {
		state = fmt.Sprintf("behind: %d keys wait for a new copy", len(m.stale))
	}
	switch err := m.confirmTopology(); {
	case IsDialError(err) && m.MasterName != "": // reconnecting would lose the stream, and needs a Sentinel too
		state = "no Sentinel confirms the primary"
	case err != nil:
		return err
	case m.Finish || m.prompted:
	case len(m.stale) > 0:
		m.prompt(fmt.Sprintf("verified, except for %d keys that keep changing and wait for a new copy", len(m.stale)))
	default:
		m.prompt("verified and in sync")
	}
	m.Status("%s: lag %d bytes, %d ms; %d commands replayed", state, lag, took.Milliseconds(), m.Replayed)
	return nil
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
	m.known, m.growing = map[string]bool{}, map[string]bool{}
	for _, c := range list.Array {
		if len(c.Array) > 2 {
			name := c.Array[0].Text()
			m.known[name] = true
			m.growing[name] = slices.ContainsFunc(c.Array[2].Array, func(flag resp.Value) bool { return flag.Text() == "denyoom" })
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
