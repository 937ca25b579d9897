package pgreplica.harness.bench;

import static pgreplica.harness.Await.LIMIT;

import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Node;

/** A cluster of one build, grown to one size, whose calls are measured. */
final class CallSite implements AutoCloseable {
    /** What a site of size 1 has. */
    enum Unit {
        HISTORY(20, 0, 0, 0), CROWD(0, 0, 0, 90), DATA(2, 2, 10, 0), CLIENTS(0, 0, 0, 5), DATABASES(0, 50, 0, 0);

        private final int promotions;
        private final int databases;
        private final int megabytes;
        private final int connections;

        Unit(int promotions, int databases, int megabytes, int connections) {
            this.promotions = promotions;
            this.databases = databases;
            this.megabytes = megabytes;
            this.connections = connections;
        }

        @Override
        public String toString() {
            return "%d promotions, %d databases, a table of %d MB, %d open connections".formatted(promotions, databases,
                    megabytes, connections);
        }
    }

    private static final Duration TURN = Duration.ofMillis(150);

    final Cluster cluster;
    private final Unit unit;
    private final int size;
    private final String version;
    private final Optional<Path> otherBuild;
    private final CallMeter meter;
    private final List<String> pages;

    CallSite(Unit unit, int size, String version, Optional<Path> otherBuild, CallMeter meter) {
        this.unit = unit;
        this.size = size;
        this.version = version;
        this.otherBuild = otherBuild;
        this.meter = meter;
        // Each promotion leaves a copy of a WAL segment on each node, so a long history needs small segments.
        System.setProperty("pgreplica.cheap", String.valueOf(unit == Unit.HISTORY));
        var builder = servers(unit == Unit.DATABASES || unit == Unit.CROWD ? 1 : 3);
        System.clearProperty("pgreplica.cheap");
        // Autovacuum starts a process for each database too.
        cluster = (unit == Unit.DATABASES ? builder.set("autovacuum", "off") : builder).create();
        pages = HealthPorts.give(cluster);
    }

    ClusterBuilder servers(int count) {
        var builder = Cluster.of(count).version(version).untraced();
        otherBuild.ifPresent(builder::build);
        return builder;
    }

    void grow() {
        cluster.startAll();
        var primary = cluster.awaitWhole().awaitPrimary();
        // To sync the files of hundreds of databases would take many minutes.
        if (unit == Unit.DATABASES) alter(primary, "set fsync = off");
        fill(primary);
        if (unit == Unit.DATABASES) alter(primary, "reset fsync");
        for (int i = 0; i < unit.promotions * size; i++) handOver("select pg_replica.failover()");
    }

    static void alter(Node node, String change) {
        node.sql("alter system " + change);
        node.sql("select pg_reload_conf()");
    }

    void fill(Node server) {
        server.sql("create extension if not exists pg_replica");
        server.sql("postgres", "create table bulk as select repeat('x', 1000) from generate_series(1, "
                + 1000 * unit.megabytes * size + ")", LIMIT);
        for (int i = 0; i < databases(); i++) server.sql("create database d" + i + " strategy file_copy");
    }

    int databases() {
        return unit.databases * size;
    }

    int connections() {
        return unit.connections * size;
    }

    boolean isOfOtherBuild() {
        return otherBuild.isPresent();
    }

    Node standby() {
        return cluster.others(cluster.awaitPrimary()).getFirst();
    }

    URI page(Node node) {
        return URI.create(pages.get(node.spec().number() - 1));
    }

    void handOver(String call) {
        var former = cluster.awaitPrimary();
        former.sql("postgres", call, LIMIT);
        cluster.awaitPrimaryOtherThan(former);
        cluster.awaitWhole();
    }

    /** One call, and what all nodes spend until it returns. */
    void time(String what, CallMeter.Call call) {
        time(what, CallMeter.cpuOf(cluster.nodes()), call);
    }

    void time(String what, LongSupplier cpu, CallMeter.Call call) {
        add(what, CallMeter.nanosOf(cpu, Duration.ZERO, call));
    }

    /** The mean of many calls, after one that fills the caches. */
    void repeat(String what, LongSupplier cpu, CallMeter.Call call) {
        CallMeter.make(call);
        add(what, CallMeter.nanosOf(cpu, TURN, call));
    }

    void add(String what, double nanos) {
        meter.add(what, "size " + size + (isOfOtherBuild() ? ", beside" : ""), nanos);
    }

    @Override
    public void close() {
        cluster.close();
    }
}
