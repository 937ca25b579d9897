package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.bench.CallSite.Unit;
import pgreplica.harness.wire.SqlFailure;

/** What each call of a user costs in CPU time, on a site of the usual size and on larger ones. */
public final class CallsBench {
    /** The groups of calls. Those with the same unit of size share a cluster. */
    public enum Part {
        read(null), sql(Unit.HISTORY), http(Unit.HISTORY), crowd(Unit.CROWD), acts(Unit.DATA), install(Unit.DATA),
        disasters(Unit.DATA), libraries(Unit.CLIENTS), databases(Unit.DATABASES);

        private final Unit unit;

        Part(Unit unit) {
            this.unit = unit;
        }

        private Consumer<CallSite> calls() {
            return switch (this) {
                case read -> throw new IllegalStateException("a short read has no site");
                case sql -> SqlCalls::make;
                case http -> HttpCalls::make;
                case crowd -> site -> CallMeter.make(() -> HttpCalls.askInCrowd(site));
                case acts -> OperatorCalls::act;
                case install -> OperatorCalls::install;
                case disasters -> DisasterCalls::make;
                case libraries -> LibraryCalls::make;
                case databases -> PeriodicChecks::await;
            };
        }
    }

    private CallsBench() {}

    public static Report run(List<Part> parts, List<Integer> sizes, int runs, String version, Optional<Path> beside) {
        var report = new Report("calls", version);
        try {
            if (parts.contains(Part.read)) countShortRead(report, version);
        } catch (IOException | SqlFailure | InterruptedException failure) {
            throw new HarnessException("a short read failed: " + failure.getMessage(), failure);
        }
        var meter = new CallMeter();
        for (var unit : Unit.values()) {
            var chosen = parts.stream().filter(part -> part.unit == unit).toList();
            if (chosen.isEmpty()) continue;
            report.condition("size 1 of " + chosen, unit.toString());
            for (int size : sizes) {
                try (var ours = new CallSite(unit, size, version, Optional.empty(), meter);
                        var other = beside.isPresent() ? new CallSite(unit, size, version, beside, meter) : null) {
                    takeTurns(other == null ? List.of(ours) : List.of(ours, other), chosen, runs);
                }
            }
        }
        meter.results().forEach(report::add);
        return report;
    }

    private static void takeTurns(List<CallSite> sites, List<Part> parts, int runs) {
        sites.parallelStream().forEach(CallSite::grow);
        for (var part : parts) {
            for (int run = 0; run < runs; run++) {
                // Periodic checks take minutes of waiting, which the sites share.
                (part == Part.databases ? sites.parallelStream() : sites.stream()).forEach(part.calls());
            }
        }
    }

    private static void countShortRead(Report report, String version)
            throws IOException, SqlFailure, InterruptedException {
        try (var counter = new Instructions();
                var ours = Cluster.of(1).version(version).untraced().start();
                var plain = Cluster.of(1).programsOf(ours).plainForComparison().start()) {
            var medians = new ArrayList<Double>();
            for (var cluster : List.of(ours, plain)) {
                var server = cluster.nodes().getFirst();
                server.sql(
                        "create table t (id int primary key, n int); insert into t select generate_series(1, 99999)");
                server.sql("vacuum analyze t");
                var counts = new Statistics("a short read, " + (cluster == ours ? "with" : "without") + " pg_replica",
                        "instructions", counter.of(server, "select n from t where id = 4711"));
                report.add(counts);
                medians.add(counts.median());
            }
            report.add(new Statistics("a short read, more by", "%",
                    List.of(100 * (medians.getFirst() / medians.getLast() - 1))));
        }
    }
}
