# Alerts for a fleet. docs/operations/alerts.md says what each one means and what to do.
#
# Scrape all nodes of a fleet under one job. Every node reports the state of the whole fleet,
# so the rules look at all of them and alert once for each fleet.
groups:
  - name: raftfleet
    rules:
      - alert: RaftfleetNoMetrics
        expr: absent(raftfleet_up)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No node of any fleet reports metrics.
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetnometrics

      - alert: RaftfleetGroupsWithoutLeader
        # A node that is cut off sees no leaders at all, so use the node that sees the most.
        expr: min by (job) (raftfleet_groups_without_leader) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups of {{ $labels.job }} have no leader and answer no calls."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetgroupswithoutleader

      - alert: RaftfleetCatalogWithoutLeader
        expr: max by (job) (raftfleet_catalog_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The catalog of {{ $labels.job }} has no leader: groups cannot be added, moved or repaired."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetcatalogwithoutleader

      - alert: RaftfleetCallsFail
        expr: >
          sum by (job) (rate(raftfleet_call_failures_total[5m]))
          / sum by (job) (rate(raftfleet_call_duration_seconds_count[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls in {{ $labels.job }} get no answer."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetcallsfail

      - alert: RaftfleetGroupFails
        expr: max by (job) (raftfleet_problems{kind="calls_failing"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Groups of {{ $labels.job }} refuse or fail most of their calls."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetgroupfails

      - alert: RaftfleetTokenOverRate
        expr: sum by (job) (rate(raftfleet_calls_not_served_total{cause="rate"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Tokens of {{ $labels.job }} keep calling faster than their rate allows."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleettokenoverrate

      - alert: RaftfleetWorkStuck
        expr: max by (job, kind) (raftfleet_problems{kind=~"effect_stuck|timers_late|message_waiting|transaction_waiting"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Groups of {{ $labels.job }} cannot finish their work: {{ $labels.kind }}."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetworkstuck

      - alert: RaftfleetTimersFail
        expr: sum by (job, type) (raftfleet_timers_failing + raftfleet_timers_failed) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} timers of type {{ $labels.type }} in {{ $labels.job }} are failing or have failed."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleettimersfail

      - alert: RaftfleetTimersLost
        expr: sum by (job, cause) (increase(raftfleet_timers_lost_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Objects of {{ $labels.job }} have lost failed timers: {{ $labels.cause }}."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleettimerslost

      - alert: RaftfleetMessagesFailed
        expr: sum by (job) (increase(raftfleet_messages_failed_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Groups of {{ $labels.job }} have dropped messages or replies whose commands returned errors."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetmessagesfailed

      - alert: RaftfleetLockHeld
        expr: max by (job) (raftfleet_transaction_locks_oldest_age_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A transaction has held an object of {{ $labels.job }} for {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetlockheld

      - alert: RaftfleetKeysFillUp
        expr: max by (job) (raftfleet_keys_fullest_ratio) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A group of {{ $labels.job }} has used {{ $value | humanizePercentage }} of its keys."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetkeysfillup

      - alert: RaftfleetMemoryShort
        expr: max by (job) (raftfleet_problems{kind="memory_short"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} are short of memory for their groups."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetmemoryshort

      - alert: RaftfleetDiskFull
        expr: max by (job) (raftfleet_problems{kind="disk_full"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} have a full disk."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetdiskfull

      - alert: RaftfleetDiskFillsUp
        expr: predict_linear(raftfleet_disk_free_bytes[3h], 12 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within 12 hours."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetdiskfillsup

      - alert: RaftfleetDiskSlow
        expr: >
          rate(raftfleet_log_sync_duration_seconds_sum[5m])
          / rate(raftfleet_log_sync_duration_seconds_count[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} to write its log."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetdiskslow

      - alert: RaftfleetNodeSlow
        expr: raftfleet_node_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is much slower than its peers ({{ $labels.cause }}), and has handed over its leaderships."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetnodeslow

      - alert: RaftfleetNodeGone
        expr: min by (job) (sum by (job, instance) (raftfleet_nodes{state=~"suspect|dead"})) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} do not answer."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetnodegone

      - alert: RaftfleetNodeNotJoined
        expr: raftfleet_up == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, but has not joined its fleet."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetnodenotjoined

      - alert: RaftfleetCertificate
        expr: max by (job) (raftfleet_problems{kind="certificate"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} certificates of {{ $labels.job }} expire soon or cannot be used."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetcertificate

      - alert: RaftfleetBackup
        # The second condition fires if the node that made the backups is gone, and no continuous backup replaces them.
        expr: >
          max by (job) (raftfleet_problems{kind=~"backup_.+",kind!="backup_stale"}) > 0
          or time() - max by (job) (last_over_time(raftfleet_backup_last_timestamp_seconds[7d]) != 0) > 36 * 3600
          unless max by (job) (raftfleet_backup_point_timestamp_seconds)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.job }} is old, lacks groups, or is unconfirmed."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetbackup

      - alert: RaftfleetBackupStale
        # The nodes report this when the newest point is older than a minute plus three intervals.
        expr: max by (job) (raftfleet_problems{kind="backup_stale"}) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "The newest point of the continuous backup of {{ $labels.job }} is too old."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetbackupstale

      - alert: RaftfleetProblem
        expr: max by (job, kind) (raftfleet_problems{kind!~"starting|calls_failing|timer_fail.+|effect_stuck|timers_late|message_waiting|transaction_waiting|memory_short|disk_full|node_slow|certificate|releases_differ|backup_.+"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has had a problem for 30 minutes: {{ $labels.kind }}."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleetproblem

      - alert: RaftfleetTwoVersions
        expr: count by (job) (count by (job, version) (raftfleet_build_info)) > 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The nodes of {{ $labels.job }} have run {{ $value }} versions for six hours."
          runbook_url: https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#raftfleettwoversions
