package pgreplica.harness.cli;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import pgreplica.harness.Layout;
import pgreplica.harness.bench.BusyBench;
import pgreplica.harness.bench.BusySite;
import pgreplica.harness.bench.CallsBench;
import pgreplica.harness.bench.CommitBench;
import pgreplica.harness.bench.FailoverBench;
import pgreplica.harness.bench.FootprintBench;
import pgreplica.harness.bench.HandoverBench;
import pgreplica.harness.bench.LargeBench;
import pgreplica.harness.bench.OverheadBench;
import pgreplica.harness.bench.PauseBench;
import pgreplica.harness.bench.ReadersBench;
import pgreplica.harness.bench.RejoinBench;
import pgreplica.harness.bench.Report;
import pgreplica.harness.bench.SiteBench;
import pgreplica.harness.bench.StallsBench;
import pgreplica.harness.bench.Storage;
import pgreplica.harness.bench.StandbyBench;
import pgreplica.harness.bench.TokenBench;
import pgreplica.harness.bench.WarmBench;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Measurements. Each prints every run, a summary, and on request JSON with all values. */
@Command(name = "bench", mixinStandardHelpOptions = true, description = "Measure.",
        subcommands = {BenchCommand.Failover.class, BenchCommand.Rejoin.class, BenchCommand.Footprint.class,
                BenchCommand.Overhead.class, BenchCommand.Handover.class, BenchCommand.Pause.class,
                BenchCommand.Commit.class, BenchCommand.Token.class, BenchCommand.Readers.class,
                BenchCommand.Stalls.class, BenchCommand.Warm.class,
                BenchCommand.Large.class, BenchCommand.Busy.class, BenchCommand.Calls.class})
public final class BenchCommand {

    /** Options that every measurement has. */
    abstract static class Measurement implements Callable<Integer> {
        @Option(names = "--json", paramLabel = "FILE", description = "write all values there")
        private Path json;

        @Option(names = "--pg", paramLabel = "VERSION", defaultValue = "${env:PGREPLICA_PG:-15}")
        String version;

        abstract Report measure();

        @Override
        public Integer call() {
            var report = measure();
            report.print();
            if (json != null) report.write(json);
            return 0;
        }
    }

    /** A comparison of servers with the extension and without it, which take turns. */
    abstract static class Comparison extends Measurement {
        @Option(names = "--runs", paramLabel = "N", defaultValue = "8", description = "starts of all servers")
        int starts;

        @Option(names = "--pairs", paramLabel = "N", defaultValue = "50",
                description = "pairs of turns of a quarter second, at each start")
        int pairs;

        @Option(names = "--control", description = "both sides are like the second: what the method itself shows")
        boolean control;
    }

    @Command(name = "failover", mixinStandardHelpOptions = true, description = "From a fault to the first commit.")
    static final class Failover extends Measurement {
        @Option(names = "--case", required = true, split = ",", paramLabel = "CASE",
                description = "crash, postmaster, worker, silent, freeze, request or zone; or a list of "
                        + "switchover-lag, crash-lag, reconnect, gone, summarizer, cpu-limit, process-limit and "
                        + "many-files; or site, which is all of these eight")
        private List<String> cases;

        @Spec
        private CommandSpec command;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "10")
        private int runs;

        @Option(names = "--sync", paramLabel = "MODE",
                description = "auto, quorum, quorum_available or off; by default auto, and for a list of cases off too")
        private String syncMode;

        @Option(names = "--beside", paramLabel = "BUILD",
                description = "the folder build of another release, whose cluster takes turns with this one's")
        private Path beside;

        @Override
        Report measure() {
            var other = Optional.ofNullable(beside);
            for (var fault : FailoverBench.Case.values()) {
                if (!cases.equals(List.of(fault.name()))) continue;
                return FailoverBench.run(fault, runs, syncMode == null ? "auto" : syncMode, version, other);
            }
            var all = List.of(SiteBench.Case.values());
            var chosen = cases.equals(List.of("site")) ? all : cases.stream().map(this::siteCase).toList();
            var modes = syncMode == null ? List.of("auto", "off") : List.of(syncMode);
            return new SiteBench(modes, version, other).run(chosen, runs);
        }

        private SiteBench.Case siteCase(String name) {
            return Stream.of(SiteBench.Case.values()).filter(known -> known.toString().equals(name)).findFirst()
                    .orElseThrow(() -> new ParameterException(command.commandLine(),
                            "--case " + name + " is unknown, or cannot be in a list"));
        }
    }

    @Command(name = "handover", mixinStandardHelpOptions = true,
            description = "The slowest write of an application during a planned handover, with its own retries.")
    static final class Handover extends Measurement {
        @Option(names = "--case", defaultValue = "switchover", description = "${COMPLETION-CANDIDATES}")
        private HandoverBench.Case how;

        @Option(names = "--pool", description = "through PgBouncer, which the cluster pauses")
        private boolean pooled;

        @Option(names = "--against", paramLabel = "BUILD", description = "another release's build, measured in turns")
        private Path against;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "10")
        private int runs;

        @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
                description = "auto, quorum, quorum_available or off")
        private String syncMode;

        @Override
        Report measure() {
            return HandoverBench.run(how, pooled, runs, syncMode, version, Optional.ofNullable(against));
        }
    }

    @Command(name = "pause", mixinStandardHelpOptions = true,
            description = "The pause of five writers in a switchover, a crash, and a plain stop and promotion.")
    static final class Pause extends Measurement {
        @Option(names = "--case", split = ",", defaultValue = "switchover,crash,plain",
                description = "${COMPLETION-CANDIDATES}; all of them by default")
        private List<PauseBench.Case> cases;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "10")
        private int runs;

        @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
                description = "auto, quorum, quorum_available or off")
        private String syncMode;

        @Option(names = "--archive", description = "with archive_mode = on")
        private boolean archive;

        @Option(names = "--link", paramLabel = "MBIT", defaultValue = "0",
                description = "each node sends so many Mbit/s; needs root. By default the nodes are on loopback")
        private int linkMegabits;

        @Option(names = "--beside", paramLabel = "BUILD",
                description = "the folder build of another release, whose cluster takes turns with this one's")
        private Path beside;

        @Option(names = "--beside-sync", paramLabel = "MODE", description = "its mode, if that is not as in --sync")
        private Optional<String> besideMode = Optional.empty();

        @Override
        Report measure() {
            return PauseBench.run(cases, runs, new PauseBench.Plan(version, archive, linkMegabits), syncMode,
                    Optional.ofNullable(beside), besideMode.orElse(syncMode));
        }
    }

    @Command(name = "large", mixinStandardHelpOptions = true,
            description = "Crash, switchover and restart of a large database on slow volumes, beside plain servers.")
    static final class Large extends Measurement {
        @Option(names = "--case", split = ",", defaultValue = "crash,switchover,restart,busy",
                description = "${COMPLETION-CANDIDATES}")
        private List<LargeBench.Case> cases;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "3")
        private int runs;

        @Option(names = "--data", paramLabel = "SIZE", split = ",", defaultValue = "200MB,2GB",
                converter = Megabytes.class, description = "six servers hold that much each, and about as much WAL")
        private List<Long> megabytes;

        @Override
        Report measure() {
            return LargeBench.run(cases, runs, megabytes, version);
        }
    }

    @Command(name = "busy", mixinStandardHelpOptions = true,
            description = "The table of pauses: each change of the primary, on each layout and kind of slow storage.")
    static final class Busy extends Measurement {
        @Option(names = "--case", split = ",", defaultValue = "crash,lost,switchover,failover,reboot,stop",
                description = "${COMPLETION-CANDIDATES}")
        private List<BusySite.Case> cases;

        @Option(names = "--storage", split = ",", defaultValue = "volume,cgroup,link,syncs,cpus",
                description = "volume: busy, with a bounded queue; cgroup: busy, under a write limit; link: quiet, "
                        + "with an archive and slow links; syncs, cpus: many dirty pages, and slow syncs or busy CPUs")
        private List<Storage> storages;

        @Option(names = "--layout", split = ",", defaultValue = "three,witness", paramLabel = "LAYOUT",
                description = "three, five, witness or priority-0; three and witness by default")
        private List<String> layouts;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "3")
        private int runs;

        @Option(names = "--checkpoint", paramLabel = "SECONDS", defaultValue = "30",
                description = "how long the volume needs for all pages that the clients change")
        private int seconds;

        @Option(names = "--watch", paramLabel = "SECONDS", defaultValue = "300",
                description = "how long the checkpoint after a promotion is waited for at most")
        private int watchSeconds;

        @Option(names = "--more-wal", paramLabel = "MEGABYTES", defaultValue = "0",
                description = "WAL that is added between the last checkpoint and the event")
        private long moreWal;

        @Option(names = "--sync", paramLabel = "MODE",
                description = "auto, quorum, quorum_available or off; by default what auto is in each layout")
        private String syncMode;

        @Option(names = "--beside", split = ",", paramLabel = "BUILD",
                description = "the folders build of other releases, whose clusters are measured at the same time")
        private List<Path> beside = List.of();

        @Override
        Report measure() {
            return new BusyBench(Optional.ofNullable(syncMode), Duration.ofSeconds(seconds),
                    Duration.ofSeconds(watchSeconds), moreWal, version)
                    .run(layouts.stream().map(Layout::named).toList(), storages, cases, runs, beside);
        }
    }

    @Command(name = "calls", mixinStandardHelpOptions = true,
            description = "The CPU time of each SQL function, HTTP path and client library, at several sizes.")
    static final class Calls extends Measurement {
        @Option(names = "--case", split = ",", defaultValue = "read,sql,http,crowd,acts,install,disasters,libraries",
                description = "${COMPLETION-CANDIDATES}; by default all but the last, which waits for minutes")
        private List<CallsBench.Part> parts;

        @Option(names = "--size", split = ",", defaultValue = "1,10", description = "times the usual size")
        private List<Integer> sizes;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "3")
        private int runs;

        @Option(names = "--beside", paramLabel = "BUILD",
                description = "the folder build of another release, whose cluster takes turns with this one's")
        private Path beside;

        @Override
        Report measure() {
            return CallsBench.run(parts, sizes, runs, version, Optional.ofNullable(beside));
        }
    }

    @Command(name = "rejoin", mixinStandardHelpOptions = true,
            description = "From a former primary's return to streaming, beside pg_rewind by hand.")
    static final class Rejoin extends Measurement {
        @Option(names = "--case", required = true, description = "${COMPLETION-CANDIDATES}")
        private RejoinBench.Case fault;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "10")
        private int runs;

        @Option(names = "--data", paramLabel = "SIZE", defaultValue = "0MB", converter = Megabytes.class,
                description = "how much there is, such as 500MB or 8GB; half as much WAL is kept")
        private long megabytes;

        @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
                description = "auto, quorum, quorum_available or off")
        private String syncMode;

        @Override
        Report measure() {
            return RejoinBench.run(fault, runs, megabytes, syncMode, version);
        }
    }

    @Command(name = "footprint", mixinStandardHelpOptions = true, description = "Memory and CPU of an idle cluster.")
    static final class Footprint extends Measurement {
        @Option(names = "--seconds", paramLabel = "N", defaultValue = "60")
        private int seconds;

        @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
                description = "auto, quorum, quorum_available or off")
        private String syncMode;

        @Option(names = "--beside", paramLabel = "BUILD",
                description = "the folder build of another release, whose cluster is measured at the same time")
        private Path beside;

        @Option(names = "--layout", defaultValue = "three", paramLabel = "LAYOUT",
                description = "three, five, witness or priority-0; the last node is the unusual one")
        private String layout;

        @Override
        Report measure() {
            var span = Duration.ofSeconds(seconds);
            return beside == null ? FootprintBench.run(span, Layout.named(layout), syncMode, version)
                    : FootprintBench.compare(span, Layout.named(layout), syncMode, version, beside);
        }
    }

    @Command(name = "overhead", mixinStandardHelpOptions = true,
            description = "pgbench with and without the extension.")
    static final class Overhead extends Comparison {
        @Option(names = "--scale", paramLabel = "N", defaultValue = "1")
        private int scale;

        @Option(names = "--beside", paramLabel = "BUILD",
                description = "the folder build of another release, in place of the server without the extension")
        private Path beside;

        @Override
        Report measure() {
            return OverheadBench.run(starts, pairs, scale, control, Optional.ofNullable(beside), version);
        }
    }

    @Command(name = "commit", mixinStandardHelpOptions = true,
            description = "What a commit costs, beside plain servers with a hand-written ANY 1 (*).")
    static final class Commit extends Comparison {
        @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
                description = "auto, quorum, quorum_available or off")
        private String syncMode;

        @Option(names = "--beside", paramLabel = "BUILD", description = "the folder build of another release, in "
                + "place of the plain servers; then packets and reads on standbys are measured, too")
        private Path beside;

        @Option(names = "--unsafe", description = "the plain servers wait for no standby, and stream in clear text")
        private boolean unsafe;

        @Option(names = "--nodes", paramLabel = "N", defaultValue = "3", description = "with --beside")
        private int nodes;

        @Override
        Report measure() {
            return beside == null ? CommitBench.run(starts, pairs, syncMode, unsafe, control, version)
                    : StandbyBench.run(starts, pairs, nodes, syncMode, beside, control, version);
        }
    }

    @Command(name = "token", mixinStandardHelpOptions = true,
            description = "What pg_replica.report_commit_token costs a transaction of one row.")
    static final class Token extends Comparison {
        @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
                description = "auto, quorum, quorum_available or off")
        private String syncMode;

        @Override
        Report measure() {
            return TokenBench.run(starts, pairs, syncMode, control, version);
        }
    }

    @Command(name = "readers", mixinStandardHelpOptions = true,
            description = "What it costs that logical readers and nextval() wait for standbys.")
    static final class Readers extends Comparison {
        @Option(names = "--beside", required = true, paramLabel = "BUILD",
                description = "the folder build of another release")
        private Path beside;

        @Override
        Report measure() {
            return ReadersBench.run(starts, pairs, beside, control, version);
        }
    }

    @Command(name = "warm", mixinStandardHelpOptions = true,
            description = "An application's throughput in each second after a change of the primary, and the cost.")
    static final class Warm extends Measurement {
        @Option(names = "--case", split = ",", defaultValue = "crash,switchover",
                description = "${COMPLETION-CANDIDATES}")
        private List<WarmBench.Case> cases;

        @Option(names = "--data", paramLabel = "SIZE", split = ",", defaultValue = "32MB,128MB",
                converter = Megabytes.class, description = "the hot pages; for lists, shared_buffers")
        private List<Long> megabytes;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "3")
        private int runs;

        @Option(names = "--seconds", paramLabel = "N", defaultValue = "10", description = "how long a run is watched")
        private int seconds;

        @Option(names = "--beside", paramLabel = "BUILD",
                description = "the folder build of another release, whose cluster is measured at the same time")
        private Path beside;

        @Override
        Report measure() {
            return new WarmBench(version, Optional.ofNullable(beside), seconds).run(cases, megabytes, runs);
        }
    }

    @Command(name = "stalls", mixinStandardHelpOptions = true,
            description = "Failovers that nobody needed: a healthy primary stands still for 100 to 1000 ms.")
    static final class Stalls extends Measurement {
        @Option(names = "--case", split = ",", defaultValue = "worker,server,processors",
                description = "${COMPLETION-CANDIDATES}; all of them by default")
        private List<StallsBench.Case> cases;

        @Option(names = "--runs", paramLabel = "N", defaultValue = "20", description = "stalls of each case and length")
        private int runs;

        @Override
        Report measure() {
            return StallsBench.run(cases, runs, version);
        }
    }
}
