package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** Settings that need a restart come into force on all servers by one command. */
@Tag("cluster")
class PendingRestartTest {
    private static final double LONGEST_HANDOVER_MILLIS = Speed.limit(Duration.ofSeconds(3)).toMillis();

    @Test
    @Guards({P4, P11})
    @Tag("speed")
    void oneCommandRestartsAllServersWhileClientsWrite() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            var before = primary.sql("show shared_buffers").single();
            refusesWhatCannotStart(cluster, primary, standbys.getLast());
            refusesWhatOnlyAStartWouldFind(cluster, primary, standbys.getLast());

            cluster.nodes().forEach(node -> set(node, "set shared_buffers = '17MB'"));
            awaitPending(cluster, primary, "shared_buffers", 3);
            var plan = standbys.getFirst() + ", " + standbys.getLast() + " restart one after the other, then " + primary
                    + " switches over and restarts";
            assertThat(primary.sql("select pg_replica.restart(dry_run => true)").single()).isEqualTo(plan);

            var writer = cluster.startWriter().awaitRows(50);
            assertThat(restart(primary)).startsWith("switchover accepted: ")
                    .endsWith(", and " + primary + " restarts");
            var next = cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            assertThat(Checks.longestSilenceMillis(writer.acknowledged())).isLessThan(LONGEST_HANDOVER_MILLIS);
            assertThat(cluster.nodes()).allMatch(node -> node.sql("show shared_buffers").single().equals("17MB"));
            awaitPending(cluster, next, "shared_buffers", 0);

            cluster.nodes().forEach(node -> set(node, "reset shared_buffers"));
            awaitPending(cluster, next, "shared_buffers", 3);
            restart(next);
            cluster.awaitPrimaryOtherThan(next);
            cluster.awaitWhole();
            assertThat(cluster.nodes()).allMatch(node -> node.sql("show shared_buffers").single().equals(before));
        });
    }

    /** Calls restart(), which answers when the standbys have restarted. */
    private static String restart(Node primary) {
        return primary.sql("postgres", "select pg_replica.restart()", LIMIT).single();
    }

    /** restart() refuses before anything is restarted, and names the server. */
    private static void refusesWhatCannotStart(Cluster cluster, Node primary, Node standby) {
        var library = standby.files().home().resolve("library.so");
        set(standby, "set shared_preload_libraries = 'pg_replica', '" + library + "'");
        awaitPending(cluster, primary, "shared_preload_libraries", 1);
        assertThatThrownBy(() -> primary.sql("select pg_replica.restart()"))
                .hasMessageContaining("restart was refused: " + standby).hasMessageContaining("library.so");
        var libraries = standby.sql("select setting from pg_config where name = 'PKGLIBDIR'").single();
        Exec.run(cluster.blueprint().install().inItsSystem(List.of("cp", libraries + "/plpgsql.so", "" + library)));
        Await.condition("the library is found where it was missing", LIMIT,
                () -> dryRun(primary).equals(standby + " restarts"), cluster::describe);

        // An ordinary server would take writes beside the next primary.
        set(standby, "reset shared_preload_libraries");
        awaitPending(cluster, primary, "shared_preload_libraries", 0);
        set(primary, "set shared_preload_libraries = 'plpgsql'");
        awaitPending(cluster, primary, "shared_preload_libraries", 1);
        assertThatThrownBy(() -> primary.sql("select pg_replica.restart()"))
                .hasMessageContaining("restart was refused: " + primary).hasMessageContaining("lacks pg_replica");
        set(primary, "reset shared_preload_libraries");
        awaitPending(cluster, primary, "shared_preload_libraries", 0);
        set(primary, "set pg_replica.nodes = ''");
        set(primary, "set pg_replica.node_name = ''");
        awaitPending(cluster, primary, "pg_replica.node_name, pg_replica.nodes", 1);
        assertThatThrownBy(() -> primary.sql("select pg_replica.restart()"))
                .hasMessageContaining("restart was refused: " + primary).hasMessageContaining("pg_replica.nodes");
        set(primary, "reset pg_replica.nodes");
        set(primary, "reset pg_replica.node_name");
        set(standby, "set max_connections = 10");
        awaitPending(cluster, primary, "max_connections", 1);
        assertThatThrownBy(() -> primary.sql("select pg_replica.restart(true)"))
                .hasMessageContaining(standby + " would not come back as wanted: max_connections = 10 has no effect");
        set(standby, "reset max_connections");
        awaitPending(cluster, primary, "max_connections", 0);
        // pg_replica adds the WAL senders that the nodes need.
        set(standby, "set max_wal_senders = 12");
        awaitPending(cluster, primary, "max_wal_senders", 1);
        assertThat(dryRun(primary)).isEqualTo(standby + " restarts");
        set(standby, "reset max_wal_senders");
        awaitPending(cluster, primary, "max_wal_senders", 0);
        assertThat(restart(primary)).startsWith("no server has settings that wait");
    }

    private record Mistake(String setting, String value, String said) {}

    private static void refusesWhatOnlyAStartWouldFind(Cluster cluster, Node primary, Node standby) throws IOException {
        var mistakes = new ArrayList<>(List.of(
                new Mistake("port", "1", "change the entry of " + standby + " in this server's pg_replica.nodes"),
                new Mistake("pg_replica.port", "1", "the other nodes would go on using " + standby.spec().raftPort()),
                new Mistake("listen_addresses", "192.0.2.1", "cannot listen on \"192.0.2.1\""),
                new Mistake("listen_addresses", "", "where the other nodes look for this one"),
                new Mistake("pg_replica.listen_addresses", "192.0.2.1", "cannot listen on \"192.0.2.1\""),
                new Mistake("unix_socket_directories", "/nowhere", "no socket can be made in \"/nowhere\""),
                new Mistake("superuser_reserved_connections", "500", "must be less than"),
                new Mistake("shared_buffers", "7TB", "not enough memory"),
                new Mistake("pg_replica.secret_file", "/nowhere", "the file cannot be found")));
        if (Files.readString(Path.of("/proc/sys/vm/nr_hugepages")).strip().equals("0")) {
            mistakes.add(new Mistake("huge_pages", "on", "the machine has 0"));
        }
        var softly = new SoftAssertions();
        for (var mistake : mistakes) {
            set(standby, "set " + mistake.setting() + " = '" + mistake.value() + "'");
            awaitPending(cluster, primary, mistake.setting(), 1);
            softly.assertThat(dryRun(primary)).as(mistake.setting()).contains("refused: " + standby, mistake.said());
            set(standby, "reset " + mistake.setting());
            awaitPending(cluster, primary, mistake.setting(), 0);
        }
        softly.assertAll();
    }

    private static String dryRun(Node primary) {
        try {
            return primary.sql("select pg_replica.restart(dry_run => true)").single();
        } catch (HarnessException refusal) {
            return refusal.getMessage();
        }
    }

    private static void set(Node node, String what) {
        node.sql("alter system " + what);
        node.sql("select pg_reload_conf()");
    }

    private static void awaitPending(Cluster cluster, Node viewer, String setting, int servers) {
        var expected = List.of(List.of(Integer.toString(servers)));
        Await.condition(setting + " waits on " + servers + " servers", Cluster.PRIMARY_LIMIT, () -> viewer
                .sql("select count(*) from pg_replica.members() where pending_restart = '" + setting + "'").values()
                .equals(expected),
                cluster::describe);
    }
}
