# Alerts for Prometheus: what the cluster cannot mend by itself, and each failover that nobody has planned.
#
# All targets of one job in one namespace are one cluster. Outside of Kubernetes there is no namespace.
# "critical" is worth waking somebody for; "warning" can wait for the morning.
groups:
  - name: pg_replica
    rules:
      - alert: PgReplicaNoPrimary
        # A server that does not answer is no primary, either. Pods that are gone are no targets any more, so a cluster
        # is remembered for six hours. A job whose name begins with pg_replica counts for as long as it has targets.
        # A cluster that follows another one needs no primary.
        expr: >-
          max by (namespace, job) (
          pg_replica_primary or last_over_time(pg_replica_primary[6h]) * 0 or up{job=~"pg_replica.*"} * 0) == 0
          unless max by (namespace, job) (pg_replica_following) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No server of {{ $labels.job }} accepts writes
          description: >-
            Start the servers that are down. If a majority is up, members() on any of them names what stands against a
            promotion. See docs/troubleshooting.md#no-node-is-promoted

      - alert: PgReplicaWaitsForData
        # The numbers are those of pg_replica.rules().
        expr: >-
          count by (namespace, job) (pg_replica_failover_rule == 90 or pg_replica_failover_rule == 95
          or pg_replica_failover_rule == 97 or pg_replica_failover_rule == 130) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No failover in {{ $labels.job }}, because it would lose data
          description: >-
            Start the last primary, or accept the loss with SELECT pg_replica.failover(allow_loss => true). See
            docs/troubleshooting.md#no-node-is-promoted

      - alert: PgReplicaCommitsWait
        expr: max by (namespace, job, instance) (pg_replica_check_problem{check="waiting commits"}) == 1
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Commits hang on {{ $labels.instance }}
          description: >-
            They wait for standbys. check() there says why, and how the primary can go on without them. See
            docs/troubleshooting.md#commits-hang

      - alert: PgReplicaWalDiskFills
        expr: max by (namespace, job, instance) (pg_replica_check_problem{check="disk of pg_wal"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The disk of pg_wal may fill up on {{ $labels.instance }}
          description: >-
            Make room, repair the archive, or start the node or the slot's reader that is away: check() says which. See
            docs/troubleshooting.md#the-disk-of-pg_wal-fills-up

      - alert: PgReplicaArchiveFails
        # The backlog moves with the primary, and a former primary reports it in another row.
        expr: max by (namespace, job) (pg_replica_check_problem{check=~"archiving|unarchived WAL"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} does not archive its WAL"
          description: >-
            The WAL fills the disks of all nodes in turn, and then writes stop. Repair the archive. See
            docs/backup.md#when-the-archive-fails

      - alert: PgReplicaNeedsBackup
        expr: max by (namespace, job) (pg_replica_check_problem{check=~"archive gap|shared archive"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} needs a new base backup"
          description: >-
            WAL may be missing or partial in the archive, or each host has its own: check() says which. Then take a base
            backup from the primary. See
            docs/backup.md#the-archive-after-a-failover

      - alert: PgReplicaSlotLost
        expr: max by (namespace, job) (pg_replica_check_problem{check=~"lost slots|slots left behind"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has lost a replication slot, and its reader receives nothing"
          description: >-
            check() names the slot. Drop it, and set its reader up anew. See docs/troubleshooting.md#a-slot-is-lost

      - alert: PgReplicaFailedOver
        # The timeline makes each failover an alert of its own.
        expr: time() - max by (namespace, job, timeline, cause) (pg_replica_last_failover_time_seconds > 0) < 900
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has had an unplanned failover: {{ $labels.cause }}"
          description: >-
            history() on any server says when and why, and whether commits were lost. See
            docs/troubleshooting.md#the-primary-has-changed

      - alert: PgReplicaNoBackup
        # The checklist's crontab touches this file after each backup, on the host that has taken it. A job whose name
        # begins with pgbackrest counts even if no host has the file. 30 hours leave time for a full backup.
        expr: >-
          time() - max by (namespace, job) (
          node_textfile_mtime_seconds{file=~".*pgbackrest.prom"} or up{job=~"pgbackrest.*"} * 0) > 30 * 3600
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: No backup of {{ $labels.job }} has succeeded for 30 hours
          description: >-
            Run the command of the crontab on the primary, as postgres, and read its error. See
            docs/production-checklist.md#5-take-backups

      - alert: PgReplicaNodeAway
        expr: max by (namespace, job, member) (pg_replica_member_problem) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} of {{ $labels.job }} does not come back by itself
          description: >-
            Until it does, the cluster bears one failure less. members() on any server says what it waits for, or how far
            its clone is. See docs/troubleshooting.md#a-node-does-not-rejoin

      - alert: PgReplicaOtherSite
        expr: max by (namespace, job, instance) (pg_replica_check_problem{check="other cluster"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has a problem with the other site"
          description: >-
            Both sites accept writes, a promotion would go unnoticed, or the standby cluster does not follow or would stop
            at the next switchover. check() there says which. See docs/second-site.md#routine-work-with-two-sites

      - alert: PgReplicaFarBehind
        expr: max by (namespace, job, member) (pg_replica_member_lag_bytes) > 1e9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} of {{ $labels.job }} lacks {{ $value | humanize1024 }}B of WAL
          description: >-
            In asynchronous mode a failover to it would lose that much. Look at its disk and at the network between it and
            the primary. See docs/troubleshooting.md#a-node-does-not-rejoin

      - alert: PgReplicaReplayLag
        expr: max by (namespace, job, member) (pg_replica_member_replay_lag_bytes) > 256 * 1024 * 1024
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} of {{ $labels.job }} has {{ $value | humanize1024 }}B of WAL to replay
          description: >-
            A failover can wait for that replay. Look for long queries on the node, and at its disk. See
            docs/limits.md#failover-time

      - alert: PgReplicaFailoverPaused
        expr: max by (namespace, job) (pg_replica_paused) == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: Nobody takes over if the primary of {{ $labels.job }} fails
          description: >-
            An operator has called pause(). If the work is done, SELECT pg_replica.resume() on any server. See
            docs/troubleshooting.md#no-node-is-promoted

      - alert: PgReplicaProblem
        # A check() that has not run for long counts as a problem, too.
        expr: >-
          max by (namespace, job, instance) (pg_replica_problems) > 0
          or max by (namespace, job, instance) (pg_replica_check_age_seconds) > 900
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: check() names a problem on {{ $labels.instance }}
          description: >-
            There, SELECT setting, problem, fix FROM pg_replica.check() WHERE NOT ok says which, and what to do. What
            differs between the nodes shows only after a failover. See
            docs/troubleshooting.md#configuration-drift-the-nodes-differ
