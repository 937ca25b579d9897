package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeSpec;
import pgreplica.harness.run.Exec;

/** The recipes of docs/clients.md, as the programs in clients/ use them. ./dev clients fetches what they need. */
@Tag("cluster")
@Tag("long")
@Timeout(DriversTest.SECONDS)
class DriversTest {
    static final int SECONDS = 400;
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final Path CLIENTS = Path.of(System.getProperty("user.dir")).resolveSibling("clients");
    private static final String NODE = System.getProperty("pgreplica.node");
    private static final String DRIVERS = System.getProperty("pgreplica.drivers");
    /** These have no limit for a statement, so they wait for a frozen primary. */
    private static final Set<String> ON_LIBPQ = Set.of("sqlalchemy", "django", "rails");

    @TempDir
    private Path directory;
    private final List<Process> programs = new ArrayList<>();
    private final Set<String> writers = new TreeSet<>();
    private Map<String, String> environment;

    @Test
    void theProgramsHaveTheLinesOfThePage() throws IOException {
        var sources = Map.of("Node.js", "node/test/writers.js", "Go", "recipes/with_pgx.go",
                "SQLAlchemy", "recipes/with_sqlalchemy.py", "Django", "recipes/with_django.py",
                "Rails", "recipes/with_rails.rb");
        for (var source : sources.entrySet()) {
            assertThat(Files.readAllLines(CLIENTS.resolve(source.getValue())).stream().map(String::strip))
                    .containsAll(Recipe.blocksIn("clients.md", source.getKey()).getFirst());
        }
    }

    @Test
    @Guards(P11)
    void everyDriverFollowsThePrimary() throws Exception {
        assumeTrue(NODE != null || DRIVERS != null, "./dev clients runs this test");
        try (var cluster = Cluster.of(3).start()) {
            var first = cluster.nodes().getFirst();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(first);
            first.sql("app", "create table followed (id serial primary key, client text);"
                    + "alter table followed owner to app; create extension pg_replica");
            for (var standby : cluster.others(first)) Checks.awaitReceived(standby, first);
            startPrograms(cluster, first.sql("app", "select pg_replica.url()").single());
            awaitCommits("the start", System.nanoTime(), first, writers);

            awaitCommits("a kill", first.kill(), cluster.awaitPrimaryOtherThan(first), writers);
            first.start();
            var second = cluster.awaitWhole().awaitPrimary();
            long asked = System.nanoTime();
            Checks.switchOver(second, first);
            awaitCommits("a switchover", asked, cluster.awaitPrimaryOtherThan(second), writers);

            // The frozen server is the first of the list, so each new connection has to get past it.
            cluster.awaitWhole();
            long frozen = first.freeze();
            var third = cluster.awaitPrimaryOtherThan(first);
            awaitCommits("a freeze", frozen, third,
                    writers.stream().filter(name -> !ON_LIBPQ.contains(name)).collect(Collectors.toSet()));
            awaitCommits("the thaw", first.thaw(), third, writers);
        } finally {
            programs.forEach(Process::destroy);
        }
    }

    private void startPrograms(Cluster cluster, String url) throws IOException {
        var password = cluster.blueprint().passwords().application();
        environment = Map.of("CLUSTER_URL", url.replace("://", "://app:" + password + "@"), "PGPASSWORD", password);
        if (NODE != null) {
            var tests = Exec.attempt(List.of("npm", "--prefix", NODE, "test"), environment, "", LIMIT);
            assertThat(tests.ok()).as(tests.output()).isTrue();
            start(List.of("node", NODE + "/test/writers.js"), "pg", "knex", "kysely", "drizzle", "prisma");
        }
        if (DRIVERS == null) return;
        var rails = Files.writeString(directory.resolve("with_rails.rb"),
                Files.readString(CLIENTS.resolve("recipes/with_rails.rb"))
                        .replace("db1,db2,db3", ofAll(cluster, NodeSpec::host))
                        .replace("5432,5432,5432", ofAll(cluster, spec -> String.valueOf(spec.port()))));
        start(List.of(DRIVERS, "ruby", rails.toString()), "rails");
        for (var name : List.of("sqlalchemy", "django")) {
            start(List.of(DRIVERS, "python3", CLIENTS + "/recipes/with_" + name + ".py"), name);
        }
        start(List.of(System.getProperty("pgreplica.pgx")), "pgx");
    }

    private static String ofAll(Cluster cluster, Function<NodeSpec, String> part) {
        return cluster.nodes().stream().map(Node::spec).map(part).collect(Collectors.joining(","));
    }

    /** The program writes rows under these names. It ends by itself if this JVM is killed. */
    private void start(List<String> program, String... names) throws IOException {
        var command = new ArrayList<>(List.of("timeout", String.valueOf(SECONDS)));
        command.addAll(program);
        programs.add(Exec.builder(command, environment).redirectErrorStream(true)
                .redirectOutput(directory.resolve(names[0] + ".log").toFile()).start());
        writers.addAll(List.of(names));
    }

    /** Waits until each of these writers has committed on the primary from now on, and prints when that was seen. */
    private void awaitCommits(String event, long eventNanos, Node primary, Set<String> names) {
        var newer = "select distinct client from followed where id > "
                + primary.sql("app", "select coalesce(max(id), 0) from followed").single();
        var missing = new TreeSet<>(names);
        var times = new StringBuilder("seconds from " + event + " to a commit:");
        Await.condition("every driver commits after " + event, LIMIT, () -> {
            for (var name : primary.sql("app", newer).column(0)) {
                if (missing.remove(name))
                    times.append(" %s %.1f".formatted(name, (System.nanoTime() - eventNanos) / 1e9));
            }
            return missing.isEmpty();
        }, () -> missing + " did not\n" + Exec.run(List.of("sh", "-c", "tail -n 15 '" + directory + "'/*.log")));
        System.out.println(times);
    }
}
