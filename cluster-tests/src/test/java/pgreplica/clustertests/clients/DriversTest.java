package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Exec;

/** The recipes of docs/clients.md, as the programs in clients/ use them. ./dev clients fetches what they need. */
@Tag("cluster")
@Tag("long")
class DriversTest {
    private static final Path CLIENTS = Path.of(System.getProperty("user.dir")).resolveSibling("clients");
    private static final String NODE = System.getProperty("pgreplica.node");

    @Test
    void theProgramsHaveTheLinesOfThePage() throws IOException {
        var sources = Map.of("Node.js", "node/test/writers.js", "Go", "recipes/with_pgx.go",
                "SQLAlchemy", "recipes/with_sqlalchemy.py", "Django", "recipes/with_django.py",
                "Rails", "recipes/with_rails.rb");
        for (var source : sources.entrySet()) {
            assertThat(Files.readAllLines(CLIENTS.resolve(source.getValue())).stream().map(String::strip))
                    .containsAll(Recipe.blocksIn("clients.md", source.getKey()).getFirst());
        }
        assertThat(Files.readAllLines(CLIENTS.resolve("spring/pom.xml")).stream().map(String::strip))
                .containsSequence(Recipe.blocksIn("clients.md", "JDBC").get(1));
    }

    @Test
    @Guards(P11)
    void theNodePackagePassesItsOwnTests() {
        assumeTrue(NODE != null, "./dev clients runs this test");
        try (var cluster = Cluster.of(3).start()) {
            var tests = Exec.attempt(List.of("npm", "--prefix", NODE, "test"),
                    Map.of("CLUSTER_URL", cluster.awaitWhole().uri()), "", LIMIT);
            assertThat(tests.ok()).as(tests.output()).isTrue();
        }
    }
}
