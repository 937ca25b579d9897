package pgreplica.harness.bench;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;

/** The CPU times of calls. In the results, all sizes and builds of one call stand together. */
final class CallMeter {
    interface Call {
        void make() throws Exception;
    }

    private final Map<String, Map<String, List<Double>>> micros = new LinkedHashMap<>();

    /** Repeats the call for that long, and at least once. Returns the nanoseconds of one call. */
    static double nanosOf(LongSupplier cpu, Duration span, Call call) {
        long before = cpu.getAsLong();
        long until = System.nanoTime() + span.toNanos();
        int calls = 0;
        do {
            make(call);
            calls++;
        } while (System.nanoTime() < until);
        return (cpu.getAsLong() - before) / (double) calls;
    }

    static void make(Call call) {
        try {
            call.make();
        } catch (RuntimeException failure) {
            throw failure;
        } catch (Exception failure) {
            throw new HarnessException("a call failed: " + failure.getMessage(), failure);
        }
    }

    /** Counts processes that have ended too, but loses all of a node whose postmaster ends. */
    static LongSupplier cpuOf(List<Node> nodes) {
        return () -> nodes.stream().flatMap(node -> node.processes().stream())
                .mapToLong(process -> ProcessTable.cpuNanosWithChildren(process.pid())).sum();
    }

    static LongSupplier cpuOf(long pid) {
        return () -> ProcessTable.cpuNanosWithChildren(pid);
    }

    synchronized void add(String what, String site, double nanos) {
        micros.computeIfAbsent(what, _ -> new TreeMap<>()).computeIfAbsent(site, _ -> new ArrayList<>())
                .add(nanos / 1e3);
    }

    synchronized List<Statistics> results() {
        var results = new ArrayList<Statistics>();
        micros.forEach((what, sites) -> sites
                .forEach((site, values) -> results.add(new Statistics(what + ", " + site, "us of CPU", values))));
        return results;
    }
}
