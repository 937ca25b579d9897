package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Replay or a promotion needs more locks than a node has room for. */
@Tag("cluster")
@Tag("long")
class LockTableTest {
    private static final Map<String, String> HIGHER_VALUES = Map.of("max_worker_processes", "32", "max_wal_senders",
            "50");
    private static final String CREATE = "create view %I as select";
    private static final String OUT_OF_ROOM = "replay has stopped: out of shared memory";
    private static final String FILL_LOCK_TABLE = """
            create function fill_lock_table(out locks int) language plpgsql as $$ begin
              locks := 0;
              loop locks := locks + 1; perform pg_advisory_lock(locks); end loop;
            exception when out_of_memory then return;
            end $$""";

    /** The primary's table grows with the workers and WAL senders that pg_replica adds. The WAL does not say so. */
    @Test
    @Guards(P11)
    void aSmallerLockTableIsReportedAndTheRemedyLetsReplayGoOn() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_connections", "30")
                .set("pg_replica.allow_weaker_commit", "on").start()) {
            var primary = promoteWithHigherValues(cluster);
            var differs = "select count(*) from pg_replica.check() where setting = 'lock table' and not ok";
            awaitAnswer(cluster, primary, differs, "1");
            // The standbys have room for three quarters of what the primary allows.
            int locks = createViewsToFill(primary, 90);
            forViews(primary, 1, locks, "lock %I");
            primary.sql("set synchronous_commit = local; create table afterwards ()");
            awaitAnswer(cluster, primary, "select bool_or(reason ~ '" + OUT_OF_ROOM
                    + ".*increase .?max_locks_per_transaction.* on all nodes') from pg_replica.members()", "t");

            cluster.nodes().forEach(node -> node.reconfigure(Map.of("max_locks_per_transaction", "512")));
            for (var standby : cluster.others(primary)) {
                standby.restart();
                awaitAnswer(cluster, standby, "select to_regclass('afterwards')", "afterwards");
                assertThat(standby.sql("show max_wal_senders").single()).isEqualTo("50");
            }

            for (var node : cluster.nodes()) {
                cluster.awaitWhole();
                node.reconfigure(HIGHER_VALUES);
                node.restart();
            }
            awaitAnswer(cluster, cluster.awaitWhole().awaitPrimary(), differs, "0");
        }
    }

    @Test
    @Guards(P11)
    void aSessionThatFillsTheLockTableOfAStandbyRaisesNothing() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).set("max_connections", "30").start()) {
            var primary = promoteWithHigherValues(cluster);
            var standby = cluster.others(primary).getFirst();
            awaitAnswer(cluster, standby, "select to_regproc('fill_lock_table')", "fill_lock_table");
            try (var session = Session.open(standby.superuser("postgres"), LIMIT)) {
                session.query("select fill_lock_table()", LIMIT);
                long mark = standby.logMark();
                forViews(primary, 1, 1000, CREATE);
                standby.awaitLog(OUT_OF_ROOM, mark, LIMIT);
                standby.awaitLog("entering standby mode", mark, LIMIT);
            }
            awaitAnswer(cluster, standby, "select to_regclass('many1000')", "many1000");
            assertThat(standby.sql("show max_wal_senders").single()).isEqualTo("50");
        }
    }

    /** The limit that the manual states, and its way out. */
    @Test
    @Guards(P11)
    void aHigherLimitAllowsThePromotionWithALargePreparedTransaction() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_connections", "30")
                .set("max_prepared_transactions", "1").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql(FILL_LOCK_TABLE);
            int locks = createViewsToFill(primary, 75);
            primary.sql("postgres", "begin; " + eachView(1, locks, "lock %I") + "; prepare transaction 'large'", LIMIT);
            primary.kill();
            Await.condition("a promotion that fails", LIMIT, () -> cluster.others(primary).stream()
                    .anyMatch(node -> node.log().contains("out of shared memory")), cluster::describe);

            cluster.nodes().forEach(node -> node.reconfigure(Map.of("max_locks_per_transaction", "512")));
            cluster.others(primary).forEach(Node::restart);
            primary.start();
            cluster.awaitWhole().awaitPrimary().sql("commit prepared 'large'");
        }
    }

    /** Returns how many locks fill so many percent of the lock table. There are at least as many views. */
    private static int createViewsToFill(Node primary, int percent) throws IOException, SqlFailure {
        int locks;
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            locks = Integer.parseInt(session.query("select fill_lock_table()", LIMIT).single()) * percent / 100;
            session.query("select pg_advisory_unlock_all()", LIMIT);
        }
        for (int from = 1; from <= locks; from += 1000) forViews(primary, from, from + 999, CREATE);
        return locks;
    }

    /** Returns the new primary, once its standbys have restarted with the values from the WAL. */
    private static Node promoteWithHigherValues(Cluster cluster) {
        var first = cluster.awaitWhole().awaitPrimary();
        var primary = cluster.others(first).getFirst();
        primary.reconfigure(HIGHER_VALUES);
        primary.restart();
        cluster.awaitWhole();
        Checks.switchOver(first, primary);
        for (var standby : cluster.others(primary)) awaitAnswer(cluster, standby, "show max_wal_senders", "50");
        cluster.awaitWhole();
        primary.sql(FILL_LOCK_TABLE);
        return primary;
    }

    /** In one transaction, whose commit waits for no standby. */
    private static void forViews(Node node, int first, int last, String statement) {
        node.sql("postgres", "set synchronous_commit = local; " + eachView(first, last, statement), LIMIT);
    }

    private static String eachView(int first, int last, String statement) {
        return "do $$ begin for i in " + first + ".." + last + " loop execute format('" + statement
                + "', 'many' || i); end loop; end $$";
    }

    private static void awaitAnswer(Cluster cluster, Node node, String query, String expected) {
        Await.condition(node.name() + " answers " + expected + " to " + query, LIMIT,
                () -> expected.equals(node.sql(query).single()), cluster::describe);
    }
}
