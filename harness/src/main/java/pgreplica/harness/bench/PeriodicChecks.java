package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** The check() that a node runs by itself, which needs the extensions of all databases. */
final class PeriodicChecks {
    /** A node looks into its databases no more often than this (check/server_files.c). */
    private static final Duration PAUSE_PER_DATABASE = Duration.ofMillis(500);
    /** The age of the last full check. Before 2.0.0, /overview has only that of the last check of any kind. */
    private static final String FULL_AGE = "others_age_ms";

    private PeriodicChecks() {}

    static void await(CallSite site) {
        var node = site.cluster.nodes().getFirst();
        node.restart();
        long started = System.nanoTime();
        site.cluster.awaitPrimary();
        // The workers of a check have ended by then, so their time is the postmaster's.
        var cpu = CallMeter.cpuOf(node.postmaster().orElseThrow());
        awaitCheck(site, node, started);
        site.add("a start and its check", (double) cpu.getAsLong());
        Await.staysTrue("time passes", PAUSE_PER_DATABASE.multipliedBy(site.databases() + 5L), () -> true, () -> "");
        // A change of the cluster can bring a full check forward. Before 2.0.0 only a reload can, at no extra cost.
        boolean needsReload = !HttpCalls.ask(site.page(node), "/overview").contains(FULL_AGE);
        node.sql(needsReload ? "select pg_reload_conf()" : "select pg_replica.pause()");
        site.time("a later check", cpu, () -> awaitCheck(site, node, System.nanoTime()));
        node.sql("select pg_replica.resume()");
    }

    private static void awaitCheck(CallSite site, Node node, long since) {
        Await.condition("check() has run in full", LIMIT.multipliedBy(3), () -> {
            var overview = HttpCalls.ask(site.page(node), "/overview");
            var field = overview.contains(FULL_AGE) ? FULL_AGE : "check_age_ms";
            long age = Long.parseLong(overview.replaceAll("(?s).*\"" + field + "\": (-?\\d+).*", "$1"));
            return age >= 0 && age < (System.nanoTime() - since) / 1_000_000
                    && node.processesTitled("pg_replica check").isEmpty();
        }, node::describe);
    }
}
