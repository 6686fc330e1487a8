package daemon

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp"
)

const haltedHelp = "1 while this node is halted because it cannot apply a committed entry."

// metrics makes the registry behind /metrics. Values are read when they are asked for.
func (d *daemon) metrics() *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.MetricsGC, collectors.MetricsMemory)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	reg.MustRegister(certificateMetrics{d})
	counter := func(name, help string, f func() float64) {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Namespace: "raftkv", Name: name, Help: help}, d.ifRunning(f)))
	}
	gauge := func(name, help string, f func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "raftkv", Name: name, Help: help}, d.ifRunning(f)))
	}
	status := func(f func(node.Status) float64) func() float64 {
		return func() float64 { return f(d.servingStatus()) }
	}
	m := func(f func(*node.Metrics) uint64) func() float64 {
		return func() float64 { return float64(f(d.node.Metrics())) }
	}
	clients := func(f func(resp.Stats) uint64) func() float64 {
		return func() float64 { return float64(f(d.clients.Stats())) }
	}
	flag := func(b bool) float64 {
		if b {
			return 1
		}
		return 0
	}

	d.histograms(reg)
	reg.MustRegister(d.backups)
	gauge("is_leader", "1 while this node leads.", status(func(s node.Status) float64 { return flag(s.Role == "leader") }))
	gauge("ready", "1 while this node can serve linearizable reads.", status(func(s node.Status) float64 { return flag(s.Ready) }))
	gauge("voters", "Members with a vote.", status(func(s node.Status) (n float64) {
		for _, m := range s.Members {
			n += flag(!m.Learner)
		}
		return n
	}))
	gauge("failure_tolerance", "Further voters that may fail without costing the quorum, as this node sees it; -1 without a quorum. Voters that are fenced, not ready or out of disk space count as failed.",
		func() float64 { return float64(d.lastSurvey().tolerance) })
	gauge("joining_nodes", "On the leader: nodes that are joining, or wait to.", status(func(s node.Status) float64 { n, _ := d.joiner.counts(s); return float64(n) }))
	gauge("blocked_joins", "On the leader: nodes that cannot join without an operator.", status(func(s node.Status) float64 { _, n := d.joiner.counts(s); return float64(n) }))
	gauge("halted", haltedHelp, func() float64 { return 0 }) // a halted node has a registry of its own
	gauge("apply_stall_seconds", "How long one read or entry has kept the state machine busy; 0 up to the request timeout.", status(func(s node.Status) float64 { return s.ApplyStallSeconds }))
	gauge("term", "Current term.", status(func(s node.Status) float64 { return float64(s.Term) }))
	gauge("last_index", "Last index of the log.", status(func(s node.Status) float64 { return float64(s.LastIndex) }))
	gauge("commit_index", "Highest index known to be committed.", status(func(s node.Status) float64 { return float64(s.CommitIndex) }))
	gauge("applied_index", "Highest index applied.", status(func(s node.Status) float64 { return float64(s.AppliedIndex) }))
	gauge("lag_entries", "Entries that the leader has committed and this node has not applied.", status(func(s node.Status) float64 { return float64(s.Lag) }))
	gauge("snapshot_index", "Last index of the newest snapshot.", status(func(s node.Status) float64 { return float64(s.SnapshotIndex) }))
	gauge("log_bytes", "Bytes of the retained log in memory.", status(func(s node.Status) float64 { return float64(s.LogBytes) }))
	gauge("low_space", "1 while writes are refused because the disk is nearly full.", status(func(s node.Status) float64 { return flag(s.LowSpace) }))
	gauge("differing_members", "Members whose state differed from this node's when they were compared last.", func() float64 { return float64(d.node.Metrics().Differ.Load()) })
	gauge("agreed_index", "Newest entry at which a majority of the voters had this node's state.", status(func(s node.Status) float64 { return float64(s.AgreedIndex) }))
	gauge("clock_skew_seconds", "How far this node's system clock is ahead of the cluster; negative if it is behind.", status(func(s node.Status) float64 { return s.ClockSkewSeconds }))
	gauge("clock_offset_seconds", "Cluster time minus log time. It changes when the clocks of a majority are stepped.", status(func(s node.Status) float64 { return s.ClockOffsetSeconds }))
	counter("clock_starts_total", "Times that this node, as leader, measured downtime with system clocks.", m(func(m *node.Metrics) uint64 { return m.ClockStarts.Load() }))
	gauge("open_requests", "Requests under way.", func() float64 { return float64(d.node.Metrics().Open.Load()) })
	gauge("waiting_requests", "Requests waiting for a leader or for an earlier request on their connection.", func() float64 { return float64(d.node.Metrics().Waiting.Load()) })
	// Also during startup: a 0 would look like a disk that is filling.
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "raftkv", Name: "disk_free_bytes", Help: "Bytes that this node may still write to its data directory."}, func() float64 {
		free, err := d.freeSpace()
		if err != nil {
			return math.NaN()
		}
		return float64(free)
	}))
	gauge("clients", "Client connections.", func() float64 { return float64(d.clients.Connections()) })

	gauge("memory_budget_bytes", "Memory that this node may use.", func() float64 { return float64(d.budget()) })
	gauge("data_bytes", "Accounted size of the data.", func() float64 { return float64(d.limit.memory().Used) })
	gauge("data_limit_bytes", "Size of the data above which keys are evicted or growing writes refused; 0 if there is no limit yet.", func() float64 { return float64(d.limit.memory().Limit()) })
	gauge("data_evictable", "1 while the eviction policy has keys to evict.", func() float64 { return flag(d.limit.memory().Evictable) })
	counter("evicted_keys_total", "Keys evicted at the memory limit.", func() float64 { return float64(d.limit.memory().Evicted) })
	counter("oom_refusals_total", "Commands refused with OOM.", func() float64 { return float64(d.limit.memory().Refused) })

	gauge("feed_watchers", "Active watchers.", func() float64 { return float64(d.feed.Stats().Subscribers) })
	gauge("feed_events_kept", "Recent changes retained for watchers.", func() float64 { return float64(d.feed.Stats().Kept) })

	counter("feed_events_total", "Changes observed.", func() float64 { return float64(d.feed.Stats().Events) })
	counter("feed_cut_total", "Watchers disconnected for being too slow.", func() float64 { return float64(d.feed.Stats().Cut) })
	counter("proposals_total", "Commands appended as leader.", m(func(m *node.Metrics) uint64 { return m.Proposals.Load() }))
	counter("applied_total", "Entries applied.", m(func(m *node.Metrics) uint64 { return m.Applied.Load() }))
	counter("apply_batches_total", "Batches of entries applied.", m(func(m *node.Metrics) uint64 { return m.Batches.Load() }))
	counter("scripts_total", "Scripts that ran here, as leader, for all nodes.", m(func(m *node.Metrics) uint64 { return m.Scripts.Load() }))
	counter("script_runs_total", "Batches of scripts run.", m(func(m *node.Metrics) uint64 { return m.ScriptRuns.Load() }))
	counter("scripts_again_total", "Scripts that ran again because their effects were discarded.", m(func(m *node.Metrics) uint64 { return m.ScriptsAgain.Load() }))
	counter("reads_total", "Linearizable reads.", m(func(m *node.Metrics) uint64 { return m.Reads.Load() }))
	counter("read_rounds_total", "Leadership confirmation rounds for linearizable reads.", m(func(m *node.Metrics) uint64 { return m.ReadRounds.Load() }))
	counter("reads_lost_total", "Reads whose confirmation was lost with the leadership.", m(func(m *node.Metrics) uint64 { return m.ReadsLost.Load() }))
	counter("stale_reads_total", "Reads served from local state.", m(func(m *node.Metrics) uint64 { return m.StaleReads.Load() }))
	counter("log_writes_total", "Writes submitted to the log.", m(func(m *node.Metrics) uint64 { return m.Writes.Load() }))
	counter("log_write_entries_total", "Entries in them.", m(func(m *node.Metrics) uint64 { return m.WriteEntries.Load() }))
	counter("log_write_bytes_total", "Bytes of data in log writes.", m(func(m *node.Metrics) uint64 { return m.WriteBytes.Load() }))
	counter("log_write_seconds_total", "Time that they took.", func() float64 { return float64(d.node.Metrics().WriteNanos.Load()) / 1e9 })
	counter("bolt_transactions_total", "Transactions of bbolt.", func() float64 { return float64(d.store.Transactions()) })
	counter("messages_sent_total", "Messages handed to the network.", m(func(m *node.Metrics) uint64 { return m.Messages.Load() }))
	counter("messages_received_total", "Messages of peers.", m(func(m *node.Metrics) uint64 { return m.Received.Load() }))
	counter("messages_dropped_total", "Peer messages dropped because the inbox was full.", m(func(m *node.Metrics) uint64 { return m.Dropped.Load() }))
	counter("forwarded_total", "Commands forwarded to a leader.", m(func(m *node.Metrics) uint64 { return m.Forwarded.Load() }))
	counter("served_total", "Commands of other nodes that were proposed here.", m(func(m *node.Metrics) uint64 { return m.Served.Load() }))
	counter("served_refused_total", "Commands and reads of other nodes that were refused.", m(func(m *node.Metrics) uint64 { return m.ServedRefused.Load() }))
	counter("served_dropped_total", "Forwarded commands dropped as duplicate or late.", m(func(m *node.Metrics) uint64 { return m.ServedDropped.Load() }))
	counter("malformed_total", "Packets of other nodes that could not be read.", m(func(m *node.Metrics) uint64 { return m.Malformed.Load() }))
	counter("retried_total", "Retries of attempts that were not applied.", m(func(m *node.Metrics) uint64 { return m.Retried.Load() }))
	counter("time_entries_total", "Entries proposed only to advance the log time.", m(func(m *node.Metrics) uint64 { return m.TimeEntries.Load() }))
	counter("refused_total", "Requests that failed and were not applied.", m(func(m *node.Metrics) uint64 { return m.Refused.Load() }))
	counter("unknown_total", "Requests whose outcome is unknown.", m(func(m *node.Metrics) uint64 { return m.Unknown.Load() }))
	counter("busy_total", "Requests rejected because a queue was full.", m(func(m *node.Metrics) uint64 { return m.Busy.Load() }))
	counter("snapshots_total", "Snapshots saved.", m(func(m *node.Metrics) uint64 { return m.Snapshots.Load() }))
	counter("snapshot_errors_total", "Snapshots that could not be saved.", m(func(m *node.Metrics) uint64 { return m.SnapshotErrors.Load() }))
	counter("snapshot_waits_total", "Times that writes waited for a snapshot, so that it stays within its memory.", m(func(m *node.Metrics) uint64 { return m.SnapshotWaits.Load() }))
	counter("log_read_entries_total", "Entries read back from disk, for a follower or after a start.", m(func(m *node.Metrics) uint64 { return m.LogReadEntries.Load() }))
	counter("log_read_errors_total", "Failed reads of the log for a follower, which then gets a snapshot.", m(func(m *node.Metrics) uint64 { return m.LogReadErrors.Load() }))
	counter("damaged_files_total", "Snapshots and log segments that were found damaged or missing.", func() float64 { return float64(d.scrub.found.Load()) })
	gauge("unrepaired_files", "Damaged or missing files that the next start would need.", func() float64 { files, _ := d.scrub.unrepaired(); return float64(files) })
	counter("scrub_passes_total", "Times that the snapshot and all sealed log segments were verified.", func() float64 { return float64(d.scrub.passes.Load()) })
	counter("fetches_total", "Snapshots fetched from another node.", m(func(m *node.Metrics) uint64 { return m.Fetches.Load() }))
	counter("fetch_errors_total", "Snapshots that could not be fetched; each is tried again.", m(func(m *node.Metrics) uint64 { return m.FetchErrors.Load() }))
	counter("divergences_total", "Times that another node's state was found to differ from this one's.", m(func(m *node.Metrics) uint64 { return m.Diverged.Load() }))
	counter("request_panics_total", "Reads, scripts and transactions that failed with an internal error.", m(func(m *node.Metrics) uint64 { return m.Panics.Load() }))
	counter("role_changes_total", "Changes of role.", m(func(m *node.Metrics) uint64 { return m.RoleChanges.Load() }))
	counter("commands_total", "Commands of clients.", clients(func(s resp.Stats) uint64 { return s.Commands }))
	counter("clients_accepted_total", "Client connections taken.", clients(func(s resp.Stats) uint64 { return s.Accepted }))
	counter("clients_refused_total", "Client connections above the limit.", clients(func(s resp.Stats) uint64 { return s.Refused }))
	return reg
}

// ifRunning is f once the node runs, and 0 before.
func (d *daemon) ifRunning(f func() float64) func() float64 {
	return func() float64 {
		if !d.running.Load() {
			return 0
		}
		return f()
	}
}
