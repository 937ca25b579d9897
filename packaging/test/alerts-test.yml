# Tests which series raise an alert, and which do not: ./dev alerts
rule_files:
  - ../prometheus/alerts.yml
evaluation_interval: 15s
tests:
  - name: a failover, and a former primary that comes back
    interval: 15s
    input_series:
      - {series: 'up{job="pg_replica", instance="db1"}', values: '1x4 0x7 1x200'}
      - {series: 'up{job="pg_replica", instance="db2"}', values: '1x212'}
      - {series: 'pg_replica_primary{job="pg_replica", instance="db1"}', values: '1x4 _x7 0x200'}
      - {series: 'pg_replica_primary{job="pg_replica", instance="db2"}', values: '0x6 1x205'}
      - {series: 'pg_replica_member_problem{job="pg_replica", instance="db2", member="db1"}', values: '0x4 1x20 0x186'}
      - {series: 'pg_replica_problems{job="pg_replica", instance="db2"}', values: '0x4 1x30 0x176'}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: PgReplicaNoPrimary}
      - {eval_time: 2m, alertname: PgReplicaNoPrimary}
      - {eval_time: 5m, alertname: PgReplicaNodeAway}
      - {eval_time: 40m, alertname: PgReplicaNodeAway}
      - {eval_time: 9m, alertname: PgReplicaProblem}

  - name: two failovers, of which one node knows only the first, and a cluster that has had none
    interval: 1m
    input_series:
      - series: 'pg_replica_last_failover_time_seconds{job="a", instance="db1", timeline="3", cause="crash"}'
        values: '_x2 100x40'
      - series: 'pg_replica_last_failover_time_seconds{job="a", instance="db2", timeline="4", cause="silent host"}'
        values: '_x10 590x30'
      - {series: 'pg_replica_last_failover_time_seconds{job="calm", instance="db1"}', values: '0x40'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 1m}
      - expr: count by (timeline) (ALERTS{alertname="PgReplicaFailedOver", alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{timeline="3"}', value: 1}
          - {labels: '{timeline="4"}', value: 1}
      - {expr: ALERTS, eval_time: 30m}

  - name: backups that another host has taken over, backups that have ended, and exporters that do not answer
    interval: 5m
    input_series:
      - {series: 'node_textfile_mtime_seconds{job="moved", instance="db1", file="/a/pgbackrest.prom"}', values: '0x400'}
      - series: 'node_textfile_mtime_seconds{job="moved", instance="db2", file="/a/pgbackrest.prom"}'
        values: '0x288 86400x112'
      - {series: 'node_textfile_mtime_seconds{job="ended", instance="db1", file="/a/pgbackrest.prom"}', values: '0x400'}
      - {series: 'up{job="pgbackrest", instance="db1"}', values: '0x400'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29h}
      - expr: count by (job) (ALERTS{alertname="PgReplicaNoBackup", alertstate="firing"})
        eval_time: 31h
        exp_samples:
          - {labels: '{job="ended"}', value: 1}
          - {labels: '{job="pgbackrest"}', value: 1}

  - name: no server answers any more
    interval: 15s
    input_series:
      - {series: 'up{job="pg_replica", instance="db1"}', values: '1x4 0x40'}
      - {series: 'up{job="pg_replica", instance="db2"}', values: '1x4 0x40'}
      - {series: 'up{job="other", instance="web"}', values: '1x44'}
      - {series: 'pg_replica_primary{job="pg_replica", instance="db1"}', values: '1x4 stale'}
      - {series: 'pg_replica_primary{job="pg_replica", instance="db2"}', values: '0x4 stale'}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: PgReplicaNoPrimary}
      - eval_time: 3m
        alertname: PgReplicaNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, job: pg_replica}
            exp_annotations:
              summary: No server of pg_replica accepts writes
              description: >-
                Start the servers that are down. If a majority is up, members() on any of them names what stands against a
                promotion. See docs/troubleshooting.md#no-node-is-promoted

  - name: in Kubernetes, where staging has a primary, prod has none, no pod of shop answers, and those of test are gone
    interval: 1m
    input_series:
      - {series: 'pg_replica_primary{job="pg-nodes", namespace="staging"}', values: '1x420'}
      - {series: 'pg_replica_primary{job="pg-nodes", namespace="prod"}', values: '0x420'}
      - {series: 'up{job="pg-nodes", namespace="shop"}', values: '1 1 0x18'}
      - {series: 'pg_replica_primary{job="pg-nodes", namespace="shop"}', values: '1 1 stale'}
      - {series: 'pg_replica_primary{job="pg-nodes", namespace="test"}', values: '1 1 stale'}
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="PgReplicaNoPrimary", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{namespace="prod"}', value: 1}
          - {labels: '{namespace="shop"}', value: 1}
          - {labels: '{namespace="test"}', value: 1}
      - expr: count by (namespace) (ALERTS{alertname="PgReplicaNoPrimary", alertstate="firing"})
        eval_time: 7h
        exp_samples:
          - {labels: '{namespace="prod"}', value: 1}

  - name: a leader that waits for data, one that waits only for a moment, and one whose primary runs
    interval: 15s
    input_series:
      - {series: 'pg_replica_failover_rule{job="waits", instance="db1"}', values: '90 95 97 130x4'}
      - {series: 'pg_replica_failover_rule{job="moment", instance="db1"}', values: '30 30 90 90 30x3'}
      - {series: 'pg_replica_failover_rule{job="runs", instance="db1"}', values: '30x7'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="PgReplicaWaitsForData", alertstate="firing"})
        eval_time: 45s
        exp_samples:
          - {labels: '{job="waits"}', value: 1}

  - name: a cluster that follows another one, until that one is lost
    interval: 15s
    input_series:
      - {series: 'up{job="pg_replica_b", instance="b1"}', values: '1x80'}
      - {series: 'pg_replica_primary{job="pg_replica_b", instance="b1"}', values: '0x80'}
      - {series: 'pg_replica_following{job="pg_replica_b", instance="b1"}', values: '1x40 0x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="PgReplicaNoPrimary"}', value: 1}

  - name: a standby cluster that still streams but could not log in again, and one that sees a failover
    interval: 1m
    input_series:
      - {series: 'pg_replica_check_problem{job="refused", instance="b1", check="other cluster"}', values: '1x10'}
      - {series: 'pg_replica_check_problem{job="moment", instance="b1", check="other cluster"}', values: '0x4 1 0x4'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="PgReplicaOtherSite", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{job="refused"}', value: 1}

  - name: a node that stays away, commits that wait for it, a disk that fills
    interval: 1m
    input_series:
      - {series: 'pg_replica_member_problem{job="pg_replica", instance="db1", member="db3"}', values: '1x60'}
      - {series: 'pg_replica_member_problem{job="pg_replica", instance="db1", member="db2"}', values: '0x60'}
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db1", check="waiting commits"}', values: '1x60'}
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db1", check="disk of pg_wal"}', values: '1x60'}
      - {series: 'pg_replica_member_lag_bytes{job="pg_replica", instance="db1", member="db3"}', values: '2147483648x60'}
      - {series: 'pg_replica_member_replay_lag_bytes{job="pg_replica", instance="db1", member="db2"}', values: '1000x60'}
      - {series: 'pg_replica_member_replay_lag_bytes{job="pg_replica", instance="db1", member="db3"}', values: '3e8x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PgReplicaCommitsWait"}', value: 1}
          - {labels: '{alertname="PgReplicaFarBehind"}', value: 1}
          - {labels: '{alertname="PgReplicaNodeAway"}', value: 1}
          - {labels: '{alertname="PgReplicaReplayLag"}', value: 1}
          - {labels: '{alertname="PgReplicaWalDiskFills"}', value: 1}

  - name: an archive that fails, also across a failover, and hosts that do not share it
    interval: 1m
    input_series:
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db1", check="archiving"}', values: '1x2 0x17'}
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db1", check="unarchived WAL"}', values: '0x2 1x5 0x11'}
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db2", check="shared archive"}', values: '0x11 1x8'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PgReplicaArchiveFails"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PgReplicaNeedsBackup"}', value: 1}

  - name: a gap in the archive, until a backup is taken
    interval: 1m
    input_series:
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db2", check="archive gap"}', values: '1x10 0x10'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PgReplicaNeedsBackup"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m

  - name: a lost slot, also after a failover, until it is dropped
    interval: 1m
    input_series:
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db1", check="lost slots"}', values: '1x5 0x15'}
      - {series: 'pg_replica_check_problem{job="pg_replica", instance="db2", check="slots left behind"}', values: '0x5 1x5 0x9'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PgReplicaSlotLost"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="PgReplicaSlotLost"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m

  - name: a pause that was forgotten, a problem that nobody mends, a check that hangs
    interval: 1m
    input_series:
      - {series: 'pg_replica_paused{job="pg_replica", instance="db1"}', values: '1x240'}
      - {series: 'pg_replica_problems{job="pg_replica", instance="db1"}', values: '1x240'}
      - {series: 'pg_replica_problems{job="pg_replica", instance="db2"}', values: '0x240'}
      - {series: 'pg_replica_check_age_seconds{job="pg_replica", instance="db2"}', values: '1000x240'}
      - {series: 'pg_replica_check_age_seconds{job="pg_replica", instance="db3"}', values: '50x240'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="PgReplicaProblem"}', value: 2}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="PgReplicaProblem"}', value: 2}
          - {labels: '{alertname="PgReplicaFailoverPaused"}', value: 1}
