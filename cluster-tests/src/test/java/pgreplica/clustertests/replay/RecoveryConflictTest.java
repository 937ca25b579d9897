package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A standby that serves long reports replays nothing that would disturb them, for as long as its operator wants. */
@Tag("cluster")
class RecoveryConflictTest {
    /** One of the standbys is promoted, the other one is needed by it, and both wait for reports that have no end. */
    @Test
    @Guards({P3, P11})
    void reportsDoNotHoldUpAFailover() throws IOException, SqlFailure {
        try (var cluster = waiting(Quorums.of(3)).set("recovery_min_apply_delay", "1h").start()) {
            cluster.prepareLedger();
            var writer = cluster.startWriter().awaitRows(50);
            var former = cluster.awaitWhole().awaitPrimary();
            var promoted = failOverDuringReports(cluster, former);
            long opened = System.nanoTime();
            writer.awaitRowAfter(opened, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            writer.stop();
            former.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    @Test
    @Guards(P11)
    void theOperatorsDelayIsInForceAgainAfterAFailover() throws IOException, SqlFailure {
        try (var cluster = waiting(Cluster.of(3)).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var promoted = failOverDuringReports(cluster, former);
            var standby = cluster.others(former).stream().filter(node -> !node.name().equals(promoted.name()))
                    .findFirst()
                    .orElseThrow().awaitStreaming(LIMIT);
            promoted.sql("app", "insert into reported select generate_series(1, 1000)");
            Checks.awaitReceived(standby, promoted);
            try (var report = report(standby)) {
                promoted.sql("app", "delete from reported");
                promoted.sql("app", "vacuum reported");
                awaitConflict(standby);
                Await.staysTrue("replay waits", Duration.ofSeconds(3), () -> conflicts(standby), standby::describe);
                assertThat(report.query("select 'done'", LIMIT).single()).isEqualTo("done");
            }
        }
    }

    /** Replay is held for longer than the delay, and then meets two reports. A third one comes after the hold. */
    @Test
    @Guards(P11)
    void aCommitThatIsHeldBackCostsReportsNoneOfTheirDelay() throws IOException, SqlFailure {
        var delay = Duration.ofSeconds(2);
        var held = delay.multipliedBy(2);
        try (var cluster = Quorums.of(3).set("pg_replica.sync_standbys", "2").set("log_recovery_conflict_waits", "on")
                .set("deadlock_timeout", "500ms").set("max_standby_streaming_delay", delay.toMillis() + "ms").start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var slow = cluster.others(primary).getLast();
            Quorums.awaitOneMind(cluster, 2, cluster.others(primary));
            // A primary whose commits wait for long would hand over.
            primary.sql("select pg_replica.pause()");
            primary.sql("app", "set synchronous_commit = remote_apply; set role app; create table orders ();"
                    + " create table first (); create table second (); create table third ()");
            var reports = new ArrayList<Session>();
            for (var table : List.of("first", "second", "third"))
                reports.add(session(standby, "begin; table " + table));

            long mark = standby.logMark();
            Quorums.stopReceiving(slow);
            for (var sql : List.of("insert into orders default values", "drop table first", "drop table second")) {
                SentStatement.send(primary, sql).awaitWaiting();
                Checks.awaitReceived(standby, primary);
            }
            Await.staysTrue("replay is held before the conflict", held, () -> !conflicts(standby), standby::describe);
            Quorums.thaw(slow);
            Await.condition("replay goes on", LIMIT,
                    () -> standby.sql("app", "select to_regclass('second') is null").single().equals("t"),
                    standby::describe);
            assertThat(waitsSince(standby, mark)).as("the first report uses up the delay of both").singleElement()
                    .matches(wait -> wait.compareTo(delay.dividedBy(2)) > 0);

            mark = standby.logMark();
            primary.sql("app", "begin; lock table third; select pg_switch_wal(); rollback");
            standby.awaitLog("recovery finished waiting", mark, LIMIT);
            assertThat(waitsSince(standby, mark)).as("the hold does not add to a later delay").singleElement()
                    .matches(wait -> wait.compareTo(held.plus(delay.dividedBy(2))) < 0);
            reports.forEach(Session::abandon);
        }
    }

    /** How long replay has waited for queries, by log_recovery_conflict_waits. */
    private static List<Duration> waitsSince(Node standby, long mark) {
        return Pattern.compile("recovery finished waiting after (\\d+)").matcher(standby.logSince(mark)).results()
                .map(found -> Duration.ofMillis(Long.parseLong(found.group(1)))).toList();
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aSwitchoverCancelsReportsWhileThePrimaryStillTakesWrites() throws IOException, SqlFailure {
        try (var cluster = waiting(Quorums.of(3)).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(former);
            var reports = holdReplayUp(former, standbys);
            writeWal(former);
            Await.condition("members() shows the replay lag", LIMIT, () -> former
                    .sql("select count(*) from pg_replica.members() where replay_lag_bytes > 20e6").single()
                    .equals("2"), former::describe);
            former.sql("postgres", "select pg_replica.switchover('" + standbys.getFirst() + "')", LIMIT);
            cluster.awaitPrimaryOtherThan(former);
            assertThat(former.log()).doesNotContain("takes long");
            for (var standby : standbys) assertThat(standby.log()).contains("because a switchover waits for this node");
            reports.forEach(Session::abandon);
        }
    }

    /** Without synchronous commits, no failover needs a standby of priority 0. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void maxReplayLagCancelsReportsOnTheStandbysThatAFailoverNeeds() throws IOException, SqlFailure {
        try (var cluster = waiting(Cluster.of(3).syncMode("off")).set("pg_replica.max_replay_lag", "16MB").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var needed = cluster.others(primary).getFirst();
            var spared = cluster.others(primary).getLast();
            spared.sql("alter system set pg_replica.priority = 0");
            spared.sql("select pg_reload_conf()");
            var reports = holdReplayUp(primary, List.of(needed, spared));
            Await.staysTrue("a small lag is allowed", Duration.ofSeconds(1), () -> conflicts(needed), needed::describe);
            writeWal(primary);
            needed.awaitLog("terminating connection due to conflict with recovery", 0, LIMIT);
            assertThat(needed.log()).contains("exceeds pg_replica.max_replay_lag");
            Await.condition(spared + " lags by more than the limit", LIMIT, () -> spared
                    .sql("select pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn() > 20e6").single().equals("t"),
                    spared::describe);
            Await.staysTrue("replay waits", Duration.ofSeconds(1), () -> conflicts(spared), spared::describe);
            reports.forEach(Session::abandon);
        }
    }

    /** PostgreSQL would start no other WAL receiver while replay waits. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aReportAndTheStreamOutlastAShortNetworkBreak() throws IOException, SqlFailure {
        try (var cluster = waiting(Cluster.of(3)).namespaces().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            try (var report = holdReplayUp(primary, List.of(standby)).getFirst()) {
                var receiver = standby.processesTitled("walreceiver");
                cluster.isolate(standby);
                Await.staysTrue("replay waits", Duration.ofSeconds(8), () -> conflicts(standby), standby::describe);
                cluster.heal();
                Await.staysTrue("replay waits", Duration.ofSeconds(6), () -> conflicts(standby), standby::describe);
                primary.sql("create table later ()");
                Checks.awaitReceived(standby, primary);
                assertThat(standby.processesTitled("walreceiver")).isEqualTo(receiver);
                assertThat(report.query("select 'done'", LIMIT).single()).isEqualTo("done");
            }
        }
    }

    private static List<Session> holdReplayUp(Node primary, List<Node> standbys) throws IOException, SqlFailure {
        primary.sql("app", "create table locked ()");
        var reports = new ArrayList<Session>();
        for (var standby : standbys) {
            Await.condition(standby + " has the table", LIMIT, () -> standby
                    .sql("app", "select to_regclass('locked') is not null").single().equals("t"), standby::describe);
            reports.add(locking(standby));
        }
        primary.sql("app", "drop table locked");
        for (var standby : standbys) awaitConflict(standby);
        return reports;
    }

    /** 24 MB, more than a handover leaves to the promotion. */
    private static void writeWal(Node primary) {
        primary.sql("postgres", "select count(pg_logical_emit_message(true, 'filler', repeat('x', 1 << 20)))"
                + " from generate_series(1, 24)", LIMIT);
    }

    private static ClusterBuilder waiting(ClusterBuilder builder) {
        return builder.set("max_standby_streaming_delay", "-1").set("max_standby_archive_delay", "-1");
    }

    private static Node failOverDuringReports(Cluster cluster, Node former) throws IOException, SqlFailure {
        var standbys = cluster.others(former);
        former.sql("app", "create table reported as select generate_series(1, 1000) as i; create table locked ()");
        for (var standby : standbys) {
            Await.condition(standby + " has the tables", LIMIT, () -> standby
                    .sql("app", "select to_regclass('locked') is not null").single().equals("t"), standby::describe);
        }
        var reports = List.of(report(standbys.getFirst()), locking(standbys.getLast()));
        former.sql("app", "delete from reported");
        former.sql("app", "vacuum reported");
        former.sql("app", "drop table locked");
        for (var standby : standbys) awaitConflict(standby);
        former.kill();
        var promoted = cluster.awaitPrimaryOtherThan(former);
        reports.forEach(Session::abandon);
        return promoted;
    }

    /** Sees rows that a vacuum on the primary takes away. */
    private static Session report(Node standby) throws IOException, SqlFailure {
        return session(standby, "begin isolation level repeatable read; select count(*) from reported");
    }

    /** Has a table that is dropped on the primary. */
    private static Session locking(Node standby) throws IOException, SqlFailure {
        return session(standby, "begin; select count(*) from locked");
    }

    private static Session session(Node standby, String sql) throws IOException, SqlFailure {
        var session = Session.open(standby.superuser("app"), LIMIT);
        session.query(sql, LIMIT);
        return session;
    }

    private static void awaitConflict(Node standby) {
        Await.condition(standby + " waits for the report", LIMIT, () -> conflicts(standby), standby::describe);
    }

    private static boolean conflicts(Node standby) {
        return standby.sql(
                "select coalesce(bool_or(wait_event = 'RecoveryConflictSnapshot' or wait_event_type = 'Lock'), false)"
                        + " from pg_stat_activity where backend_type = 'startup'")
                .single().equals("t");
    }
}
