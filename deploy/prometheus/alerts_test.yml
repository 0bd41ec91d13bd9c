# promtool test rules deploy/prometheus/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a healthy fleet, in which one node was just started, alerts nobody
    interval: 1m
    input_series:
      - {series: 'raftfleet_up{job="shop",instance="a"}', values: "1x60"}
      - {series: 'raftfleet_up{job="shop",instance="b"}', values: "0x5 1x55"}
      - {series: 'raftfleet_groups_without_leader{job="shop",instance="a"}', values: "0x60"}
      - {series: 'raftfleet_groups_without_leader{job="shop",instance="b"}', values: "40x60"} # b is cut off
      - {series: 'raftfleet_catalog_has_leader{job="shop",instance="a"}', values: "1x60"}
      - {series: 'raftfleet_catalog_has_leader{job="shop",instance="b"}', values: "0x60"}
      - {series: 'raftfleet_nodes{job="shop",instance="a",state="dead"}', values: "0x60"}
      - {series: 'raftfleet_nodes{job="shop",instance="a",state="suspect"}', values: "0 0 1x3 0x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="node_unreachable"}', values: "1x10 _x50"}
      - {series: 'raftfleet_transaction_locks_oldest_age_seconds{job="shop",instance="a"}', values: "0.2x60"}
      - {series: 'raftfleet_keys_fullest_ratio{job="shop",instance="a"}', values: "0.5x60"}
      - {series: 'raftfleet_backup_last_timestamp_seconds{job="shop",instance="a"}', values: "0+60x60"}
      - {series: 'raftfleet_disk_free_bytes{job="shop",instance="a"}', values: "50e9-1e6x60"}
      - {series: 'raftfleet_log_sync_duration_seconds_sum{job="shop",instance="a"}', values: "0+6x60"}
      - {series: 'raftfleet_log_sync_duration_seconds_count{job="shop",instance="a"}', values: "0+6000x60"}
      - {series: 'raftfleet_call_failures_total{job="shop",instance="a",call="command"}', values: "0+1x60"}
      - {series: 'raftfleet_call_duration_seconds_count{job="shop",instance="a",call="command"}', values: "0+6000x60"}
      - {series: 'raftfleet_build_info{job="shop",instance="a",version="v1.0.0"}', values: "1x60"}
      - {series: 'raftfleet_build_info{job="shop",instance="b",version="v1.1.0"}', values: "1x60"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m, exp_samples: []}

  - name: no node reports metrics
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples: [{labels: 'ALERTS{alertname="RaftfleetNoMetrics",alertstate="firing",severity="critical"}', value: 1}]

  - name: the node that made the backups was forgotten
    interval: 1m
    input_series:
      - {series: 'raftfleet_up{job="shop",instance="a"}', values: "1x420"}
      - {series: 'raftfleet_backup_last_timestamp_seconds{job="shop",instance="b"}', values: "-120000x60"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 90m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 400m
        exp_samples: [{labels: '{alertname="RaftfleetBackup"}', value: 1}]

  - name: a continuous backup replaces the full ones, and later stalls
    interval: 1m
    input_series:
      - {series: 'raftfleet_up{job="shop",instance="a"}', values: "1x460"}
      - {series: 'raftfleet_backup_last_timestamp_seconds{job="shop",instance="a"}', values: "-120000x60"}
      - {series: 'raftfleet_backup_point_timestamp_seconds{job="shop",instance="a"}', values: "0+60x400 24000x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="backup_stale"}', values: "_x402 1x58"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 400m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 450m
        exp_samples: [{labels: '{alertname="RaftfleetBackupStale"}', value: 1}]

  - name: single groups are in trouble, each with its own alert and no other
    interval: 1m
    input_series:
      - {series: 'raftfleet_up{job="shop",instance="a"}', values: "1x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="calls_failing"}', values: "1x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="effect_stuck"}', values: "1x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="timers_late"}', values: "1x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="message_waiting"}', values: "1x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="transaction_waiting"}', values: "1x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="memory_short"}', values: "1x60"}
      - {series: 'raftfleet_transaction_locks_oldest_age_seconds{job="shop",instance="a"}', values: "0+60x60"}
      - {series: 'raftfleet_keys_fullest_ratio{job="shop",instance="a"}', values: "0.95x60"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="timer_failed"}', values: "1x60"}
      - {series: 'raftfleet_timers_failing{job="shop",instance="a",type="order"}', values: "3x16 0x43"}
      - {series: 'raftfleet_timers_failed{job="shop",instance="a",type="order"}', values: "0x16 3x43"}
      - {series: 'raftfleet_timers_lost_total{job="shop",instance="a",cause="limit"}', values: "0x16 1x43"}
      - {series: 'raftfleet_timers_lost_total{job="shop",instance="a",cause="remove_after"}', values: "0x60"}
      - {series: 'raftfleet_messages_failed_total{job="shop",instance="a"}', values: "0x16 1x43"}
      - {series: 'raftfleet_calls_not_served_total{job="shop",instance="a",cause="rate"}', values: "0+600x60"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="RaftfleetGroupFails"}', value: 1}
          - {labels: '{alertname="RaftfleetKeysFillUp"}', value: 1}
          - {labels: '{alertname="RaftfleetLockHeld"}', value: 1}
          - {labels: '{alertname="RaftfleetMemoryShort"}', value: 1}
          - {labels: '{alertname="RaftfleetMessagesFailed"}', value: 1}
          - {labels: '{alertname="RaftfleetTimersFail"}', value: 1}
          - {labels: '{alertname="RaftfleetTimersLost"}', value: 1}
          - {labels: '{alertname="RaftfleetTokenOverRate"}', value: 1}
          - {labels: '{alertname="RaftfleetWorkStuck"}', value: 4}

  - name: everything is wrong
    interval: 1m
    input_series:
      - {series: 'raftfleet_up{job="shop",instance="a"}', values: "0x420"}
      - {series: 'raftfleet_groups_without_leader{job="shop",instance="a"}', values: "3x420"}
      - {series: 'raftfleet_groups_without_leader{job="shop",instance="b"}', values: "4x420"}
      - {series: 'raftfleet_catalog_has_leader{job="shop",instance="a"}', values: "0x420"}
      - {series: 'raftfleet_nodes{job="shop",instance="a",state="dead"}', values: "1x420"}
      - {series: 'raftfleet_nodes{job="shop",instance="a",state="suspect"}', values: "1x420"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="node_dead"}', values: "1x420"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="disk_full"}', values: "1x420"}
      - {series: 'raftfleet_node_slow{job="shop",instance="a",cause="disk"}', values: "1x420"}
      - {series: 'raftfleet_node_slow{job="shop",instance="a",cause="cpu"}', values: "0x420"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="certificate"}', values: "2x420"}
      - {series: 'raftfleet_problems{job="shop",instance="a",kind="backup_failed"}', values: "1x420"}
      - {series: 'raftfleet_disk_free_bytes{job="shop",instance="a"}', values: "200e9-400e6x420"}
      - {series: 'raftfleet_log_sync_duration_seconds_sum{job="shop",instance="a"}', values: "0+60x420"}
      - {series: 'raftfleet_log_sync_duration_seconds_count{job="shop",instance="a"}', values: "0+120x420"}
      - {series: 'raftfleet_call_failures_total{job="shop",instance="a",call="command"}', values: "0+600x420"}
      - {series: 'raftfleet_call_duration_seconds_count{job="shop",instance="a",call="command"}', values: "0+6000x420"}
      - {series: 'raftfleet_build_info{job="shop",instance="a",version="v1.0.0"}', values: "1x420"}
      - {series: 'raftfleet_build_info{job="shop",instance="b",version="v1.1.0"}', values: "1x420"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 400m
        exp_samples:
          - {labels: '{alertname="RaftfleetBackup"}', value: 1}
          - {labels: '{alertname="RaftfleetCallsFail"}', value: 1}
          - {labels: '{alertname="RaftfleetCatalogWithoutLeader"}', value: 1}
          - {labels: '{alertname="RaftfleetCertificate"}', value: 1}
          - {labels: '{alertname="RaftfleetDiskFillsUp"}', value: 1}
          - {labels: '{alertname="RaftfleetDiskFull"}', value: 1}
          - {labels: '{alertname="RaftfleetDiskSlow"}', value: 1}
          - {labels: '{alertname="RaftfleetGroupsWithoutLeader"}', value: 1}
          - {labels: '{alertname="RaftfleetNodeGone"}', value: 1}
          - {labels: '{alertname="RaftfleetNodeNotJoined"}', value: 1}
          - {labels: '{alertname="RaftfleetNodeSlow"}', value: 1}
          - {labels: '{alertname="RaftfleetProblem"}', value: 1}
          - {labels: '{alertname="RaftfleetTwoVersions"}', value: 1}
    alert_rule_test:
      - alertname: RaftfleetGroupsWithoutLeader
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: shop, severity: critical}
            exp_annotations:
              summary: 3 groups of shop have no leader and answer no calls.
              runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetgroupswithoutleader
      - alertname: RaftfleetCallsFail
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: shop, severity: critical}
            exp_annotations:
              summary: 10% of the calls in shop get no answer.
              runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetcallsfail
