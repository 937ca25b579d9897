package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P20;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.IncompleteRecord;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/** No reader of WAL or of changes outside the cluster gets what an automatic failover discards. */
@Tag("cluster")
@Tag("not-five")
@Tag("not-witness")
class OutsideReadersTest {
    private static final String OF_NODES = "walsender replicator";
    private static final String KEPT = "an order that is kept";
    private static final String UNCONFIRMED = "an order that nobody confirms";
    private static final String CREATE = "select pg_create_logical_replication_slot('%s', 'test_decoding')";

    @Test
    @Guards({P11, P20})
    @Tag("essential")
    void nobodyGetsACommitThatTheFailoverDiscards() throws Exception {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").start();
                var outside = Cluster.of(1).plain().create()) {
            var former = prepare(cluster);
            var standby = attach(cluster, former, outside);
            for (var slot : List.of("cdc", "by_sql")) former.sql("app", CREATE.formatted(slot));
            try (var changes = Reader.ofChanges(cluster, former); var wal = Reader.ofWal(cluster, former)) {
                former.sql("app", insert(KEPT));
                changes.awaitText(KEPT);
                wal.awaitText(KEPT);
                awaitOrders(standby, KEPT);

                former.freezeTitled(OF_NODES);
                SentStatement.send(former, insert(UNCONFIRMED)).awaitWaiting();
                assertThatThrownBy(() -> former.sql("app", "set statement_timeout = '500ms'; "
                        + "select pg_logical_slot_get_changes('by_sql', null, null)"))
                        .hasMessageContaining("statement timeout");
                var heard = "select last_msg_receipt_time > '" + standby.sql("select now()").single()
                        + "' from pg_stat_wal_receiver";
                Await.condition("a sender that waits sends keepalives", Cluster.PRIMARY_LIMIT.dividedBy(4),
                        () -> standby.sql(heard).single().equals("t"), standby::describe);
                assertThat(changes.text()).doesNotContain(UNCONFIRMED);
                assertThat(wal.text().contains(UNCONFIRMED)).as("pg_receivewal has it").isFalse();

                // Only a backup gets that WAL, whatever it is called.
                var backup = directory(cluster, "backup");
                Exec.run(former.command("pg_basebackup", "--dbname=" + conninfo(former, "nightly"),
                        "--pgdata=" + backup, "--checkpoint=fast", "--no-slot", "--no-sync"));
                Exec.run(former.command("pg_verifybackup", "--skip-checksums", backup.toString()));

                // A primary that has lost the majority sends its readers away.
                cluster.others(former).forEach(Node::kill);
                changes.awaitEnd();
                assertThat(changes.text()).contains("a failover may discard").doesNotContain(UNCONFIRMED);
            }
            former.kill();
            cluster.others(former).forEach(Node::start);
            cluster.others(former).getFirst().awaitAccepting(LIMIT);
            resume(cluster.others(former).getFirst());
            var next = cluster.awaitPrimaryOtherThan(former);
            next.sql("app", insert("later"));
            awaitOrders(standby, KEPT, "later");
            assertThat(orders(next)).containsExactly(KEPT, "later");
        }
    }

    /** The next timeline begins where that record does, and a plain standby would wait for its rest. */
    @Test
    @Guards(P20)
    @Tag("essential")
    void anExternalStandbyGetsNoPartOfARecordThatIsNeverCompleted() throws IOException {
        try (var cluster = Cluster.of(3).defaultSegments().set("autovacuum", "off").start();
                var outside = Cluster.of(1).plain().create()) {
            var former = prepare(cluster);
            var standby = attach(cluster, former, outside);
            resume(former);
            standby.stop();
            IncompleteRecord.killWithin(former, cluster.others(former), () -> {
                var flushed = former.sql("select pg_current_wal_flush_lsn()").single();
                former.freezeTitled(OF_NODES);
                standby.start().awaitAccepting(LIMIT);
                Await.condition("the sender has the record flushed, or has sent its beginning", LIMIT,
                        () -> former.sql("select pg_current_wal_flush_lsn() > '" + flushed + "'").single().equals("t")
                                || standby.sql("select pg_last_wal_receive_lsn()").single().equals(flushed),
                        former::describe);
                assertThat(standby.sql("select pg_last_wal_receive_lsn() < '" + flushed + "'").single()).isEqualTo("t");
            });
            cluster.awaitPrimaryOtherThan(former).sql("app", insert("later"));
            awaitOrders(standby, "later");
        }
    }

    @Test
    @Guards({P11, P20})
    @Tag("essential")
    void aStandbyHoldsItsReadersAndStopsAllTheSame() throws Exception {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").set("pg_replica.sync_standbys", "2").start()) {
            var primary = prepare(cluster);
            var standby = cluster.others(primary).getFirst();
            var slow = cluster.others(primary).getLast();
            Quorums.awaitOneMind(cluster, 2, cluster.others(primary));
            try (var wal = Reader.ofWal(cluster, standby)) {
                primary.sql("app", insert(KEPT));
                wal.awaitText(KEPT);
                Quorums.stopReceiving(slow);
                var commit = SentStatement.send(primary, insert(UNCONFIRMED)).awaitWaiting();
                Await.condition("the sender waits, or has sent the commit", LIMIT,
                        () -> wal.text().contains(UNCONFIRMED) || !standby.sql("select from pg_stat_activity where "
                                + "backend_type = 'walsender' and wait_event_type = 'Extension'").values().isEmpty(),
                        standby::describe);
                standby.stop();
                wal.awaitEnd();
                assertThat(wal.text().contains(UNCONFIRMED)).as("pg_receivewal has it").isFalse();
                standby.start();
                Quorums.thaw(slow);
                assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            }
        }
    }

    @Test
    @Guards(P20)
    @Tag("essential")
    void aReaderOnAStandbyGetsNothingUnconfirmedAndFailsWhenItsSlotIsLost() throws Exception {
        var builder = Cluster.of(3).set("wal_level", "logical").set("pg_replica.sync_standbys", "2");
        assumeTrue(builder.majorVersion() >= 16, "a standby decodes since 16");
        try (var cluster = builder.start()) {
            var primary = prepare(cluster);
            var standby = cluster.others(primary).getFirst();
            var slow = cluster.others(primary).getLast();
            Quorums.awaitOneMind(cluster, 2, cluster.others(primary));
            createOnStandby(primary, standby, "dropped");
            createOnStandby(primary, standby, "cdc");
            try (var changes = Reader.ofChanges(cluster, standby)) {
                primary.sql("app", insert(KEPT));
                changes.awaitText(KEPT);
                Quorums.stopReceiving(slow);
                var commit = SentStatement.send(primary, insert(UNCONFIRMED)).awaitWaiting();
                var end = primary.sql("select pg_current_wal_flush_lsn()").single();
                awaitTrue(standby, "select pg_last_wal_receive_lsn() >= '" + end + "'");
                // PostgreSQL begins the next stream only after it has replayed the commit.
                Quorums.endReceiving(standby);
                awaitTrue(standby, "select pg_last_wal_replay_lsn() >= '" + end + "'");
                assertThatThrownBy(() -> standby.sql("app", "set statement_timeout = '500ms'; "
                        + "select pg_logical_slot_peek_changes('dropped', null, null)"))
                        .hasMessageContaining("statement timeout");
                assertThat(changes.text()).doesNotContain(UNCONFIRMED);
                Quorums.thaw(slow);
                assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
                changes.awaitText(UNCONFIRMED);
            }

            standby.sql("select pg_drop_replication_slot('dropped')");
            var noted = standby.files().state().resolve("standby_slots");
            Await.condition("the standby has noted its slots", LIMIT, () -> read(noted).equals("-cdc "),
                    standby::describe);
            standby.stop();
            standby.wipeData();
            standby.start();
            cluster.awaitWhole();
            assertThatThrownBy(() -> standby.sql("app", CREATE.formatted("cdc")))
                    .hasMessageContaining("already exists");
            standby.restart();
            cluster.awaitWhole();
            try (var changes = Reader.ofChanges(cluster, standby)) {
                changes.awaitEnd();
                assertThat(changes.text()).contains("cannot use physical replication slot");
            }
            awaitTrue(standby, "select coalesce(string_agg(value, '') = 'cdc', false) from pg_replica.check()"
                    + " where setting = 'slots left behind' and not ok");
            standby.sql("select pg_drop_replication_slot('cdc')");
            createOnStandby(primary, standby, "cdc");
        }
    }

    @Test
    @Guards({P11, P20})
    void aSecondSiteGetsUnconfirmedWalOnlyInAPlannedChange() throws Exception {
        try (var first = Sites.found(Cluster.of(3)); var second = Sites.found(1)) {
            var primary = prepare(first);
            var follower = second.nodes().getFirst();
            Sites.name(second, "host=a1,a2,a3", first);
            Sites.name(first, "host=b1,b2,b3", second);
            Sites.follow("Start the standby cluster", 0, second);
            primary.sql("app", insert(KEPT));
            awaitOrders(follower, KEPT);

            Quorums.stopReceiving(first.others(primary).toArray(Node[]::new));
            // A change of site waits for a site that lacks more than a megabyte.
            Checks.commitWithoutWaiting(primary,
                    insert(UNCONFIRMED) + "; select pg_logical_emit_message(true, '', repeat('x', 3000000))");
            Await.condition("the sender waits, or has sent the commit", LIMIT,
                    () -> orders(follower).size() > 1 || !primary.sql("select from pg_stat_activity where "
                            + "application_name like 'follower%' and wait_event_type = 'Extension'").values().isEmpty(),
                    primary::describe);
            assertThat(orders(follower)).containsExactly(KEPT);
            primary.sql("postgres", "select pg_replica.follow_cluster()", LIMIT);
            awaitOrders(follower, KEPT, UNCONFIRMED);
            first.nodes().forEach(Quorums::thaw);
        }
    }

    private static Node prepare(Cluster cluster) {
        var primary = cluster.awaitWhole().awaitPrimary();
        primary.sql("create extension if not exists pg_replica");
        primary.sql("app", "create table orders (what text); alter table orders owner to app");
        // A primary whose commits wait for long would hand over.
        primary.sql("select pg_replica.pause()");
        return primary;
    }

    private static void resume(Node node) {
        Await.condition("failover is resumed", LIMIT, () -> {
            try {
                return !node.sql("select pg_replica.resume()").values().isEmpty();
            } catch (HarnessException noLeaderYet) {
                return false;
            }
        }, node::describe);
    }

    private static Node attach(Cluster cluster, Node primary, Cluster outside) throws IOException {
        var standby = outside.nodes().getFirst();
        standby.reconfigure(Map.of("wal_retrieve_retry_interval", "200ms"));
        ExternalStandby.attach(cluster, primary, Sites.where(cluster.nodes()), outside, standby);
        Await.condition("the standbys have its slot", LIMIT, () -> Sites.count(cluster.nodes(),
                "select count(*) from pg_replication_slots where slot_name = 'reports'") == 3, cluster::describe);
        return standby;
    }

    /** A slot on a standby begins only at a snapshot of the primary. */
    private static void createOnStandby(Node primary, Node standby, String slot) throws Exception {
        var creation = SentStatement.send(standby, Session.open(standby.superuser("app"), LIMIT),
                CREATE.formatted(slot));
        Await.condition("the slot is made", LIMIT, () -> {
            primary.sql("select pg_log_standby_snapshot()");
            return creation.isAnswered();
        }, standby::describe);
        assertThat(creation.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
        creation.abandon();
    }

    private static String insert(String order) {
        return "insert into orders values ('" + order + "')";
    }

    private static List<String> orders(Node node) {
        try {
            return node.sql("app", "table orders").column(0);
        } catch (HarnessException notYet) {
            return List.of();
        }
    }

    private static void awaitOrders(Node node, String... orders) {
        Await.condition(node + " has " + List.of(orders), LIMIT, () -> orders(node).equals(List.of(orders)),
                () -> orders(node) + "\n" + node.describe());
    }

    private static void awaitTrue(Node node, String query) {
        Await.condition(node + ": " + query, LIMIT, () -> node.sql(query).single().equals("t"), node::describe);
    }

    private static String conninfo(Node node, String name) {
        var server = node.superuser("app");
        return "host=" + server.host() + " port=" + server.port() + " user=" + server.user()
                + " dbname=app application_name=" + name;
    }

    private static Path directory(Cluster cluster, String prefix) throws IOException {
        var directory = Files.createTempDirectory(cluster.blueprint().home(), prefix);
        Account.forServers().own(directory);
        return directory;
    }

    private static String read(Path file) {
        try {
            return Files.exists(file) ? Files.readString(file, StandardCharsets.ISO_8859_1) : "";
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** A program of PostgreSQL that writes what it receives, and its messages, into a directory. */
    private record Reader(Node source, Path directory, Process process) implements AutoCloseable {
        static Reader ofChanges(Cluster cluster, Node source) throws IOException {
            return start(source, OutsideReadersTest.directory(cluster, "changes"), "pg_recvlogical",
                    "--dbname=" + conninfo(source, "cdc"), "--slot=cdc", "--start", "--file=-");
        }

        /** The name of a backup does not make it one. */
        static Reader ofWal(Cluster cluster, Node source) throws IOException {
            var directory = OutsideReadersTest.directory(cluster, "wal");
            var reader = start(source, directory, "pg_receivewal", "--dbname=" + conninfo(source, "pg_basebackup"),
                    "--directory=" + directory, "--no-sync");
            awaitTrue(source, "select count(*) = 1 from pg_stat_replication where application_name = 'pg_basebackup'"
                    + " and state <> 'startup'");
            return reader;
        }

        private static Reader start(Node source, Path directory, String program, String... arguments)
                throws IOException {
            // It ends by itself if this JVM is killed.
            var command = new ArrayList<>(List.of("timeout", "--kill-after=1", "1200"));
            command.addAll(source.command(program, arguments));
            command.add("--no-loop");
            return new Reader(source, directory, Exec.builder(command, Map.of()).redirectErrorStream(true)
                    .redirectOutput(directory.resolve("output").toFile()).start());
        }

        String text() {
            var text = new StringBuilder();
            for (var file : directory.toFile().listFiles()) text.append(read(file.toPath()));
            return text.toString();
        }

        void awaitText(String text) {
            Await.condition("the reader has " + text, LIMIT, () -> text().contains(text), this::describe);
        }

        void awaitEnd() {
            Await.condition("the reader ends", LIMIT, () -> !process.isAlive(), this::describe);
        }

        private String describe() {
            return read(directory.resolve("output")) + source.describe();
        }

        @Override
        public void close() {
            process.destroy();
            process.onExit().join();
        }
    }
}
