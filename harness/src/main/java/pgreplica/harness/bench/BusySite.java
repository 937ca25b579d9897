package pgreplica.harness.bench;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;

/**
 * A cluster with PostgreSQL's default settings on slow {@link Storage}. Where it is busy, clients change pages faster
 * than the storage writes them. So each checkpoint leaves about as many dirty pages as it found, and that of a shutdown
 * cannot be made short.
 */
public final class BusySite implements AutoCloseable {
    /**
     * What happens to the primary. A reboot is a switchover and then a stop of the former primary. A node that is down
     * is started again when another one commits without it.
     */
    public enum Case {
        crash, lost, switchover, failover, reboot, stop
    }

    /**
     * What a site is made of.
     *
     * @param checkpoint how long the storage needs for all pages that the clients change
     * @param watch      how long the checkpoint after the promotion is waited for at most
     * @param moreWal    so many megabytes of WAL are added between the last checkpoint and the event
     */
    public record Plan(Layout layout, String syncMode, Storage storage, Duration checkpoint, Duration watch,
            long moreWal, String version) {
        /** With quorum and a witness, nobody commits while one of the two data nodes is down. */
        boolean needsBothNodes() {
            return layout == Layout.WITNESS && syncMode.equals("quorum");
        }
    }

    /**
     * All times are in milliseconds.
     *
     * @param pause        the longest time between two commits, from the event until the former primary is back and the
     *                     checkpoint after the promotion has ended
     * @param twoCopies    from the former primary's last commit until a standby confirms commits again, and stays
     * @param replaced     from the event until another node's first commit; empty if the primary kept its role
     * @param checkpointed from the first commit of the next primary until its checkpoint has ended; empty if that was
     *                     not waited for
     * @param back         from the event until the former primary streams, or is the primary again
     * @param parts        of the pause, by the logs
     */
    public record Result(double pause, double twoCopies, OptionalDouble replaced, OptionalDouble checkpointed,
            double back, boolean rewound, boolean cloned, int lostRows, Map<String, Double> parts) {}

    static final Duration LIMIT = Duration.ofMinutes(10);

    private final Plan plan;
    private final Cluster cluster;
    /** How many pages the clients change. */
    private final int pages;

    /** @param build that of another release; empty for this one */
    public BusySite(Plan plan, Optional<Path> build) {
        this.plan = plan;
        pages = plan.storage().pages(plan.checkpoint());
        // The harness makes both settings smaller than PostgreSQL does. A long checkpoint needs room for its pages.
        var builder = Cluster.of(plan.layout().nodes()).layout(plan.layout()).version(plan.version())
                .syncMode(plan.syncMode()).untraced().namespaces().set("max_wal_size", "1GB")
                .set("shared_buffers", Math.max(128, 48 + pages / 60) + "MB");
        build.ifPresent(builder::build);
        cluster = plan.storage().start(builder);
    }

    public Result measure(Case event) {
        // Updates move rows to adjacent pages, whose writes the kernel merges. Later runs would be easier.
        if (pages > 0) sql(calm(), "drop table if exists big; " + BusyClients.table(pages));
        sql(calm(), "checkpoint");
        cluster.others(calm()).forEach(standby -> sql(standby, "checkpoint"));
        // A shutdown fills what is left of the segment, so that must not depend on the runs before.
        sql(calm(), pages > 0 ? BusyClients.changeAll(pages) : "select pg_switch_wal()");
        if (plan.moreWal() > 0) sql(calm(), BusyClients.rewrite(plan.moreWal()));
        var primary = calm();
        cluster.syncDisks();
        try (var _ = new BusyClients(cluster, plan.storage().isBusy() ? pages : 0);
                var limits = plan.storage().new Limits(cluster)) {
            cluster.voters().forEach(limits::apply);
            try (var change = new ChangeOfPrimary(cluster, plan, primary, limits)) {
                return change.measure(event);
            }
        }
    }

    private Node calm() {
        return LargeSite.calm(cluster);
    }

    private static void sql(Node node, String statement) {
        node.sql("postgres", statement, LIMIT);
    }

    @Override
    public void close() {
        cluster.close();
    }
}
