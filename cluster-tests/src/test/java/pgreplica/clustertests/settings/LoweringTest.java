package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.SqlFailure;

/** restart() lowers the settings that a standby needs enough of, while clients write. */
@Tag("cluster")
@Tag("turn")
class LoweringTest {
    private static final double LONGEST_PAUSE_MILLIS = Speed.limit(Duration.ofSeconds(3)).toMillis();

    @Test
    @Guards({P4, P11})
    @Tag("essential")
    @Tag("speed")
    void theManualsCallsLowerItOnAllNodes() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_prepared_transactions", "5")
                .set("max_worker_processes", "30").start()) {
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var calls = Recipe.blocksIn("runbooks.md", "Lower max_connections").getFirst();
            primary.sql("begin; create table ordered (); prepare transaction 'order'");
            SharedSettingsTest.set(primary, "max_prepared_transactions", "0");
            assertThatThrownBy(() -> primary.sql(calls.getLast())).hasMessageContaining("transactions are prepared");
            primary.sql("commit prepared 'order'");
            SharedSettingsTest.set(primary, "max_worker_processes", "4");
            SharedSettingsTest.set(primary, "max_locks_per_transaction", "32");

            SharedSettingsTest.ask(primary, calls.getFirst());
            assertThat(primary.sql("select pg_replica.restart(dry_run => true)").single())
                    .contains("to lower max_connections to 50, max_worker_processes to 4");
            assertThat(inControlFile(primary)).isEqualTo("100");
            var writer = cluster.startWriter().awaitRows(50);
            primary.sql("postgres", calls.getLast(), LIMIT);
            var next = cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            assertThat(Checks.longestSilenceMillis(writer.acknowledged())).isLessThan(LONGEST_PAUSE_MILLIS);
            for (var node : cluster.nodes()) {
                assertThat(node.sql("select current_setting(name)::int from unnest(array['max_connections',"
                        + " 'max_prepared_transactions', 'max_locks_per_transaction']) name").column(0))
                        .as(node.name()).containsExactly("50", "0", "32");
                assertThat(Integer.parseInt(node.sql("show max_worker_processes").single())).isBetween(12, 13);
            }
            Checks.allNodesIdentical(cluster);
        }
    }

    /** As after a rolling update of containers: each node has restarted with the lower value, and kept the higher. */
    @Test
    @Guards(P11)
    void aValueThatRestartsHaveKeptIsLoweredUnlessANodeWouldNotStart() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            cluster.awaitWhole().prepareLedger();
            for (var node : cluster.nodes()) {
                node.reconfigure(Map.of("max_connections", "40"));
                node.restart();
                cluster.awaitWhole();
            }
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            assertThat(primary.sql("show max_connections").single()).isEqualTo("100");
            assertThat(primary.sql("select fix from pg_replica.check() where setting = 'max_connections' and not ok")
                    .values().toString()).contains("pg_replica.restart()");

            Files.writeString(standby.files().config(), "shared_preload_libraries = ''\n", StandardOpenOption.APPEND);
            standby.sql("select pg_reload_conf()");
            Await.condition("the primary knows", LIMIT, () -> primary
                    .sql("select pending_restart from pg_replica.members()").values().toString().contains("preload"),
                    cluster::describe);
            assertThatThrownBy(() -> primary.sql("postgres", "select pg_replica.restart()", LIMIT))
                    .hasMessageContaining("lacks pg_replica");
            assertThat(inControlFile(primary)).as("taken back").isEqualTo("100");

            standby.reconfigure(Map.of("max_connections", "40"));
            standby.sql("select pg_reload_conf()");
            primary.sql("postgres", "select pg_replica.restart()", LIMIT);
            cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            for (var node : cluster.nodes())
                assertThat(node.sql("show max_connections").single()).as(node.name()).isEqualTo("40");
        }
    }

    /** A standby that trusted a lower value in the WAL would lack room for the locks that this primary allows. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aPrimaryReportsTheWorkersThatARestartHasKept() {
        try (var cluster = Cluster.of(3).set("max_worker_processes", "60").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            for (var node : cluster.nodes()) node.reconfigure(Map.of("max_worker_processes", "4"));
            var next = cluster.others(first).getFirst();
            next.restart();
            cluster.awaitWhole();
            Checks.switchOver(first, next);
            cluster.awaitWhole();
            assertThat(next.sql("show max_worker_processes").single()).isEqualTo("60");
            assertThat(Exec.run(next.command("pg_controldata", next.files().data().toString())))
                    .containsPattern("max_worker_processes setting: +60");

            cluster.nodes().forEach(node -> node.sql("select pg_reload_conf()"));
            next.sql("postgres", "select pg_replica.restart(all_servers => true)", LIMIT);
            cluster.awaitPrimaryOtherThan(next);
            cluster.awaitWhole();
            for (var node : cluster.nodes())
                assertThat(Integer.parseInt(node.sql("show max_worker_processes").single())).isBetween(12, 13);
        }
    }

    @Test
    @Guards({P4, P11})
    void standbysTakeTheOldValueBackForMorePreparedTransactions() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_prepared_transactions", "5").start()) {
            var primary = lowerOnStandbysOnly(cluster, "max_prepared_transactions", "1");
            var standby = cluster.others(primary).getFirst();
            long mark = standby.logMark();
            ProcessHandle.of(standby.processesTitled("startup").getFirst()).orElseThrow().destroyForcibly();
            standby.awaitLog("started streaming", mark, LIMIT);
            cluster.awaitWhole();
            assertThat(standby.sql("show max_prepared_transactions").single()).as("after a crash").isEqualTo("1");

            prepareTwoTransactions(primary);
            awaitOnStandbys(cluster, primary, "show max_prepared_transactions", "5");
            cluster.awaitWhole();
            var last = cluster.awaitPrimary();
            last.kill();
            var next = cluster.awaitPrimaryOtherThan(last);
            last.start();
            cluster.awaitWhole();
            next.sql("commit prepared 'first'");
            next.sql("commit prepared 'second'");

            String tryAgain = Recipe.blocksIn("runbooks.md", "Lower max_connections").getLast().getFirst();
            next.sql("postgres", tryAgain, LIMIT);
            cluster.awaitPrimaryOtherThan(next);
            cluster.awaitWhole();
            for (var node : cluster.nodes())
                assertThat(node.sql("show max_prepared_transactions").single()).as("now that it fits").isEqualTo("1");
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void standbysTakeTheOldValueBackForMoreLocks() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).set("max_locks_per_transaction", "512").start()) {
            var larger = cluster.others(cluster.awaitWhole().awaitPrimary()).getFirst();
            // The value that comes back is the primary's, whatever a standby has run with.
            larger.sql("alter system set max_locks_per_transaction = 1024");
            larger.restart();
            var primary = lowerOnStandbysOnly(cluster, "max_locks_per_transaction", "10");
            primary.sql("postgres", "do $$ begin for i in 1..12000 loop"
                    + " execute format('create view many%s as select', i); end loop; end $$", LIMIT);
            // A standby whose lock table is full refuses logins.
            for (var standby : cluster.others(primary))
                standby.awaitLog("max_locks_per_transaction = '512' (was '10')", 0, LIMIT);
            awaitOnStandbys(cluster, primary, "select count(*) from pg_class where relname like 'many%'", "12000");
            awaitOnStandbys(cluster, primary, "show max_locks_per_transaction", "512");
        }
    }

    /** A standby replays a prepared transaction without its advisory locks, and takes them in its promotion. */
    @Test
    @Guards(P11)
    @Tag("long")
    void attemptsThatComeTooEarlyDoNotLengthenThePause() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_prepared_transactions", "5")
                .set("max_locks_per_transaction", "256").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("begin; select count(pg_advisory_xact_lock(i)) from generate_series(1, 12000) i;"
                    + " create table kept (); prepare transaction 'many locks'");
            SharedSettingsTest.set(primary, "max_locks_per_transaction", "10");
            String tryAgain = Recipe.blocksIn("runbooks.md", "Lower max_connections").getLast().getFirst();
            for (int attempt = 1; attempt <= 3; attempt++) {
                var former = primary;
                long mark = former.logMark();
                former.sql("postgres", tryAgain, LIMIT);
                former.awaitLog("entering standby mode", mark, LIMIT);
                Await.condition("a primary after attempt " + attempt, Await.scaled(Duration.ofMinutes(1)),
                        () -> cluster.nodes().stream().anyMatch(Node::isWritable), cluster::describe);
                primary = cluster.awaitWhole().awaitPrimary();
                assertThat(primary.sql("show max_locks_per_transaction").single()).isEqualTo("256");
                // A standby streams for a moment before it restarts for that value.
                awaitOnStandbys(cluster, primary, "show max_locks_per_transaction", "256");
                cluster.awaitWhole();
            }
            primary.sql("commit prepared 'many locks'");
        }
    }

    /** No machine has the memory for the values that this test stores as the former ones. */
    @Test
    @Guards(P11)
    @Tag("long")
    void oldValuesThatDoNotFitIntoMemoryAreGivenUp() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).set("max_prepared_transactions", "5").start()) {
            var primary = lowerOnStandbysOnly(cluster, "max_prepared_transactions", "1");
            var standby = cluster.others(primary).getFirst();
            Files.writeString(standby.files().state().resolve("limits"),
                    "max_connections 200000 99\nmax_locks_per_transaction 100000000 99\n");
            long mark = standby.logMark();
            prepareTwoTransactions(primary);
            Await.condition("a start with the configured values", LIMIT,
                    () -> standby.logSince(mark).matches("(?s).*shared_memory_size.*entering standby mode.*"),
                    cluster::describe);

            Files.writeString(standby.files().data().resolve("postgresql.auto.conf"), "max_prepared_transactions = 5\n",
                    StandardOpenOption.APPEND);
            standby.restart();
            cluster.awaitWhole();
            awaitOnStandbys(cluster, primary, "show max_prepared_transactions", "5");
        }
    }

    private static void prepareTwoTransactions(Node primary) {
        primary.sql("set synchronous_commit = local; begin; create table first (); prepare transaction 'first'");
        primary.sql("set synchronous_commit = local; begin; create table second (); prepare transaction 'second'");
    }

    /** Returns the primary, whose restart() has ended before the switchover. */
    private static Node lowerOnStandbysOnly(Cluster cluster, String setting, String value)
            throws IOException, SqlFailure {
        var primary = cluster.awaitWhole().awaitPrimary();
        SharedSettingsTest.set(primary, setting, value);
        // Without a reload, this takes effect when restart() restarts them.
        for (var standby : cluster.others(primary)) standby.sql("alter system set pg_replica.priority = 0");
        assertThatThrownBy(() -> primary.sql("postgres", "select pg_replica.restart()", LIMIT))
                .hasMessageContaining("restarted before");
        for (var standby : cluster.others(primary)) {
            standby.sql("alter system reset pg_replica.priority");
            standby.restart();
            cluster.awaitWhole();
            assertThat(standby.sql("show " + setting).single()).isEqualTo(value);
        }
        return primary;
    }

    private static void awaitOnStandbys(Cluster cluster, Node primary, String query, String expected) {
        for (var standby : cluster.others(primary)) {
            Await.condition(standby.name() + " answers " + expected + " to " + query, LIMIT,
                    () -> standby.sql(query).single().equals(expected), cluster::describe);
        }
    }

    private static String inControlFile(Node node) {
        return Exec.run(node.command("pg_controldata", node.files().data().toString()))
                .replaceAll("(?s).*max_connections setting: *(\\d+).*", "$1");
    }
}
