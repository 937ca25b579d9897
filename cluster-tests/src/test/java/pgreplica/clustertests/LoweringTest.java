package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.Guarantee.P11;
import static pgreplica.clustertests.Guarantee.P4;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.SqlFailure;

/** restart() lowers the settings that a standby needs enough of, while clients write. */
@Tag("cluster")
@Tag("turn")
@Timeout(300)
class LoweringTest {
    private static final double LONGEST_PAUSE_MILLIS = 3_000;

    @Test
    @Guards({P4, P11})
    @Tag("essential")
    void theManualsCallsLowerItOnAllNodes() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_prepared_transactions", "5")
                .set("max_worker_processes", "30").start()) {
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var calls = Recipe.blocksIn("operations.md", "Lower max_connections").getFirst();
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
            primary.sql("postgres", calls.getLast(), Cluster.WHOLE_LIMIT);
            var next = cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            assertThat(Checks.longestSilenceMillis(writer.acknowledged())).isLessThan(LONGEST_PAUSE_MILLIS);
            for (var node : cluster.nodes()) {
                assertThat(node.sql("select current_setting(name)::int from unnest(array['max_connections',"
                        + " 'max_prepared_transactions', 'max_locks_per_transaction']) name").column(0))
                        .as(node.name()).containsExactly("50", "0", "32");
                assertThat(Integer.parseInt(node.sql("show max_worker_processes").single())).isBetween(11, 12);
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
            Await.condition("the primary knows", Cluster.WHOLE_LIMIT, () -> primary
                    .sql("select pending_restart from pg_replica.members()").values().toString().contains("preload"),
                    cluster::describe);
            assertThatThrownBy(() -> primary.sql("postgres", "select pg_replica.restart()", Cluster.WHOLE_LIMIT))
                    .hasMessageContaining("lacks pg_replica");
            assertThat(inControlFile(primary)).as("taken back").isEqualTo("100");

            standby.reconfigure(Map.of("max_connections", "40"));
            standby.sql("select pg_reload_conf()");
            primary.sql("postgres", "select pg_replica.restart()", Cluster.WHOLE_LIMIT);
            cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            for (var node : cluster.nodes())
                assertThat(node.sql("show max_connections").single()).as(node.name()).isEqualTo("40");
        }
    }

    private static String inControlFile(Node node) {
        return Exec.run(node.command("pg_controldata", node.files().data().toString()))
                .replaceAll("(?s).*max_connections setting: *(\\d+).*", "$1");
    }
}
