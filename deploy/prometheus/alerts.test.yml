# Each test gives a faulty and a healthy series, and lists every alert that may fire.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: availability
    interval: 1m
    input_series:
      - { series: 'up{job="kvorum-a", instance="a1"}', values: 1x20 }
      - { series: 'kvorum_raft_has_quorum{job="kvorum-a", instance="a1"}', values: 1x20 }
      - { series: 'kvorum_raft_may_vote{job="kvorum-a", instance="a1"}', values: 1x20 }
      - { series: 'kvorum_peer_connected{job="kvorum-a", instance="a1", peer="a2"}', values: 1x18 0 0 }
      - { series: 'kvorum_raft_leader_changes_total{job="kvorum-a", instance="a1"}', values: 1x10 2x9 }
      - { series: 'up{job="kvorum-b", instance="b1"}', values: 1x20 }
      - { series: 'kvorum_raft_has_quorum{job="kvorum-b", instance="b1"}', values: 0x20 }
      - { series: 'kvorum_raft_may_vote{job="kvorum-b", instance="b1"}', values: 0x20 }
      - { series: 'kvorum_peer_connected{job="kvorum-b", instance="b1", peer="b2"}', values: 0x20 }
      - { series: 'kvorum_raft_leader_changes_total{job="kvorum-b", instance="b1"}', values: 0+1x20 }
      - { series: 'up{job="kvorum-c", instance="c1"}', values: 0x20 }
      - { series: 'up{job="other", instance="x"}', values: 0x20 }
    promql_expr_test:
      - expr: &firing count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvorumUnavailable", job="kvorum-b"}', value: 1 }
          - { labels: '{alertname="KvorumNodeCannotVote", job="kvorum-b"}', value: 1 }
          - { labels: '{alertname="KvorumPeerDisconnected", job="kvorum-b"}', value: 1 }
          - { labels: '{alertname="KvorumFrequentElections", job="kvorum-b"}', value: 1 }
          - { labels: '{alertname="KvorumUnavailable", job="kvorum-c"}', value: 1 }
          - { labels: '{alertname="KvorumNodeDown", job="kvorum-c"}', value: 1 }
  - name: load
    interval: 1m
    input_series:
      - { series: 'kvorum_proposals_total{job="good", result="accepted"}', values: 0+100x20 }
      - { series: 'kvorum_proposals_total{job="good", result="failed"}', values: 0+1x20 }
      - { series: 'kvorum_wal_sync_duration_seconds_bucket{job="good", le="0.2048"}', values: 0+100x20 }
      - { series: 'kvorum_wal_sync_duration_seconds_bucket{job="good", le="0.4096"}', values: 0+100x20 }
      - { series: 'kvorum_wal_sync_duration_seconds_bucket{job="good", le="+Inf"}', values: 0+100x20 }
      - { series: 'kvorum_memory_refusals_total{job="good", use="requests"}', values: 0x15 9x4 }
      - { series: 'kvorum_proposals_total{job="bad", result="accepted"}', values: 0+100x20 }
      - { series: 'kvorum_proposals_total{job="bad", result="failed"}', values: 0+10x20 }
      - { series: 'kvorum_wal_sync_duration_seconds_bucket{job="bad", le="0.2048"}', values: 0+90x20 }
      - { series: 'kvorum_wal_sync_duration_seconds_bucket{job="bad", le="0.4096"}', values: 0+100x20 }
      - { series: 'kvorum_wal_sync_duration_seconds_bucket{job="bad", le="+Inf"}', values: 0+100x20 }
      - { series: 'kvorum_memory_refusals_total{job="bad", use="requests"}', values: 0+9x20 }
      - { series: 'kvorum_load_refusals_total{job="good", resource="quota"}', values: 0x15 9x4 }
      - { series: 'kvorum_load_refusals_total{job="bad", resource="quota"}', values: 0+1x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvorumWritesFailing", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumSlowDisk", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumMemoryBudgetExhausted", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumRefusesClients", job="bad"}', value: 1 }
  - name: resources
    interval: 1m
    input_series:
      - { series: 'kvorum_store_live_bytes{job="good"}', values: 90x40 }
      - { series: 'etcd_server_quota_backend_bytes{job="good"}', values: 9223372036854775808x40 }
      - { series: 'kvorum_backup_age_seconds{job="good"}', values: 3000x40 }
      - { series: 'kvorum_backup_interval_seconds{job="good"}', values: 3600x40 }
      - { series: 'kvorum_archive_lag_seconds{job="good"}', values: 1x36 90x3 }
      - { series: 'kvorum_archive_lag_seconds{job="bad", instance="follower"}', values: 0x40 }
      - { series: 'kvorum_archive_lag_seconds{job="bad", instance="leader"}', values: 0+60x40 }
      - { series: 'process_open_fds{job="other"}', values: 900x40 }
      - { series: 'process_max_fds{job="other"}', values: 1024x40 }
      - { series: 'kvorum_store_size_bytes{job="history"}', values: 99x40 }
      - { series: 'kvorum_store_live_bytes{job="history"}', values: 50x40 }
      - { series: 'etcd_server_quota_backend_bytes{job="history"}', values: 100x40 }
      - { series: 'kvorum_store_live_bytes{job="bad"}', values: 90x40 }
      - { series: 'etcd_server_quota_backend_bytes{job="bad"}', values: 100x40 }
      - { series: 'kvorum_backup_age_seconds{job="bad"}', values: Inf+0x40 }
      - { series: 'kvorum_backup_interval_seconds{job="bad"}', values: 3600x40 }
      - { series: 'kvorum_backup_postponed{job="bad"}', values: 0x40 }
      - { series: 'kvorum_backup_age_seconds{job="migration"}', values: Inf+0x40 }
      - { series: 'kvorum_backup_interval_seconds{job="migration"}', values: 3600x40 }
      - { series: 'kvorum_backup_postponed{job="migration"}', values: 1x40 }
      - { series: 'kvorum_node_info{job="bad", name="n1"}', values: 1x40 }
      - { series: 'process_open_fds{job="bad"}', values: 900x40 }
      - { series: 'process_max_fds{job="bad"}', values: 1024x40 }
      - { series: 'kvorum_load_waits_total{job="good", resource="log"}', values: 0x25 0+9000x15 }
      - { series: 'kvorum_load_waits_total{job="bad", resource="log"}', values: 0+9000x40 }
    promql_expr_test:
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="KvorumQuotaNearlyFull", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumArchiveLagging", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumBackupOverdue", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumFileDescriptorsLow", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumClientsWait", job="bad"}', value: 1 }
  - name: self-check
    interval: 1m
    input_series:
      - { series: 'kvorum_problem{job="restart", code="voter-unavailable", severity="weak"}', values: _x20 1 }
      - { series: 'kvorum_problem{job="import", code="quota-filling", severity="advice"}', values: _x17 1x3 }
      - { series: 'kvorum_problem{job="bad", code="commit-stalled", severity="broken"}', values: _x20 1 }
      - { series: 'kvorum_problem{job="bad", code="disk-hung", severity="weak"}', values: _x18 1x2 }
      - { series: 'kvorum_problem{job="bad", code="certificate-expiring", severity="advice"}', values: 1x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvorumRequestsFail", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumWeakened", job="bad"}', value: 1 }
          - { labels: '{alertname="KvorumNeedsAttention", job="bad"}', value: 1 }
  - name: replicas differ
    interval: 1m
    input_series:
      - { series: 'kvorum_problem{job="outvoted", code="state-differs", severity="broken"}', values: _x20 1 }
      - { series: 'kvorum_problem{job="tied", code="state-differs", severity="weak"}', values: _x18 1x2 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvorumRequestsFail", job="outvoted"}', value: 1 }
          - { labels: '{alertname="KvorumWeakened", job="tied"}', value: 1 }
