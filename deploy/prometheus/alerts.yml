# Alert rules for one cluster per scrape job, whose name contains "kvorum". Add this file to Prometheus's rule_files.
# After a change, run: promtool test rules deploy/prometheus/alerts.test.yml
groups:
  - name: kvorum
    rules:
      - alert: KvorumNodeDown
        expr: up{job=~".*kvorum.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
      - alert: KvorumUnavailable
        # Also fires when no node can be scraped.
        expr: count by (job) (up{job=~".*kvorum.*"}) unless max by (job) (kvorum_raft_has_quorum) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} reports a quorum, so writes fail."
      - alert: KvorumRequestsFail
        expr: kvorum_problem{severity="broken"}
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}; run kvorum doctor."
      - alert: KvorumWeakened
        # Long enough for the restart of one node.
        expr: kvorum_problem{severity="weak"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }} of {{ $labels.member }}; run kvorum doctor."
      - alert: KvorumNeedsAttention
        expr: kvorum_problem{severity="advice"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}; run kvorum doctor."
      - alert: KvorumPeerDisconnected
        expr: kvorum_peer_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no connection to {{ $labels.peer }}."
      - alert: KvorumNodeCannotVote
        expr: kvorum_raft_may_vote == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} may not vote; run kvorum doctor."
      - alert: KvorumFrequentElections
        expr: max by (job) (increase(kvorum_raft_leader_changes_total[15m])) > 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The leader of {{ $labels.job }} changes often; check disk and network latency."
      - alert: KvorumWritesFailing
        expr: |
          sum by (job, instance) (rate(kvorum_proposals_total{result="failed"}[5m]))
            / sum by (job, instance) (rate(kvorum_proposals_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "More than 5% of the writes on {{ $labels.instance }} fail."
      - alert: KvorumSlowDisk
        expr: histogram_quantile(0.99, rate(kvorum_wal_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One log sync in 100 on {{ $labels.instance }} takes more than 250 ms."
      - alert: KvorumQuotaNearlyFull
        # History may fill the rest.
        expr: kvorum_store_live_bytes / etcd_server_quota_backend_bytes > 0.85
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} uses more than 85% of its quota; delete keys or raise it."
      - alert: KvorumMemoryBudgetExhausted
        expr: sum by (job, instance) (rate(kvorum_memory_refusals_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses requests for lack of memory."
      - alert: KvorumRefusesClients
        # The rule above covers the two pools of memory, also for releases without this metric.
        expr: rate(kvorum_load_refusals_total{resource!~"connections|requests"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses clients for the resource {{ $labels.resource }}; run kvorum doctor."
      - alert: KvorumClientsWait
        expr: rate(kvorum_load_waits_total[5m]) > 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Clients of {{ $labels.instance }} wait for the resource {{ $labels.resource }}; run kvorum doctor."
      - alert: KvorumFileDescriptorsLow
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) kvorum_node_info
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than 80% of its file descriptors."
      - alert: KvorumArchiveLagging
        expr: max by (job) (kvorum_archive_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.job }} is more than a minute behind; run kvorum doctor."
      - alert: KvorumBackupOverdue
        expr: |
          min by (job) (kvorum_backup_age_seconds / kvorum_backup_interval_seconds) > 2
          unless max by (job) (kvorum_backup_postponed) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has had no verified backup for two intervals."
