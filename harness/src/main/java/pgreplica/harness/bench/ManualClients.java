package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** Processes that write with the URL and the retry loop for psycopg of docs/clients.md, and its short timeout. */
final class ManualClients implements AutoCloseable {
    private static final int MANY = 100;
    /** Each client says when it has committed on a new connection. It notices at once when that is closed. */
    private static final String PROGRAM = """
            import itertools, os, random, select, sys, time
            import psycopg
            URL, CLIENTS, pause, children = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), []
            for order in range(CLIENTS):
                children.append(os.fork())
                if not children[-1]:
                    break
                time.sleep(0.01)
            else:
                sys.stdin.read()
                for child in children:
                    os.kill(child, 9)
                sys.exit()
            FIRST_LINE
            while True:
                before = connection
            LOOP
                if connection is not before:
                    os.write(1, b"%d %d\\n" % (order, time.monotonic_ns()))
                select.select([connection.fileno()], [], [], pause)
            """;

    private final int count;
    private final Process process;
    /** For each client, System.nanoTime of its first commit on a new connection since {@link #forget}. */
    private final Map<String, Long> connected = new ConcurrentHashMap<>();

    /** Returns when all clients write. The primary is the first in their list. */
    ManualClients(Cluster cluster, Node primary, int count) {
        this.count = count;
        primary.sql("app", "create table if not exists orders (id int); alter table orders owner to app");
        var hosts = Stream.concat(Stream.of(primary), cluster.others(primary).stream())
                .map(node -> node.spec().host() + ":" + node.spec().port()).collect(Collectors.joining(","));
        try {
            var blocks = printed();
            var loop = new ArrayList<>(blocks.get(1).lines().toList());
            if (count >= MANY) loop.add(loop.removeLast().replaceFirst("\\S.*", blocks.get(2)));
            var program = PROGRAM.replace("FIRST_LINE", loop.removeFirst()).replace("LOOP",
                    String.join("\n", loop).indent(4));
            var command = List.of(System.getenv().getOrDefault("PGREPLICA_DRIVERS", "env"), "python3", "-c", program,
                    blocks.getFirst().replace("db1,db2,db3", hosts) + "&tcp_user_timeout=500&keepalives_idle=1",
                    String.valueOf(count),
                    count >= MANY ? "2" : "0.05");
            process = Exec.builder(command, Map.of("PGPASSWORD", cluster.blueprint().passwords().application()))
                    .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        } catch (IOException failure) {
            throw new HarnessException("cannot start the clients of the manual: " + failure.getMessage(), failure);
        }
        Thread.ofPlatform().daemon().start(() -> process.inputReader().lines().map(line -> line.split(" ", -1))
                .forEach(words -> connected.putIfAbsent(words[0], Long.valueOf(words[1]))));
        Await.condition(count + " clients write", Cluster.WHOLE_LIMIT, () -> connected.size() == count,
                () -> connected.size() + " do");
    }

    private static List<String> printed() throws IOException {
        var page = Files.readString(Path.of("docs/clients.md"));
        int begin = page.indexOf("\n## libpq");
        return Stream.of(page.substring(begin, page.indexOf("\n## ", begin + 1)).split("\n\n", -1))
                .filter(block -> block.startsWith("    ")).map(block -> block.indent(-4).strip()).toList();
    }

    void forget() {
        connected.clear();
    }

    /** The milliseconds from the fault to each client's first commit, in order. One without any has the limit. */
    List<Double> backAfter(long faultNanos, Duration limit) {
        Await.comesTrue(limit, () -> connected.size() == count);
        var millis = new ArrayList<>(connected.values().stream().map(at -> (at - faultNanos) / 1e6).sorted().toList());
        while (millis.size() < count) millis.add((double) limit.toMillis());
        return millis;
    }

    @Override
    public void close() {
        try {
            process.getOutputStream().close();
        } catch (IOException failure) {
            throw new HarnessException("cannot end the clients: " + failure.getMessage(), failure);
        }
        process.onExit().join();
    }
}
