package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.differential.Comparison;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.run.ServerCopy;

/** A cluster of the last release, whose directory build/ is in PGREPLICA_FORMER, is upgraded node by node. */
@Tag("cluster")
@Tag("long")
public class FormerReleaseTest {
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    void aMixedClusterRestartsWithNewOptions(boolean primaryIsNew) throws IOException {
        var former = buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).configInside().syncMode("quorum").untraced().create()) {
            cluster.install(former);
            cluster.startAll();
            var first = cluster.awaitWhole().awaitPrimary();
            first.sql("create extension if not exists pg_replica");
            cluster.install(ServerCopy.builtFor(first.version()).orElseThrow());
            var upgraded = cluster.others(first).getFirst();
            upgraded.restart();
            cluster.awaitWhole();
            var primary = primaryIsNew ? upgraded : first;
            if (primaryIsNew) Checks.switchOver(first, upgraded);
            cluster.awaitWhole();
            assertThat(primary.sql("select count(distinct version) from pg_replica.members()").single()).isEqualTo("2");

            for (var node : cluster.nodes()) {
                node.sql("alter system set pg_replica.conninfo_options = 'sslmode=prefer'");
                node.sql("select pg_reload_conf()");
            }
            primary.sql("postgres", "select pg_replica.restart(all_servers => true)",
                    Cluster.PRIMARY_LIMIT.multipliedBy(2));
            cluster.awaitPrimaryOtherThan(primary);
            for (var node : cluster.awaitWhole().nodes())
                assertThat(node.sql("show pg_replica.conninfo_options").single()).isEqualTo("sslmode=prefer");
        }
    }

    @Test
    @Guards({P3, P11})
    void aClusterIsUpgradedNodeByNodeAndFailsOverMeanwhile() throws IOException {
        var former = buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).configInside().syncMode("quorum").untraced().create()) {
            cluster.install(former);
            cluster.nodes().forEach(node -> node.launchedBy(byPgCtl(node)));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var release = release(primary, primary);
            var writer = cluster.startWriter().awaitRows(100);
            cluster.install(ServerCopy.builtFor(primary.version()).orElseThrow());

            var restart = Recipe.in("upgrades.md", "Restart by hand");
            var first = cluster.others(primary).getFirst();
            var second = cluster.others(primary).getLast();
            restart.getFirst().followOn(cluster, first);
            assertThat(release(first, first)).isNotEqualTo(release);
            assertThat(release(first, second)).isEqualTo(release);
            cluster.nodes().forEach(FormerReleaseTest::functionsAnswer);
            writer.awaitRows(20);

            // Two releases elect, and one follows the other.
            long postmaster = primary.postmaster().orElseThrow();
            long killed = primary.kill();
            writer.awaitRowAfter(killed, node -> true, Cluster.PRIMARY_LIMIT);
            Await.condition("pg_ctl does not see the killed server", LIMIT,
                    () -> ProcessHandle.of(postmaster).isEmpty(), primary::describe);
            primary.start();
            cluster.awaitWhole();
            var last = cluster.awaitPrimary();
            for (var standby : cluster.others(last)) restart.getFirst().followOn(cluster, standby);
            restart.getLast().followOn(cluster, last);
            cluster.awaitWhole();

            var promoted = cluster.awaitPrimary();
            Recipe.in("upgrades.md", "Upgrades of pg_replica").getFirst().followOn(cluster, promoted);
            writer.awaitRows(50).stop();
            assertThat(writer.acknowledgedButMissingFrom(promoted)).isEmpty();
            for (var node : cluster.nodes()) {
                functionsAnswer(node);
                Await.condition("check() finds nothing on " + node, LIMIT, () -> problems(node).equals(List.of()),
                        () -> problems(node).toString());
            }
            Checks.allNodesIdentical(cluster);
        }
    }

    public static Path buildNamedBy(String variable) {
        var directory = System.getenv(variable);
        assumeTrue(directory != null, variable + " names no former release");
        var build = Path.of(directory);
        var version = String.valueOf(Comparison.VERSION);
        if (Files.isDirectory(build.resolve(version))) return build.resolve(version);
        assumeTrue(PgInstall.find(version).system().isEmpty(), variable + " is not built for this version");
        return build;
    }

    private static Launch byPgCtl(Node node) {
        return Launch.inside(_ -> List.of(node.program("pg_ctl"), "start", "-w", "-D", node.files().data().toString(),
                "-l", node.files().log().toString()));
    }

    private static String release(Node observer, Node node) {
        return observer.sql("select version from pg_replica.members() where node = '" + node + "'").single();
    }

    private static List<List<String>> problems(Node node) {
        return node.sql("select setting, problem from pg_replica.check() where not ok").values();
    }

    private static void functionsAnswer(Node node) {
        assertThat(node.sql("select node from pg_replica.status()").single()).isEqualTo(node.name());
        assertThat(node.sql("select count(*) from pg_replica.members() where role is not null").single())
                .isEqualTo("3");
        assertThat(node.sql("select count(*) > 0 from pg_replica.history()").single()).isEqualTo("t");
        assertThat(node.sql("select count(*) > 5 from pg_replica.rules()").single()).isEqualTo("t");
    }
}
