package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;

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
            prepare(publisher, primary, 2);
            cluster.others(primary).forEach(Quorums::stopReceiving);
            position = commit(publisher, 2);
            awaitWorker(primary, "waits for a standby", "wait_event = 'SyncRep'");
            assertThat(rows(primary)).as("seen by others").isEqualTo("1");
            // The next one finds the commit on this disk, and nothing left to do.
            primary.sql("select pg_terminate_backend(pid)" + WORKER);
            awaitWorker(primary, "does not report", "wait_event_type = 'Extension'");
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

    /** The worker has PostgreSQL's default for a subscription, synchronous_commit = off, and is never restarted. */
    @Test
    @Guards(P3)
    void aRunningWorkerFollowsTheSettings() {
        try (var cluster = Cluster.of(3).syncMode("quorum").start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").start()) {
            var primary = cluster.awaitPrimary();
            var publisher = outside.nodes().getFirst();
            subscribe(primary, publisher, outside.uri(), "enabled = true");
            publisher.sql(DATABASE, "insert into t values (1)");
            awaitRows(primary, 1);
            var worker = primary.sql("select pid" + WORKER).single();
            // Otherwise a primary whose standbys confirm nothing is replaced.
            primary.sql("select pg_replica.pause()");

            primary.sql("call pg_replica.set('pg_replica.allow_weaker_commit', 'on')");
            cluster.others(primary).forEach(Quorums::stopReceiving);
            publisher.sql(DATABASE, "insert into t values (2)");
            awaitRows(primary, 2);
            cluster.others(primary).forEach(Quorums::thaw);

            primary.sql("call pg_replica.set('pg_replica.allow_weaker_commit', 'off')");
            publisher.sql(DATABASE, "insert into t values (3)");
            awaitRows(primary, 3);
            cluster.others(primary).forEach(Quorums::stopReceiving);
            var position = insert(publisher, 4);
            awaitWorker(primary, "waits for a standby",
                    "wait_event in ('SyncRep', 'PgReplicaSubscription', 'Extension')");
            assertThat(rows(primary)).isEqualTo("3");
            assertThat(isReported(publisher, position)).as("reported").isFalse();
            cluster.others(primary).forEach(Quorums::thaw);
            awaitRows(primary, 4);
            assertThat(primary.sql("select pid" + WORKER).single()).isEqualTo(worker);
        }
    }

    @Test
    @Guards(P3)
    void aWorkerThatWaitsForNobodyLosesNoRow() {
        try (var cluster = Cluster.of(3).set("pg_replica.allow_weaker_commit", "on").start();
                var outside = Cluster.of(1).plain().set("wal_level", "logical").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(former);
            var publisher = outside.nodes().getFirst();
            subscribe(former, publisher, outside.uri(), "enabled = true");
            awaitReported(publisher, insert(publisher, 1));
            former.sql("select pg_replica.pause()");

            standbys.forEach(Quorums::stopReceiving);
            var position = insert(publisher, 2);
            awaitRows(former, 2);
            var applied = former.sql("select pg_current_wal_insert_lsn()").single();
            Await.condition("the row is on the primary's disk", LIMIT,
                    () -> former.sql("select pg_current_wal_flush_lsn() >= '" + applied + "'").single().equals("t"),
                    former::describe);
            var later = insert(publisher, 3);
            Await.condition("a report since then", LIMIT, () -> publisher
                    .sql("select bool_or(write_lsn >= '" + later + "') from pg_stat_replication").single().equals("t"),
                    publisher::log);
            assertThat(isReported(publisher, position)).as("reported").isFalse();

            former.sql("select pg_replica.resume()");
            former.kill();
            standbys.forEach(Node::kill);
            standbys.forEach(Node::start);
            awaitRows(cluster.awaitPrimaryOtherThan(former), 3);
            awaitReported(publisher, later);
        }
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
        return publisher.sql("select confirmed_flush_lsn >= '" + position + "' from pg_replication_slots").single()
                .equals("t");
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
