package pgreplica.harness.bench;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;

/**
 * Measures the time from the fault to the first commit that a waiting client is told of. The clients try all nodes each
 * 20 ms and take the one that accepts writes.
 */
public final class FailoverBench {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final int ROWS_BEFORE = 100;
    /** The long lease of the idle cluster is over by then. */
    private static final Duration WRITES_BEFORE = Duration.ofSeconds(1);

    /** The fault that strikes the primary. */
    public enum Case {
        /** SIGKILL to all of its processes. */
        crash,
        /** The same while one standby shares its zone. A cluster without zones takes turns with this one. */
        zone,
        /** SIGKILL to its postmaster only. */
        postmaster,
        /** SIGKILL to its node worker only: the server recovers by itself, and may be the primary again. */
        worker,
        /** Its host vanishes from the network. */
        silent,
        /** SIGSTOP to all of its processes. */
        freeze,
        /** Nothing is wrong with it: an operator calls {@code failover()}. */
        request
    }

    private final Case fault;
    private final Cluster cluster;
    private final String label;
    private final List<Double> gaps = new ArrayList<>();
    private final List<Double> rejoins = new ArrayList<>();
    private final List<Double> lost = new ArrayList<>();
    private final List<Double> zombies = new ArrayList<>();
    private final List<Double> reattached = new ArrayList<>();
    private final List<Double> stayed = new ArrayList<>();
    private final List<Double> rewinds = new ArrayList<>();

    public FailoverBench(Case fault, Cluster cluster, String label) {
        this.label = label;
        this.fault = fault;
        this.cluster = cluster;
    }

    /** @param beside the build of another release, whose cluster takes turns with that of this one */
    public static Report run(Case fault, int runs, String syncMode, String version, Optional<Path> beside) {
        try (var cluster = start(fault, syncMode, version, Optional.empty());
                var other = beside.isEmpty() && fault != Case.zone ? null : start(fault, syncMode, version, beside)) {
            var bench = new FailoverBench(fault, cluster, "");
            var otherBench = new FailoverBench(fault == Case.zone ? Case.crash : fault, other, " beside");
            for (int run = 1; run <= runs; run++) {
                bench.runOnce();
                if (other != null) otherBench.runOnce();
            }
            var report = bench.report(syncMode, version);
            String without = fault == Case.zone ? " without zones" : "";
            if (other != null) report.add(new Statistics(
                    "the same" + without + beside.map(build -> " with " + build).orElse(""), "ms", otherBench.gaps));
            bench.addDetails(report);
            return report;
        }
    }

    /** A running cluster of three, of this release or of another one's build. */
    private static Cluster start(Case fault, String syncMode, String version, Optional<Path> build) {
        var builder = Cluster.of(3).version(version).syncMode(syncMode).untraced();
        if (fault == Case.silent) builder.namespaces();
        build.ifPresent(builder::build);
        return builder.start();
    }

    /** Strikes the primary once and repairs it; returns the milliseconds until the first commit. */
    public double runOnce() {
        int run = gaps.size() + 1;
        var primary = cluster.awaitPrimary();
        // The last standby by name is the one that usually loses the election, and has to be handed leadership.
        var near = cluster.others(primary).getLast();
        if (fault == Case.zone) shareZone(List.of(primary, near));
        var follower = cluster.startWriter().awaitRows(ROWS_BEFORE);
        // Each run meets the heartbeats at another moment.
        long due = System.nanoTime() + WRITES_BEFORE.plusMillis(run * 37 % 333).toNanos();
        follower.awaitRowAfter(due, _ -> true, LIMIT);
        // Stays with the old primary, and would notice if that acknowledged something when it is back.
        var pinned = cluster.startWriter(Writer.Options.pinnedTo(primary)).awaitRows(1);
        long logged = primary.logMark();

        long instant = strike(primary);
        long struck = System.nanoTime();
        if (fault == Case.worker) return recovered(primary, logged, instant, follower, pinned);
        follower.awaitRowAfter(instant, node -> !node.equals(primary.name()), LIMIT);
        double gap = follower.outageAfter(instant).orElseThrow().millis();
        gaps.add(gap);
        var promoted = cluster.awaitPrimaryOtherThan(primary);
        lost.add((double) follower.stop().acknowledgedButMissingFrom(promoted).size());
        stayed.add(promoted.equals(near) ? 1.0 : 0.0);

        long back = repair(primary);
        cluster.awaitWhole();
        rejoins.add((System.nanoTime() - back) / 1e6);
        rewinds.add(primary.logSince(logged).contains("rewinding to ") ? 1.0 : 0.0);
        reattached.addAll(Reattachment.millis(cluster, primary, promoted));
        long opened = follower.firstBy(promoted).orElseThrow().nanos();
        // Commits that were on the wire when the network was cut arrive when it is healed; they were sent in time.
        zombies.add((double) pinned.stop().acknowledgedBy(primary, opened).stream()
                .filter(late -> fault != Case.silent || late.sentNanos() > struck).count());
        System.out.printf(
                "run %d%s: %s -> %s in %.0f ms, rejoined after %.0f ms, lost %.0f, late acknowledgements %.0f, rewound "
                        + "%.0f, reattached after %.0f ms%n",
                run, label, primary, promoted, gap, rejoins.getLast(), lost.getLast(), zombies.getLast(),
                rewinds.getLast(), reattached.getLast());
        return gap;
    }

    private void shareZone(List<Node> nodes) {
        for (var node : cluster.nodes()) {
            node.reconfigure(Map.of("pg_replica.zone", nodes.contains(node) ? "a" : "b"));
            node.signalPostmaster("HUP");
        }
    }

    private double recovered(Node primary, long logged, long instant, Writer follower, Writer pinned) {
        pinned.stop();
        primary.awaitLog("starts the server again after a crash", logged, LIMIT);
        follower.awaitRowAfter(System.nanoTime(), _ -> true, LIMIT);
        gaps.add(follower.outageAfter(instant).orElseThrow().millis());
        var next = cluster.awaitPrimary();
        lost.add((double) follower.stop().acknowledgedButMissingFrom(next).size());
        cluster.awaitWhole();
        System.out.printf("run %d%s: %s -> %s in %.0f ms, lost %.0f%n", gaps.size(), label, primary, next,
                gaps.getLast(), lost.getLast());
        // A server that crashes again and again is not waited for, so the next run strikes another one.
        if (next.equals(primary)) next.sql("select pg_replica.failover()");
        cluster.awaitWhole();
        return gaps.getLast();
    }

    private long strike(Node primary) {
        return switch (fault) {
            case crash, zone -> primary.kill();
            case postmaster -> primary.killPostmaster();
            case worker -> primary.killWorker();
            case silent -> cluster.isolateCompletely(primary);
            case freeze -> primary.freeze();
            case request -> {
                long instant = System.nanoTime();
                primary.sql("select pg_replica.failover()");
                yield instant;
            }
        };
    }

    private long repair(Node former) {
        return switch (fault) {
            case crash, zone, postmaster -> {
                former.kill();
                long instant = System.nanoTime();
                former.start();
                yield instant;
            }
            case silent -> {
                cluster.heal();
                yield System.nanoTime();
            }
            case freeze -> former.thaw();
            case worker, request -> System.nanoTime();
        };
    }

    private Report report(String syncMode, String version) {
        var report = new Report("failover", version);
        report.condition("case", fault);
        report.condition("sync_mode", syncMode);
        report.condition("client",
                "2 connections, tries every node each 20 ms, connect limit 500 ms, statement limit 1000 ms");
        report.add(new Statistics("from the fault (" + fault + ") to the first commit", "ms", gaps));
        return report;
    }

    private void addDetails(Report report) {
        report.add(new Statistics("acknowledged rows missing from the new primary", "rows", lost));
        if (fault == Case.zone) report.add(new Statistics("new primaries in the same zone", "per run", stayed));
        if (fault == Case.worker) return;
        report.add(new Statistics("from the promotion to the other standby streaming from it", "ms", reattached));
        report.add(new Statistics("from the repair to three healthy nodes", "ms", rejoins));
        report.add(new Statistics("rewinds of the old primary", "per run", rewinds));
        report.add(new Statistics("rows the old primary acknowledged after the new one", "rows", zombies));
    }
}
