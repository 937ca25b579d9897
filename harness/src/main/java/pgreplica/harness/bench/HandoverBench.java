package pgreplica.harness.bench;

import java.io.BufferedReader;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import pgreplica.harness.Cluster;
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

    private HandoverBench() {}

    public static Report run(Case how, boolean pooled, int runs, String syncMode, String version) {
        var report = new Report("handover", version);
        report.condition("case", how);
        report.condition("sync_mode", syncMode);
        report.condition("client", "psycopg, a write each 5 ms, repeated after 100 ms"
                + (pooled ? ", through PgBouncer" : ", knows all three nodes"));
        try (var cluster = Cluster.of(3).version(version).syncMode(syncMode).untraced().start();
                var pool = pooled ? Pool.before(cluster) : null) {
            var command = List.of("/usr/bin/python3", "-c", CLIENT, pooled ? pool.uri() : cluster.uri());
            var client = Exec.builder(command, Map.of()).redirectError(ProcessBuilder.Redirect.INHERIT).start();
            try (var answers = client.inputReader()) {
                measure(cluster, how, runs, client, answers, report);
            } finally {
                client.destroyForcibly();
            }
        } catch (IOException failure) {
            throw new HarnessException("the client or the pool has failed: " + failure.getMessage(), failure);
        }
        return report;
    }

    private static void measure(Cluster cluster, Case how, int runs, Process client, BufferedReader answers,
            Report report) throws IOException {
        var slowest = new ArrayList<Double>();
        var retries = new ArrayList<Double>();
        for (int run = 1; run <= runs; run++) {
            var primary = cluster.awaitPrimary();
            ask(client, answers);
            if (how == Case.stop) primary.restart();
            else primary.sql("select pg_replica.switchover('" + cluster.others(primary).getFirst() + "')");
            var next = cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
            var seen = ask(client, answers);
            slowest.add(Double.valueOf(seen[0]));
            retries.add(Double.valueOf(seen[1]));
            System.out.printf("run %d: %s -> %s, slowest write %.0f ms, %s retries%n", run, primary, next,
                    slowest.getLast(), seen[1]);
        }
        report.add(new Statistics("the slowest write, with its retries", "ms", slowest));
        report.add(new Statistics("retries", "per run", retries));
    }

    private static String[] ask(Process client, BufferedReader answers) throws IOException {
        client.getOutputStream().write('\n');
        client.getOutputStream().flush();
        String line = answers.readLine();
        if (line == null) throw new IOException("python3 with psycopg has ended");
        return line.split(" ", -1);
    }
}
