package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** Every node knows before a failover which settings would differ with another primary. */
@Tag("cluster")
class DifferencesTest {
    private static final String NONE = "none; compared: n1, n2, n3";

    @Test
    @Guards(P11)
    @Tag("turn")
    void settingsAndAccessThatDifferAreNamedOnce() throws Exception {
        SharedCluster.use(cluster -> {
            // Names, ports and paths differ, as they have to.
            awaitOnAll(cluster, "differences between nodes", NONE);
            var odd = cluster.awaitPrimary();
            var others = cluster.others(odd).getFirst() + ", " + cluster.others(odd).getLast();
            reloadWithOneMoreClient(odd, Map.of("timezone", "Asia/Tokyo", "statement_timeout", "30s"));

            awaitOnAll(cluster, "TimeZone", odd + ": Asia/Tokyo");
            awaitOnAll(cluster, "statement_timeout", others + ": 0");
            awaitOnAll(cluster, "pg_hba.conf", "only " + odd + ": host app app 10.1.0.0 255.255.0.0 scram-sha-256");
            awaitOnAll(cluster, "differences between nodes", "3; ");
            assertThat(problems(odd)).isEqualTo("TimeZone, pg_hba.conf, statement_timeout");

            reloadWithOneMoreClient(odd, Map.of("timezone", "Asia/Tokyo", "pg_replica.expected_differences",
                    "pg_hba.conf, timezone"));
            Await.condition("what is planned is no problem", LIMIT, () -> problems(odd).isEmpty(),
                    () -> problems(odd));
            reload(odd, Map.of());
            awaitOnAll(cluster, "differences between nodes", NONE);
        });
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void whatAnAuditReliesOnIsComparedAndTheTuningOfAHostIsNot() throws Exception {
        SharedCluster.use(cluster -> {
            var odd = cluster.awaitPrimary();
            var prefix = "big host " + odd.sql("show log_line_prefix").single();
            reload(odd, Map.of("log_statement", "ddl", "log_line_prefix", prefix, "work_mem", "64MB",
                    "random_page_cost", "1.1", "log_min_duration_statement", "1h"));
            awaitOnAll(cluster, "log_statement", odd + ": ddl");
            assertThat(problems(odd)).isEqualTo("log_statement");
            assertThat(
                    odd.sql("select pg_replica.switchover('" + cluster.others(odd).getFirst() + "', dry_run => true)")
                            .single())
                    .contains("can take over");
            // A running process ignores a reload of this one.
            reload(odd, Map.of("log_disconnections", "on"));
            awaitOnAll(cluster, "log_disconnections", odd + ": on");
            reload(odd, Map.of());
            awaitOnAll(cluster, "differences between nodes", NONE);
        });
    }

    /** A function that was made on the primary needs its library on each server. */
    @Test
    @Guards(P11)
    void anExtensionWithoutItsFilesIsNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var bare = cluster.others(primary).getFirst();
            primary.sql("app", "create function elsewhere() returns language_handler language c"
                    + " as 'plpgsql', 'plpgsql_call_handler'; alter extension plpgsql add function elsewhere()");
            Checks.awaitReceived(bare, primary);
            reload(bare, Map.of("dynamic_library_path", "/nowhere"));
            // Since PostgreSQL 18 the bare one does not find this extension, either, and cannot be asked.
            await(primary, "extension files", bare + ": no library plpgsql", cluster);

            primary.sql("app", "alter extension plpgsql drop function elsewhere(); drop function elsewhere()");
            reload(bare, Map.of());
            awaitOnAll(cluster, "differences between nodes", NONE);
        });
    }

    private static void reloadWithOneMoreClient(Node node, Map<String, String> settings) throws IOException {
        node.reconfigure(settings);
        Files.writeString(node.files().hba(), "host app app 10.1.0.0/16 scram-sha-256\n", StandardOpenOption.APPEND);
        node.sql("select pg_reload_conf()");
    }

    /** Writes pg_hba.conf anew, too. */
    private static void reload(Node node, Map<String, String> settings) {
        node.reconfigure(settings);
        node.sql("select pg_reload_conf()");
    }

    private static void awaitOnAll(Cluster cluster, String row, String value) {
        for (var node : cluster.nodes()) await(node, row, value, cluster);
    }

    private static void await(Node node, String row, String value, Cluster cluster) {
        Await.condition(node + " says of " + row + ": " + value, LIMIT,
                () -> String.join("", node
                        .sql("select concat(value, problem) from pg_replica.check() where setting = '" + row + "'")
                        .column(0)).contains(value),
                () -> node.sql("select setting, value, problem from pg_replica.check()").values()
                        + cluster.describe());
    }

    private static String problems(Node node) {
        return node.sql("select coalesce(string_agg(setting, ', ' order by setting collate \"C\"), '')"
                + " from pg_replica.check() where not ok").single();
    }
}
