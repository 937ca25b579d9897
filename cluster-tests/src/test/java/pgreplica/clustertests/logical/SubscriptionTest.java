package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** The cluster subscribes to a server outside: what its worker has reported as flushed is not sent again. */
@Tag("cluster")
@Tag("quorum")
class SubscriptionTest {
    private static final String DATABASE = "app";
    private static final String WORKER = " from pg_stat_activity where backend_type ~ 'logical replication.*worker'";
    private static final Duration WATCH = Duration.ofSeconds(2);

    /**
     * This is about COMMIT PREPARED, which the worker runs without a statement and without a transaction of its own.
     */
    @Test
    @Guards({P2, P3})
    void nothingIsReportedThatAFailoverLoses() {
        try (var cluster = Cluster.of(3).set("max_prepared_transactions", "10").start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").set("max_prepared_transactions", "10")
                        .start()) {
            var fenced = cluster.awaitPrimary();
            var publisher = outside.nodes().getFirst();
            subscribe(fenced, publisher, outside.uri(), "two_phase = true");

            prepare(publisher, fenced, 1);
            cluster.others(fenced).forEach(Node::kill);
            fenced.awaitRole(NodeStatus.Role.FENCED, LIMIT);
            var position = commit(publisher, 1);
            Await.staysTrue("a fenced primary commits nothing", WATCH, () -> rows(fenced).equals("0"),
                    cluster::describe);
            cluster.others(fenced).forEach(Node::start);
            awaitReported(publisher, position);
            // Another node may have been elected, since all have the same WAL.
            var primary = cluster.awaitPrimary();
            assertThat(rows(primary)).isEqualTo("1");
            cluster.awaitWhole();

            Quorums.reconfigure(cluster, Map.of("pg_replica.sync_mode", "quorum"));
            Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
            primary.sql("select pg_replica.pause()");
            prepare(publisher, primary, 2);
            cluster.others(primary).forEach(Quorums::stopReceiving);
            position = commit(publisher, 2);
            awaitRows(primary, 2);
            // The next worker finds the commit on this disk, and nothing left to do.
            var worker = primary.sql("select pid" + WORKER).single();
            primary.sql("select pg_terminate_backend(" + worker + ")");
            awaitWorker(primary, "starts again", "pid <> " + worker);
            awaitReceived(publisher, position);
            assertThat(isReported(publisher, position)).as("reported").isFalse();
            cluster.others(primary).forEach(Quorums::thaw);
            awaitReported(publisher, position);
            assertThat(rows(primary)).isEqualTo("2");
        }
    }

    /**
     * With disable_on_error Postgres ends a subscription at the first error, until somebody enables it. The publisher's
     * timeout for a worker that was held must not count as an error.
     */
    @Test
    @Guards(P11)
    void anOutageEndsNoSubscription() {
        try (var cluster = Cluster.of(3).start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").set("wal_sender_timeout", "3s")
                        .start()) {
            var primary = cluster.awaitPrimary();
            var publisher = outside.nodes().getFirst();
            subscribe(primary, publisher, outside.uri(), "disable_on_error = true");
            publisher.sql(DATABASE, "insert into t values (1)");
            awaitRows(primary, 1);
            cluster.others(primary).forEach(Node::kill);
            primary.awaitRole(NodeStatus.Role.FENCED, LIMIT);
            Await.condition("the publisher hangs up", LIMIT,
                    () -> publisher.sql("select count(*) from pg_stat_replication").single().equals("0"),
                    publisher::log);
            cluster.others(primary).forEach(Node::start);
            publisher.sql(DATABASE, "insert into t values (2)");
            awaitRows(primary, 2);
        }
    }

    @Test
    @Guards(P3)
    void aSubscriptionKeepsItsOwnSynchronousCommit() {
        try (var cluster = Cluster.of(3).start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var publisher = outside.nodes().getFirst();
            subscribe(primary, publisher, outside.uri(), "synchronous_commit = on");
            // Otherwise a primary whose standbys confirm nothing is replaced.
            primary.sql("select pg_replica.pause()");
            awaitReported(publisher, insert(publisher, 1));

            cluster.others(primary).forEach(Quorums::stopReceiving);
            var position = insert(publisher, 2);
            awaitWorker(primary, "waits for a standby", "wait_event = 'SyncRep'");
            assertThat(rows(primary)).isEqualTo("1");
            assertThat(isReported(publisher, position)).as("reported").isFalse();
            cluster.others(primary).forEach(Quorums::thaw);
            awaitReported(publisher, position);
            assertThat(rows(primary)).isEqualTo("2");
        }
    }

    /** Neither side repeats a message by itself. The frozen WAL writer leaves the worker's commit in memory. */
    @Test
    @Guards(P3)
    @Tag("essential")
    @Tag("not-five")
    @Tag("not-witness")
    void aWorkerThatWaitsForNobodyLosesNoRow() {
        try (var cluster = Cluster.of(3).set("wal_receiver_status_interval", "1h").set("wal_receiver_timeout", "1h")
                .set("max_prepared_transactions", "10").start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").set("wal_sender_timeout", "1h")
                        .set("logical_decoding_work_mem", "64kB").set("max_prepared_transactions", "10").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(former);
            var publisher = outside.nodes().getFirst();
            subscribe(former, publisher, outside.uri(),
                    "two_phase = true, streaming = " + (Cluster.of(1).majorVersion() >= 16 ? "parallel" : "on"));
            awaitReported(publisher, insert(publisher, 1));
            former.sql("select pg_replica.pause()");

            standbys.forEach(Quorums::stopReceiving);
            var position = insert(publisher, 2);
            awaitRows(former, 2);
            awaitFlushed(former);
            awaitWorker(former, "waits for the standbys to report", "wait_event_type = 'Extension'");
            assertThat(isReported(publisher, position)).as("reported").isFalse();
            standbys.forEach(Quorums::thaw);
            awaitReported(publisher, position);
            assertThat(former.sql("select weaker_commits from pg_replica.status()").single()).isEqualTo("0");

            standbys.forEach(Quorums::stopReceiving);
            former.freezeTitled("walwriter");
            position = insert(publisher, 3);
            awaitRows(former, 3);
            var worker = former.sql("select pid" + WORKER).single();
            former.sql("select pg_terminate_backend(" + worker + ")");
            awaitWorker(former, "starts again", "pid <> " + worker);
            awaitReceived(publisher, position);
            assertThat(isReported(publisher, position)).as("reported by the next worker").isFalse();
            Quorums.thaw(former);

            // These are streamed while they are open, and prepared.
            publisher.sql(DATABASE, "insert into t select generate_series(4, 3000)");
            prepare(publisher, former, 3001);
            var last = commit(publisher, 3001);
            awaitRows(former, 3001);
            awaitFlushed(former);
            awaitReceived(publisher, last);
            assertThat(isReported(publisher, position)).as("reported").isFalse();

            former.sql("select pg_replica.resume()");
            former.kill();
            standbys.forEach(Node::kill);
            standbys.forEach(Node::start);
            var next = cluster.awaitPrimaryOtherThan(former);
            awaitReported(publisher, last);
            assertThat(next.sql(DATABASE, "select count(*), count(distinct i) from t").values())
                    .containsExactly(List.of("3001", "3001"));
        }
    }

    /** Locks hold the table's worker up: in its copy, and then at the first row that the publisher wrote meanwhile. */
    @Test
    @Guards(P3)
    void theSlotOfATablesCopyStaysUntilTheStandbysHaveItsRows() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var publisher = outside.nodes().getFirst();
            subscribe(primary, publisher, outside.uri(), "enabled = true");
            primary.sql("select pg_replica.pause()");
            publisher.sql(DATABASE, "create table copied as select 1 i; grant select on copied to app");
            primary.sql(DATABASE, """
                    create table copied (i int);
                    create function stall() returns trigger language plpgsql
                        as 'begin perform pg_advisory_xact_lock(new.i); return new; end';
                    create trigger stall before insert on copied for each row execute function stall();
                    alter table copied enable always trigger stall""");
            try (var locks = Session.open(primary.superuser(DATABASE), LIMIT)) {
                locks.query("select pg_advisory_lock(1), pg_advisory_lock(2)", LIMIT);
                primary.sql(DATABASE, "alter subscription everything refresh publication");
                awaitWorker(primary, "copies the first row", "wait_event = 'advisory'");
                publisher.sql(DATABASE, "insert into copied values (2)");
                publisher.sql(DATABASE, "insert into copied values (3)");
                awaitReported(publisher, insert(publisher, 1));
                locks.query("select pg_advisory_unlock(1)", LIMIT);
                await(primary, "select count(*) = 1 from pg_locks where objid = 2 and not granted");
                cluster.others(primary).forEach(Quorums::stopReceiving);
            }
            await(primary, "select count(*) = 3 from copied");
            Await.staysTrue("the publisher has both slots", WATCH,
                    () -> publisher.sql("table pg_replication_slots").values().size() == 2, publisher::log);
            cluster.others(primary).forEach(Quorums::thaw);
            await(primary, "select bool_and(srsubstate in ('s', 'r')) from pg_subscription_rel");
            keepsItsSlotInADrop(cluster, primary, publisher);
        }
    }

    /** The rows that a failover discards could not come again without that slot. */
    private static void keepsItsSlotInADrop(Cluster cluster, Node primary, Node publisher) {
        cluster.others(primary).forEach(Quorums::stopReceiving);
        insert(publisher, 2);
        awaitRows(primary, 2);
        var drop = CompletableFuture.runAsync(() -> primary.sql(DATABASE, "drop subscription everything", LIMIT));
        await(primary, "select count(*) = 1 from pg_stat_activity where query ~ '^drop subscription'"
                + " and (wait_event_type = 'Extension' or wait_event = 'SyncRep')");
        assertThat(publisher.sql("table pg_replication_slots").values()).hasSize(1);
        cluster.others(primary).forEach(Quorums::thaw);
        drop.join();
        assertThat(publisher.sql("table pg_replication_slots").values()).isEmpty();
    }

    /** Each attempt fills the logs of both, and the publisher reads its WAL anew for it. */
    @Test
    @Guards(P10)
    void aFailingSubscriptionIsRetriedNoMoreOftenThanPostgresDoes() {
        try (var cluster = Cluster.of(1).start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").start()) {
            var primary = cluster.awaitPrimary();
            var publisher = outside.nodes().getFirst();
            subscribe(primary, publisher, outside.uri(), "enabled = true");
            primary.sql(DATABASE, "alter table t add check (i > 0)");
            publisher.sql(DATABASE, "insert into t values (0)");
            Await.condition("it fails", LIMIT, () -> !errors(primary).equals("0"), primary::describe);
            Await.staysTrue("it is not tried again at once", WATCH, () -> Integer.parseInt(errors(primary)) <= 2,
                    primary::describe);
        }
    }

    private static void subscribe(Node primary, Node publisher, String uri, String option) {
        publisher.sql(DATABASE,
                "create table t (i int); alter role app replication; create publication everything for all tables");
        primary.sql(DATABASE, "create table t (i int)");
        primary.sql(DATABASE, "create subscription everything connection '" + uri
                + "' publication everything with (copy_data = false, " + option + ")");
    }

    /** Returns where the publisher's WAL was behind it. */
    private static String insert(Node publisher, int id) {
        return publisher.sql(DATABASE, "begin; insert into t values (" + id + "); commit; select pg_current_wal_lsn()")
                .single();
    }

    private static void prepare(Node publisher, Node primary, int id) {
        publisher.sql(DATABASE, "begin; insert into t values (" + id + "); prepare transaction 'p" + id + "'");
        Await.condition("the transaction is prepared on " + primary, LIMIT,
                () -> primary.sql("select count(*) from pg_prepared_xacts").single().equals("1"), primary::describe);
    }

    /** Returns where the publisher's WAL was behind it. */
    private static String commit(Node publisher, int id) {
        publisher.sql(DATABASE, "commit prepared 'p" + id + "'");
        return publisher.sql("select pg_current_wal_lsn()").single();
    }

    private static void awaitWorker(Node primary, String what, String condition) {
        Await.condition("the subscription's worker " + what, LIMIT,
                () -> primary.sql("select count(*)" + WORKER + " and " + condition).single().equals("1"),
                () -> primary.sql("select *" + WORKER).values() + primary.describe());
    }

    private static void awaitReported(Node publisher, String position) {
        Await.condition("the publisher hears that " + position + " is flushed", LIMIT,
                () -> isReported(publisher, position), publisher::log);
    }

    private static boolean isReported(Node publisher, String position) {
        return publisher.sql("select confirmed_flush_lsn >= '" + position
                + "' from pg_replication_slots where slot_name = 'everything'").single().equals("t");
    }

    /** Waits for a report that the worker has received all up to this position. */
    private static void awaitReceived(Node publisher, String position) {
        await(publisher, "select count(*) = 1 from pg_stat_replication where write_lsn >= '" + position + "'");
    }

    private static void awaitFlushed(Node primary) {
        await(primary, "select pg_current_wal_flush_lsn() >= '"
                + primary.sql("select pg_current_wal_insert_lsn()").single() + "'");
    }

    private static void await(Node node, String query) {
        Await.condition(node + ": " + query, LIMIT, () -> node.sql(DATABASE, query).single().equals("t"),
                node::describe);
    }

    private static void awaitRows(Node primary, int count) {
        Await.condition("the subscription brings " + count + " rows", LIMIT,
                () -> rows(primary).equals("" + count),
                primary::describe);
    }

    private static String errors(Node primary) {
        return primary.sql("select sum(apply_error_count) from pg_stat_subscription_stats").single();
    }

    private static String rows(Node primary) {
        return primary.sql(DATABASE, "select count(*) from t").single();
    }
}
