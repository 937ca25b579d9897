package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Path;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/** An upgraded cluster returns to the last release by the steps of upgrades.md, while clients write. */
@Tag("cluster")
@Tag("long")
class DowngradeTest {
    private static final String VERSIONS = "select version from pg_replica.members() union"
            + " select extversion from pg_extension where extname = 'pg_replica'";

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards({P3, P11})
    void aClusterGoesBackNodeByNode(boolean extensionIsUpdated) throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        var steps = Recipe.in("upgrades.md", "Downgrade pg_replica");
        try (var cluster = Cluster.of(3).configInside().set("archive_mode", "on").set("archive_command", "true")
                .untraced().create()) {
            cluster.install(former);
            cluster.nodes().forEach(node -> node.launchedBy(Habits.pgCtl(node)));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var release = cluster.awaitPrimary().sql("select version from pg_replica.status()").single();
            var writer = cluster.startWriter().awaitRows(50);
            var upgraded = restartWith(ServerCopy.builtFor(cluster.awaitPrimary().version()).orElseThrow(), cluster);
            if (extensionIsUpdated) upgraded.sql("alter extension pg_replica update");
            upgraded.sql("postgres", "call pg_replica.set('work_mem', '9MB')", LIMIT);
            takeBackup(cluster, upgraded);

            var primary = restartWith(former, cluster);
            if (extensionIsUpdated) {
                var shared = primary.sql("select format('call pg_replica.set(%L, %L)', name, value)"
                        + " from pg_replica.settings").column(0);
                steps.getFirst().followOn(cluster, primary);
                for (var call : shared) primary.sql("postgres", call, LIMIT);
            }
            for (var node : cluster.nodes()) {
                var note = node.awaitAccepting(LIMIT).files().data().resolve("pg_wal/pg_replica.archive");
                assertThat(note).exists();
                steps.getLast().followOn(cluster, node);
                assertThat(note).doesNotExist();
            }

            awaitAnswer(primary, "select string_agg(version, ' ') from (" + VERSIONS + ") versions", release);
            assertThat(primary.sql("select sync_mode from pg_replica.status()").single()).isEqualTo("quorum");
            for (var node : cluster.nodes()) {
                awaitAnswer(node, "show work_mem", "9MB");
                awaitAnswer(node, "select coalesce(string_agg(problem, '; '), '') from pg_replica.check()"
                        + " where not ok", "");
            }
            writer.awaitRowAfter(primary.kill(), node -> !node.equals(primary.name()), Cluster.PRIMARY_LIMIT);
            writer.stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
        }
    }

    /** As upgrades.md asks: a primary of 2.0.0 does not tell its successor how far it has archived. */
    private static void takeBackup(Cluster cluster, Node primary) {
        primary.sql("postgres", "select pg_backup_start('new', true); select pg_backup_stop(false)", LIMIT);
        for (var node : cluster.nodes())
            awaitAnswer(node, "select count(*) from pg_ls_waldir() where name = 'pg_replica.archive_gap'", "0");
    }

    /** Returns the next primary. */
    private static Node restartWith(Path build, Cluster cluster) {
        var primary = cluster.awaitPrimary();
        cluster.install(build);
        primary.sql("postgres", "select pg_replica.restart(all_servers => true)",
                Cluster.PRIMARY_LIMIT.multipliedBy(2));
        var next = cluster.awaitPrimaryOtherThan(primary);
        cluster.awaitWhole();
        return next;
    }

    private static void awaitAnswer(Node node, String query, String answer) {
        Await.condition(query + " says " + answer + " on " + node, LIMIT,
                () -> answer.equals(node.sql(query).single()), () -> node.sql(query).single() + "\n" + node.describe());
    }
}
