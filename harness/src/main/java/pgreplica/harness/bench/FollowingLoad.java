package pgreplica.harness.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A limit on every server, and 60 clients that follow the primary and want much more than it allows. */
public final class FollowingLoad implements AutoCloseable {
    private static final int CLIENTS = 60;
    private static final int CPU_PERCENT = 20;
    private static final int SPARE_PROCESSES = 20;
    private static final Duration PATIENCE = Duration.ofSeconds(20);
    private static final Duration RETRY = Duration.ofMillis(500);
    private static final Pattern PROMOTION = Pattern.compile("selected new timeline ID: (\\d+)");

    /** What the servers have too little of. */
    public enum Limit { CPU, PROCESSES }

    private final Cluster cluster;
    private final Cgroups cgroups = new Cgroups();
    private final List<Thread> clients = new ArrayList<>();
    private final AtomicInteger commits = new AtomicInteger();
    private final long promotionsBefore;
    private volatile boolean stopping;

    public FollowingLoad(Cluster cluster, Limit limit) {
        this.cluster = cluster;
        cluster.awaitPrimary().sql("app", "create table if not exists loaded (); alter table loaded owner to app");
        promotionsBefore = promotions();
        for (var node : cluster.nodes()) {
            var pids = node.processes().stream().map(ProcessTable.Entry::pid).sorted().toList();
            if (limit == Limit.CPU) cgroups.limitCpu(pids, CPU_PERCENT);
            else cgroups.limitProcesses(pids, pids.size() + SPARE_PROCESSES);
        }
        String work = limit == Limit.CPU ? "select count(*) from generate_series(1, 100000)" : "select pg_sleep(0.2)";
        for (int i = 0; i < CLIENTS; i++) {
            clients.add(Thread.ofPlatform().daemon().start(() -> follow(work + "; insert into loaded default values")));
        }
    }

    private void follow(String statement) {
        while (!stopping) {
            for (var node : cluster.nodes()) work(node, statement);
            LockSupport.parkNanos(RETRY.toNanos());
        }
    }

    private void work(Node node, String statement) {
        try {
            var session = Session.open(node.application(), PATIENCE);
            try {
                while (!stopping && session.acceptsWrites()) {
                    session.query(statement, PATIENCE);
                    commits.incrementAndGet();
                }
            } finally {
                session.abandon();
            }
        } catch (IOException | SqlFailure _) {
            // The client tries the next node.
        }
    }

    /** From the logs, because no session may get in. */
    private long promotions() {
        return cluster.nodes().stream().flatMap(node -> PROMOTION.matcher(node.log()).results()).count();
    }

    /** Lets the load go on for so long; returns the failovers since it began. */
    public long failoversWithin(Duration span) {
        Await.comesTrue(span, () -> false);
        return promotions() - promotionsBefore;
    }

    public int commits() {
        return commits.get();
    }

    /** Kills the primary under the load; returns the milliseconds until the next promotion. */
    public double killPrimary() {
        var primary = lastPromoted();
        long before = promotions();
        long instant = primary.kill();
        Await.condition("another node is promoted", Cluster.WHOLE_LIMIT, () -> promotions() > before,
                cluster::describe);
        return (System.nanoTime() - instant) / 1e6;
    }

    /** The primary, found without a session. */
    public Node lastPromoted() {
        return Collections.max(cluster.nodes(), Comparator.comparingInt(node -> PROMOTION.matcher(node.log()).results()
                .mapToInt(found -> Integer.parseInt(found.group(1))).max().orElse(0)));
    }

    @Override
    public void close() {
        stopping = true;
        clients.forEach(Thread::interrupt);
        cgroups.close();
    }
}
