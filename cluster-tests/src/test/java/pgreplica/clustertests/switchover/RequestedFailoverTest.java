package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/** An operator wants another primary. */
@Tag("cluster")
class RequestedFailoverTest {
    /** A record's length is that of its text and 56 bytes, or up to 7 less. */
    private static final String FILL_A_PAGE = """
            do $$ declare used int; begin
              loop
                used := (pg_current_wal_insert_lsn() - '0/0') % 8192;
                exit when used = 24;
                perform pg_logical_emit_message(false, '', repeat('x',
                    case when used < 8000 then 8192 - used - 56 else 200 end));
              end loop;
            end $$""";

    /** Asynchronous: what the standbys have not received would be lost, and the primary has no fault. */
    @Test
    @Guards(P4)
    @Tag("turn")
    void aPrimaryIsNotGivenUpForStandbysThatLackItsLastCommits() {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var n1 = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(50);
            cluster.others(n1).forEach(Quorums::stopReceiving);
            writer.awaitRows(50);
            // If the stall is noticed during the checkpoint, writes do not even pause.
            assertThatThrownBy(() -> n1.sql("select pg_replica.failover()"))
                    .hasMessageFindingMatch("still lacks|stream has stalled")
                    .hasMessageContaining("the primary goes on");
            writer.awaitRows(50);
            assertThat(cluster.awaitPrimary()).isEqualTo(n1);
            cluster.nodes().forEach(Quorums::thaw);
            cluster.awaitWhole();
            writer.awaitRows(50);
            n1.sql("select pg_replica.failover()");
            var next = cluster.awaitPrimaryOtherThan(n1);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            cluster.awaitWhole();
        }
    }

    /**
     * WAL that no session waits for is flushed when the WAL writer comes to it, here in ten seconds. The image that a
     * reader leaves (a hint bit) would have to be rewound if it were flushed later.
     */
    @Test
    @Guards(P4)
    void asynchronousCommitsAreHandedOverAsWell() throws Exception {
        try (var cluster = Cluster.of(3).syncMode("off").set("wal_writer_delay", "10s")
                .set("pg_replica.handover_patience", "30s")
                .start()) {
            var former = cluster.awaitPrimary();
            former.sql("create table unwaited (i int)");
            for (int round = 1; round <= 6; round++) {
                former.sql("insert into unwaited select generate_series(1, 1000)");
                former.sql("checkpoint");
                former.sql("select count(*) from unwaited");
                long logged = former.logMark();
                commitDuringAFailover(former);
                var next = cluster.awaitPrimaryOtherThan(former);
                assertThat(next.sql("select count(*) from unwaited where i = 0").single())
                        .isEqualTo(Integer.toString(round));
                cluster.awaitWhole();
                assertThat(former.logSince(logged)).as("follows at once").doesNotContain("rewinding to ");
                former = next;
            }
        }
    }

    /** The failover waits for the open transaction, whose commit nobody flushes. */
    private static void commitDuringAFailover(Node primary) throws Exception {
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            session.query("set synchronous_commit = off; begin; insert into unwaited values (0)", LIMIT);
            long logged = primary.logMark();
            var failover = CompletableFuture.runAsync(() -> primary.sql("select pg_replica.failover()"));
            primary.awaitLog("failover on request", logged, LIMIT);
            session.query("commit", LIMIT);
            failover.get();
        }
    }

    /** The next record will begin behind the header of a page that nobody has: nothing to wait for. */
    @Test
    @Guards(P11)
    void walThatEndsWithAPageIsHandedOver() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            // Otherwise the first reader of a catalog writes hints, and with them a record behind that page.
            former.sql("vacuum");
            // last_commit() shows the position that a handover waits for, before its checkpoint writes another record.
            assertThat(former.sql(FILL_A_PAGE
                    + "; select (split_part(pg_replica.last_commit(), '@', 1)::pg_lsn - '0/0') % 8192").single())
                    .isNotEqualTo("24");
            former.sql(FILL_A_PAGE + "; do $$ begin perform pg_replica.failover(); end $$");
            cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
        }
    }

    /** The preferred standby has less WAL for a moment, and all of it when it takes over. */
    @ParameterizedTest
    @ValueSource(strings = {"off", "quorum"})
    @Guards(P11)
    @Tag("long")
    void thePreferredStandbyTakesOver(String mode) {
        try (var cluster = Cluster.of(3).syncMode(mode).start()) {
            var n1 = cluster.awaitPrimary();
            var n3 = cluster.node("n3");
            n3.reconfigure(Map.of("pg_replica.priority", "200"));
            n3.stop();
            n3.start();
            cluster.awaitWhole();
            var writer = cluster.startWriter().awaitRows(50);
            n1.sql("select pg_replica.failover()");
            assertThat(cluster.awaitPrimaryOtherThan(n1)).isEqualTo(n3);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(n3)).isEmpty();
            cluster.awaitWhole();
        }
    }

    /**
     * Lessons 35, 37: a slot on a standby keeps WAL for nobody, and nobody would know. A former primary drops its
     * logical slot, and a physical one is a copy there from now on.
     */
    @Test
    @Guards(P10)
    void slotsOfOthersThatStayBehindAreNamed() throws IOException {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").start()) {
            var former = cluster.awaitPrimary();
            former.sql("select pg_create_logical_replication_slot('subscriber', 'pgoutput')");
            former.sql("select pg_create_physical_replication_slot('backup', true)");
            var archive = Files.createDirectory(cluster.blueprint().home().resolve("archive"));
            Account.forServers().own(archive);
            receive(former, archive);
            cluster.others(former).getFirst().sql("select pg_create_physical_replication_slot('reports', true)");
            assertThat(slotsOfOthers(former)).containsExactly(List.of("subscriber, backup", "t"));
            Await.condition("the standbys have copies", Cluster.PRIMARY_LIMIT, () -> cluster.others(former).stream()
                    .allMatch(standby -> has(standby, "backup")), cluster::describe);
            assertThat(slotsOfOthers(cluster.others(former).getFirst())).containsExactly(List.of("reports", "f"));
            // With a logical slot, no server starts at a lower level.
            former.sql("alter system set wal_level = replica");
            former.sql("select pg_reload_conf()");
            Await.condition(former + " waits for a restart", Cluster.PRIMARY_LIMIT, () -> former
                    .sql("select count(*) from pg_replica.members() where pending_restart = 'wal_level'").single()
                    .equals("1"), cluster::describe);
            assertThatThrownBy(() -> former.sql("select pg_replica.restart()"))
                    .hasMessageContaining("restart was refused: " + former).hasMessageContaining("\"subscriber\"");
            former.sql("alter system reset wal_level");
            former.sql("select pg_reload_conf()");
            former.sql("select pg_replica.switchover('" + cluster.others(former).getLast() + "', allow_loss => true)");
            var next = cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
            var type = "select slot_type from pg_replication_slots where slot_name = 'subscriber'";
            Await.condition("only the name of the logical slot is left", Cluster.PRIMARY_LIMIT, () -> cluster.nodes()
                    .stream().allMatch(node -> node.sql(type).column(0).equals(List.of("physical"))),
                    cluster::describe);
            next.sql("select pg_drop_replication_slot('subscriber')");
            Await.condition("the name is free", Cluster.PRIMARY_LIMIT, () -> !has(former, "subscriber"),
                    cluster::describe);
            assertThat(slotsOfOthers(next)).containsExactly(List.of("backup", "t"));
            assertThat(slotsOfOthers(former)).containsExactly(List.of("none", "t"));

            // A tool that archives WAL goes on with the next primary, without a gap.
            var unread = "select value from pg_replica.check() where setting = 'unread slots' and not ok";
            assertThat(next.sql(unread).values()).as("its reader has some time").isEmpty();
            Exec.run(List.of("find", next.files().data() + "/pg_wal/", "-name", "*.history", "-exec", "touch", "-d",
                    "-1 hour", "{}", "+"));
            assertThat(next.sql(unread).single()).isEqualTo("backup");
            receive(next, archive);
            // pg_receivewal confirms whole files only.
            Await.condition("its WAL sender has ended", Cluster.PRIMARY_LIMIT,
                    () -> slotsOfOthers(next).getFirst().contains("backup"), next::describe);
            next.sql("select pg_replication_slot_advance('backup', pg_current_wal_lsn())");
            assertThat(next.sql(unread).values()).isEmpty();
            next.sql("select pg_drop_replication_slot('backup')");
            Await.condition("nobody has it any more", Cluster.PRIMARY_LIMIT, () -> cluster.nodes().stream()
                    .noneMatch(node -> has(node, "backup")), cluster::describe);
            assertThat(cluster.nodes()).as("of whoever reads from a standby").anyMatch(node -> has(node, "reports"));
        }
    }

    private static boolean has(Node node, String slot) {
        return node.sql("select count(*) from pg_replication_slots where slot_name = '" + slot + "'").single()
                .equals("1");
    }

    /** Receives all WAL up to now, from where the last call ended. */
    private static void receive(Node node, Path archive) {
        var end = node.sql("select pg_current_wal_lsn()").single();
        node.sql("select pg_logical_emit_message(false, '', 'behind it'), pg_switch_wal()");
        var server = node.superuser("postgres");
        Exec.run(
                node.command("pg_receivewal", "-D", archive.toString(), "--slot=backup", "--endpos=" + end, "--no-loop",
                        "-h", server.host(), "-p", Integer.toString(server.port()), "-U", server.user()));
    }

    private static List<List<String>> slotsOfOthers(Node node) {
        return node.sql("select value, ok from pg_replica.check() where setting = 'slots of others'").values();
    }
}
