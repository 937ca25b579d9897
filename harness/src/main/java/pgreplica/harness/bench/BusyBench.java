package pgreplica.harness.bench;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Layout;
import pgreplica.harness.run.Cgroups;

/** What a change of the primary costs on a {@link BusySite}. */
public final class BusyBench {
    private final Map<String, Statistics> figures = new LinkedHashMap<>();
    private final String syncMode;
    private final Duration checkpoint;
    private final String version;

    /** @param checkpoint how long a volume needs for all pages that the clients change */
    public BusyBench(String syncMode, Duration checkpoint, String version) {
        if (!Cgroups.canLimitWrites()) throw new HarnessException("this needs the right to mount and to make cgroups");
        if (checkpoint.toSeconds() < 1 || checkpoint.toSeconds() > 120)
            throw new HarnessException("the checkpoint must take 1 to 120 seconds");
        this.syncMode = syncMode;
        this.checkpoint = checkpoint;
        this.version = version;
    }

    /** @param beside the build of another release */
    public Report run(List<Layout> layouts, List<BusySite.Case> cases, int runs, Optional<Path> beside) {
        for (var layout : layouts) {
            try (var ours = site(layout, Optional.empty());
                    var theirs = beside.isEmpty() ? null : site(layout, beside)) {
                for (int turn = 0; turn < runs * cases.size(); turn++) {
                    var event = cases.get(turn % cases.size());
                    var results = atOnce(theirs == null ? List.of(ours) : List.of(ours, theirs), event);
                    note(layout + ", " + event, results.getFirst());
                    if (theirs != null) note(layout + ", " + event + ", beside", results.getLast());
                }
            }
        }
        var report = new Report("busy", version);
        report.condition("site", "sync_mode = " + syncMode + "; volumes write " + BusySite.WRITES_PER_SECOND
                + " pages a second, clients change " + BusySite.UPDATES_PER_SECOND + "; a checkpoint takes "
                + checkpoint.toSeconds() + " s");
        figures.values().forEach(report::add);
        return report;
    }

    public BusySite site(Layout layout, Optional<Path> build) {
        return new BusySite(layout, syncMode, checkpoint, version, build);
    }

    /** The sites mostly wait for their own volumes, so they need not take turns. */
    public static List<BusySite.Result> atOnce(List<BusySite> sites, BusySite.Case event) {
        try (var threads = Executors.newCachedThreadPool()) {
            var results = sites.stream().map(site -> CompletableFuture.supplyAsync(() -> site.measure(event), threads))
                    .toList();
            return results.stream().map(CompletableFuture::join).toList();
        }
    }

    private void note(String run, BusySite.Result result) {
        System.out.println(run + ": " + result);
        add(run + ": longest pause of writes", "ms", result.pause());
        result.between().ifPresent(millis -> add(run + ": pause between the two primaries", "ms", millis));
        result.replaced().ifPresent(millis -> add(run + ": another node commits after", "ms", millis));
        add(run + (result.cloned() ? ": back, BY A CLONE, after" : ": back after"), "ms", result.back());
        add(run + ": acknowledged rows lost", "", result.lostRows());
    }

    private void add(String what, String unit, double value) {
        figures.computeIfAbsent(what, _ -> new Statistics(what, unit, new ArrayList<>())).values().add(value);
    }
}
