package pgreplica.harness.bench;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Pool;
import pgreplica.harness.run.Exec;

/** Measures a planned handover from outside: the slowest write of an application, with all of its own retries. */
public final class HandoverBench {
    /**
     * The loop of docs/clients.md, with a fixed pause. For each line of input it prints its slowest write and its
     * retries since the last.
     */
    private static final String CLIENT = """
            import psycopg, select, sys, time
            url, connection, order, slowest, retries = sys.argv[1], None, 0, 0, 0
            while True:
                order, began = order + 1, time.monotonic()
                while True:
                    try:
                        connection = connection or psycopg.connect(url, autocommit=True, prepare_threshold=None)
                        connection.execute("INSERT INTO ledger VALUES (0, %s) ON CONFLICT DO NOTHING", [order])
                        break
                    except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):
                        if connection:
                            connection.close()
                        connection, retries = None, retries + 1
                        time.sleep(0.1)
                slowest = max(slowest, time.monotonic() - began)
                if select.select([sys.stdin], [], [], 0.005)[0]:
                    if not sys.stdin.readline():
                        break
                    print(slowest * 1000, retries, flush=True)
                    slowest, retries = 0, 0
            """;

    /** What makes the primary hand over. */
    public enum Case { switchover, stop }

    private static final String SLOWEST = "the slowest write, with its retries";
    /** Beside another build, each cluster is replaced after so many runs, so that both meet the same machine. */
    private static final int RUNS_OF_A_TURN = 5;

    private HandoverBench() {}

    public static Report run(Case how, boolean pooled, int runs, String syncMode, String version,
            Optional<Path> against) {
        var report = new Report("handover", version);
        report.condition("case", how);
        report.condition("sync_mode", syncMode);
        report.condition("client", "psycopg, a write each 5 ms, repeated after 100 ms"
                + (pooled ? ", through PgBouncer" : ", knows all three nodes"));
        against.ifPresent(build -> report.condition("other build", build.toString()));
        var values = new TreeMap<String, List<Double>>();
        BiConsumer<String, Double> note = (what, value) -> values.computeIfAbsent(what, _ -> new ArrayList<>())
                .add(value);
        int most = against.isPresent() ? RUNS_OF_A_TURN : runs;
        for (int left = runs; left > 0; left -= most) {
            int turn = Math.min(left, most);
            measure(Cluster.of(3).version(version).syncMode(syncMode), how, pooled, turn, note);
            against.ifPresent(build -> measure(Cluster.of(3).version(version).syncMode(syncMode).build(build), how,
                    pooled, turn, (what, value) -> note.accept(what + ", other build", value)));
        }
        values.forEach(
                (what, all) -> report.add(new Statistics(what, what.startsWith("retries") ? "per run" : "ms", all)));
        return report;
    }

    private static void measure(ClusterBuilder builder, Case how, boolean pooled, int runs,
            BiConsumer<String, Double> note) {
        try (var cluster = builder.untraced().start();
                var pool = pooled ? Pool.before(cluster) : null) {
            var command = List.of("/usr/bin/python3", "-c", CLIENT, pooled ? pool.uri() : cluster.uri());
            var client = Exec.builder(command, Map.of()).redirectError(ProcessBuilder.Redirect.INHERIT).start();
            try (var answers = client.inputReader()) {
                measure(cluster, how, runs, client, answers, note);
            } finally {
                client.destroyForcibly();
            }
        } catch (IOException failure) {
            throw new HarnessException("the client or the pool has failed: " + failure.getMessage(), failure);
        }
    }

    private static void measure(Cluster cluster, Case how, int runs, Process client, BufferedReader answers,
            BiConsumer<String, Double> note) throws IOException {
        for (int run = 1; run <= runs; run++) {
            var primary = cluster.awaitPrimary();
            ask(client, answers);
            long mark = primary.logMark();
            if (how == Case.stop) primary.restart();
            else primary.sql("select pg_replica.switchover('" + cluster.others(primary).getFirst() + "')");
            var next = cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            var seen = ask(client, answers);
            note.accept(SLOWEST, Double.valueOf(seen[0]));
            note.accept("retries", Double.valueOf(seen[1]));
            profile(primary.logSince(mark), next.log(), note);
            System.out.printf("run %d: %s -> %s, slowest write %.0f ms, %s retries%n", run, primary, next,
                    Double.valueOf(seen[0]), seen[1]);
        }
    }

    /** Divides the pause by the logs of both primaries. */
    static void profile(String former, String next, BiConsumer<String, Double> note) {
        var closed = lastLogged(former, "writes are refused here: the primary is handing over");
        var shutdown = lastLogged(former, "received fast shutdown request");
        var sent = lastLogged(former, "the next primary has all WAL");
        var elected = lastLogged(next, " is elected primary");
        var promoted = lastLogged(next, "promoted to timeline");
        var opened = lastLogged(next, "writes are accepted here");
        between(closed, opened, "pause: from the closed fence to the open one", note);
        between(closed, shutdown, "part 1: until the shutdown begins", note);
        between(shutdown, sent, "part 2: the sessions end, and their WAL is confirmed", note);
        between(sent, elected, "part 3: the election", note);
        between(elected, promoted, "part 4: the promotion", note);
        between(promoted, opened, "part 5: a standby follows, and the fork is recorded", note);
    }

    static Optional<LocalDateTime> lastLogged(String log, String words) {
        return log.lines().filter(line -> line.contains(words)).reduce((_, later) -> later)
                .map(line -> line.split(" ", 3)).map(fields -> LocalDateTime.parse(fields[0] + "T" + fields[1]));
    }

    static void between(Optional<LocalDateTime> from, Optional<LocalDateTime> to, String what,
            BiConsumer<String, Double> note) {
        if (from.isPresent() && to.isPresent())
            note.accept(what, (double) Duration.between(from.get(), to.get()).toMillis());
    }

    private static String[] ask(Process client, BufferedReader answers) throws IOException {
        client.getOutputStream().write('\n');
        client.getOutputStream().flush();
        String line = answers.readLine();
        if (line == null) throw new IOException("python3 with psycopg has ended");
        return line.split(" ", -1);
    }
}
