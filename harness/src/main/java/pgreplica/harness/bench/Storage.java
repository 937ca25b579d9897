package pgreplica.harness.bench;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Namespaces;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.run.SlowSyncs;

/** What is slow on a {@link BusySite}. */
public enum Storage {
    /** A busy database on cloud volumes, whose queue is bounded. */
    volume,
    /** A busy database whose writes a cgroup limits. That queue has no bound. */
    cgroup,
    /** A quiet database with an archive, on fast disks and slow links. */
    link,
    /** A quiet database with many dirty pages, on fast disks whose syncs take long. */
    syncs,
    /** The same database on fast disks, beside programs that keep the processors busy. */
    cpus;

    /** A tenth of a cloud volume with 3,000 IOPS. */
    static final int WRITES_PER_SECOND = 300;
    static final int LINK_MEGABITS = 50;
    private static final int BYTES_PER_SECOND = 125 << 20;

    static final int SYNC_MILLIS = 30;
    /** 200 MB. */
    private static final int DIRTY_PAGES = 25_600;
    private static final int BUSY_PROCESSES_PER_CPU = 2;

    boolean isBusy() {
        return this == volume || this == cgroup;
    }

    /** How many pages are dirty at the event, if a checkpoint of a busy database is to take that long. */
    int pages(Duration checkpoint) {
        if (isBusy()) return Math.toIntExact(checkpoint.toSeconds() * WRITES_PER_SECOND);
        return this == link ? 0 : DIRTY_PAGES;
    }

    Cluster start(ClusterBuilder builder) {
        if (this != syncs) return of(builder).start();
        var cluster = builder.create();
        var launch = SlowSyncs.OF_ALL_FILES.whileExists(flag(cluster), SYNC_MILLIS);
        cluster.voters().forEach(node -> node.launchedBy(launch));
        cluster.startAll();
        cluster.awaitWhole().prepareLedger();
        return cluster;
    }

    private static Path flag(Cluster cluster) {
        return cluster.blueprint().home().resolve("syncs are slow");
    }

    private ClusterBuilder of(ClusterBuilder builder) {
        return switch (this) {
            case volume -> builder.ownVolumes();
            case cgroup -> builder.ownDisks(true);
            case link -> builder.set("archive_mode", "on").set("archive_command", "/bin/true");
            case syncs, cpus -> builder;
        };
    }

    /** Slows the nodes of a cluster down, until it is closed. */
    final class Limits implements AutoCloseable {
        private final Cluster cluster;
        private final Cgroups cgroups = new Cgroups();
        private final List<Process> programs = new ArrayList<>();

        Limits(Cluster cluster) {
            this.cluster = cluster;
        }

        /** A cgroup holds processes, so each start of the node needs another call. */
        void apply(Node node) {
            switch (Storage.this) {
                case volume -> cluster.diskOf(node).orElseThrow().volume().limit(BYTES_PER_SECOND, WRITES_PER_SECOND);
                case cgroup -> {
                    List<Long> pids = node.processes().stream().map(ProcessTable.Entry::pid).toList();
                    cgroups.limitVolume(pids, cluster.diskOf(node).orElseThrow().deviceNumber(), BYTES_PER_SECOND,
                            WRITES_PER_SECOND);
                }
                case link -> network().limitRate(node.spec().number(), LINK_MEGABITS);
                case syncs -> Exec.run(List.of("touch", flag(cluster).toString()));
                case cpus -> keepBusy();
            }
        }

        /** The programs end by themselves, also if this one does not live to see it. */
        private void keepBusy() {
            var command = new ProcessBuilder("sh", "-c", "while [ -d /proc/$PPID ]; do :; done");
            try {
                while (programs.size() < BUSY_PROCESSES_PER_CPU * Runtime.getRuntime().availableProcessors())
                    programs.add(command.start());
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }

        private Namespaces network() {
            return (Namespaces) cluster.blueprint().network();
        }

        @Override
        public void close() {
            cgroups.close();
            programs.forEach(Process::destroy);
            if (Storage.this == syncs) Exec.run(List.of("rm", "-f", flag(cluster).toString()));
            for (var node : cluster.voters()) {
                if (Storage.this == volume) cluster.diskOf(node).orElseThrow().volume().liftLimit();
                if (Storage.this == link) network().liftRate(node.spec().number());
            }
        }
    }
}
