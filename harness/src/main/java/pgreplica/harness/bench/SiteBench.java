package pgreplica.harness.bench;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;

/** Failovers under the conditions of a real site. One cluster for each sync mode and release; they take turns. */
public final class SiteBench {
    private static final int FIRST_WITH_SUMMARIZER = 17;

    /** Cases that follow each other and have the same setup share their clusters. */
    private enum Setup {
        SHARED, SUMMARIZER, FILES, NEW_FOR_EACH_RUN
    }

    /** On the command line in lower case, with hyphens. */
    public enum Case {
        // Before RECONNECT, whose clients can overload a primary and so lengthen the next failover.
        GONE(Setup.SHARED, Site::gone),
        SWITCHOVER_LAG(Setup.SHARED, Site::switchoverWithLag),
        CRASH_LAG(Setup.SHARED, Site::crashWithLag),
        RECONNECT(Setup.SHARED, Site::reconnect),
        SUMMARIZER(Setup.SUMMARIZER, Site::idleSummarizer),
        CPU_LIMIT(Setup.NEW_FOR_EACH_RUN, site -> site.overload(FollowingLoad.Limit.CPU)),
        PROCESS_LIMIT(Setup.NEW_FOR_EACH_RUN, site -> site.overload(FollowingLoad.Limit.PROCESSES)),
        MANY_FILES(Setup.FILES, Site::manyFiles);

        private final Setup setup;
        @SuppressWarnings("ImmutableEnumChecker") // The functions have no state.
        private final Function<Site, Map<String, Double>> experiment;

        Case(Setup setup, Function<Site, Map<String, Double>> experiment) {
            this.setup = setup;
            this.experiment = experiment;
        }

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    private final List<String> syncModes;
    private final String version;
    private final Optional<Path> beside;
    private final List<Cluster> clusters = new ArrayList<>();
    private final Map<String, Site> sites = new LinkedHashMap<>();
    private final Map<String, List<Double>> values = new LinkedHashMap<>();

    /** @param beside the build of another release; for the summarizer it needs a folder {@code 17}, too */
    public SiteBench(List<String> syncModes, String version, Optional<Path> beside) {
        this.syncModes = syncModes;
        this.version = version;
        this.beside = beside;
    }

    /** An experiment that fails is printed, and the others go on with new clusters. */
    public Report run(List<Case> cases, int runs) {
        var report = new Report("failover", version);
        report.condition("case", cases.toString());
        report.condition("beside", beside.map(Path::toString).orElse("nothing"));
        try {
            Setup running = null;
            for (var chosen : cases) {
                for (int run = 1; run <= runs; run++) {
                    if (chosen.setup != running || running == Setup.NEW_FOR_EACH_RUN) start(chosen.setup);
                    running = runOnce(chosen, run) ? chosen.setup : null;
                }
            }
        } finally {
            clusters.forEach(Cluster::close);
        }
        values.forEach((what, all) -> report.add(new Statistics(what, what.contains("failovers") ? "" : "ms", all)));
        return report;
    }

    private boolean runOnce(Case chosen, int run) {
        boolean whole = true;
        for (var site : sites.entrySet()) {
            String name = chosen + ", " + site.getKey();
            long began = System.nanoTime();
            try {
                chosen.experiment.apply(site.getValue()).forEach((what, value) -> {
                    values.computeIfAbsent(name + ": " + what, _ -> new ArrayList<>()).add(value);
                    System.out.printf("run %d, %s: %s %.0f (the run took %.0f s)%n", run, name, what, value,
                            (System.nanoTime() - began) / 1e9);
                });
                if (chosen.setup != Setup.NEW_FOR_EACH_RUN) site.getValue().settle();
            } catch (HarnessException failure) {
                System.out.printf("run %d, %s: FAILED: %s%n", run, name, failure.getMessage());
                values.computeIfAbsent(name + ": FAILED after", _ -> new ArrayList<>())
                        .add((System.nanoTime() - began) / 1e6);
                whole = false;
            }
        }
        return whole;
    }

    private void start(Setup setup) {
        clusters.forEach(Cluster::close);
        clusters.clear();
        sites.clear();
        boolean newer = setup == Setup.SUMMARIZER && Integer.parseInt(version) < FIRST_WITH_SUMMARIZER;
        String major = newer ? String.valueOf(FIRST_WITH_SUMMARIZER) : version;
        var other = beside.map(build -> newer ? build.resolve(major) : build);
        if (other.isPresent() && !Files.isDirectory(other.get())) {
            System.out.println("NOT MEASURED: the other release, because there is no build in " + other.get());
            other = Optional.empty();
        }
        for (var mode : syncModes) {
            start(setup, major, mode, Optional.empty());
            if (other.isPresent()) start(setup, major, mode, other);
        }
    }

    private void start(Setup setup, String major, String mode, Optional<Path> build) {
        var builder = Cluster.of(3).version(major).syncMode(mode).untraced();
        build.ifPresent(builder::build);
        if (setup == Setup.SHARED) {
            builder.namespaces().set("max_connections", "600").set("max_wal_size", "1GB")
                    .set("max_standby_streaming_delay", "5min");
        } else if (setup == Setup.SUMMARIZER) {
            builder.set("archive_mode", "on").set("archive_command", "true").set("summarize_wal", "on");
        }
        clusters.add(builder.start());
        sites.put(mode + (build.isPresent() ? ", beside" : ""), new Site(clusters.getLast(), !mode.equals("off")));
    }
}
