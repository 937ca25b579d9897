package pgreplica.harness.bench;

import java.util.List;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Namespaces;
import pgreplica.harness.run.ProcessTable;

/** What is slow on a {@link BusySite}. */
public enum Storage {
    /** A busy database on cloud volumes, whose queue is bounded. */
    volume,
    /** A busy database whose writes a cgroup limits. That queue has no bound. */
    cgroup,
    /** A quiet database with an archive, on fast disks and slow links. */
    link;

    /** A tenth of a cloud volume with 3,000 IOPS. */
    static final int WRITES_PER_SECOND = 300;
    static final int LINK_MEGABITS = 50;
    private static final int BYTES_PER_SECOND = 125 << 20;

    boolean isBusy() {
        return this != link;
    }

    ClusterBuilder of(ClusterBuilder builder) {
        return switch (this) {
            case volume -> builder.ownVolumes();
            case cgroup -> builder.ownDisks(true);
            case link -> builder.set("archive_mode", "on").set("archive_command", "/bin/true");
        };
    }

    /** Slows the nodes of a cluster down, until it is closed. */
    final class Limits implements AutoCloseable {
        private final Cluster cluster;
        private final Cgroups cgroups = new Cgroups();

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
            }
        }

        private Namespaces network() {
            return (Namespaces) cluster.blueprint().network();
        }

        @Override
        public void close() {
            cgroups.close();
            for (var node : cluster.voters()) {
                if (Storage.this == volume) cluster.diskOf(node).orElseThrow().volume().liftLimit();
                if (Storage.this == link) network().liftRate(node.spec().number());
            }
        }
    }
}
