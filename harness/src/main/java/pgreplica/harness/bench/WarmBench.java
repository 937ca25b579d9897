package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.PageCache;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * What it gives an application that standbys are kept warm, and what that costs. Another build runs at the same time.
 */
public final class WarmBench {
    public enum Case {
        crash, switchover,
        /** Only what commits cost while the standbys load. The two cases above measure that, too. */
        load,
        /** A standby's own readers, in a cgroup that has room for their pages, but not also for the primary's. */
        readers,
        /** The CPU time of the lists, on a primary whose shared buffers are full. */
        lists,
        /** CPU time and memory of all workers with their children, when no client has come for five minutes. */
        idle
    }

    private static final long SECOND = 1_000_000_000;
    /** A sixth of a usual cloud volume. The application reads four times as many pages in a second. */
    private static final int IOPS = 500;
    private static final int CALM_SECONDS = 8;
    private static final int BUFFERS_MEGABYTES = 64;
    private static final Duration LIMIT = Duration.ofMinutes(30);

    private record Site(String name, Cluster cluster, Shop shop) {}

    private final String version;
    private final Optional<Path> beside;
    private final int seconds;
    private final Map<List<String>, List<Double>> values = new LinkedHashMap<>();

    /** @param seconds how long each case is watched */
    public WarmBench(String version, Optional<Path> beside, int seconds) {
        this.version = version;
        this.beside = beside;
        this.seconds = seconds;
    }

    public Report run(List<Case> cases, List<Long> megabytes, int runs) {
        var changes = cases.stream().filter(it -> it != Case.lists && it != Case.idle).toList();
        for (long size : megabytes) {
            if (!changes.isEmpty()) changes(changes, size, runs);
            if (cases.contains(Case.lists)) lists(size, runs);
        }
        if (cases.contains(Case.idle)) idle();
        var report = new Report("warm", version);
        values.forEach((what, all) -> report.add(new Statistics(what.getFirst(), what.getLast(), all)));
        return report;
    }

    private synchronized void note(String what, String unit, double value) {
        values.computeIfAbsent(List.of(what, unit), _ -> new ArrayList<>()).add(value);
    }

    private ClusterBuilder nodes(int count, Optional<Path> build) {
        var builder = Cluster.of(count).version(version).untraced();
        return build.map(builder::build).orElse(builder);
    }

    private Cluster shopNodes(Optional<Path> build) {
        return nodes(3, build).ownVolumes().set("shared_buffers", BUFFERS_MEGABYTES + "MB")
                .set("allow_in_place_tablespaces", "on")
                .start();
    }

    private void changes(List<Case> cases, long size, int runs) {
        try (var ours = shopNodes(Optional.empty());
                var theirs = beside.isEmpty() ? null : shopNodes(beside);
                var ourShop = new Shop(ours, size);
                var theirShop = theirs == null ? null : new Shop(theirs, size)) {
            var sites = new ArrayList<>(List.of(new Site(size + " MB, this build", ours, ourShop)));
            if (theirs != null) sites.add(new Site(size + " MB, the other", theirs, theirShop));
            sites.forEach(site -> site.shop().open());
            for (int run = 0; run < runs; run++) {
                for (var how : cases) {
                    if (how == Case.readers) onAll(sites, site -> readers(site, size));
                    else change(sites, how);
                }
            }
        }
    }

    private static void onAll(List<Site> sites, Consumer<Site> work) {
        sites.stream().map(site -> CompletableFuture.runAsync(() -> work.accept(site), Thread::startVirtualThread))
                .toList().forEach(CompletableFuture::join);
    }

    private void change(List<Site> sites, Case how) {
        onAll(sites, WarmBench::rebootStandbys);
        var ours = sites.getFirst().cluster();
        var primary = ours.awaitPrimary();
        long rebooted = System.nanoTime();
        awaitWarm(primary, "count(warm_percent) > 0");
        long loads = System.nanoTime();
        awaitWarm(primary, "count(*) filter (where warm_percent >= 97) = 2");
        long warm = System.nanoTime();
        pass(CALM_SECONDS);
        long calm = System.nanoTime();
        note(sites.getFirst().name() + ": from the reboot until warm", "s", (double) (warm - rebooted) / SECOND);
        var ratios = new ArrayList<Double>();
        for (var site : sites) {
            double during = noteCommits(site, "while ours load", loads, warm);
            double after = noteCommits(site, "afterwards", warm, calm);
            note(site.name() + ": median commit longer while ours load by", "%", 100 * (during / after - 1));
            ratios.add(during / after);
        }
        // The other cluster has had the same reboot, and the same noise of the machine.
        if (ratios.size() > 1) {
            note(sites.getFirst().name() + ": of that, more than the other", "%",
                    100 * (ratios.getFirst() / ratios.getLast() - 1));
        }
        if (how == Case.load) return;
        onAll(sites, site -> watch(site, how, site.shop().between(warm, calm).size() / (double) CALM_SECONDS));
    }

    /** As "Reboot the hosts" has it. The primary has the hot pages in memory, and few others. */
    private static void rebootStandbys(Site site) {
        var cluster = site.cluster();
        cluster.voters().forEach(node -> cluster.diskOf(node).orElseThrow().volume().liftLimit());
        cluster.voters().stream().filter(node -> node.postmaster().isEmpty()).forEach(Node::start);
        var primary = cluster.awaitWhole().awaitPrimary();
        primary.sql("checkpoint");
        PageCache.forget(primary.files().data().resolve("pg_tblspc"));
        Shop.readAll(primary, site.shop().hot);
        for (var standby : cluster.others(primary)) {
            standby.sql("checkpoint");
            standby.stop();
            PageCache.forget(standby.files().data().resolve("pg_tblspc"));
            standby.start().awaitStreaming(Await.LIMIT);
        }
        cluster.voters().forEach(node -> cluster.diskOf(node).orElseThrow().volume().limit(125 << 20, IOPS));
    }

    private static void awaitWarm(Node primary, String condition) {
        Await.condition(condition, LIMIT,
                () -> primary.sql("select " + condition + " from pg_replica.members()").single().equals("t"),
                primary::describe);
    }

    /** Returns the median. */
    private double noteCommits(Site site, String when, long from, long to) {
        var commits = new Statistics("", "", site.shop().between(from, to).stream().filter(Shop.Done::wrote)
                .map(Shop.Done::millis).toList());
        if (commits.values().isEmpty()) throw new HarnessException(site.name() + " had no commit " + when);
        note(site.name() + ": median commit " + when, "ms", commits.median());
        note(site.name() + ": p95 of commits " + when, "ms", commits.quantile(0.95));
        return commits.median();
    }

    /** The seconds count from the former primary's last answer. */
    private void watch(Site site, Case how, double formerRate) {
        var former = site.cluster().awaitPrimary();
        long began = System.nanoTime();
        if (how == Case.crash) former.kill();
        else former.sql("select pg_replica.switchover('" + site.cluster().others(former).getFirst() + "')");
        pass(seconds);
        long last = site.shop().between(began - SECOND, System.nanoTime()).stream().filter(it -> it.node() == former)
                .mapToLong(Shop.Done::atNanos).max().orElse(began);
        var rates = IntStream.range(0, seconds)
                .mapToObj(i -> site.shop().between(last + i * SECOND, last + (i + 1) * SECOND).size()).toList();
        var name = site.name() + ", " + how;
        note(site.name() + ": before", "tps", formerRate);
        System.out.println(name + ": transactions in each second: " + rates);
        int slow = seconds;
        while (slow > 0 && rates.get(slow - 1) >= 0.9 * formerRate) slow--;
        note(name + ": 90 % after (at most " + seconds + ")", "s", slow);
        for (int second : List.of(1, 2, 5, 10, 20)) {
            if (second <= seconds) note(name + ": in second " + second, "tps", rates.get(second - 1));
        }
    }

    private void readers(Site site, long megabytes) {
        rebootStandbys(site);
        var standby = site.cluster().others(site.cluster().awaitPrimary()).getLast();
        var volume = site.cluster().diskOf(standby).orElseThrow().volume();
        try (var cgroups = new Cgroups()) {
            cgroups.limitMemory(standby.processes().stream().map(ProcessTable.Entry::pid).toList(),
                    (BUFFERS_MEGABYTES + 16 + megabytes * 3 / 2) << 20);
            volume.liftLimit();
            Shop.readAll(standby, site.shop().cold);
            volume.limit(125 << 20, IOPS);
            var random = new Random(1);
            var millis = new Statistics("", "", new ArrayList<>());
            try (var session = Session.open(standby.application(), LIMIT)) {
                for (long end = System.nanoTime() + seconds * SECOND; System.nanoTime() < end;) {
                    long began = System.nanoTime();
                    session.query(Shop.read(random, site.shop().cold), LIMIT);
                    millis.values().add((System.nanoTime() - began) / 1e6);
                    LockSupport.parkNanos(SECOND / 100);
                }
            }
            note(site.name() + ": a standby's reader", "queries a second", (double) millis.values().size() / seconds);
            note(site.name() + ": a standby's reader, median", "ms", millis.median());
            note(site.name() + ": a standby's reader, p99", "ms", millis.quantile(0.99));
        } catch (IOException | SqlFailure failure) {
            throw new HarnessException("cannot read on " + standby + ": " + failure, failure);
        }
    }

    /** The table is a file of holes, which PostgreSQL reads as new pages. */
    private void lists(long megabytes, int runs) {
        try (var cluster = nodes(1, Optional.empty()).set("shared_buffers", megabytes + "MB").set("autovacuum", "off")
                .start()) {
            var node = cluster.awaitPrimary();
            node.sql("create extension pg_prewarm; create table holes (n int); create table orders (n int)");
            var file = node.files().data().resolve(node.sql("select pg_relation_filepath('holes')").single());
            for (long at = 0; at < megabytes; at += 1024) {
                var segment = file + (at == 0 ? "" : "." + at / 1024);
                Exec.run(List.of("truncate", "-s", Math.min(1024, megabytes - at) + "M", segment));
                Exec.run(List.of("chown", "--reference=" + file, segment));
            }
            node.sql("postgres", "select pg_prewarm('holes')", LIMIT);
            long worker = worker(node, "pg_replica warm").getFirst();
            for (int run = 0; run < runs; run++) {
                long before = ProcessTable.cpuNanosWithChildren(worker);
                for (int i = 0; i < seconds; i++) {
                    node.sql("insert into orders values (1)");
                    pass(1);
                }
                note(megabytes + " MB of shared buffers: the lists", "% of a core",
                        (ProcessTable.cpuNanosWithChildren(worker) - before) / 1e7 / seconds);
            }
        }
    }

    /** Without their children. */
    private static List<Long> worker(Node node, String title) {
        return node.processes().stream().filter(it -> it.commandLine().contains(title)
                && it.parent() == node.postmaster().orElseThrow()).map(ProcessTable.Entry::pid).toList();
    }

    private void idle() {
        try (var ours = nodes(3, Optional.empty()).layout(Layout.named("witness")).start();
                var theirs = nodes(3, beside).layout(Layout.named("witness")).start()) {
            // Autovacuum analyzes the new cluster in its first minutes, and that counts as a client's work.
            pass(300);
            onAll(List.of(new Site("this build", ours, null), new Site("the other", theirs, null)), site -> {
                var nodes = site.cluster().voters();
                var before = nodes.stream().map(WarmBench::cpuNanos).toList();
                pass(seconds);
                for (int i = 0; i < nodes.size(); i++) {
                    var name = "idle " + nodes.get(i) + ", " + site.name();
                    note(name + ": CPU", "% of a core", (cpuNanos(nodes.get(i)) - before.get(i)) / 1e7 / seconds);
                    note(name + ": private memory", "MiB", nodes.get(i).processesTitled("pg_replica ").stream()
                            .flatMap(pid -> ProcessTable.usage(pid).stream())
                            .mapToLong(ProcessTable.Usage::privateKib).sum() / 1024.0);
                }
            });
        }
    }

    private static long cpuNanos(Node node) {
        return node.processesTitled("pg_replica ").stream().mapToLong(ProcessTable::cpuNanosWithChildren).sum();
    }

    private static void pass(int seconds) {
        long end = System.nanoTime() + seconds * SECOND;
        while (System.nanoTime() < end) LockSupport.parkNanos(end - System.nanoTime());
    }
}
