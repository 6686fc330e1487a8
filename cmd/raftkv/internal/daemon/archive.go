package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

const (
	archivePoll     = time.Second
	archiveAsk      = 250 * time.Millisecond // wait for other nodes' reports
	archiveFlush    = 2 * time.Second        // for the last upload at shutdown
	archiveLagLimit = 10 * time.Second       // status warns above it
	archiveLogEvery = time.Minute            // between log lines about failures
)

// archiveQuestion asks another node for its backup.Report.
var archiveQuestion = []byte("archive?")

// archive connects a backup.Archiver to the node, its peers, status and metrics.
type archive struct {
	*backup.Archiver
	d      *daemon
	logged time.Time // of the last failure in the log; owned by run
}

func newArchive(d *daemon, plan backupPlan) *archive {
	a := &archive{Archiver: backup.NewArchiver(d.cfg.Node.Name, int64(d.cfg.Backup.ArchiveBufferBytes)), d: d}
	a.follow(plan)
	return a
}

// follow applies a changed plan.
func (a *archive) follow(plan backupPlan) {
	if !plan.ArchiveLog {
		plan.store = nil
	}
	a.SetStore(plan.store)
}

// observer returns node.Config.Applied for a machine that was restored from durable.Snapshot. It first buffers
// the log before that snapshot, which is not applied again and may not have been archived before a crash.
func (a *archive) observer(m *statemachine.Machine, durable raft.Durable) (func([]raft.Entry, [16]byte), error) {
	add := func(entries []raft.Entry, hash [16]byte) { a.Add(entries, hash, time.Duration(m.ClockOffset())) }
	cfg := a.d.cfg.Backup
	if !cfg.ArchiveLog {
		return add, nil
	}
	entries, err := entriesUpTo(a.d.store, durable, durable.Snapshot.Last, int(cfg.ArchiveBufferBytes))
	if len(entries) > 0 {
		add(entries, durable.Snapshot.Hash)
	}
	return add, err
}

// answer returns the answer to archiveQuestion, and nil for other questions.
func (a *archive) answer(question []byte) []byte {
	if !bytes.Equal(question, archiveQuestion) {
		return nil
	}
	b, _ := json.Marshal(a.Report(a.d.node.Ready())) // plain fields
	return b
}

// run archives until ctx ends, which is after the last entry was applied, and then flushes the buffer.
func (a *archive) run(ctx context.Context) {
	tick := time.NewTicker(archivePoll)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-a.Full():
		case <-ctx.Done():
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), archiveFlush)
			defer cancel()
			for a.step(ctx, nil, true) {
			}
			return
		}
		if a.Status().On {
			// Under load there is always more to upload: refresh the reports once per poll interval.
			others, asked := askPeers[backup.Report](ctx, a.d, archiveQuestion, archiveAsk), time.Now()
			for range len(a.d.others()) - len(others) {
				others = append(others, backup.Report{})
			}
			for a.step(ctx, others, false) && time.Since(asked) < archivePoll {
			}
		}
	}
}

// step calls Archiver.Step and logs failures and gaps.
func (a *archive) step(ctx context.Context, others []backup.Report, flush bool) (more bool) {
	before := a.Status()
	more, err := a.Step(ctx, a.d.id.Cluster().String(), a.d.node.Ready(), others, flush)
	if err != nil && (flush || ctx.Err() == nil && time.Since(a.logged) > archiveLogEvery) {
		a.logged = time.Now()
		a.d.log.Error("archiving the log failed", "error", err.Error()+hiddenByUnit(err))
	}
	after := a.Status()
	if after.Gaps > before.Gaps {
		a.d.log.Error("the log archive has a gap; point-in-time recovery resumes with the next backup", "resumes_at", uint64(after.Archived.First))
	}
	if after.Archived.First > before.Archived.First {
		a.d.backups.wake()
	}
	return more
}

// lagWarning returns a line for raftkv status if the archive is behind.
func (a *archive) lagWarning() string {
	s := a.Status()
	if s.Lag <= archiveLagLimit {
		return ""
	}
	line := fmt.Sprintf("the log archive is %v behind", s.Lag.Round(time.Second))
	if s.Err != nil {
		line += ": " + s.Err.Error()
	}
	return line
}

var (
	archiveIndex    = prometheus.NewDesc("raftkv_archive_index", "Highest log index that any node has archived.", nil, nil)
	archiveLag      = prometheus.NewDesc("raftkv_archive_lag_seconds", "Time since this node applied the oldest entry that is not archived yet.", nil, nil)
	archiveGaps     = prometheus.NewDesc("raftkv_archive_gaps_total", "Gaps that this node had to leave in the log archive.", nil, nil)
	archiveFailures = prometheus.NewDesc("raftkv_archive_failures_total", "Failed attempts of this node to list or write the log archive.", nil, nil)
)

// Describe implements prometheus.Collector.
func (a *archive) Describe(all chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{archiveIndex, archiveLag, archiveGaps, archiveFailures} {
		all <- d
	}
}

// Collect implements prometheus.Collector. There are no series while archiving is off.
func (a *archive) Collect(all chan<- prometheus.Metric) {
	if s := a.Status(); s.On {
		all <- prometheus.MustNewConstMetric(archiveIndex, prometheus.GaugeValue, float64(s.Archived.Last))
		all <- prometheus.MustNewConstMetric(archiveLag, prometheus.GaugeValue, s.Lag.Seconds())
		all <- prometheus.MustNewConstMetric(archiveGaps, prometheus.CounterValue, float64(s.Gaps))
		all <- prometheus.MustNewConstMetric(archiveFailures, prometheus.CounterValue, float64(s.Failures))
	}
}
