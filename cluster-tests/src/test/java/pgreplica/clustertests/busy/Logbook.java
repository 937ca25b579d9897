package pgreplica.clustertests.busy;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.regex.Pattern;
import pgreplica.harness.HarnessException;
import pgreplica.harness.bench.Statistics;
import pgreplica.harness.wire.SqlFailure;

/** How long each kind of work has taken on one side, and what has gone wrong there. */
final class Logbook {
    private static final Pattern TROUBLE = Pattern
            .compile("\\b(?:ERROR|FATAL|PANIC):  .*|LOG:  .*(?:terminated by signal|startup process failure).*");
    /** Autovacuum gives way to statements by chance. A standby ends that worker before it drops a database. */
    private static final Pattern HARMLESS = Pattern.compile("ERROR:  canceling autovacuum task"
            + "|slotsync worker FATAL:  terminating connection due to administrator command");

    private final Map<String, ConcurrentLinkedQueue<Double>> millis = new ConcurrentSkipListMap<>();
    private final Map<String, String> harms = new ConcurrentSkipListMap<>();

    interface Work {
        void run() throws IOException, SqlFailure;
    }

    /** Does the work, and notes its time or its failure. The site goes on either way, as a real one does. */
    boolean attempt(String kind, Work work) {
        long start = System.nanoTime();
        if (!check(kind, work)) return false;
        millis.computeIfAbsent(kind, _ -> new ConcurrentLinkedQueue<>()).add((System.nanoTime() - start) / 1e6);
        return true;
    }

    /** The same for what is not worth timing. */
    boolean check(String kind, Work work) {
        try {
            work.run();
            return true;
        } catch (SqlFailure failure) {
            harm(kind + " fails with " + failure.sqlState(), failure.getMessage());
        } catch (IOException | HarnessException failure) {
            harm(kind + " fails", String.valueOf(failure.getMessage()).lines().findFirst().orElse(""));
        }
        return false;
    }

    /** Harms of one kind count as the same on both sides, so the kind has no names and numbers that may differ. */
    void harm(String kind, String detail) {
        harms.putIfAbsent(kind, detail);
    }

    /** Each error and crash in a server's log is a harm, also if no client has noticed it. */
    void readLog(String server, String log) {
        TROUBLE.matcher(HARMLESS.matcher(log).replaceAll("")).results().forEach(line -> harm(
                "a server logs " + line.group().replaceAll("\\b[0-9A-F]*[0-9][0-9A-F]*\\b", "N"), "on " + server));
    }

    SortedMap<String, String> harmsBeyond(Logbook other) {
        var more = new TreeMap<>(harms);
        more.keySet().removeAll(other.harms.keySet());
        return more;
    }

    /** The kinds of work that have succeeded at least once. */
    List<String> kinds() {
        return List.copyOf(millis.keySet());
    }

    Statistics times(String kind, String side) {
        return new Statistics(kind + ", " + side, "ms",
                List.copyOf(millis.getOrDefault(kind, new ConcurrentLinkedQueue<>())));
    }
}
