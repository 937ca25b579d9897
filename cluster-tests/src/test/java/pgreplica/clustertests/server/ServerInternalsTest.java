package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.rejoin.CrashedPair;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.Session;

/** Parts of PostgreSQL that the host reaches into, and that a major version can change without a compiler's warning. */
@Tag("cluster")
@Tag("essential")
class ServerInternalsTest {
    /** The wait goes on inside the warning that PostgreSQL raises before it gives the wait up. */
    @Test
    @Guards({P3, P11})
    void aCancelledCommitEndsNoOtherSession() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary).toArray(Node[]::new);
            try (var bystander = SentStatement.open(primary)) {
                Quorums.stopReceiving(standbys);
                var cancelled = SentStatement.send(primary, "create table cancelled ()").awaitWaiting();
                var terminated = SentStatement.send(primary, "create table terminated ()").awaitWaiting();
                long mark = primary.logMark();
                cancelled.cancel();
                terminated.terminate();
                assertThat(cancelled.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
                assertThat(terminated.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
                assertThat(List.of(cancelled, terminated)).allMatch(SentStatement::isWaiting);
                Quorums.thaw(standbys);
                Await.condition("both sessions have ended", LIMIT,
                        () -> primary.sql("select count(*) from pg_stat_activity where query like 'create table%'")
                                .single().equals("0"),
                        primary::describe);
                assertThat(primary.logSince(mark)).doesNotContain("terminated by signal");
                bystander.query("select from cancelled, terminated", LIMIT);
            }
        }
    }

    /** PostGIS, pgsql-http and pg_curl do so when they are loaded, which may be after the session's first commit. */
    @Test
    @Guards({P3, P11})
    void aLibraryMayPutItsOwnSignalHandlerInFront() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary).toArray(Node[]::new);
            try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
                session.query("create table chained ()", LIMIT);
                session.query("load '" + CrashedPair.library().resolveSibling("chained_handler.so") + "'",
                        LIMIT);
                assertThatThrownBy(
                        () -> session.query("set statement_timeout = 50; select pg_sleep(30)", LIMIT))
                        .hasMessageContaining("statement timeout");

                Quorums.stopReceiving(standbys);
                var commit = SentStatement.send(primary, session, "insert into chained default values").awaitWaiting();
                commit.cancel();
                assertThat(commit.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
                assertThat(primary.sql("select count(*) from chained").single()).as("unconfirmed rows").isEqualTo("0");
                Quorums.thaw(standbys);
            }
            assertThat(primary.log()).doesNotContain("terminated by signal");
        }
    }

    /** The host changes defaults and hooks in the server's table of settings. */
    @Test
    @Guards(P11)
    void aReloadKeepsWhatWasRaised() throws Exception {
        try (var cluster = Cluster.of(1).set("max_wal_senders", "0").set("wal_level", "minimal")
                .set("archive_mode", "off").start()) {
            var node = cluster.awaitPrimary();
            var kept = node.sql("show wal_keep_size").single();
            assertThat(kept).isNotEqualTo("0");
            node.reconfigure(Map.of("wal_keep_size", "3MB"));
            reloadAndAwait(node, "3MB");
            node.reconfigure(Map.of());
            reloadAndAwait(node, kept);
            assertThat(node.log()).doesNotContain("cannot be changed without restarting");
        }
    }

    /** Its slot lies behind all that max_replication_slots counts. The WAL that it keeps is room that slots have. */
    @Test
    @Guards(P10)
    void whatRepackKeepsCountsAsKeptBySlots() throws Exception {
        var builder = Cluster.of(1).set("wal_keep_size", "0").set("max_slot_wal_keep_size", "230MB");
        assumeTrue(builder.majorVersion() >= 19, "REPACK came with 19");
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = builder.create(); var disk = SmallDisk.atWal(cluster.nodes().getFirst(), 320)) {
            cluster.startAll();
            var node = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            try (var older = SentStatement.open(node)) {
                older.query("create table packed (id int primary key)", LIMIT);
                // The slot of REPACK waits for this transaction.
                older.query("begin; select pg_current_xact_id()", LIMIT);
                var repack = SentStatement.send(node, "repack (concurrently) packed");
                Await.condition("REPACK keeps WAL", LIMIT, () -> node.sql(
                        "select count(restart_lsn) from pg_replication_slots where slot_type = 'logical'").single()
                        .equals("1"), node::describe);
                while (disk.mount().toFile().getUsableSpace() > 200L << 20)
                    node.sql("select pg_logical_emit_message(false, 'test', ''), pg_switch_wal()");
                Await.condition("no other slot keeps that WAL", LIMIT, () -> node.sql(
                        "select count(*) from pg_replication_slots where pg_current_wal_lsn() - restart_lsn > 20e6")
                        .single().equals("1"), node::describe);
                assertThat(node.sql("select problem from pg_replica.check() where setting = 'disk of pg_wal' "
                        + "and not ok").values()).isEmpty();
                older.query("commit", LIMIT);
                assertThat(repack.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            }
        }
    }

    private static void reloadAndAwait(Node node, String walKeepSize) {
        node.sql("select pg_reload_conf()");
        Await.condition("wal_keep_size is " + walKeepSize, LIMIT,
                () -> node.sql("show wal_keep_size").single().equals(walKeepSize), node::describe);
    }
}
