# Alert rules for raftkv. Each cluster is one job of Prometheus: rules compare the nodes of a job.
# Nodes are scraped at different moments, so no rule may assume that samples of two nodes are equally old.
groups:
  - name: raftkv
    rules:
      - alert: RaftkvNoLeader
        # After a change of leader, the samples can show none for a whole scrape interval. Followers are ready then.
        expr: sum by (job) (raftkv_is_leader) == 0 unless max by (job) (raftkv_ready) == 1
        for: 15s # an election takes a second at most
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing can be written"
          description: "Run raftkv status. If a majority of the voters is down, start their machines."

      - alert: RaftkvClusterDown
        # Without any node the rule above has no data. This one also fires when service discovery has
        # dropped all targets, and so for a week after you retire a cluster: silence it then.
        expr: count by (job) (last_over_time(raftkv_is_leader[7d])) unless count by (job) (raftkv_is_leader)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} answers"
          description: "The whole cluster is down, or Prometheus cannot reach it."

      - alert: RaftkvNoFailureTolerance
        expr: max by (job) (raftkv_failure_tolerance) < 1 and max by (job) (raftkv_voters) > 1
        for: 5m # longer than a restart
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} would not survive the loss of another node"
          description: "raftkv status --check names the problem and the next step."

      - alert: RaftkvJoinStuck
        expr: max by (job) (raftkv_blocked_joins) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node cannot join {{ $labels.job }}"
          description: "raftkv status says what it waits for."

      - alert: RaftkvJoinSlow
        expr: max by (job) (raftkv_joining_nodes) > 0 unless max by (job) (raftkv_blocked_joins) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A node has been joining {{ $labels.job }} for an hour"
          description: "raftkv status says what it waits for."

      - alert: RaftkvClockSkew
        expr: abs(raftkv_clock_skew_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: "Check NTP on its machine. See docs/clocks.md."

      - alert: RaftkvClockStepped
        # Only ready nodes count: one that is starting has not replayed the offset yet.
        expr: changes((max by (job) (raftkv_clock_offset_seconds and raftkv_ready == 1))[15m:1m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The time of {{ $labels.job }} was stepped to follow a majority of its clocks"
          description: "Check that those clocks are right. See docs/clocks.md."

      - alert: RaftkvNodeNotReady
        expr: raftkv_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no linearizable reads"
          description: "http://{{ $labels.instance }}/readyz says why."

      - alert: RaftkvNodeHalted
        expr: raftkv_halted == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has halted: it cannot apply a committed entry"
          description: "Keep its data directory. See Halted nodes in docs/operations.md."

      - alert: RaftkvRequestPanics
        expr: increase(raftkv_request_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A request failed on {{ $labels.instance }} because of a bug"
          description: "No data was changed. Please report the stack in the node's log."

      - alert: RaftkvNodeDown
        expr: up == 0 and on (job, instance) count_over_time(raftkv_ready[1d]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} doesn't answer"
          description: "On its machine: sudo systemctl status raftkv. The others keep serving while they have a quorum."

      - alert: RaftkvNodeBehind
        # Entries that were committed a minute ago. The offset must be at least the scrape interval.
        expr: max by (job) (raftkv_commit_index offset 1m) - on (job) group_right () raftkv_applied_index > 5000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at least {{ $value | printf \"%.0f\" }} entries behind"
          description: "If it doesn't catch up, its disk, its CPU or the network to it is too slow for the write load."

      - alert: RaftkvDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(raftkv_log_write_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: p99 write latency is {{ $value | humanizeDuration }}"
          description: "On its machine: iostat -x 1. Writes wait for the disks of a majority."

      - alert: RaftkvFilesDamaged
        # The second part is for damage that was found at startup, before the first scrape.
        expr: increase(raftkv_damaged_files_total[1h]) > 0 or (raftkv_damaged_files_total > 0 and time() - process_start_time_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged or missing files"
          description: "It repairs them by itself, and its log names them. Check its disk, and what else writes to its data directory."

      - alert: RaftkvFilesUnrepaired
        expr: raftkv_unrepaired_files > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair its damaged files"
          description: "Do not restart it. raftkv status says why."

      - alert: RaftkvDiskLow
        expr: raftkv_low_space == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is short of disk space"
          description: "Writes are refused once a majority is low on space. Free space, or give it a larger disk."

      - alert: RaftkvDiskFills
        # Needs an hour of history: the log of a new node grows until its first snapshot.
        expr: predict_linear(raftkv_disk_free_bytes[6h], 86400) < 0 and count_over_time(raftkv_disk_free_bytes[5h] offset 1h)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"

      - alert: RaftkvMemoryLow
        expr: max by (job) (raftkv_data_bytes / (raftkv_data_limit_bytes > 0) and raftkv_data_evictable == 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data of {{ $labels.job }} is at {{ $value | humanizePercentage }} of its memory limit"
          description: "At the limit, writes are refused. Delete keys or add memory: see docs/memory.md."

      - alert: RaftkvOutOfMemory
        # A node that replays its log after a restart counts old refusals again.
        expr: max by (job) (increase(raftkv_oom_refusals_total[5m]) unless resets(raftkv_oom_refusals_total[5m]) > 0 unless min_over_time(raftkv_ready[5m]) == 0) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes with OOM"
          description: "Delete keys or add memory: see docs/memory.md."

      - alert: RaftkvClientsRefused
        expr: increase(raftkv_clients_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses new clients"
          description: "raftkv status says why. See Client limit in docs/operations.md."

      - alert: RaftkvStatesDiffer
        expr: raftkv_differing_members > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has seen a node whose state differs from its own"
          description: "See State divergence in docs/operations.md."

      - alert: RaftkvCertificateEnds
        expr: raftkv_certificate_not_after_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.use }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the file: nodes reload it automatically."

      - alert: RaftkvBackupOld
        # For backups every day. Only nodes with backup.every have this metric.
        expr: time() - max by (job) (raftkv_backup_taken_seconds) > 26 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no backup of the last 26 hours"
          description: "raftkv status says why."

      - alert: RaftkvBackupFails
        expr: increase(raftkv_backup_failures_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not make a backup"
          description: "On its machine: sudo journalctl -u raftkv."

      - alert: RaftkvArchiveBehind
        expr: max by (job) (raftkv_archive_lag_seconds) > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The log archive of {{ $labels.job }} is behind"
          description: "raftkv status says why."

      - alert: RaftkvArchiveGap
        # Not increase(): a gap is often counted at startup, before the first scrape.
        expr: raftkv_archive_gaps_total > 0 unless raftkv_archive_gaps_total == raftkv_archive_gaps_total offset 1h
        labels: {severity: warning}
        annotations:
          summary: "The log archive of {{ $labels.job }} has a gap"
          description: "raftkv backup show lists what is covered."

      - alert: RaftkvLogUnreadable
        expr: increase(raftkv_log_read_errors_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not read its log"
          description: "Its log names the cause. Check its disk."
