package pgreplica.harness.bench;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** What the waits of outside readers and of sequences cost a healthy cluster, beside a cluster of another release. */
public final class ReadersBench {
    private static final String INSERT = "insert into orders default values";
    private static final int DELAYS_OF_A_PAIR = 25;

    private ReadersBench() {}

    /** @param beside the folder {@code build} of the other release */
    public static Report run(int starts, int pairs, Path beside, boolean control, String version) {
        var names = List.of(control ? "control" : "this release", "the other release");
        var sides = new SideBySide(names, pairs);
        var delays = List.of(new ArrayList<Double>(), new ArrayList<Double>());
        for (int start = 1; start <= starts; start++) {
            System.err.println("== start " + start + " of " + starts);
            try (var first = (control ? cluster(version).build(beside) : cluster(version)).start();
                    var second = cluster(version).build(beside).start()) {
                compare(List.of(first.awaitPrimary(), second.awaitPrimary()), sides, delays, pairs);
            } catch (IOException | SqlFailure | InterruptedException failure) {
                throw new HarnessException("the measurement failed: " + failure.getMessage(), failure);
            }
        }
        var report = new Report("readers", version);
        report.condition("load", "three nodes, " + SideBySide.conditions(starts));
        sides.report(report);
        for (int side = 0; side < 2; side++)
            report.add(new Statistics(names.get(side) + ": from an INSERT to its reader", "ms", delays.get(side)));
        return report;
    }

    private static ClusterBuilder cluster(String version) {
        return Cluster.of(3).version(version).set("wal_level", "logical").untraced();
    }

    private static void compare(List<Node> primaries, SideBySide sides, List<ArrayList<Double>> delays, int pairs)
            throws IOException, SqlFailure, InterruptedException {
        primaries.forEach(primary -> primary.sql("create table orders (id bigserial, note text)"));
        sides.compare(primaries, "insert with a default", 4, _ -> INSERT);
        sides.compare(primaries, "nextval, insert, commit", 4,
                _ -> "begin; select nextval('orders_id_seq')\n"
                        + "insert into orders values (currval('orders_id_seq'))\ncommit");
        sides.compare(primaries, "nextval alone", 1, _ -> "select nextval('orders_id_seq')");
        try (var first = new Reader(primaries.getFirst()); var second = new Reader(primaries.getLast())) {
            for (int i = 0; i < pairs * DELAYS_OF_A_PAIR; i++) {
                delays.getFirst().add(first.delayMillis());
                delays.getLast().add(second.delayMillis());
            }
            sides.compare(primaries, "insert beside a logical reader", 4, _ -> INSERT);
        }
    }

    /** pg_recvlogical with a slot of its own. */
    private static final class Reader implements AutoCloseable {
        private static final String PROBE = "probe";

        private final BlockingQueue<Long> arrivals = new LinkedBlockingQueue<>();
        private final Session session;
        private final Process process;

        Reader(Node primary) throws IOException, SqlFailure {
            var server = primary.superuser("postgres");
            session = Session.open(server, Await.LIMIT);
            session.query("select pg_create_logical_replication_slot('cdc', 'test_decoding')", Await.LIMIT);
            process = Exec.builder(primary.command("pg_recvlogical", "--slot=cdc", "--start", "--no-loop", "--file=-",
                    "--dbname=postgres", "--host=" + server.host(), "--port=" + server.port(),
                    "--username=" + server.user()), Map.of()).start();
            Thread.ofPlatform().daemon().start(() -> listen(process.inputReader()));
        }

        private void listen(BufferedReader changes) {
            try {
                for (var line = changes.readLine(); line != null; line = changes.readLine())
                    if (line.contains(PROBE)) arrivals.add(System.nanoTime());
            } catch (IOException closed) {
                // The measurement is over.
            }
        }

        double delayMillis() throws IOException, SqlFailure, InterruptedException {
            long sent = System.nanoTime();
            session.query("insert into orders (note) values ('" + PROBE + "')", Await.LIMIT);
            var arrived = arrivals.poll(Await.LIMIT.toMillis(), TimeUnit.MILLISECONDS);
            if (arrived == null) throw new HarnessException("pg_recvlogical has received nothing");
            return (arrived - sent) / 1e6;
        }

        @Override
        public void close() {
            process.destroyForcibly();
            session.close();
        }
    }
}
