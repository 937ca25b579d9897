package pgreplica.harness.bench;

import static pgreplica.harness.bench.BusySite.LIMIT;

import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import pgreplica.harness.Acknowledgement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Writer;
import pgreplica.harness.bench.BusySite.Case;

/** One event on a {@link BusySite}, as a client sees it that commits every 20 ms. Instants are System.nanoTime. */
final class ChangeOfPrimary implements AutoCloseable {
    /** Whether a standby confirms commits, and whether pg_control has the present timeline. */
    private static final String PRIMARY_STATE = """
            select exists (select from pg_stat_replication where state = 'streaming'
                           and (sync_state <> 'async' or current_setting('pg_replica.sync_mode') = 'off')),
                   timeline_id = ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int
            from pg_control_checkpoint() where not pg_is_in_recovery()""";

    /** A node that is down is started again after this time even if nobody commits without it. */
    private static final Duration LONGEST_DOWN = Duration.ofSeconds(40);

    private final Cluster cluster;
    private final BusySite.Plan plan;
    private final Node former;
    private final Storage.Limits limits;
    private final List<Writer> writers = new CopyOnWriteArrayList<>();
    private final ExecutorService operator = Executors.newSingleThreadExecutor();
    private long oneCopyUntil;
    private long checkpointedAt;
    private long backAt;

    ChangeOfPrimary(Cluster cluster, BusySite.Plan plan, Node former, Storage.Limits limits) {
        this.cluster = cluster;
        this.plan = plan;
        this.former = former;
        this.limits = limits;
    }

    BusySite.Result measure(Case event) {
        long mark = former.logMark();
        startWriter(cluster.nodes()).awaitRows(50);
        long began = System.nanoTime();
        var acts = CompletableFuture.runAsync(() -> act(event), operator);
        Await.condition("the former primary is back, and the checkpoint has ended", LIMIT,
                () -> hasSettled(acts), cluster::describe);
        awaitRowAfter(System.nanoTime());
        writers.forEach(Writer::stop);

        var rows = rows();
        var first = firstOfSuccessor();
        long last = rows.stream().filter(row -> row.nanos() <= first.map(Acknowledgement::nanos).orElse(began))
                .filter(row -> row.node().equals(former.name())).toList().getLast().nanos();
        long resumed = first.map(Acknowledgement::nanos).orElse(backAt);
        var primary = cluster.awaitPrimary();
        String log = former.logSince(mark);
        var parts = new LinkedHashMap<String, Double>();
        HandoverBench.profile(log, primary.log(), parts::put);
        return new BusySite.Result(LargeSite.longestPause(rows, began), (Math.max(oneCopyUntil, resumed) - last) / 1e6,
                first.stream().mapToDouble(row -> (row.nanos() - began) / 1e6).findAny(),
                checkpointedAt == 0 ? OptionalDouble.empty()
                        : OptionalDouble.of(Math.max(0, checkpointedAt - resumed) / 1e6),
                (backAt - began) / 1e6, log.contains("rewinding to"), log.contains("clones "),
                writers.stream().mapToInt(writer -> writer.acknowledgedButMissingFrom(primary).size()).sum(), parts);
    }

    /** Returns when the former primary runs again, and some node has committed since the event. */
    private void act(Case event) {
        switch (event) {
            case crash -> former.kill();
            case lost -> {
                cluster.isolateCompletely(former);
                // How soon a client gives up a silent host is the subject of ./dev clients. This one does at once.
                startWriter(cluster.others(former));
                former.kill();
            }
            case switchover, reboot -> handOver("switchover('" + cluster.others(former).getFirst() + "')");
            case failover -> handOver("failover()");
            case stop -> {}
        }
        if (event == Case.switchover || event == Case.failover) return;
        if (event == Case.stop || event == Case.reboot) former.signalPostmaster("INT");
        Await.condition(former + " has ended", LIMIT, () -> former.life() == NodeStatus.Life.DOWN, former::describe);
        long ended = System.nanoTime();
        if (!plan.needsBothNodes()) Await.comesTrue(LONGEST_DOWN, () -> rows().getLast().sentNanos() > ended);
        if (event == Case.lost) cluster.heal();
        limits.apply(former.start());
        awaitRowAfter(ended);
    }

    private void handOver(String call) {
        var next = cluster.others(former).getFirst();
        try {
            next.sql("postgres", "select pg_replica." + call, LIMIT);
        } catch (HarnessException failure) {
            // The result tells whether the switchover went on all the same.
            System.out.println(failure.getMessage());
        }
        awaitRowAfter(System.nanoTime());
    }

    /** Looks at the node that has committed last, and notes what has come true. */
    private boolean hasSettled(CompletableFuture<Void> acts) {
        boolean acted = acts.isDone();
        if (acted) acts.join();
        if (!acted && firstOfSuccessor().isEmpty()) return false;
        var state = cluster.node(rows().getLast().node()).sql(PRIMARY_STATE).values();
        if (state.isEmpty()) return false;
        long now = System.nanoTime();
        boolean twoCopies = state.getFirst().getFirst().equals("t");
        if (!twoCopies) oneCopyUntil = now;
        if (state.getFirst().getLast().equals("f")) checkpointedAt = 0;
        else if (checkpointedAt == 0) checkpointedAt = now;
        if (backAt == 0 && acted && cluster.isWhole()) backAt = System.nanoTime();
        long watched = now - firstOfSuccessor().map(Acknowledgement::nanos).orElse(backAt);
        return backAt != 0 && twoCopies && (checkpointedAt != 0 || watched > plan.watch().toNanos());
    }

    private Writer startWriter(List<Node> nodes) {
        var options = Writer.Options.following(nodes).connections(1).pace(Duration.ofMillis(20));
        writers.add(cluster.startWriter(options.statementLimit(LIMIT)));
        return writers.getLast();
    }

    private void awaitRowAfter(long instant) {
        writers.getLast().awaitRowAfter(instant, _ -> true, LIMIT);
    }

    private Optional<Acknowledgement> firstOfSuccessor() {
        return rows().stream().filter(row -> !row.node().equals(former.name())).findFirst();
    }

    /** In the order in which they were acknowledged. */
    private List<Acknowledgement> rows() {
        return writers.stream().flatMap(writer -> writer.acknowledged().stream())
                .sorted(Comparator.comparingLong(Acknowledgement::nanos)).toList();
    }

    @Override
    public void close() {
        operator.shutdownNow();
        writers.forEach(Writer::stop);
    }
}
