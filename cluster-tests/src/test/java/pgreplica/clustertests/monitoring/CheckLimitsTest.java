package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** check() is not content about what pg_replica passes over. */
@Tag("cluster")
class CheckLimitsTest {
    @Test
    @Guards(P11)
    void aSettingThatNobodyKnowsIsNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var node = cluster.awaitPrimary();
            node.reconfigure(Map.of("pg_replica.synchronous_mode", "quorum", "pgreplica.priority", "1",
                    "PG_Replica.Priority", "100"));
            assertThat(problem(node, "pg_replica.synchronous_mode")).contains("has no effect", "pg_replica.sync_mode");
            assertThat(problem(node, "pgreplica.priority")).contains("is pg_replica.priority");
            assertThat(problem(node, "PG_Replica.Priority")).isEmpty();
            node.reconfigure(Map.of());
            assertThat(problem(node, "pg_replica.synchronous_mode")).isEmpty();
        });
    }

    @Test
    @Guards(P10)
    void slotsThatGetNoCopyAreNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            primary.sql("select pg_create_physical_replication_slot('many_' || i) from generate_series(1, 20) i");
            assertThat(problem(primary, "copied slots")).isEmpty();
            primary.sql("select pg_create_physical_replication_slot('many_21')");
            assertThat(problem(primary, "copied slots")).contains("20 of 21");
            primary.sql("select pg_drop_replication_slot('many_' || i) from generate_series(1, 21) i");
        });
    }

    @Test
    @Guards(P10)
    void tooManyTablespacesForARejoinAreNamed() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var links = IntStream.rangeClosed(1, 101)
                    .mapToObj(i -> primary.files().data().resolve("pg_tblspc/" + (900_000 + i))).toList();
            for (var link : links) Files.createSymbolicLink(link, primary.files().socket());
            assertThat(problem(primary, "tablespaces")).contains("more than 100");
            Files.delete(links.getFirst());
            assertThat(problem(primary, "tablespaces")).isEmpty();
            for (var link : links) Files.deleteIfExists(link);
        });
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aLongPgHbaConfIsComparedToo() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            for (var node : cluster.nodes()) {
                var lines = IntStream.range(node.equals(primary) ? 0 : 1, 2500)
                        .mapToObj(i -> "host tenant_" + i + " user_" + i + " 10.1.0.0/24 scram-sha-256\n");
                Files.writeString(node.files().hba(), lines.collect(Collectors.joining()), StandardOpenOption.APPEND);
                node.sql("select pg_reload_conf()");
            }
            var others = cluster.others(primary).getFirst() + ", " + cluster.others(primary).getLast();
            Await.condition("the difference is named", Cluster.PRIMARY_LIMIT,
                    () -> problem(primary, "pg_hba.conf").contains("only " + others + ": too many lines"),
                    () -> problem(primary, "pg_hba.conf"));
            for (var node : cluster.nodes()) {
                node.reconfigure(Map.of());
                node.sql("select pg_reload_conf()");
            }
            Await.condition("it is gone", Cluster.PRIMARY_LIMIT, () -> problem(primary, "pg_hba.conf").isEmpty(),
                    () -> problem(primary, "pg_hba.conf"));
        });
    }

    /** The slot of a node goes with the node, and one that only begins like it is copied like any other. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void onlyTheSlotsOfNodesAreDropped() {
        try (var cluster = Cluster.of(4).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var removed = cluster.others(primary).getLast();
            var standby = cluster.others(primary).getFirst();
            primary.sql("select pg_create_physical_replication_slot('pg_replica_reports', true)");
            removed.stop();
            long mark = primary.logMark();
            primary.sql("select pg_replica.remove_node('" + removed + "')");
            primary.awaitLog("dropped replication slot \"pg_replica_" + removed + "\"", mark, Cluster.PRIMARY_LIMIT);
            for (var node : List.of(primary, standby)) {
                Await.condition(node + " has the one slot and not the other", Cluster.PRIMARY_LIMIT,
                        () -> slots(node).contains("pg_replica_reports")
                                && !slots(node).contains("pg_replica_" + removed),
                        () -> slots(node).toString());
            }
        }
    }

    private static List<String> slots(Node node) {
        return node.sql("select slot_name from pg_replication_slots").column(0);
    }

    private static String problem(Node node, String setting) {
        return String.join("", node.sql("select concat_ws(' ', value, problem, fix) from pg_replica.check()"
                + " where not ok and setting = '" + setting + "'").column(0));
    }
}
