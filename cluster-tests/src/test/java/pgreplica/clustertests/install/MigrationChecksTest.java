package pgreplica.clustertests.install;

import static java.nio.charset.StandardCharsets.UTF_16;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.install.JoinTest.install;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.differential.Comparison;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** What found() and join() carry over, refuse and name on servers that already replicate. */
@Tag("cluster")
@Tag("essential")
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
                assertThatThrownBy(() -> node.sql("select pg_replica.switchover('" + cluster.others(first).getFirst()
                        + "', dry_run => true)")).hasMessageContaining("nothing copies cdc");
        }
    }

    /** The usual role is taken, join() is not told the other one, and not everybody may connect to the database. */
    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void standbysLogInAsTheRoleThatTheFounderHasMade() {
        try (var cluster = JoinTest.ordinaryServers(2)) {
            var primary = replicating(cluster);
            var standby = cluster.node("n2");
            primary.sql("revoke connect on database postgres from public");
            primary.sql("do $$ begin create role replicator; exception when duplicate_object then null; end $$");
            reload(primary, Map.of(NAMES, "n2"));
            var join = JoinTest.joinIn(install(primary, found(cluster)));
            assertThat(join).contains("node_replicator");
            Await.condition("the role is replicated", LIMIT,
                    () -> standby.sql("select to_regrole('node_replicator') is not null").single().equals("t"),
                    standby::describe);
            assertThat(install(standby, join.replaceAll(", replication_user => '\\w+'", "") + ")"))
                    .contains("sync_mode = quorum", "postgresql.auto.conf");
            cluster.nodes().reversed().forEach(Node::restart);
            cluster.awaitPrimary().sql("create table afterwards ()");
            assertThat(standby.sql("show pg_replica.replication_user").single()).isEqualTo("node_replicator");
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
            reload(primary, Map.of(NAMES, "", "pg_replica.sync_mode", "off"));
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

    /** PostgreSQL accepts any value for the setting of a library that it has not loaded. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void valuesThatWouldStopTheNodeAreRefused() {
        try (var cluster = JoinTest.ordinaryServers(2)) {
            var call = found(cluster);
            replicating(cluster);
            for (var node : cluster.nodes()) {
                var same = call;
                for (var wrong : List.of("sync_mode=on", "priority=-1", "election_timeout=30", "max_failover_lag=1mb",
                        "announce_handover=", "sync_standbys=2")) {
                    var setting = ("pg_replica." + wrong).split("=", -1);
                    configure(node, Map.of(setting[0], setting[1]));
                    assertThatThrownBy(() -> install(node, same), wrong).hasMessageContainingAll(setting[0],
                            node.files().config().toString());
                }
                configure(node, Map.of("pg_replica.sync_mode", "Quorum", "pg_replica.max_failover_lag", "1MB",
                        "pg_replica.http_listen", "localhost"));
                var answer = install(node, call);
                assertThat(answer).contains("keeps its data", "pg_replica.http_listen in " + node.files().config());
                if (call.startsWith("found")) call = JoinTest.joinIn(answer) + ")";
            }
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void whatLogicalSlotsRelyOnIsNamed() {
        try (var cluster = JoinTest.ordinaryServers(2)) {
            var primary = replicating(cluster);
            var waitsFor = "pg_failover_slots.standby_slot_names";
            if (Comparison.VERSION >= 17) {
                primary.sql("select pg_create_physical_replication_slot('n2')");
                primary.sql("select pg_create_logical_replication_slot('cdc', 'pgoutput', failover => true)");
                reload(primary, Map.of("synchronized_standby_slots", "n2"));
                assertThat(install(primary, found(cluster))).doesNotContain("each change of the primary: cdc")
                        .contains("synchronized_standby_slots in " + primary.files().config());
            }
            reload(primary, Map.of(waitsFor, "n2"));
            assertThat(install(primary, found(cluster))).contains(waitsFor + " in " + primary.files().config());
            reload(primary, Map.of(waitsFor, "pg_replica_n1, pg_replica_n2"));
            assertThat(install(primary, found(cluster))).doesNotContain(waitsFor);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aNewServerIsToldToKeepItsOwnWalOutOfTheArchive() throws IOException, SqlFailure {
        try (var cluster = JoinTest.ordinaryServers(2)) {
            var founder = cluster.node("n1");
            var joiner = cluster.node("n2");
            var archived = joiner.files().home().resolve("archived");
            var archiving = Map.of("archive_mode", "on", "archive_command", "cp %p " + archived);
            configure(joiner, archiving);
            cluster.nodes().forEach(node -> node.start().awaitAccepting(LIMIT));
            var join = "select pg_replica." + JoinTest.joinIn(install(founder, found(cluster))) + ")";
            joiner.sql("create extension pg_replica");
            try (var session = Session.open(joiner.superuser("postgres"), LIMIT)) {
                session.query(join, LIMIT);
                reload(joiner, Map.of("archive_mode", "on", "archive_command", ""));
                Files.deleteIfExists(archived);
                session.query(join, LIMIT);
                assertThat(session.notices()).filteredOn(it -> it.contains("archives its own WAL")).hasSize(1);
            }
            cluster.nodes().reversed().forEach(Node::restart);
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming");
            reload(joiner, archiving);
            assertThat(joiner.sql("select value from pg_replica.check() where setting = 'unarchived WAL'").single())
                    .isEqualTo("none");
            assertThat(archived).doesNotExist();
        }
    }

    /** The trigger logs the statement behind each GRANT, as pgaudit does. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void anAuditOfGrantsSeesNoPasswordAndASecretInUtf16IsNamed() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(2)) {
            var node = cluster.node("n1").start().awaitAccepting(LIMIT);
            var file = Files.writeString(node.files().home().resolve("saved"), "a secret from another editor", UTF_16);
            var join = "join('" + JoinTest.listOf(cluster.nodes()) + "', secret_file => '" + file + "')";
            assertThatThrownBy(() -> install(node, join)).hasMessageContaining("is in UTF-16");

            node.sql("create function audit() returns event_trigger language plpgsql as $$ begin raise log ''; end $$;"
                    + " create event trigger audit on ddl_command_end execute function audit()");
            cluster.node("n2").start().awaitAccepting(LIMIT);
            install(node, found(cluster));
            assertThat(node.log()).contains("GRANT EXECUTE").doesNotContain("SCRAM-SHA-256$");
        }
    }

    /** Starts the first server with the others as its standbys, and returns it. */
    private static Node replicating(Cluster cluster) {
        cluster.nodes().forEach(node -> configure(node, Map.of()));
        var primary = cluster.node("n1").start().awaitAccepting(LIMIT);
        primary.sql("create extension pg_replica");
        for (var standby : cluster.others(primary)) {
            PlainReplication.clone(primary, standby);
            standby.awaitAccepting(LIMIT);
        }
        Await.condition("the standbys stream", LIMIT,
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
