package pgreplica.simulator;

import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import pgreplica.failover.Rule;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Runs many seeds, or one with a trace that a person can read. */
@Command(name = "sim", mixinStandardHelpOptions = true,
        description = "Simulates whole clusters. Without a seed: many of them, and only failures are shown.")
final class SimCommand implements Callable<Integer> {
    private static final long PROGRESS_NANOS = 60_000_000_000L;

    @Parameters(index = "0", arity = "0..1", description = "replay this seed with its trace")
    private Long seed;

    @Option(names = "--seeds", defaultValue = "100", description = "how many seeds (default: ${DEFAULT-VALUE})")
    private long seeds;

    @Option(names = "--from", defaultValue = "1", description = "the first seed (default: ${DEFAULT-VALUE})")
    private long from;

    @Option(names = "--only", split = ",", description = "of the seed that is replayed, only these faults")
    private Set<Integer> only;

    @Option(names = "--kind", split = ",", defaultValue = "storm,site",
            description = "which clusters of each seed (default: ${DEFAULT-VALUE})")
    private List<Story.Kind> kinds;

    @Option(names = "--keep-going", description = "go on after a failure")
    private boolean keepGoing;

    @Override
    public Integer call() {
        if (seed == null) return many();
        return kinds.stream().allMatch(kind -> replay(kind) == 0) ? 0 : 1;
    }

    private int replay(Story.Kind kind) {
        var run = kind.of(seed, Optional.ofNullable(only), true, System.out::println);
        try {
            run.go();
            System.out.println("seed " + seed + ": no promise broken");
            return 0;
        } catch (Promises.Broken broken) {
            System.out.println(broken.getMessage());
            if (broken.getCause() != null) broken.getCause().printStackTrace(System.out);
            return 1;
        }
    }

    private static void fail(Story.Kind kind, long seed, Story run, Promises.Broken broken) {
        System.out.println("FAILED seed=" + seed + " replay with: " + kind.command(seed) + "\n  "
                + broken.getMessage() + (broken.getCause() == null ? "" : ": " + broken.getCause()));
        var needed = Shrinking.ofSeed(kind, seed, run.world().faults, broken);
        System.out.println("  of its " + run.world().faults.size() + " faults these are enough: " + kind.command(seed)
                + (needed.isEmpty() ? " --only 0"
                        : " --only "
                                + needed.stream().map(String::valueOf).collect(Collectors.joining(","))));
    }

    /** Cluster time and processor time of the runs of one kind. */
    private static final class Cost {
        private long clusterMillis;
        private long cpuNanos;

        double hoursPerCpuMinute() {
            return cpuNanos == 0 ? 0 : (clusterMillis / 3.6e6) / (cpuNanos / 6e10);
        }
    }

    /** The totals of the seeds so far. */
    private static final class Totals {
        private final long startNanos = System.nanoTime();
        private final TreeMap<Integer, Cost> costs = new TreeMap<>();
        private long seeds;
        private long failed;
        private long events;
        private long promotions;
        private long durable;
        private long soundFailovers;
        private final TreeMap<String, Long> excused = new TreeMap<>();
        private final TreeMap<Integer, Long> downtime = new TreeMap<>();

        void add(World world, long cpuNanos) {
            world.history.excused.forEach((excuse, times) -> excused.merge(excuse.words(), times, Long::sum));
            events += world.events;
            promotions += world.promises.promotions;
            durable += world.promises.durable;
            soundFailovers += world.downtime.soundFailovers;
            world.downtime.millisByRule.forEach((rule, millis) -> downtime.merge(rule, millis, Long::sum));
            var cost = costs.computeIfAbsent(world.hosts.size(), nodes -> new Cost());
            cost.clusterMillis += world.nowMillis;
            cost.cpuNanos += cpuNanos;
        }

        String counts() {
            double seconds = (System.nanoTime() - startNanos) / 1e9;
            long millis = costs.values().stream().mapToLong(cost -> cost.clusterMillis).sum();
            return String.format("%d seeds, %d failed, %.1f seeds/s, %.0f events/s, %d promotions, %d quorum commits, "
                    + "%d simulated minutes", seeds, failed, seeds / seconds, events / seconds, promotions, durable,
                    millis / 60_000);
        }

        String needless() {
            var text = new StringBuilder("Without writes, while a node with every commit reached a majority:\n");
            downtime.forEach((id, millis) -> text.append(String.format("%9.1f s  %s%n", millis / 1000.0,
                    Rule.ALL.stream().filter(rule -> rule.id() == id).findFirst()
                            .map(rule -> "rule " + id + ": " + rule.condition()).orElse("no leader"))));
            return text + "Failovers of a primary without a fault: " + soundFailovers + "\nExcuses: " + excused;
        }

        String speed() {
            var all = new Cost();
            costs.values().forEach(cost -> all.clusterMillis += cost.clusterMillis);
            all.cpuNanos = ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO).toNanos();
            return String.format(
                    "%.1f simulated hours per CPU-minute, the compiler's included; without it, by nodes: %s",
                    all.hoursPerCpuMinute(), costs.entrySet().stream()
                            .map(kind -> String.format("%d: %.1f", kind.getKey(), kind.getValue().hoursPerCpuMinute()))
                            .collect(Collectors.joining(", ")));
        }
    }

    private int many() {
        var thread = ManagementFactory.getThreadMXBean();
        var totals = new Totals();
        long toldAtNanos = System.nanoTime();
        for (long current = from; current < from + seeds; current++) {
            totals.seeds++;
            for (var kind : kinds) {
                var run = kind.of(current);
                long cpuBefore = thread.getCurrentThreadCpuTime();
                try {
                    run.go();
                } catch (Promises.Broken broken) {
                    totals.failed++;
                    fail(kind, current, run, broken);
                    if (!keepGoing) return 1;
                }
                totals.add(run.world(), thread.getCurrentThreadCpuTime() - cpuBefore);
            }
            if (System.nanoTime() - toldAtNanos > PROGRESS_NANOS) {
                System.err.println(totals.counts());
                toldAtNanos = System.nanoTime();
            }
        }
        System.out.println(totals.needless());
        System.out.println(totals.counts());
        System.out.println(totals.speed());
        return totals.failed == 0 ? 0 : 1;
    }
}
