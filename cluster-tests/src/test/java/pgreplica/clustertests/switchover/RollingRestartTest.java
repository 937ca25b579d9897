package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** An operator restarts every node in turn, the primary last, while clients write. */
@Tag("cluster")
class RollingRestartTest {
    private static final double LONGEST_SILENCE_MILLIS = Speed.limit(Duration.ofSeconds(10)).toMillis();
    private static final double LONGEST_HANDOVER_MILLIS = Speed.limit(Duration.ofSeconds(3)).toMillis();

    /** Each comes back with a setting that all others get later. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    @Tag("speed")
    void everyNodeRestartedUnderLoadLosesNothing() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(100);
            var order = new ArrayList<>(cluster.others(primary));
            order.add(primary);
            for (var node : order) {
                node.reconfigure(Map.of("pg_replica.election_timeout", "2500ms"));
                node.restart();
                node.awaitAccepting(LIMIT);
                cluster.awaitWhole();
                writer.awaitRows(50);
            }
            writer.stop();
            // A shutdown that is asked for sends all WAL to the standbys before it ends.
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            assertThat(Checks.longestSilenceMillis(writer.acknowledged())).isLessThan(LONGEST_SILENCE_MILLIS);
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * Only one server has the higher setting when it becomes primary. Postgres stops replay on the others until they
     * have it, too.
     */
    @Test
    @Guards(P11)
    void standbysWithLessRoomThanTheirPrimaryGoOnReplaying() {
        try (var cluster = Cluster.of(3).start()) {
            var raised = cluster.others(cluster.awaitPrimary()).getFirst();
            raised.reconfigure(Map.of("max_connections", "150"));
            raised.restart();
            cluster.awaitWhole();
            Checks.switchOver(raised, raised);
            Await.condition(raised + " is primary", Cluster.PRIMARY_LIMIT, raised::isWritable, cluster::describe);
            raised.sql("create table made_since ()");
            for (var standby : cluster.others(raised)) {
                Await.condition(standby + " has the table", Cluster.PRIMARY_LIMIT, () -> hasTable(standby),
                        cluster::describe);
            }
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Follows docs/runbooks.md: only a server that starts as a primary notes the lower value in the WAL. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aSettingThatStandbysNeedCanBeLowered() {
        try (var cluster = Cluster.of(3).set("max_connections", "150").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            for (var node : cluster.nodes()) node.reconfigure(Map.of("max_connections", "90"));
            for (var standby : cluster.others(primary)) standby.stop();
            primary.stop();
            var single = List.of(primary.program("postgres"), "--single", "-D", primary.files().data().toString(),
                    "-c", "config_file=" + primary.files().config(), "postgres");
            Exec.run(cluster.blueprint().install().inItsSystem(Account.forServers().command(single)));
            primary.start().awaitAccepting(LIMIT);
            cluster.others(primary).forEach(Node::start);
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            for (var standby : cluster.others(primary)) {
                standby.restart();
                cluster.awaitWhole();
            }
            for (var node : cluster.nodes()) {
                assertThat(node.sql("show max_connections").single()).as(node.name()).isEqualTo("90");
            }
        }
    }

    private static boolean hasTable(Node standby) {
        try {
            return standby.sql("select to_regclass('made_since') is not null").single().equals("t");
        } catch (HarnessException restarting) {
            return false;
        }
    }

    /**
     * The recipe of docs/upgrades.md. Each server ends as one of the new programs, and none of them did before its
     * turn.
     */
    @Test
    @Guards({P4, P11})
    @Tag("long")
    @Tag("speed")
    void aMinorUpgradeUnderLoadLosesNothing() throws IOException {
        try (var cluster = Cluster.of(3).configInside().create()) {
            cluster.nodes().forEach(node -> node.launchedBy(Habits.pgCtl(node)));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var writer = cluster.startWriter().awaitRows(100);
            installAnew(primary);
            assertThat(cluster.nodes()).allMatch(RollingRestartTest::runsReplacedProgram);

            var recipes = Recipe.in("upgrades.md", "Restart by hand");
            assertThat(recipes).as("for a standby, and for the primary").hasSize(2);
            for (var standby : cluster.others(primary)) {
                recipes.getFirst().followOn(cluster, standby);
                assertThat(cluster.awaitPrimary().name()).as("it goes on").isEqualTo(primary.name());
                writer.awaitRows(20);
            }
            assertThat(cluster.nodes().stream().filter(RollingRestartTest::runsReplacedProgram))
                    .containsExactly(primary);
            recipes.getLast().followOn(cluster, primary);

            assertThat(cluster.nodes()).noneMatch(RollingRestartTest::runsReplacedProgram);
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            assertThat(Checks.longestSilenceMillis(writer.acknowledged())).isLessThan(LONGEST_HANDOVER_MILLIS);
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Replaces the programs by copies under the same names, as a package manager does to a running server. */
    private static void installAnew(Node node) {
        var programs = Path.of(node.program("postgres")).getParent();
        Exec.run(List.of("sh", "-c",
                "for program in " + programs + "/*; do cp -p $program $program.new && mv $program.new $program; "
                        + "done"));
    }

    private static boolean runsReplacedProgram(Node node) {
        try {
            return Files.readSymbolicLink(Path.of("/proc/" + node.postmaster().orElseThrow() + "/exe")).toString()
                    .endsWith(" (deleted)");
        } catch (IOException failure) {
            throw new AssertionError("what " + node + " executes is not known", failure);
        }
    }
}
