package pgreplica.harness.bench;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.run.ProcessTable;

/**
 * Measures what the extension's workers cost on an idle cluster, beside workers that do nothing in the same servers:
 * memory at rest, and CPU and wake-ups over a stated time.
 */
public final class FootprintBench {
    private static final List<String> OURS = List.of("pg_replica node", "pg_replica assistant",
            "pg_replica urgent assistant", "pg_replica watchdog", "pg_replica warm");
    private static final List<String> IDLE = List.of("bench empty", "bench waking", "bench talking");

    /** The resources that one process had used when it was looked at. */
    private record Sample(Node node, String title, ProcessTable.Usage usage) {}

    /** The cost of one process: memory in MiB, CPU in percent of a core, times a second that it was scheduled. */
    public record Cost(Node node, String title, double privateMemory, double proportional, double resident, double cpu,
            double wakes) {}

    private FootprintBench() {}

    private static ClusterBuilder servers(Layout layout, String syncMode, String version) {
        return Cluster.of(layout.nodes()).layout(layout).version(version).syncMode(syncMode).untraced();
    }

    public static Report run(Duration span, Layout layout, String syncMode, String version) {
        try (var idle = IdleWorker.compile(PgInstall.find(version));
                var cluster = servers(layout, syncMode, version)
                        .set("shared_preload_libraries", "pg_replica, " + idle.library()).start()) {
            var costs = measure(cluster, span);
            var report = report(span, syncMode, version);
            for (var title : OURS) add(report, title, ofTitle(costs, title));
            add(report, "all of ours, each node", together(costs));
            for (var cost : ofTitle(costs, OURS.getFirst()))
                add(report, cost.title() + " on " + cost.node() + ": wake-ups", "per second", List.of(cost),
                        Cost::wakes);
            for (var title : IDLE) add(report, title, ofTitle(costs, title));
            return report;
        }
    }

    /** Measures a cluster of this build and one of another during the same seconds, so both meet the same noise. */
    public static Report compare(Duration span, Layout layout, String syncMode, String version, Path beside) {
        try (var ours = servers(layout, syncMode, version).start();
                var theirs = servers(layout, syncMode, version).build(beside).start()) {
            ours.awaitWhole();
            theirs.awaitWhole();
            var before = look(theirs);
            long start = System.nanoTime();
            var ourCosts = ofEachNode(ours, span);
            var theirCosts = together(costs(before, look(theirs), (System.nanoTime() - start) / 1e9));

            var report = report(span, syncMode, version);
            add(report, "all of ours, each node", ourCosts);
            add(report, "the same with " + beside, theirCosts);
            return report;
        }
    }

    private static Report report(Duration span, String syncMode, String version) {
        var report = new Report("footprint", version);
        report.condition("seconds", span.toSeconds());
        report.condition("sync_mode", syncMode);
        return report;
    }

    /** What all of our workers cost on each node of a cluster that is left alone for this time. */
    public static List<Cost> ofEachNode(Cluster cluster, Duration span) {
        return together(measure(cluster, span));
    }

    private static List<Cost> measure(Cluster cluster, Duration span) {
        var before = look(cluster);
        long start = System.nanoTime();
        Await.condition("the time of measurement is over", span.plusSeconds(30),
                () -> System.nanoTime() - start >= span.toNanos(), () -> "");
        var after = look(cluster);
        return costs(before, after, (System.nanoTime() - start) / 1e9);
    }

    private static TreeMap<Long, Sample> look(Cluster cluster) {
        var samples = new TreeMap<Long, Sample>();
        for (var node : cluster.voters()) {
            for (var title : titles()) {
                for (long pid : node.processesTitled(title)) {
                    ProcessTable.usage(pid).ifPresent(usage -> samples.put(pid, new Sample(node, title, usage)));
                }
            }
        }
        return samples;
    }

    private static List<String> titles() {
        var titles = new ArrayList<>(OURS);
        titles.addAll(IDLE);
        return titles;
    }

    private static List<Cost> costs(Map<Long, Sample> before, Map<Long, Sample> after, double seconds) {
        var costs = new ArrayList<Cost>();
        after.forEach((pid, sample) -> {
            var former = before.get(pid);
            if (former == null) return;
            var usage = sample.usage();
            costs.add(new Cost(sample.node(), sample.title(), usage.privateKib() / 1024.0,
                    usage.proportionalKib() / 1024.0, usage.residentKib() / 1024.0,
                    (usage.cpuNanos() - former.usage().cpuNanos()) / seconds / 1e7,
                    (usage.wakes() - former.usage().wakes()) / seconds));
        });
        return costs;
    }

    private static List<Cost> ofTitle(List<Cost> costs, String title) {
        return costs.stream().filter(cost -> cost.title().equals(title)).toList();
    }

    /** Shared pages are in every process's resident memory, so that sum says little; the others add up. */
    private static List<Cost> together(List<Cost> costs) {
        var sums = new LinkedHashMap<Node, Cost>();
        for (var cost : costs) {
            if (!OURS.contains(cost.title())) continue;
            sums.merge(cost.node(), cost, (a, b) -> new Cost(a.node(), "", a.privateMemory() + b.privateMemory(),
                    a.proportional() + b.proportional(), a.resident() + b.resident(), a.cpu() + b.cpu(),
                    a.wakes() + b.wakes()));
        }
        return List.copyOf(sums.values());
    }

    private static void add(Report report, String what, List<Cost> costs) {
        add(report, what + ": private memory", "MiB", costs, Cost::privateMemory);
        add(report, what + ": proportional memory (PSS)", "MiB", costs, Cost::proportional);
        add(report, what + ": resident memory (RSS)", "MiB", costs, Cost::resident);
        add(report, what + ": CPU", "% of a core", costs, Cost::cpu);
        add(report, what + ": wake-ups", "per second", costs, Cost::wakes);
    }

    private static void add(Report report, String what, String unit, List<Cost> costs, ToDoubleFunction<Cost> value) {
        report.add(new Statistics(what, unit, costs.stream().mapToDouble(value).boxed().toList()));
    }
}
