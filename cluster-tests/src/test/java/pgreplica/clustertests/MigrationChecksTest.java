package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.Guarantee.P11;
import static pgreplica.clustertests.Guarantee.P3;
import static pgreplica.clustertests.JoinTest.install;

import java.util.HashMap;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;

/** What found() and join() carry over, refuse and name on servers that already replicate. */
@Tag("cluster")
@Tag("essential")
@Timeout(240)
class MigrationChecksTest {
    private static final String NAMES = "synchronous_standby_names";

    /** Only the primary has the setting, in postgresql.conf, as Patroni writes it. */
    @Test
    @Guards({P3, P11})
    void aSynchronousClusterStaysSynchronous() {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var primary = replicating(cluster);
            var standby = cluster.node("n2");
            primary.sql("select pg_create_logical_replication_slot('cdc', 'pgoutput')");
            primary.sql("alter role app set synchronous_commit = off");
            standby.sql("select pg_create_physical_replication_slot('barman', true)");
            reload(primary, Map.of(NAMES, "2 (n2, n3)"));

            var answer = install(primary, found(cluster));
            assertThat(answer).contains(NAMES + " in " + primary.files().config(), "sync_mode = quorum",
                    "synchronous_commit is set for: role app.", "each change of the primary: cdc.",
                    "max_slot_wal_keep_size", "pg_is_in_recovery()", "pause()");
            var join = JoinTest.joinIn(answer) + ")";
            assertThat(install(standby, join)).contains("sync_mode = quorum", "cascading", "slots: barman.");
            install(cluster.node("n3"), join);
            cluster.nodes().reversed().forEach(Node::restart);
            var first = cluster.awaitPrimary();
            for (var node : cluster.nodes())
                assertThat(node.sql("select current_setting('pg_replica.sync_mode'),"
                        + " current_setting('pg_replica.sync_standbys')").values().getFirst()).as(node.name())
                        .containsExactly("quorum", "2");
            assertThat(first.sql("show " + NAMES).single()).startsWith("ANY 2 (");
            first.sql("create table afterwards ()");

            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 streaming");
            assertThat(first.sql("select value from pg_replica.check() where setting = 'logical slots' and not ok")
                    .single()).isEqualTo("cdc");
            for (var node : cluster.nodes())
                assertThat(node.sql("select pg_replica.switchover('n2', dry_run => true)").single())
                        .endsWith("behind: cdc");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void namesThatWouldHangAndADelayAreRefused() {
        try (var cluster = JoinTest.ordinaryServers(2)) {
            var primary = replicating(cluster);
            var standby = cluster.node("n2");
            reload(primary, Map.of(NAMES, "n2", "pg_replica.sync_mode", "off"));
            assertThatThrownBy(() -> install(primary, found(cluster)))
                    .hasMessageContainingAll(primary.files().config().toString(), "would wait forever");
            reload(primary, Map.of(NAMES, ""));
            var join = JoinTest.joinIn(install(primary, found(cluster))) + ")";

            reload(standby, Map.of(NAMES, "n1"));
            assertThatThrownBy(() -> install(standby, join))
                    .hasMessageContainingAll(standby.files().config().toString(), "would wait forever");
            reload(standby, Map.of("recovery_min_apply_delay", "1h"));
            assertThatThrownBy(() -> install(standby, join)).hasMessageContaining("this standby is delayed");
            assertThat(standby.files().data().resolve("postgresql.auto.conf")).content().doesNotContain("pg_replica.");
            reload(standby, Map.of("recovery_min_apply_delay", "0"));
            assertThat(install(standby, join)).contains("keeps its data").doesNotContain("sync_mode");
        }
    }

    /** Starts the first server with the others as its standbys, and returns it. */
    private static Node replicating(Cluster cluster) {
        cluster.nodes().forEach(node -> configure(node, Map.of()));
        var primary = cluster.node("n1").start().awaitAccepting(Cluster.WHOLE_LIMIT);
        primary.sql("create extension pg_replica");
        for (var standby : cluster.others(primary)) {
            PlainReplication.clone(primary, standby);
            standby.awaitAccepting(Cluster.WHOLE_LIMIT);
        }
        Await.condition("the standbys stream", Cluster.WHOLE_LIMIT,
                () -> primary.sql("select from pg_stat_replication where state = 'streaming'").values()
                        .size() == cluster.nodes().size() - 1,
                cluster::describe);
        return primary;
    }

    private static String found(Cluster cluster) {
        return "found('" + JoinTest.listOf(cluster.nodes()) + "')";
    }

    private static void configure(Node node, Map<String, String> settings) {
        var all = new HashMap<>(settings);
        all.putAll(Map.of("shared_preload_libraries", "", "wal_level", "logical"));
        node.reconfigure(all);
    }

    private static void reload(Node node, Map<String, String> settings) {
        configure(node, settings);
        node.sql("select pg_reload_conf()");
        settings.forEach((name, value) -> Await.condition(name + " is loaded", Cluster.PRIMARY_LIMIT,
                () -> value.equals(node.sql("select current_setting('" + name + "', true)").single()), node::describe));
    }
}
