// Package migrate moves the data of a running Redis into a cluster.
//
//	copy ──> replay changes and verify every key ──> stay in sync ──> finish
//
// The source is one server, or every primary of a Redis Cluster. The replication
// offset of each is stored in the cluster, in the same transaction as the
// changes before it, so a new run continues exactly where the last one stopped.
// docs/decisions/0015-migration.md explains why replaying alone is not enough.
//
// Read Run first, then migration.follow and migration.reconcile.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/statemachine"
)

// Config describes a migration.
type Config struct {
	Source                       bulk.Server // Redis, any node of a Redis Cluster, or with MasterName a Sentinel
	MasterName, SentinelPassword string
	// Selection limits the migration to some keys. The cluster's other keys and its functions are left alone.
	Selection       bulk.Selection
	SkipUnsupported bool // leave out keys whose values the cluster cannot hold
	Target          client.Config
	Replace         bool // delete the cluster's selected keys and start over
	Scan            bool // do not try PSYNC
	DryRun          bool // only check that the data fits
	Finish          bool // writes to the source have stopped
	// Enter receives a value when the operator confirms that writes have stopped. Its capacity is 1.
	Enter <-chan struct{}
	// Event reports a step. Status reports progress and is called often.
	Event, Status func(format string, args ...any)
}

// Result describes a finished run.
type Result struct {
	Keys     int64          `json:"keys"`     // migrated
	Replayed int64          `json:"replayed"` // commands from the replication stream
	Recopied int64          `json:"recopied"` // keys that differed when they were verified
	Skipped  []bulk.Skipped `json:"skipped,omitempty"`
}

type migration struct {
	Config
	Result
	ctx     context.Context
	cluster *bulk.Cluster
	writer  *bulk.Writer

	topology
	finder   finder
	shards   []*shard
	scanning bool // the shards have no replication streams

	at               checkpoint      // covers every command given to the writer
	known            map[string]bool // commands that the cluster has
	growing          map[string]bool // those that may need memory
	announced        map[string]bool // commands that it lacks, once they were reported
	full             bool            // the cluster is above maxmemory, so that the checkpoint could not be claimed
	prompted         bool
	warnedOfTouching bool
	lastWrite        time.Time // by a client of the source
	lastContact      time.Time // with the source

	// Once verified is set, every key outside dirty and postponed equals the source at offset at, unless it was evicted.
	verified  bool
	dirty     keySet
	postponed keySet                 // large keys, which do not count towards a batch
	stale     keySet                 // those of both that are known to have missed a change
	large     map[bulk.Key]time.Time // large keys, and when verifyAgain last read them
	skipped   map[bulk.Key]string    // with the reason; they are absent from the cluster
	others    int64                  // keys in the cluster's selected databases that are not migrated

	evictions evictionWatch
	abortedAt []int64 // by shard: up to this offset, commands that may fail are left to verification
}

// Run migrates until writes have stopped and both sides are verified to be equal.
func Run(ctx context.Context, cfg Config) (Result, error) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	m := &migration{Config: cfg, ctx: ctx, cluster: bulk.NewCluster(ctx, cfg.Target), announced: map[string]bool{}}
	m.finder = finder{given: cfg.Source, masterName: cfg.MasterName, sentinelPassword: cfg.SentinelPassword}
	defer m.cluster.Close()
	if !m.DryRun {
		if err := m.openWriter(); err != nil {
			return Result{}, err
		}
		defer func() { m.writer.Close() }()
	}
	if err := m.takeOver(); err != nil {
		return Result{}, err
	}
	if m.full && !m.Replace {
		m.Event("the cluster is above its maxmemory, so the migration cannot resume; copying again if the data fits")
	}
	for {
		err := m.attempt()
		if ctx.Err() != nil {
			return m.Result, ctx.Err()
		}
		if replyCode(err) == "SESSIONEXPIRED" {
			return m.Result, fmt.Errorf("another run has taken over, or this one was idle for too long: %w", err)
		}
		if replyCode(err) == "EXECABORT" && !m.scanning && m.advancedSinceAbort() {
			m.Event("%v; copying the affected keys instead", err)
			if err = m.rewind(); err == nil {
				continue
			}
		}
		if errors.Is(err, bulk.ErrFull) || replyCode(err) != "" && strings.Contains(err.Error(), statemachine.OutOfMemory) {
			return m.Result, fmt.Errorf("%w; raise maxmemory or delete data, then run this command again", err)
		}
		// A source that never answered is more likely a wrong address than an outage.
		if e, ok := errors.AsType[*sourceError](err); !ok || !e.transient || time.Since(m.lastContact) > 2*m.Source.Timeout {
			return m.Result, err
		}
		m.Event("%v; reconnecting", err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (m *migration) openWriter() error {
	writer, err := bulk.NewWriter(m.cluster)
	if err == nil {
		// No application reads the selected keys yet, and a staged copy might not fit.
		m.writer, writer.InPlace, writer.Bounded = writer, true, true
		go keepAlive(m.ctx, m.Target, writer.Session())
	}
	return err
}

// keepAlive keeps a session from expiring during a long download or while the source is quiet, until it is closed.
func keepAlive(ctx context.Context, target client.Config, session string) {
	cluster := bulk.NewCluster(ctx, target)
	defer cluster.Close()
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if _, err := cluster.Do("SESSION", "KEEPALIVE", session); replyCode(err) == "SESSIONEXPIRED" {
			return
		}
	}
}

func (m *migration) advancedSinceAbort() bool {
	for i, p := range m.at.Shards {
		if m.at.Copied && (i >= len(m.abortedAt) || p.Offset > m.abortedAt[i]) {
			return true
		}
	}
	return false
}

// rewind returns to the stored checkpoint after the cluster has refused a transaction, which a plain retry would repeat.
func (m *migration) rewind() error {
	if err := m.openWriter(); err != nil {
		return err
	}
	m.abortedAt, m.verified = nil, false
	for _, p := range m.at.Shards {
		m.abortedAt = append(m.abortedAt, p.Offset)
	}
	return m.claim() // closes the previous session
}

// attempt migrates for as long as the connections to the source last.
func (m *migration) attempt() (err error) {
	if !m.DryRun {
		if err := m.writer.Flush(); err != nil {
			return err
		}
	}
	ctx, abort := context.WithCancelCause(m.ctx)
	defer func() {
		if IsSourceError(err) { // the watcher may have closed the connections
			err = cmp.Or(context.Cause(ctx), err)
		}
		abort(nil)
		m.disconnect()
	}()
	if err := m.connect(ctx); err != nil {
		return err
	}
	if m.sharded() || m.MasterName != "" {
		go m.finder.watch(ctx, m.topology, abort) // owns copies; ends with ctx
	}
	if err := m.requireLayout(); err != nil {
		return err
	}
	if m.scanning = m.Scan; m.scanning {
		return m.copyByScan()
	}
	switch err := m.resumeOrCopy(); {
	case errors.Is(err, errForbidden):
		m.Event("%v", err)
		for _, sh := range m.shards {
			sh.detach()
		}
		m.scanning = true
		return m.copyByScan()
	case err != nil || m.DryRun:
		return err
	}
	if err := m.follow(); IsSourceError(err) {
		return cmp.Or(m.drain(), err)
	} else if err != nil {
		return err
	}
	return m.finish()
}

// prompt asks the operator to stop the writes. An earlier Enter is taken for an accident.
func (m *migration) prompt(state string) {
	if len(m.Enter) > 0 {
		<-m.Enter
	}
	m.prompted = true
	m.Event("%s; to switch, stop all writes to Redis, then press Enter (or run this command again with --finish)", state)
}

// finishing reports whether the operator has said that writes have stopped.
func (m *migration) finishing() bool {
	m.Finish = m.Finish || m.prompted && len(m.Enter) > 0
	return m.Finish
}
