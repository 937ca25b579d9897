package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Pool;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Planned handovers, as clients see them: on request, and when the primary is told to stop. */
@Tag("cluster")
class HandoverTest {
    /** Shorter than the patience of these clusters, so what ends within it has not waited for the patience. */
    private static final Duration SOON = Duration.ofSeconds(20);
    private static final String TABLES = """
            set role app;
            create table counted (id int);
            create table counter as select id, 0 as n from generate_series(-1, 3) id""";
    private static final String PGBENCH = """
            begin;
            insert into counted values (:client_id);
            \\sleep 10 ms
            update counter set n = n + 1 where id = :client_id;
            commit;
            """;

    private static Cluster start(String mode) {
        var cluster = Cluster.of(3).syncMode(mode).set("pg_replica.handover_patience", "30s").start();
        cluster.awaitPrimary().sql("app", TABLES);
        return cluster;
    }

    @Test
    @Guards({P4, P11})
    void openTransactionsEndBeforeAPrimaryStops() throws Exception {
        try (var cluster = start("off")) {
            var former = cluster.awaitPrimary();
            try (var written = begin(former, "insert into counted values (1)"); var read = begin(former, "select 1")) {
                former.signalPostmaster("INT");
                former.awaitLog("the server is told to stop", 0, LIMIT);
                var late = held(former);
                written.query("commit", LIMIT);
                read.query("set local synchronous_commit = off; insert into counted values (2); commit", LIMIT);
                assertThat(late.join()).isEqualTo("25006");
                awaitDown(former);
            }
            var next = cluster.awaitPrimaryOtherThan(former);
            assertThat(next.sql("app", "select id from counted where id > 0 order by id").column(0))
                    .containsExactly("1", "2");
            former.start();
            cluster.awaitWhole();
            assertThat(former.log()).doesNotContain("rewinding to ");

            try (var open = begin(next, "insert into counted values (3)")) {
                next.signalPostmaster("INT");
                next.awaitLog("the server is told to stop", 0, LIMIT);
                next.signalPostmaster("QUIT");
                awaitDown(next);
                assertThatThrownBy(() -> open.query("commit", LIMIT)).isInstanceOf(IOException.class);
            }
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void nothingHoldsAHandoverOrAStopUpForLong() throws Exception {
        try (var cluster = start("off")) {
            var former = cluster.awaitPrimary();
            CompletableFuture<Void> request;
            // The streams stall during the drain. An earlier stall would end the request while clients still write.
            try (var open = begin(former, "insert into counted values (1)")) {
                request = CompletableFuture.runAsync(() -> former.sql("select pg_replica.failover()"));
                var late = held(former);
                former.sql("select pg_terminate_backend(pid) from pg_stat_activity"
                        + " where query = 'insert into counted values (0)'");
                late.join();
                cluster.others(former).forEach(Quorums::stopReceiving);
                open.query("commit", LIMIT);
            }
            former.awaitLog("writes are refused here: the primary is handing over", 0, LIMIT);
            assertThat(SentStatement.send(former, "insert into counted values (2)").await())
                    .as("a write that has waited for a handover that is given up")
                    .isEqualTo(SentStatement.Outcome.ACKNOWLEDGED);
            assertThatThrownBy(request::join).hasMessageContaining("the primary goes on");
            cluster.nodes().forEach(Quorums::thaw);
            cluster.awaitWhole();

            setPatience(former, "200ms");
            try (var open = begin(former, "insert into counted values (3)")) {
                former.stop();
                assertThatThrownBy(() -> open.query("commit", LIMIT)).hasMessageContaining("administrator command");
            }
            assertThat(former.log()).contains("transactions are still open after pg_replica.handover_patience");
            var next = cluster.awaitPrimaryOtherThan(former);
            former.start();
            cluster.awaitWhole();

            next.sql("select pg_replica.pause()");
            next.stop();
            assertThat(next.log()).contains("without waiting for a switchover: automatic failover is paused");
            assertThat(Exec.run(next.command("pg_controldata", next.files().data().toString())))
                    .containsPattern("state: +shut down\n");
            next.start();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(next);
            next.sql("select pg_replica.resume()");

            try (var _ = begin(next, "select 1")) {
                cluster.nodes().forEach(node -> node.signalPostmaster("INT"));
                cluster.nodes().forEach(HandoverTest::awaitDown);
            }
        }
    }

    /** The checkpoint keeps the call waiting, while the standby replays the removal of a row that it could see. */
    @Test
    @Guards(P11)
    void aCallOnAStandbyIsNotCanceledByReplay() throws Exception {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).set("hot_standby_feedback", "off")
                .set("max_standby_streaming_delay", "0").start()) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            former.sql("postgres", "create table pruned as select 1 as n");
            former.freezeTitled("checkpointer");
            var call = CompletableFuture.supplyAsync(() -> next.sql("postgres",
                    "select pg_replica.switchover('" + next + "') || ', '"
                            + " || (table_to_xml('pg_am'::text::regclass, true, true, '') is not null)",
                    LIMIT));
            former.awaitLog("switchover on request", 0, LIMIT);
            former.sql("postgres", "update pruned set n = 2");
            former.sql("postgres", "vacuum pruned");
            former.thaw();
            assertThat(call.join().single()).isEqualTo("node " + next + " is primary, true");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void membersSaysThatASmartShutdownWaitsForSessions() throws Exception {
        try (var cluster = start("off")) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            try (var _ = begin(primary, "select 1")) {
                primary.signalPostmaster("TERM");
                Await.condition("members() says why", LIMIT,
                        () -> standby.sql("select count(*) from pg_replica.members() where node = '" + primary
                                + "' and reason like '%the shutdown waits for all sessions%'").single().equals("1"),
                        cluster::describe);
                primary.signalPostmaster("INT");
            }
            cluster.awaitPrimaryOtherThan(primary);
            awaitDown(primary);
        }
    }

    /** Without the watchdog nobody wakes the node worker, and a fast shutdown needs both to end. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aStopDoesNotWaitForEverForANodeWorker() throws Exception {
        try (var cluster = start("off")) {
            var primary = cluster.awaitPrimary();
            setPatience(primary, "0");
            primary.freezeTitled("pg_replica watchdog");
            primary.freezeWorker();
            primary.signalPostmaster("INT");
            primary.awaitLog("received fast shutdown request", 0, SOON);
            primary.thaw();
            awaitDown(primary);
        }
    }

    @Test
    @Guards({P4, P11})
    void clientsSeeNoError() throws Exception {
        handOverUnderLoad("quorum", 2);
    }

    @Test
    @Guards({P4, P11})
    @Tag("long")
    @Timeout(1200)
    void clientsSeeNoErrorInManyHandovers() throws Exception {
        handOverUnderLoad("off", Loops.rounds(10, 100));
    }

    private static void handOverUnderLoad(String mode, int rounds) throws Exception {
        assumeTrue(Pool.isInstalled(), "PgBouncer is not installed");
        try (var cluster = start(mode); var pool = Pool.before(cluster)) {
            var home = cluster.blueprint().home();
            var script = Files.writeString(home.resolve("pgbench.sql"), PGBENCH);
            var output = home.resolve("pgbench.log");
            var pgbench = Exec.builder(cluster.node("n1").command("pgbench", "-n", "-c", "4", "-T", "3600", "-f",
                    script.toString(), pool.uri()), Map.of()).redirectErrorStream(true).redirectOutput(output.toFile())
                    .start();
            var client = new RepeatingClient(cluster);
            try (client) {
                for (int round = 0; round <= rounds; round++) {
                    var primary = cluster.awaitWhole().awaitPrimary();
                    awaitAllCommit(primary, () -> client.errors.isEmpty() && pgbench.isAlive()
                            && !output(output).contains("error"));
                    assertThat(client.errors).as("after %d handovers", round).isEmpty();
                    assertThat(output(output)).as("after %d handovers", round).doesNotContain("error");
                    assertThat(pgbench.isAlive()).as("pgbench runs").isTrue();
                    if (round < rounds) handOver(cluster, pool, primary, round);
                }
            } catch (HarnessException failure) {
                throw new HarnessException(pool.describe(), failure);
            } finally {
                pgbench.destroyForcibly().waitFor();
            }
            assertThat(client.errors).isEmpty();
            assertThat(cluster.awaitPrimary().sql("app", "select n from counter where id = -1").single())
                    .as("each acknowledged commit is there, once").isEqualTo(client.committed.toString());
            System.out.printf("%d handovers: %s transactions repeated after 25006, %s after a closed connection%n",
                    rounds, client.refused, client.foundClosed);
        }
    }

    private static void handOver(Cluster cluster, Pool pool, Node primary, int round) {
        var standby = cluster.others(primary).getLast();
        if (round % 10 == 9) {
            primary.sql("postgres", "select pg_replica.restart(all_servers => true)", LIMIT);
        } else if (round % 3 == 0) {
            int told = pool.roles().size();
            primary.stop();
            Await.condition("the command is told of the stop", LIMIT,
                    () -> pool.roles().stream().skip(told).anyMatch((primary + " stopped")::equals), primary::describe);
            primary.start();
        } else if (round % 3 == 1) {
            primary.sql("postgres", "select pg_replica.failover()", SOON);
        } else {
            standby.sql("postgres", "select pg_replica.switchover('" + standby + "')", SOON);
        }
        cluster.awaitPrimaryOtherThan(primary);
    }

    /** Waits until each of the five clients has committed on this primary, or one of them has failed. */
    private static void awaitAllCommit(Node primary, BooleanSupplier well) {
        var before = primary.sql("app", "select array_agg(n order by id) from counter").single();
        var all = "select bool_and(n > ('" + before + "'::int[])[id + 2]) from counter";
        Await.condition("all clients commit", LIMIT,
                () -> !well.getAsBoolean() || primary.sql("app", all).single().equals("t"), primary::describe);
    }

    private static String output(Path file) {
        return Exec.run(List.of("cat", file.toString()));
    }

    private static Session begin(Node node, String sql) throws IOException, SqlFailure {
        var session = SentStatement.open(node);
        session.query("begin; " + sql, LIMIT);
        return session;
    }

    /** Starts a new transaction and waits until it is held back. Gives the SQLSTATE that it ends with. */
    private static CompletableFuture<String> held(Node node) throws IOException, SqlFailure {
        var session = SentStatement.open(node);
        var waits = "select count(*) from pg_stat_activity where wait_event_type = 'Extension' and pid = "
                + session.backendPid();
        var outcome = new CompletableFuture<String>();
        Thread.ofPlatform().daemon().start(() -> {
            try (session) {
                // The first inserts may come before the node worker has begun to hold transactions back.
                while (true) session.query("insert into counted values (0)", LIMIT);
            } catch (SqlFailure failure) {
                outcome.complete(failure.sqlState());
            } catch (IOException failure) {
                outcome.complete(failure.toString());
            }
        });
        Await.condition("a new transaction waits", SOON, () -> node.sql(waits).single().equals("1"), node::describe);
        return outcome;
    }

    private static void setPatience(Node node, String patience) {
        long mark = node.logMark();
        node.reconfigure(Map.of("pg_replica.handover_patience", patience));
        node.sql("select pg_reload_conf()");
        node.awaitLog("\"pg_replica.handover_patience\" changed", mark, LIMIT);
    }

    private static void awaitDown(Node node) {
        Await.condition(node + " has stopped", SOON, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
    }
}
