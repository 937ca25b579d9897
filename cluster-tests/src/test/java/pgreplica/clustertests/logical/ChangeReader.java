package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** A program that reads a logical slot, and prints the rows that are inserted into the table "ledger". */
final class ChangeReader implements AutoCloseable {
    /** pg_failover_slots starts its worker again a minute after an error. */
    private static final Duration LIMIT = Await.scaled(Duration.ofMinutes(3));

    private final Cluster cluster;
    private final Path output;
    private final Pattern row;
    private final Process process;

    /** @param row finds a row in the output; its groups are the columns "connection" and "id" */
    ChangeReader(Cluster cluster, List<String> program, String row) throws IOException {
        this.cluster = cluster;
        this.row = Pattern.compile(row);
        output = cluster.blueprint().home().resolve("changes");
        // It ends by itself if this JVM is killed.
        var command = new ArrayList<>(List.of("timeout", "--kill-after=1", "1200"));
        command.addAll(program);
        process = Exec.builder(command, Map.of()).redirectErrorStream(true).redirectOutput(output.toFile()).start();
    }

    Set<List<String>> rows() {
        try {
            return row.matcher(Files.readString(output)).results().map(found -> List.of(found.group(1), found.group(2)))
                    .collect(Collectors.toSet());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Waits until it has printed all rows that the primary has now, and asserts that it has printed no others. */
    void awaitSameAs(Node primary) {
        var expected = rowsOf(primary);
        Await.condition("the reader has " + expected.size() + " rows of " + primary, LIMIT,
                () -> rows().containsAll(expected), this::describe);
        var extra = new HashSet<>(rows());
        extra.removeAll(rowsOf(primary));
        assertThat(extra).as("rows that only the reader has").isEmpty();
    }

    /** Waits until check() says that all standbys have the slot. */
    void awaitCopies(Node primary) {
        // The dry run knows the same as check(), which is too expensive to ask this often.
        for (var standby : cluster.others(primary))
            Await.condition(standby + " has the slot", LIMIT, () -> {
                try {
                    return primary.sql("select pg_replica.switchover('" + standby + "', dry_run => true)").single()
                            .endsWith("can take over");
                } catch (HarnessException notYet) {
                    return false;
                }
            }, this::describe);
        assertThat(primary.sql("select value, ok from pg_replica.check() where setting = 'failover slots'").values())
                .containsExactly(List.of("1", "t"));
    }

    String describe() {
        return Exec.run(List.of("tail", "-n", "30", output.toString())) + cluster.describe();
    }

    private static Set<List<String>> rowsOf(Node node) {
        return new HashSet<>(node.sql("app", "select connection, id from ledger").values());
    }

    @Override
    public void close() {
        process.destroy();
        process.onExit().join();
    }
}
