package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** The drill of drill.md in maintenance mode, and the recipes that go with it. */
@Tag("cluster")
@Tag("long")
class ChecklistRecipesTest {
    private static final String PAGE = "runbooks.md";

    @Test
    @Guards({P3, P11})
    void aDrillWithAManualFailoverAndTheWayBack() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var first = cluster.awaitPrimary();
            var directory = Files.createDirectory(cluster.blueprint().home().resolve("drill"));
            var paused = Recipe.in(PAGE, "Start without automatic failover");
            paused.getFirst().followOn(cluster, first);
            var steps = Recipe.blocksOn("drill.md");
            var drill = start(Stream.concat(steps.get(1).stream(), steps.getLast().stream()).toList(), cluster,
                    directory);
            try {
                awaitCommits(first);
                first.kill();
                Await.condition("the log says that a failover is due", Cluster.PRIMARY_LIMIT,
                        () -> cluster.others(first).stream()
                                .anyMatch(node -> node.log().contains("rule 84: automatic failover is paused")),
                        cluster::describe);
                assertThat(cluster.primary()).isEmpty();
                paused.getLast().followOn(cluster, cluster.others(first).getFirst());
                awaitCommits(cluster.awaitPrimaryOtherThan(first));
            } finally {
                Files.createFile(directory.resolve("stop"));
            }
            var output = drill.join();
            var result = Pattern.compile("(\\d+) commits, longest pause ([\\d.]+) s\n(\\d+) rows").matcher(output);
            assertThat(result.find()).as(output).isTrue();
            int commits = Integer.parseInt(result.group(1));
            assertThat(Integer.parseInt(result.group(3))).isBetween(commits, commits + 1);
            assertThat(Double.parseDouble(result.group(2))).isBetween(0.04, 120.0);

            var second = cluster.awaitPrimary();
            first.start();
            cluster.awaitWhole();
            Await.condition(
                    first + " confirms commits", LIMIT, () -> second
                            .sql("select from pg_stat_replication where sync_state = 'quorum'").values().size() == 2,
                    cluster::describe);
            var back = Recipe.in(PAGE, "Return to a preferred node").getFirst();
            back.followOn(cluster, first);
            assertThat(cluster.awaitPrimaryOtherThan(second)).isEqualTo(first);
            back.followOn(cluster, first);
            assertThat(first.isWritable()).isTrue();

            assertThat(start(Recipe.blocksIn("support.md", "Report a bug").getFirst(), cluster, directory).join())
                    .contains("PostgreSQL", "cluster_id", "lag_bytes", "pg_replica.sync_mode", "restart_lsn")
                    .doesNotContain("ERROR", cluster.blueprint().passwords().replication(),
                            Files.readString(first.files().secret()).strip());
        }
    }

    /** Runs the commands in one shell on the primary, and gives their output. */
    private static CompletableFuture<String> start(List<String> commands, Cluster cluster, Path directory) {
        var node = cluster.awaitPrimary();
        var script = "cd " + directory + "\n" + String.join("\n", commands);
        var environment = Map.of("URL", cluster.uri(), "PGHOST", node.files().socket().toString(), "PGPORT",
                String.valueOf(node.spec().port()), "PGUSER", "postgres");
        return CompletableFuture.supplyAsync(() -> Exec
                .attempt(List.of("timeout", "240", "sh", "-c", script), environment, "", Duration.ofMinutes(5))
                .output(), task -> Thread.ofVirtual().start(task));
    }

    private static void awaitCommits(Node primary) {
        var since = primary.sql("select localtimestamp").single();
        Await.condition("pgbench commits on " + primary, LIMIT,
                () -> primary.sql("app", "select to_regclass('pgbench_history') is not null").single().equals("t")
                        && primary.sql("app", "select count(*) > 10 from pgbench_history where mtime > '" + since + "'")
                                .single().equals("t"),
                primary::describe);
    }
}
