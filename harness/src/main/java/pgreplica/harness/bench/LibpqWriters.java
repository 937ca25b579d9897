package pgreplica.harness.bench;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** Processes that write through libpq with a list of all nodes, and measure the time between their commits. */
final class LibpqWriters implements AutoCloseable {
    static final String DESCRIPTION = "5 writers with libpq, a write each 10 ms, repeated after 20 ms";
    private static final int COUNT = 5;
    /** Each line of input starts the writers, or ends them. They print their longest pause after every tenth commit. */
    private static final String PROGRAM = """
            import itertools, os, sys, time
            import psycopg

            def write(url: str) -> None:
                connection, last, longest = None, None, 0.0
                for commits in itertools.count():
                    while True:
                        try:
                            connection = connection or psycopg.connect(url, autocommit=True)
                            connection.execute("INSERT INTO ledger VALUES (%s, %s)", [os.getpid(), time.time_ns()])
                            break
                        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):
                            if connection:
                                connection.close()
                            connection = None
                            time.sleep(0.02)
                    now = time.monotonic()
                    longest, last = max(longest, now - last) if commits > 70 else 0.0, now
                    if commits > 70 and commits % 10 == 0:
                        server = f"{connection.info.host}:{connection.info.port}"
                        os.write(1, f"{os.getpid()} {server} {longest * 1000}\\n".encode())
                    time.sleep(0.01)

            while url := sys.stdin.readline().strip():
                writers = [os.fork() or write(url) for _ in range(int(sys.argv[1]))]
                sys.stdin.readline()
                for writer in writers:
                    os.kill(writer, 9)
                    os.waitpid(writer, 0)
                print("ended", flush=True)
            """;

    private record Progress(String server, double longestMillis) {}

    private final Process process;
    private final Map<String, Progress> writers = new ConcurrentHashMap<>();

    LibpqWriters() {
        var command = List.of(System.getenv().getOrDefault("PGREPLICA_DRIVERS", "env"), "python3", "-c", PROGRAM,
                String.valueOf(COUNT));
        try {
            process = Exec.builder(command, Map.of()).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        } catch (IOException failure) {
            throw new HarnessException("cannot start the writers: " + failure.getMessage(), failure);
        }
        Thread.ofPlatform().daemon().start(() -> process.inputReader().lines().forEach(this::note));
    }

    private void note(String line) {
        var words = line.split(" ", -1);
        if (words.length == 1) writers.clear();
        else writers.put(words[0], new Progress(words[1], Double.parseDouble(words[2])));
    }

    /**
     * Runs the event when all have been writing for about a second, so that the long lease of an idle primary is over.
     * Returns the median of the writers' longest pauses, in milliseconds.
     */
    double pauseDuring(Cluster cluster, Node primary, Runnable event) {
        send(cluster.uri());
        Await.condition("all writers commit", Cluster.WHOLE_LIMIT, () -> writers.size() == COUNT, cluster::describe);
        event.run();
        String former = primary.spec().host() + ":" + primary.spec().port();
        Await.condition("all writers commit on another node", Cluster.WHOLE_LIMIT,
                () -> writers.values().stream().noneMatch(writer -> writer.server().equals(former)), cluster::describe);
        var pauses = writers.values().stream().map(Progress::longestMillis).toList();
        send("");
        Await.condition("the writers have ended", Cluster.WHOLE_LIMIT, writers::isEmpty, writers::toString);
        return new Statistics("pause", "ms", pauses).median();
    }

    private void send(String line) {
        try {
            process.outputWriter().append(line).append('\n').flush();
        } catch (IOException failure) {
            throw new HarnessException("python3 with psycopg has ended: " + failure.getMessage(), failure);
        }
    }

    @Override
    public void close() {
        try {
            process.getOutputStream().close();
        } catch (IOException failure) {
            throw new HarnessException("cannot end the writers: " + failure.getMessage(), failure);
        }
        process.onExit().join();
    }
}
