package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.differential.Side;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A commit that no quorum has may still be lost, so nobody may see it. */
@Tag("cluster")
@Tag("quorum")
class QuorumVisibilityTest {
    private static final Duration WATCH = Duration.ofSeconds(4);

    /**
     * The primary alone has a commit, restarts, and is elected again: nobody sees the commit until a standby has it.
     */
    @Test
    @Guards(P3)
    void aRestartedPrimaryShowsNothingUnconfirmed() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Quorums.of(3).namespaces().start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            cluster.cutData(n1);
            var commit = SentStatement.send(n1, "insert into doubted values (1)").awaitWaiting();
            cluster.killAll();
            commit.await();

            var n2 = cluster.others(n1).get(0);
            n1.start();
            n2.start();
            n1.awaitRole(NodeStatus.Role.FENCED, LIMIT);
            Await.staysTrue("no ordinary user sees what no standby has", WATCH, () -> !sees(n1), cluster::describe);
            assertThat(n1.sql("app", "select count(*) from doubted").single()).as("a superuser sees it").isEqualTo("1");

            cluster.heal();
            Await.condition("the commit is visible", LIMIT, () -> sees(n1), cluster::describe);
            Checks.awaitReceived(n2, n1);
            assertThat(n2.sql("app", "select count(*) from doubted").single()).isEqualTo("1");
            cluster.others(n1).get(1).start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Otherwise its client would wait for the end of all sessions, ten election timeouts later. */
    @Test
    @Guards({P3, P11})
    void aPrimaryThatIsCutOffHangsUpOnAWaitingCommit() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Quorums.of(3).namespaces().start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            cluster.cutData(n1);
            var commit = SentStatement.send(n1, "insert into doubted values (1)").awaitWaiting();
            long mark = n1.logMark();
            cluster.isolate(n1);
            assertThat(commit.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
            assertThat(n1.logSince(mark)).contains("closes the connections of commits that wait for standbys: 1");
            assertThat(n1.sql("app", "select count(*) from doubted").single()).as("even for a superuser")
                    .isEqualTo("0");
        }
    }

    /** The fence is closed for three election timeouts, but no other node can be the primary meanwhile. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aWaitingCommitOutlastsASwitchoverThatIsGivenUp() throws Exception {
        try (var cluster = Quorums.of(3).set("pg_replica.handover_patience", "3s").start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            var open = SentStatement.open(n1);
            open.query("begin; insert into doubted values (1)", LIMIT);
            var failover = CompletableFuture.runAsync(() -> n1.sql("select pg_replica.failover()"));
            awaitDrain(n1);
            cluster.others(n1).forEach(Quorums::stopReceiving);
            var commit = SentStatement.send(n1, open, "commit").awaitWaiting();

            assertThatThrownBy(failover::join).hasMessageContaining("still lacks");
            cluster.others(n1).forEach(Quorums::thaw);
            assertThat(commit.await()).isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
        }
    }

    /** The client of a commit is gone and the primary lives on: the unconfirmed commit stays invisible. */
    @Test
    @Guards(P3)
    void aWaitThatWasGivenUpShowsNothingUnconfirmed() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            for (var how : List.of("cancel", "terminate")) {
                Quorums.stopReceiving(cluster.others(n1).toArray(Node[]::new));
                var commit = SentStatement.send(n1, "insert into doubted values (1)").awaitWaiting();
                if (how.equals("cancel")) commit.cancel();
                else commit.terminate();
                Await.staysTrue("nobody sees what no standby has (" + how + ")", Duration.ofSeconds(2), () -> !sees(n1),
                        cluster::describe);
                cluster.others(n1).forEach(Quorums::thaw);
                commit.await();
                Await.condition("the commit is visible when it is confirmed", LIMIT, () -> sees(n1),
                        cluster::describe);
                n1.sql("app", "delete from doubted");
            }
        }
    }

    /**
     * A time limit inside of a DO block is the only one that meets a commit; what it gives up is in doubt like the
     * rest.
     */
    @Test
    @Guards(P3)
    @Tag("long")
    void aWaitThatRanOutOfTimeShowsNothingUnconfirmed() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            var session = SentStatement.open(n1);
            session.query("set statement_timeout = '3s'", LIMIT);
            Quorums.stopReceiving(cluster.others(n1).toArray(Node[]::new));
            var commit = SentStatement.send(n1, session, "do $$ begin insert into doubted values (1); commit; end $$");
            assertThat(commit.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
            Await.staysTrue("nobody sees what no standby has", Duration.ofSeconds(2), () -> !sees(n1),
                    cluster::describe);
            cluster.others(n1).forEach(Quorums::thaw);
            Await.condition("the commit is visible when it is confirmed", LIMIT, () -> sees(n1),
                    cluster::describe);
        }
    }

    /**
     * The standbys are silent. Two commits wait, a session exits with a temporary table, and a replication connection,
     * which the postmaster ends only after the backends, looks for the commit with SQL.
     */
    @Test
    @Guards({P3, P11})
    @Tag("essential")
    @Tag("not-five")
    @Tag("not-witness")
    void aFastStopIsCleanWhileCommitsWait() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            n1.sql("select pg_replica.pause()");
            var looks = CompletableFuture.supplyAsync(() -> Exec.attempt(Side.client(n1, "psql", "-XAtc",
                    "do $$ begin while not exists (table doubted) loop end loop; raise log 'it is %', 'seen'; end $$",
                    "dbname=app replication=database")));
            awaitSessions(n1, "backend_type = 'walsender' and state = 'active' and datname = 'app'", 1);
            var leaving = SentStatement.open(n1);
            leaving.query("create temporary table mine ()", LIMIT);

            Quorums.stopReceiving(cluster.others(n1).toArray(Node[]::new));
            var commits = List.of(SentStatement.send(n1, "insert into doubted values (1)").awaitWaiting(),
                    SentStatement.send(n1, "insert into doubted values (2)").awaitWaiting());
            leaving.close();
            awaitSessions(n1, "pid = " + leaving.backendPid(), 0);
            stopsCleanly(n1);
            for (var commit : commits) assertThat(commit.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
            assertThat(looks.join().ok()).isFalse();
            assertThat(n1.log()).doesNotContain("it is seen");

            cluster.others(n1).forEach(Node::kill);
            n1.start();
            n1.awaitAccepting(LIMIT);
            assertThat(sees(n1)).as("after a start without the standbys").isFalse();
            cluster.others(n1).forEach(Node::start);
            Await.condition("the commits are visible when they are confirmed", LIMIT, () -> sees(n1),
                    cluster::describe);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** The stop tries a switchover first. Then the others go on without the commit, and the node is rewound. */
    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void aFastStopLeavesWhatWaitsInDoubt() throws Exception {
        try (var cluster = Quorums.of(3).start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            n1.sql("app", "create table dropped as select 1 i; alter table dropped owner to app");
            Quorums.stopReceiving(cluster.others(n1).toArray(Node[]::new));
            var commit = SentStatement.send(n1, "insert into doubted values (1); drop table dropped").awaitWaiting();
            stopsCleanly(n1);
            assertThat(commit.await()).isEqualTo(SentStatement.Outcome.UNKNOWN);
            cluster.others(n1).forEach(Node::kill);
            cluster.others(n1).forEach(Node::start);
            assertThat(sees(cluster.awaitPrimaryOtherThan(n1))).isFalse();
            n1.start();
            cluster.awaitWhole();
            assertThat(n1.sql("app", "table dropped").single()).isEqualTo("1");
            Checks.allNodesIdentical(cluster);
        }
    }

    /** The standbys stay silent, and the shutdown does not wait for wal_sender_timeout either. */
    private static void stopsCleanly(Node primary) {
        primary.sql("alter system set wal_sender_timeout = '1h'");
        primary.sql("select pg_reload_conf()");
        primary.stop();
        assertThat(Exec.run(primary.command("pg_controldata", primary.files().data().toString())))
                .containsPattern("cluster state: +shut down\n");
    }

    private static void awaitSessions(Node node, String condition, int count) {
        Await.condition(count + " sessions with " + condition, LIMIT,
                () -> node.sql("select from pg_stat_activity where " + condition).values().size() == count,
                node::describe);
    }

    /** A deposed primary stops at once, so that nothing that waits is let go. */
    @Test
    @Guards({P3, P7})
    @Tag("turn")
    void aDeposedPrimaryReleasesNothing() throws Exception {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Quorums.of(3).namespaces().start()) {
            var n1 = cluster.awaitPrimary();
            Quorums.awaitOneMind(cluster, 1, cluster.others(n1));
            prepare(n1);
            cluster.isolate(n1);
            var commit = SentStatement.send(n1, "insert into doubted values (1)");
            var promoted = cluster.awaitPrimaryOtherThan(n1);
            assertThat(sees(n1)).as("seen on the old primary").isFalse();
            cluster.heal();
            n1.awaitStreaming(LIMIT);
            assertThat(commit.await()).isNotEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            assertThat(promoted.sql("app", "select count(*) from doubted").single()).isEqualTo("0");
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Writes until a new transaction is held. */
    private static void awaitDrain(Node primary) throws IOException, SqlFailure {
        var session = SentStatement.open(primary);
        var held = "select count(*) from pg_stat_activity where wait_event_type = 'Extension' and pid = "
                + session.backendPid();
        var write = new AtomicReference<>(SentStatement.send(primary, session, "delete from doubted where false"));
        Await.condition("a new write is held", LIMIT, () -> {
            if (!write.get().isAnswered()) return primary.sql(held).single().equals("1");
            write.set(SentStatement.send(primary, session, "delete from doubted where false"));
            return false;
        }, primary::describe);
    }

    /** A member of pg_monitor can always log in, so it is the statement that must be refused. */
    private static void prepare(Node primary) {
        primary.sql("app", "create table doubted (i int); alter table doubted owner to app; grant pg_monitor to app");
    }

    /** Whether an ordinary user sees a row now; a refusal is a no. */
    private static boolean sees(Node node) {
        try (var session = Session.open(node.application(), LIMIT)) {
            return !session.query("select count(*) from doubted", LIMIT).single().equals("0");
        } catch (IOException | SqlFailure refused) {
            return false;
        }
    }
}
