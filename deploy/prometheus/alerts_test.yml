# promtool test rules deploy/prometheus/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: all is well
    interval: 15s
    input_series:
      - {series: 'raftkv_is_leader{job="kv", instance="n1"}', values: '1x500'}
      - {series: 'raftkv_is_leader{job="kv", instance="n2"}', values: '0x500'}
      - {series: 'raftkv_ready{job="kv", instance="n1"}', values: '1x500'}
      - {series: 'up{job="kv", instance="n1"}', values: '1x500'}
      - {series: 'up{job="other", instance="db"}', values: '0x500'}
      - {series: 'raftkv_commit_index{job="kv", instance="n1"}', values: '0+900x500'}
      - {series: 'raftkv_applied_index{job="kv", instance="n1"}', values: '0+900x500'}
      - {series: 'raftkv_log_write_duration_seconds_bucket{job="kv", instance="n1", le="0.01"}', values: '0+100x500'}
      - {series: 'raftkv_log_write_duration_seconds_bucket{job="kv", instance="n1", le="+Inf"}', values: '0+100x500'}
      - {series: 'raftkv_low_space{job="kv", instance="n1"}', values: '0x500'}
      - {series: 'raftkv_disk_free_bytes{job="kv", instance="n1"}', values: '50000000000-1000x500'}
      - {series: 'raftkv_differing_members{job="kv", instance="n1"}', values: '0x500'}
      - {series: 'raftkv_certificate_not_after_seconds{job="kv", instance="n1", use="peers"}', values: '8000000x500'}
      - {series: 'raftkv_backup_taken_seconds{job="kv", instance="n1"}', values: '1x500'}
      - {series: 'raftkv_backup_failures_total{job="kv", instance="n1"}', values: '2x500'}
    alert_rule_test:
      - {eval_time: 2h, alertname: RaftkvNoLeader}
      - {eval_time: 2h, alertname: RaftkvNodeNotReady}
      - {eval_time: 2h, alertname: RaftkvNodeDown}
      - {eval_time: 2h, alertname: RaftkvNodeBehind}
      - {eval_time: 2h, alertname: RaftkvDiskSlow}
      - {eval_time: 2h, alertname: RaftkvDiskLow}
      - {eval_time: 2h, alertname: RaftkvDiskFills}
      - {eval_time: 2h, alertname: RaftkvStatesDiffer}
      - {eval_time: 2h, alertname: RaftkvCertificateEnds}
      - {eval_time: 2h, alertname: RaftkvBackupOld}
      - {eval_time: 2h, alertname: RaftkvBackupFails}

  - name: total outage
    interval: 15s
    input_series:
      - {series: 'raftkv_is_leader{job="kv", instance="n1"}', values: '1x4 stale'}
      - {series: 'raftkv_is_leader{job="kv", instance="n2"}', values: '0x20 stale'}
      - {series: 'raftkv_is_leader{job="other", instance="m1"}', values: '1x100'}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftkvClusterDown}
      - eval_time: 6m
        alertname: RaftkvClusterDown
        exp_alerts: [{exp_labels: {severity: critical, job: kv}, exp_annotations: {summary: "No node of kv answers", description: "The whole cluster is down, or Prometheus cannot reach it."}}]

  - name: clocks
    interval: 1m
    input_series:
      - {series: 'raftkv_clock_skew_seconds{job="kv", instance="n1"}', values: '0.2x20'}
      - {series: 'raftkv_clock_skew_seconds{job="kv", instance="n2"}', values: '-90x20'}
      - {series: 'raftkv_clock_offset_seconds{job="kv", instance="n1"}', values: '-5 -5 0 -5x5 60x10'} # a restart, then a step
      - {series: 'raftkv_ready{job="kv", instance="n1"}', values: '1 1 0 1x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftkvClockSkew
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n2}, exp_annotations: {summary: "The clock of n2 is off by 1m 30s", description: "Check NTP on its machine. See docs/clocks.md."}}]
      - {eval_time: 6m, alertname: RaftkvClockStepped}
      - eval_time: 12m
        alertname: RaftkvClockStepped
        exp_alerts: [{exp_labels: {severity: warning, job: kv}, exp_annotations: {summary: "The time of kv was stepped to follow a majority of its clocks", description: "Check that those clocks are right. See docs/clocks.md."}}]

  - name: everything is wrong
    interval: 15s
    input_series:
      - {series: 'raftkv_is_leader{job="kv", instance="n1"}', values: '1x4 0x10000'} # until 1m
      - {series: 'raftkv_is_leader{job="kv", instance="n2"}', values: '0x10000'}
      - {series: 'raftkv_is_leader{job="other", instance="m1"}', values: '1x10000'}
      - {series: 'raftkv_ready{job="kv", instance="n1"}', values: '0x10000'}
      - {series: 'raftkv_ready{job="kv", instance="n3"}', values: '1x8 stale'}
      - {series: 'up{job="kv", instance="n3"}', values: '1x8 0x10000'}
      - {series: 'raftkv_commit_index{job="kv", instance="n1"}', values: '0+900x10000'}
      - {series: 'raftkv_applied_index{job="kv", instance="n1"}', values: '0+900x10000'}
      - {series: 'raftkv_applied_index{job="kv", instance="n2"}', values: '0x10000'}
      - {series: 'raftkv_log_write_duration_seconds_bucket{job="kv", instance="n1", le="0.1"}', values: '0+90x10000'}
      - {series: 'raftkv_log_write_duration_seconds_bucket{job="kv", instance="n1", le="0.25"}', values: '0+100x10000'}
      - {series: 'raftkv_log_write_duration_seconds_bucket{job="kv", instance="n1", le="+Inf"}', values: '0+100x10000'}
      - {series: 'raftkv_low_space{job="kv", instance="n1"}', values: '1x10000'}
      - {series: 'raftkv_disk_free_bytes{job="kv", instance="n1"}', values: '20000000000-10000000x10000'}
      - {series: 'raftkv_differing_members{job="kv", instance="n1"}', values: '1x10000'}
      - {series: 'raftkv_certificate_not_after_seconds{job="kv", instance="n1", use="peers"}', values: '1000000x10000'}
      - {series: 'raftkv_backup_failures_total{job="kv", instance="n1"}', values: '0x300 1x10000'}
    alert_rule_test:
      - {eval_time: 1m, alertname: RaftkvNoLeader}
      - eval_time: 3m
        alertname: RaftkvNoLeader
        exp_alerts: [{exp_labels: {severity: critical, job: kv}, exp_annotations: {summary: "kv has no leader: nothing can be written", description: "Run raftkv status. If a majority of the voters is down, start their machines."}}]
      - eval_time: 2m
        alertname: RaftkvNodeNotReady
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "n1 serves no linearizable reads", description: "http://n1/readyz says why."}}]
      - eval_time: 5m
        alertname: RaftkvNodeDown
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n3}, exp_annotations: {summary: "n3 doesn't answer", description: "On its machine: sudo systemctl status raftkv. The others keep serving while they have a quorum."}}]
      - eval_time: 5m
        alertname: RaftkvNodeBehind
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n2}, exp_annotations: {summary: "n2 is at least 14400 entries behind", description: "If it doesn't catch up, its disk, its CPU or the network to it is too slow for the write load."}}]
      - eval_time: 20m
        alertname: RaftkvDiskSlow
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "The disk of n1 is slow: p99 write latency is 235ms", description: "On its machine: iostat -x 1. Writes wait for the disks of a majority."}}]
      - eval_time: 2m
        alertname: RaftkvDiskLow
        exp_alerts: [{exp_labels: {severity: critical, job: kv, instance: n1}, exp_annotations: {summary: "n1 is short of disk space", description: "Writes are refused once a majority is low on space. Free space, or give it a larger disk."}}]
      - eval_time: 2h
        alertname: RaftkvDiskFills
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "The disk of n1 will be full within a day"}}]
      - eval_time: 1m
        alertname: RaftkvStatesDiffer
        exp_alerts: [{exp_labels: {severity: critical, job: kv, instance: n1}, exp_annotations: {summary: "n1 has seen a node whose state differs from its own", description: "See State divergence in docs/operations.md."}}]
      - eval_time: 20m
        alertname: RaftkvCertificateEnds
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1, use: peers}, exp_annotations: {summary: "The certificate of n1 for peers expires in 11d 13h 26m 40s", description: "Replace the file: nodes reload it automatically."}}]
      - eval_time: 80m
        alertname: RaftkvBackupFails
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "n1 could not make a backup", description: "On its machine: sudo journalctl -u raftkv."}}]

  - interval: 1m
    input_series:
      - {series: 'raftkv_archive_lag_seconds{job="kv", instance="n1"}', values: '4x10 60+60x10 4x100'}
      - {series: 'raftkv_archive_gaps_total{job="kv", instance="n1"}', values: '0x21 1x100'}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftkvArchiveBehind}
      - {eval_time: 9m, alertname: RaftkvArchiveGap}
      - eval_time: 20m
        alertname: RaftkvArchiveBehind
        exp_alerts: [{exp_labels: {severity: warning, job: kv}, exp_annotations: {summary: "The log archive of kv is behind", description: "raftkv status says why."}}]
      - eval_time: 30m
        alertname: RaftkvArchiveGap
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "The log archive of kv has a gap", description: "raftkv backup show lists what is covered."}}]
      - {eval_time: 100m, alertname: RaftkvArchiveGap}

  - name: memory runs out, except in a cache
    interval: 1m
    input_series:
      - {series: 'raftkv_data_bytes{job="kv",instance="n1"}', values: 90x20}
      - {series: 'raftkv_data_limit_bytes{job="kv",instance="n1"}', values: 100x20}
      - {series: 'raftkv_data_evictable{job="kv",instance="n1"}', values: 0x20}
      - {series: 'raftkv_oom_refusals_total{job="kv",instance="n1"}', values: 0x10 1+1x10}
      - {series: 'raftkv_data_bytes{job="cache",instance="c1"}', values: 100x20}
      - {series: 'raftkv_data_limit_bytes{job="cache",instance="c1"}', values: 100x20}
      - {series: 'raftkv_data_evictable{job="cache",instance="c1"}', values: 1x20}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftkvMemoryLow
        exp_alerts: [{exp_labels: {severity: warning, job: kv}, exp_annotations: {summary: "The data of kv is at 90% of its memory limit", description: "At the limit, writes are refused. Delete keys or add memory: see docs/memory.md."}}]
      - {eval_time: 10m, alertname: RaftkvOutOfMemory}
      - eval_time: 15m
        alertname: RaftkvOutOfMemory
        exp_alerts: [{exp_labels: {severity: critical, job: kv}, exp_annotations: {summary: "kv refuses writes with OOM", description: "Delete keys or add memory: see docs/memory.md."}}]

  - name: a node reaches its client limit
    interval: 1m
    input_series:
      - {series: 'raftkv_clients_refused_total{job="kv",instance="n1"}', values: 7x10 8+1x10}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftkvClientsRefused}
      - eval_time: 12m
        alertname: RaftkvClientsRefused
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "n1 refuses new clients", description: "raftkv status says why. See Client limit in docs/operations.md."}}]

  - name: panics
    interval: 1m
    input_series:
      - {series: 'raftkv_halted{job="kv",instance="n1"}', values: 0x5 1x20}
      - {series: 'raftkv_halted{job="kv",instance="n2"}', values: 0x25}
      - {series: 'raftkv_request_panics_total{job="kv",instance="n2"}', values: 0x5 1x20}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftkvNodeHalted}
      - {eval_time: 5m, alertname: RaftkvRequestPanics}
      - eval_time: 6m
        alertname: RaftkvNodeHalted
        exp_alerts: [{exp_labels: {severity: critical, job: kv, instance: n1}, exp_annotations: {summary: "n1 has halted: it cannot apply a committed entry", description: "Keep its data directory. See Halted nodes in docs/operations.md."}}]
      - eval_time: 7m
        alertname: RaftkvRequestPanics
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n2}, exp_annotations: {summary: "A request failed on n2 because of a bug", description: "No data was changed. Please report the stack in the node's log."}}]
      - {eval_time: 24m, alertname: RaftkvRequestPanics}

  - name: an old backup # apart from the other series, which take a minute to evaluate over 28 hours
    interval: 4m
    input_series:
      - {series: 'raftkv_backup_taken_seconds{job="kv", instance="n1"}', values: '0x450'}
      - {series: 'raftkv_backup_taken_seconds{job="kv", instance="n2"}', values: '3600x450'} # the newest counts
    alert_rule_test:
      - {eval_time: 26h30m, alertname: RaftkvBackupOld}
      - eval_time: 28h10m
        alertname: RaftkvBackupOld
        exp_alerts: [{exp_labels: {severity: warning, job: kv}, exp_annotations: {summary: "kv has no backup of the last 26 hours", description: "raftkv status says why."}}]

  - name: damaged files
    interval: 1m
    input_series:
      - {series: 'raftkv_damaged_files_total{job="kv",instance="n1"}', values: 0x5 1x70}
      - {series: 'raftkv_unrepaired_files{job="kv",instance="n1"}', values: 0x5 1x15 0x55}
      - {series: 'raftkv_damaged_files_total{job="kv",instance="n2"}', values: 1x76} # found at startup
      - {series: 'process_start_time_seconds{job="kv",instance="n2"}', values: 0x76}
    alert_rule_test:
      - eval_time: 7m
        alertname: RaftkvFilesDamaged
        exp_alerts:
          - {exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "n1 found damaged or missing files", description: &damaged "It repairs them by itself, and its log names them. Check its disk, and what else writes to its data directory."}}
          - {exp_labels: {severity: warning, job: kv, instance: n2}, exp_annotations: {summary: "n2 found damaged or missing files", description: *damaged}}
      - {eval_time: 75m, alertname: RaftkvFilesDamaged}
      - {eval_time: 10m, alertname: RaftkvFilesUnrepaired}
      - eval_time: 18m
        alertname: RaftkvFilesUnrepaired
        exp_alerts: [{exp_labels: {severity: critical, job: kv, instance: n1}, exp_annotations: {summary: "n1 cannot repair its damaged files", description: "Do not restart it. raftkv status says why."}}]

  - name: a failed read of the log
    interval: 1m
    input_series:
      - {series: 'raftkv_log_read_errors_total{job="kv",instance="n1"}', values: 0x5 1x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftkvLogUnreadable}
      - eval_time: 7m
        alertname: RaftkvLogUnreadable
        exp_alerts: [{exp_labels: {severity: warning, job: kv, instance: n1}, exp_annotations: {summary: "n1 could not read its log", description: "Its log names the cause. Check its disk."}}]

  - name: a busy cluster changes its leader at 70s; n1 and n2 are scraped each minute, 45s apart
    interval: 15s
    input_series:
      - {series: 'raftkv_commit_index{job="kv",instance="n1"}', values: _ 22500 _ _ _ 112500 _ _ _ 202500 _ _ _ 292500 _ _ _ 382500 _ _ _}
      - {series: 'raftkv_applied_index{job="kv",instance="n1"}', values: _ 22500 _ _ _ 112500 _ _ _ 202500 _ _ _ 292500 _ _ _ 382500 _ _ _}
      - {series: 'raftkv_ready{job="kv",instance="n1"}', values: _ 1 _ _ _ 1 _ _ _ 1 _ _ _ 1 _ _ _ 1 _ _ _}
      - {series: 'raftkv_is_leader{job="kv",instance="n1"}', values: _ 1 _ _ _ 0 _ _ _ 0 _ _ _ 0 _ _ _ 0 _ _ _}
      - {series: 'raftkv_commit_index{job="kv",instance="n2"}', values: 0 _ _ _ 90000 _ _ _ 180000 _ _ _ 270000 _ _ _ 360000 _ _ _ 450000}
      - {series: 'raftkv_applied_index{job="kv",instance="n2"}', values: 0 _ _ _ 90000 _ _ _ 180000 _ _ _ 270000 _ _ _ 360000 _ _ _ 450000}
      - {series: 'raftkv_ready{job="kv",instance="n2"}', values: 1 _ _ _ 1 _ _ _ 1 _ _ _ 1 _ _ _ 1 _ _ _ 1}
      - {series: 'raftkv_is_leader{job="kv",instance="n2"}', values: 0 _ _ _ 0 _ _ _ 1 _ _ _ 1 _ _ _ 1 _ _ _ 1}
    alert_rule_test:
      - {eval_time: 105s, alertname: RaftkvNoLeader}
      - {eval_time: 5m, alertname: RaftkvNodeBehind}

  - name: restarted nodes replay old refusals
    interval: 1m
    input_series:
      - {series: 'raftkv_oom_refusals_total{job="kv",instance="n1"}', values: 9x10 4x10}
      - {series: 'raftkv_oom_refusals_total{job="kv",instance="n2"}', values: _x8 0x2 4x10}
      - {series: 'raftkv_ready{job="kv",instance="n2"}', values: _x8 0x2 1x10}
    alert_rule_test:
      - {eval_time: 12m, alertname: RaftkvOutOfMemory}

  - name: failure tolerance and joins
    interval: 1m
    input_series:
      - {series: 'raftkv_failure_tolerance{job="kv",instance="n1"}', values: 1x10 0x70}
      - {series: 'raftkv_failure_tolerance{job="kv",instance="n2"}', values: -1x80} # cut off
      - {series: 'raftkv_voters{job="kv",instance="n1"}', values: 3x80}
      - {series: 'raftkv_failure_tolerance{job="single",instance="s1"}', values: 0x80}
      - {series: 'raftkv_voters{job="single",instance="s1"}', values: 1x80}
      - {series: 'raftkv_joining_nodes{job="kv",instance="n1"}', values: 1x80}
      - {series: 'raftkv_blocked_joins{job="kv",instance="n1"}', values: 1x10 0x70}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftkvNoFailureTolerance}
      - eval_time: 17m
        alertname: RaftkvNoFailureTolerance
        exp_alerts: [{exp_labels: {severity: critical, job: kv}, exp_annotations: {summary: "kv would not survive the loss of another node", description: "raftkv status --check names the problem and the next step."}}]
      - eval_time: 6m
        alertname: RaftkvJoinStuck
        exp_alerts: [{exp_labels: {severity: warning, job: kv}, exp_annotations: {summary: "A node cannot join kv", description: "raftkv status says what it waits for."}}]
      - {eval_time: 30m, alertname: RaftkvJoinStuck}
      - {eval_time: 30m, alertname: RaftkvJoinSlow}
      - eval_time: 75m
        alertname: RaftkvJoinSlow
        exp_alerts: [{exp_labels: {severity: warning, job: kv}, exp_annotations: {summary: "A node has been joining kv for an hour", description: "raftkv status says what it waits for."}}]
