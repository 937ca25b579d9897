package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import pgreplica.harness.Await;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Counts the instructions that a backend needs for a statement, which the machine's noise does not change. */
final class Instructions implements AutoCloseable {
    private static final int WARM_UP = 20;
    /** PostgreSQL's own count differs between sessions by a tenth of a percent. */
    private static final int SESSIONS = 15;

    private final Path directory;

    Instructions() throws IOException {
        directory = Files.createTempDirectory("pg_replica-bench");
        try (var source = Instructions.class.getResourceAsStream("count_instructions.c")) {
            Files.copy(source, directory.resolve("count.c"));
        }
        Exec.run(List.of("gcc", "-O2", "-o", directory + "/count", directory + "/count.c"));
    }

    /** One value for each of some sessions. */
    List<Double> of(Node server, String statement) throws IOException, SqlFailure, InterruptedException {
        var counts = new ArrayList<Double>();
        while (counts.size() < SESSIONS) {
            try (var session = Session.open(server.superuser("postgres"), LIMIT)) {
                for (int i = 0; i < WARM_UP; i++) session.query(statement, LIMIT);
                // The difference leaves out what the counter's own arrival costs.
                counts.add((count(session, statement, 3) - count(session, statement, 1)) / 2.0);
            }
        }
        return counts;
    }

    private long count(Session session, String statement, int times)
            throws IOException, SqlFailure, InterruptedException {
        var counter = Exec.builder(List.of(directory + "/count", String.valueOf(session.backendPid())), Map.of())
                .redirectErrorStream(true).start();
        try (var output = counter.inputReader()) {
            try (var _ = counter.getOutputStream()) {
                String first = output.readLine();
                if (!"ready".equals(first)) throw new HarnessException("cannot count instructions: " + first);
                for (int i = 0; i < times; i++) session.query(statement, LIMIT);
                awaitRest(session.backendPid());
            }
            return Long.parseLong(output.readLine());
        } finally {
            counter.waitFor();
        }
    }

    /** The backend has more to do after its answer. */
    private static void awaitRest(int pid) {
        Await.condition("the backend waits for its client", LIMIT,
                () -> ProcessTable.find(pid).orElseThrow().state() == 'S', () -> "");
    }

    @Override
    public void close() {
        Trees.delete(directory);
    }
}
