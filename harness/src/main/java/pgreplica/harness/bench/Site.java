package pgreplica.harness.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** One cluster of {@link SiteBench}, and the experiments on it. Each returns its figures by their names. */
final class Site {
    private static final Duration LIMIT = Duration.ofMinutes(10);
    private static final Duration CLIENTS_LIMIT = Duration.ofSeconds(15);
    private static final Duration IDLE = Duration.ofMinutes(1);
    private static final Duration OVERLOADED = Duration.ofSeconds(30);
    private static final int LAG_MEGABYTES = 300;
    /** The value of pg_replica.max_replay_lag that the manual recommends. */
    private static final int BOUND_MEGABYTES = 32;
    /** Rows of one integer, which take 64 bytes of WAL each and are as slow to replay as an application's. */
    private static final int ROWS_PER_MEGABYTE = 16_384;
    private static final int FILES = 200_000;

    private final Cluster cluster;
    private final boolean synchronous;
    private final List<Session> reports = new ArrayList<>();
    private long idleSince = System.nanoTime();
    private boolean hasFiles;

    Site(Cluster cluster, boolean synchronous) {
        this.cluster = cluster;
        this.synchronous = synchronous;
    }

    Map<String, Double> switchoverWithLag() {
        double without = switchover(() -> {});
        double with = switchover(() -> lag(cluster.others(cluster.awaitPrimary()), LAG_MEGABYTES));
        return figures("pause without lag", without, "pause with lag on both standbys", with);
    }

    /** Under the limit on replay lag, the worst case is a second report that stays just below it. */
    Map<String, Double> crashWithLag() {
        double without = crash(() -> {});
        boolean bounded = synchronous && limitReplayLag(BOUND_MEGABYTES + "MB");
        double with = crash(() -> {
            var lagging = List.of(cluster.others(cluster.awaitPrimary()).getFirst());
            lag(lagging, LAG_MEGABYTES);
            if (bounded) lag(lagging, BOUND_MEGABYTES - 2);
        });
        if (bounded) limitReplayLag("-1");
        return figures("first write without lag", without, "first write with lag on one standby", with);
    }

    Map<String, Double> idleSummarizer() {
        Await.condition("the cluster has been idle", LIMIT, () -> System.nanoTime() - idleSince > IDLE.toNanos(),
                cluster::describe);
        var primary = cluster.awaitPrimary();
        primary.sql("app", "insert into ledger (connection, id) values (0, " + System.nanoTime() + ")");
        long instant = System.nanoTime();
        primary.sql("postgres", "select pg_replica.failover()", LIMIT);
        var writer = cluster.startWriter();
        // If the promotion takes too long, the former primary takes over again.
        var first = writer.awaitRowAfter(instant, _ -> true, LIMIT);
        writer.stop();
        cluster.awaitWhole();
        idleSince = System.nanoTime();
        return Map.of("first write after failover()", (first.nanos() - instant) / 1e6);
    }

    Map<String, Double> reconnect() {
        var primary = calm();
        List<Double> back;
        try (var clients = new ManualClients(cluster, primary, 400)) {
            clients.forget();
            back = clients.backAfter(primary.kill(), CLIENTS_LIMIT);
        }
        primary.start();
        return figures("first write", back.getFirst(), "all are back (at most 15 s)", back.getLast());
    }

    Map<String, Double> gone() {
        var primary = calm();
        try (var client = new ManualClients(cluster, primary, 1)) {
            // After so many commits the lease is the short one of a primary that has clients.
            String enough = "select count(*) > " + primary.sql("app", "select count(*) + 20 from orders").single()
                    + " from orders";
            Await.condition("the client writes", LIMIT, () -> primary.sql("app", enough).single().equals("t"),
                    cluster::describe);
            client.forget();
            return Map.of("first write", client.backAfter(cluster.isolateCompletely(primary), LIMIT).getFirst());
        } finally {
            cluster.heal();
        }
    }

    /** Leaves a cluster that has lost a node, and remembers the overload. */
    Map<String, Double> overload(FollowingLoad.Limit limit) {
        calm();
        try (var load = new FollowingLoad(cluster, limit)) {
            double failovers = load.failoversWithin(OVERLOADED);
            return figures("failovers in 30 s", failovers, "promotion after a kill", load.killPrimary());
        }
    }

    /** Two nodes have the files, and take turns as the primary. */
    Map<String, Double> manyFiles() {
        var pair = cluster.nodes().subList(0, 2);
        if (!hasFiles) addFiles(pair);
        var former = calm();
        var next = pair.getFirst().equals(former) ? pair.getLast() : pair.getFirst();
        long instant = System.nanoTime();
        former.sql("postgres", "select pg_replica.switchover('" + next + "')", LIMIT);
        next.awaitRole(NodeStatus.Role.PRIMARY, LIMIT);
        former.awaitStreaming(LIMIT);
        double handedOver = (System.nanoTime() - instant) / 1e6;

        calm().freezeTitled("walsender");
        // WAL behind a checkpoint that no standby has cannot be truncated.
        next.sql("postgres", "checkpoint", LIMIT);
        next.kill();
        cluster.awaitPrimaryOtherThan(next);
        long mark = next.logMark();
        instant = System.nanoTime();
        next.start().awaitStreaming(LIMIT);
        if (!next.logSince(mark).contains("rewinding to")) throw new HarnessException("no rewind: " + next.describe());
        return figures("streams after a switchover", handedOver, "streams after a rewind",
                (System.nanoTime() - instant) / 1e6);
    }

    /** Recovery and checkpoints that an experiment has left running would slow down the next cluster's turn. */
    void settle() {
        calm().sql("postgres", "checkpoint", LIMIT);
        cluster.others(calm()).forEach(standby -> standby.sql("postgres", "checkpoint", LIMIT));
    }

    /** Empty files stand in for tables. */
    private void addFiles(List<Node> nodes) {
        var third = cluster.nodes().getLast();
        third.sql("alter system set pg_replica.priority = 0");
        third.sql("select pg_reload_conf()");
        nodes.parallelStream().forEach(node -> {
            var script = "cd '" + node.files().data() + "/base/5' && seq 1000001 " + (1_000_000 + FILES)
                    + " | (umask 077 && xargs touch) && sync -f .";
            var made = Exec.attempt(Account.forServers().command(List.of("sh", "-c", script)), Map.of(), "", LIMIT);
            if (!made.ok()) throw new HarnessException("cannot make the files: " + made.output());
        });
        hasFiles = true;
    }

    private double switchover(Runnable before) {
        var primary = calm();
        before.run();
        var writer = cluster.startWriter().awaitRows(100);
        long instant = System.nanoTime();
        primary.sql("postgres", "select pg_replica.switchover('" + cluster.others(primary).getFirst() + "')", LIMIT);
        writer.awaitRowAfter(instant, node -> !node.equals(primary.name()), LIMIT);
        return writer.stop().outageAfter(instant).orElseThrow().silenceMillis();
    }

    private double crash(Runnable before) {
        var primary = calm();
        before.run();
        var writer = cluster.startWriter();
        writer.awaitRowAfter(System.nanoTime() + Duration.ofSeconds(1).toNanos(), _ -> true, LIMIT);
        long instant = primary.kill();
        writer.awaitRowAfter(instant, node -> !node.equals(primary.name()), LIMIT);
        primary.start();
        return writer.stop().outageAfter(instant).orElseThrow().millis();
    }

    /** Reports hold replay up on these standbys, while the primary writes so much WAL. */
    private void lag(List<Node> standbys, int megabytes) {
        var primary = calm();
        primary.sql("app", "create table if not exists bulk (i int) with (autovacuum_enabled = off)");
        calm();
        for (var standby : standbys) {
            try {
                reports.add(Session.open(standby.superuser("app"), LIMIT));
                reports.getLast().query("begin; select i from bulk limit 1", LIMIT);
            } catch (IOException | SqlFailure failure) {
                throw new HarnessException("no report on " + standby + ": " + failure.getMessage(), failure);
            }
        }
        primary.sql("app", "truncate bulk", LIMIT);
        primary.sql("app", "insert into bulk select generate_series(1, " + megabytes * ROWS_PER_MEGABYTE + ")", LIMIT);
        awaitStandbys(primary, "flush_lsn");
    }

    /** Waits until all nodes have replayed everything; returns the primary. */
    private Node calm() {
        reports.forEach(Session::abandon);
        reports.clear();
        var primary = cluster.awaitWhole().awaitPrimary();
        awaitStandbys(primary, "replay_lsn");
        Await.condition("a standby can take over", LIMIT, () -> primary.sql("select count(*) from pg_replica.members()"
                + " where can_take_over or priority = 0").single().equals("2"), cluster::describe);
        return primary;
    }

    private void awaitStandbys(Node primary, String position) {
        String end = primary.sql("select pg_current_wal_flush_lsn()").single();
        Await.condition("both standbys have " + position + " " + end, LIMIT, () -> primary
                .sql("select count(*) from pg_stat_replication where " + position + " >= '" + end + "'").single()
                .equals("2"), cluster::describe);
    }

    /** False: this release has no such setting. */
    private boolean limitReplayLag(String value) {
        var primary = calm();
        if (primary.sql("select name from pg_settings where name = 'pg_replica.max_replay_lag'").values().isEmpty()) {
            return false;
        }
        for (var node : cluster.nodes()) {
            node.sql("alter system set pg_replica.max_replay_lag = '" + value + "'");
            node.sql("select pg_reload_conf()");
        }
        return true;
    }

    private static Map<String, Double> figures(String first, double one, String second, double other) {
        var figures = new LinkedHashMap<String, Double>();
        figures.put(first, one);
        figures.put(second, other);
        return figures;
    }
}
