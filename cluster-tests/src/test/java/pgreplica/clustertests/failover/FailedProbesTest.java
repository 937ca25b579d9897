package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Clients get a primary when trial logins or trial sessions fail. */
@Tag("cluster")
class FailedProbesTest {
    @Test
    @Guards(P11)
    void aPowerFailureDuringAnImport() throws IOException, SqlFailure {
        try (var cluster = Quorums.of(3).start()) {
            killAllDuringAnImport(cluster);
            cluster.startAll();
            cluster.awaitPrimary().sql("insert into imported default values");
        }
    }

    /** A standby that starts while so many subtransactions are open admits nobody until it is promoted. */
    private static void killAllDuringAnImport(Cluster cluster) throws IOException, SqlFailure {
        var primary = cluster.awaitPrimary();
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
            primary.sql("create table imported ()");
            session.query("begin;" + "savepoint s; insert into imported default values;".repeat(100), LIMIT);
            Checks.checkpoint(primary);
            var end = primary.sql("select pg_current_wal_flush_lsn()").single();
            for (var standby : cluster.others(primary)) {
                awaitTrue(standby, "select pg_last_wal_replay_lsn() >= '" + end + "'");
                Checks.checkpoint(standby);
            }
            cluster.killAll();
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void theTrialSessionsFailInOneDatabaseOnAllNodes() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            primary.sql("template1", "create extension pg_replica");
            primary.sql("select pg_replica.pause()");
            primary.sql("alter database postgres set session_preload_libraries = missing");
            Await.condition("all nodes have noticed", LIMIT, () -> primary.sql("template1",
                    "select count(*) from pg_replica.members() where reason ~ 'no new session'").single().equals("3"),
                    cluster::describe);
            primary.sql("template1", "select pg_replica.resume()");
            primary.kill();
            Await.value("a new primary", LIMIT,
                    () -> standbys.stream().filter(node -> node.log().contains("is the new primary")).findFirst(),
                    cluster::describe).sql("template1", "create table written ()");
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aNodeThatWasPromotedWithFailingSessionsHandsBack() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            for (var node : standbys) {
                node.reconfigure(Map.of("session_preload_libraries", "missing"));
                node.signalPostmaster("HUP");
            }
            awaitTrue(primary, "select count(*) = 2 from pg_replica.members() where reason ~ 'no new session'");
            primary.stop();
            Await.condition("a new primary", LIMIT,
                    () -> standbys.stream().anyMatch(node -> node.log().contains("is the new primary")),
                    cluster::describe);
            long mark = primary.logMark();
            primary.start().awaitLog("is the new primary", mark, LIMIT).sql("create table written ()");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"off", "quorum_available"})
    @Guards(P11)
    @Tag("long")
    void aPrimaryThatListensOnNoAddressHandsOver(String mode) {
        try (var cluster = Cluster.of(3).syncMode(mode).set("autovacuum", "off").start()) {
            var first = cluster.awaitPrimary();
            var deaf = cluster.others(first).getFirst();
            var other = cluster.others(first).getLast();
            deaf.reconfigure(Map.of("listen_addresses", ""));
            deaf.restart();
            other.reconfigure(Map.of("pg_replica.priority", "0"));
            other.signalPostmaster("HUP");
            awaitTrue(first, "select bool_or(priority = 0) and bool_and(state in ('primary', 'streaming'))"
                    + " from pg_replica.members()");
            awaitTrue(first,
                    "select bool_or(not ok) from pg_replica.check() where setting = 'connection to " + deaf + "'");
            first.sql("create table kept ()");
            long mark = first.logMark();
            first.restart();

            first.awaitLog("cause: unreachable", mark, LIMIT);
            deaf.awaitStreaming(LIMIT);
            assertThat(cluster.awaitPrimary()).isEqualTo(first);
            first.sql("insert into kept default values");
            assertThat(first.sql("select reason from pg_replica.history() where cause = 'unreachable'").single())
                    .contains("no data loss");
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    @Tag("long")
    void afterAStopOfAllNodesOnlyACommitKeepsAnUnreachablePrimary(boolean commitsAlone) {
        try (var cluster = Cluster.of(3).syncMode("off").set("autovacuum", "off").set("archive_mode", "on")
                .set("archive_command", "true").start()) {
            var deaf = cluster.awaitPrimary();
            var heir = cluster.others(deaf).getFirst();
            var voter = cluster.others(deaf).getLast();
            deaf.sql("create table kept ()");
            Checks.awaitReceived(heir, deaf);
            heir.stop();
            if (commitsAlone) deaf.sql("insert into kept default values");
            voter.stop();
            deaf.stop();
            deaf.reconfigure(Map.of("listen_addresses", ""));
            long mark = deaf.logMark();
            deaf.start();
            heir.start();
            deaf.awaitLog(deaf + " is the new primary", mark, LIMIT);
            if (commitsAlone) {
                Await.staysTrue("it stays", Duration.ofSeconds(15),
                        () -> !deaf.logSince(mark).contains("no node reaches"), cluster::describe);
            } else {
                cluster.awaitPrimaryOtherThan(deaf).sql("insert into kept default values");
                deaf.awaitStreaming(LIMIT);
            }
        }
    }

    /** Until the second standby runs, the primary's further WAL may hold commits that only that one has confirmed. */
    @Test
    @Guards({P3, P11})
    @Tag("long")
    void anUnreachablePrimaryIsReplacedOnceAllSynchronousStandbysRun() {
        try (var cluster = Cluster.of(3).start()) {
            var deaf = cluster.awaitPrimary();
            var early = cluster.others(deaf).getFirst();
            var late = cluster.others(deaf).getLast();
            early.stop();
            deaf.sql("create table kept ()");
            late.stop();
            deaf.stop();
            deaf.reconfigure(Map.of("listen_addresses", ""));
            long mark = deaf.logMark();
            deaf.start();
            early.start();
            deaf.awaitLog("rule 28", mark, LIMIT);
            late.start();

            Await.condition(late + " takes writes", LIMIT, late::isWritable, cluster::describe);
            late.sql("insert into kept default values");
            cluster.awaitWhole();
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void anExpiredPasswordMovesNobody() {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            Quorums.awaitOneMind(cluster, 1, standbys);
            primary.sql("alter role replicator valid until '2020-01-01'");
            standbys.forEach(standby -> Checks.awaitReceived(standby, primary));
            long mark = primary.logMark();
            standbys.forEach(Quorums::endReceiving);
            primary.awaitLog("a trial login failed", mark, LIMIT);
            Await.staysTrue("it stays beyond the patience of rule 28", Duration.ofSeconds(15),
                    () -> !primary.logSince(mark).matches("(?s).*(handing|switching over).*"), cluster::describe);
        }
    }

    private static void awaitTrue(Node node, String query) {
        Await.condition(query, LIMIT, () -> "t".equals(node.sql(query).single()), node::describe);
    }
}
