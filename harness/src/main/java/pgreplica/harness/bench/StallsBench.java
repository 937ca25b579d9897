package pgreplica.harness.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;

/**
 * A healthy primary that stands still for a moment, again and again: how long may that last before it is replaced?
 * Every failover that is counted here is one that nobody needed.
 */
public final class StallsBench {
    private static final List<Integer> LENGTHS = List.of(100, 200, 400, 600, 800, 1000);
    private static final Duration LIMIT = Duration.ofSeconds(30);
    /** After a stall somebody may still be about to take over; an election timeout is 1.3 s at most. */
    private static final Duration AFTERMATH = Duration.ofMillis(1500);
    private static final int BUSY_PROCESSES_PER_CPU = 50;

    /** The part that stands still. */
    public enum Case {
        /** SIGSTOP to the node worker of the primary. */
        worker,
        /** SIGSTOP to all processes of the primary. */
        server,
        /** Busy processes of others on all processors: all three servers and the client get little of them. */
        processors
    }

    private final Cluster cluster;
    private final Writer writer;
    private final Map<String, Integer> failovers = new LinkedHashMap<>();
    private final List<Statistics> silences = new ArrayList<>();

    private StallsBench(Cluster cluster) {
        this.cluster = cluster;
        writer = cluster.startWriter(Writer.Options.following(cluster.nodes()).connections(2)).awaitRows(10);
    }

    /** @param runs of each case and length */
    public static Report run(List<Case> cases, int runs, String version) {
        try (var cluster = Cluster.of(3).version(version).untraced().start()) {
            var bench = new StallsBench(cluster);
            for (var stalled : cases) {
                for (int millis : LENGTHS) bench.stall(stalled, millis, runs);
            }
            bench.writer.stop();
            var report = new Report("stalls", version);
            report.condition("stalls of each kind", runs);
            report.condition("failovers", bench.failovers);
            bench.silences.forEach(report::add);
            return report;
        }
    }

    private void stall(Case stalled, int millis, int runs) {
        int replaced = 0;
        var silence = new ArrayList<Double>();
        for (int run = 0; run < runs; run++) {
            var primary = cluster.awaitWhole().awaitPrimary();
            int timeline = timelineOf(primary);
            long began = System.nanoTime();
            hold(stalled, primary, millis);
            boolean another = Await.comesTrue(AFTERMATH, () -> cluster.statuses().stream().anyMatch(
                    status -> status.isWritable() && status.server().orElseThrow().timeline() > timeline));
            if (another) replaced++;
            writer.awaitRowAfter(System.nanoTime(), _ -> true, LIMIT);
            silence.add(writer.outageAfter(began).orElseThrow().silenceMillis());
        }
        var what = stalled + " for " + millis + " ms";
        failovers.put(what, replaced);
        silences.add(new Statistics(what + ": longest time without a commit", "ms", silence));
        System.out.printf("%-22s %d failovers in %d stalls%n", what, replaced, runs);
    }

    private static int timelineOf(Node primary) {
        return primary.status().server().orElseThrow(() -> new HarnessException(primary + " does not answer"))
                .timeline();
    }

    private static void hold(Case stalled, Node primary, int millis) {
        switch (stalled) {
            case worker -> {
                primary.freezeWorker();
                last(millis);
                primary.thaw();
            }
            case server -> {
                primary.freeze();
                last(millis);
                primary.thaw();
            }
            case processors -> keepBusy(millis);
        }
    }

    /** The processes end by themselves, also if this one does not live to see it. */
    private static void keepBusy(int millis) {
        var busy = new ArrayList<Process>();
        var command = new ProcessBuilder("timeout", millis / 1000.0 + "s", "sh", "-c", "while :; do :; done");
        try {
            for (int i = 0; i < BUSY_PROCESSES_PER_CPU * Runtime.getRuntime().availableProcessors(); i++) {
                busy.add(command.start());
            }
            for (var process : busy) process.waitFor();
        } catch (IOException failure) {
            throw new HarnessException("cannot keep the processors busy: " + failure.getMessage(), failure);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private static void last(int millis) {
        try {
            TimeUnit.MILLISECONDS.sleep(millis);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
