package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.Consumer;

import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;

/** What one part of ./dev differential has seen on plain streaming replication, and on a cluster. */
public record Comparison(String part, Map<String, String> plain, Map<String, String> nodes) {
    public static final int VERSION = Cluster.of(1).majorVersion();

    interface Acts {
        void on(Side side) throws Exception;
    }

    /** Does the same on both sides, one after the other. */
    public static Comparison of(String part, Consumer<ClusterBuilder> settings, Acts acts) throws Exception {
        return new Comparison(part, seen(true, settings, acts), seen(false, settings, acts));
    }

    static Map<String, String> seen(boolean plain, Consumer<ClusterBuilder> settings, Acts acts) throws Exception {
        try (var side = new Side(plain, settings)) {
            acts.on(side);
            return side.seen();
        }
    }

    void isAsThePageSays() throws IOException {
        var directory = Files.createDirectories(
                Path.of(System.getProperty("user.dir")).resolveSibling("build/differential/" + VERSION));
        keep(plain, directory.resolve(part + ".plain"));
        keep(nodes, directory.resolve(part + ".nodes"));
        assertThat(plain).as("seen on plain servers").isNotEmpty();
        var complaints = ListedDifferences.in(ListedDifferences.page(), part, VERSION).complaints(plain, nodes);
        assertThat(String.join("\n", complaints))
                .as("differences.txt against the part \"%s\"; all that it saw is in %s", part, directory).isEmpty();
    }

    private static void keep(Map<String, String> seen, Path file) throws IOException {
        Files.write(file, seen.entrySet().stream().map(one -> one.getKey() + ": " + one.getValue()).toList());
    }
}
