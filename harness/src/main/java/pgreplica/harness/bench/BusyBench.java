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
import java.util.stream.Stream;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Layout;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Volume;

/** The table of pauses: what each change of the primary costs on each {@link BusySite}. */
public final class BusyBench {
    private static final String PAUSE = "longest pause of writes";
    private static final String TWO_COPIES = "two copies again after";
    private static final String REPLACED = "another node commits after";

    private final Map<String, Statistics> figures = new LinkedHashMap<>();
    private final Optional<String> syncMode;
    private final Duration checkpoint;
    private final Duration watch;
    private final long moreWal;
    private final String version;

    /**
     * @param syncMode empty for what the default is in each layout; named, so that a former release gets it too
     * @see BusySite.Plan
     */
    public BusyBench(Optional<String> syncMode, Duration checkpoint, Duration watch, long moreWal, String version) {
        if (!canRun()) throw new HarnessException("this needs root, FUSE, loop devices and cgroups");
        if (checkpoint.toSeconds() < 1 || checkpoint.toSeconds() > 120)
            throw new HarnessException("the checkpoint must take 1 to 120 seconds");
        this.syncMode = syncMode;
        this.checkpoint = checkpoint;
        this.watch = watch;
        this.moreWal = moreWal;
        this.version = version;
    }

    public static boolean canRun() {
        return Account.isRoot() && Cgroups.canLimitWrites() && Volume.isAvailable();
    }

    /** @param beside the builds of other releases */
    public Report run(List<Layout> layouts, List<Storage> storages, List<BusySite.Case> cases, int runs,
            List<Path> beside) {
        var builds = Stream.concat(Stream.of(Optional.<Path>empty()), beside.stream().map(Optional::of)).toList();
        for (var layout : layouts) {
            for (var storage : storages) measure(layout, storage, cases, runs, builds);
        }
        for (var build : builds) print(layouts, storages, cases, build);
        var report = new Report("busy", version);
        report.condition("site", "the storage writes " + Storage.WRITES_PER_SECOND + " pages a second, clients change "
                + BusyClients.UPDATES_PER_SECOND + "; a checkpoint takes " + checkpoint.toSeconds() + " s; links have "
                + Storage.LINK_MEGABITS + " Mbit/s");
        figures.values().forEach(report::add);
        return report;
    }

    private void measure(Layout layout, Storage storage, List<BusySite.Case> cases, int runs,
            List<Optional<Path>> builds) {
        var sites = new ArrayList<BusySite>();
        try {
            for (var build : builds) sites.add(site(layout, storage, build));
            for (int turn = 0; turn < runs * cases.size(); turn++) {
                var event = cases.get(turn % cases.size());
                var results = atOnce(sites, event);
                for (int i = 0; i < sites.size(); i++)
                    note(cell(layout, storage, event, builds.get(i)), results.get(i));
            }
        } finally {
            sites.forEach(BusySite::close);
        }
    }

    public BusySite site(Layout layout, Storage storage, Optional<Path> build) {
        return new BusySite(new BusySite.Plan(layout, syncMode(layout), storage, checkpoint, watch, moreWal, version),
                build);
    }

    private String syncMode(Layout layout) {
        return syncMode.orElse(layout == Layout.WITNESS ? "quorum_available" : "quorum");
    }

    /** The sites mostly wait for their own storage, so they need not take turns. */
    public static List<BusySite.Result> atOnce(List<BusySite> sites, BusySite.Case event) {
        try (var threads = Executors.newCachedThreadPool()) {
            var results = sites.stream().map(site -> CompletableFuture.supplyAsync(() -> site.measure(event), threads))
                    .toList();
            return results.stream().map(CompletableFuture::join).toList();
        }
    }

    private String cell(Layout layout, Storage storage, BusySite.Case event, Optional<Path> build) {
        return layout + ", " + storage + ", " + event + build.map(path -> ", beside " + path).orElse("") + ": ";
    }

    private void note(String cell, BusySite.Result result) {
        System.out.println(cell + result);
        add(cell + PAUSE, "ms", result.pause());
        add(cell + TWO_COPIES, "ms", result.twoCopies());
        if (result.replaced().isEmpty()) add(cell + "THE PRIMARY KEPT ITS ROLE", "", 1);
        result.replaced().ifPresent(millis -> add(cell + REPLACED, "ms", millis));
        result.checkpointed().ifPresent(millis -> add(cell + "its checkpoint has ended after", "ms", millis));
        add(cell + (result.cloned() ? "back, BY A CLONE, after" : "back after"), "ms", result.back());
        add(cell + "rewinds", "", result.rewound() ? 1 : 0);
        add(cell + "acknowledged rows lost", "", result.lostRows());
        result.parts().forEach((part, millis) -> add(cell + part, "ms", millis));
    }

    private void add(String what, String unit, double value) {
        figures.computeIfAbsent(what, _ -> new Statistics(what, unit, new ArrayList<>())).values().add(value);
    }

    private void print(List<Layout> layouts, List<Storage> storages, List<BusySite.Case> cases, Optional<Path> build) {
        System.out.println("\n" + build.map(Path::toString).orElse("This build") + ", in seconds: the " + PAUSE
                + " (its range); " + TWO_COPIES + "; " + REPLACED + "\n");
        var head = new StringBuilder("| layout | event |");
        storages.forEach(storage -> head.append(" ").append(storage).append(" |"));
        System.out.println(head + "\n|---|---|" + "---|".repeat(storages.size()));
        for (var layout : layouts) {
            for (var event : cases) {
                var row = new StringBuilder("| " + layout + ", " + syncMode(layout) + " | " + event + " |");
                for (var storage : storages) {
                    var pause = figures.get(cell(layout, storage, event, build) + PAUSE);
                    var call = figures.get(cell(layout, storage, event, build) + REPLACED);
                    row.append(String.format(" %.1f (%.1f to %.1f); %.1f; %.1f |", pause.median() / 1000,
                            pause.quantile(0) / 1000, pause.quantile(1) / 1000,
                            figures.get(cell(layout, storage, event, build) + TWO_COPIES).median() / 1000,
                            call == null ? Double.NaN : call.median() / 1000));
                }
                System.out.println(row);
            }
        }
        System.out.println();
    }
}
