package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/** A node runs for years, so neither its memory nor its work may grow with what has happened. */
@Tag("cluster")
class GrowthTest {
    private static final List<String> WORKERS = List.of("pg_replica node", "pg_replica assistant",
            "pg_replica urgent assistant", "pg_replica watchdog", "pg_replica http");

    /** The node with priority 0 is never the primary, so it keeps its processes. */
    @Test
    @Guards(P10)
    @Tag("turn")
    void noProcessGrowsWithReloadsCallsOrFailovers() throws Exception {
        try (var cluster = Cluster.of(3).layout(Layout.PRIORITY_0).untraced().create()) {
            var page = URI.create(HealthPorts.give(cluster).getLast());
            cluster.startAll();
            cluster.awaitWhole().awaitPrimary().sql("create extension if not exists pg_replica");
            var node = cluster.voters().getLast();
            failOver(cluster, 2);
            try (var session = Session.open(node.superuser("postgres"), LIMIT)) {
                use(node, session, page, 150);
                var before = sizes(node, session);
                use(node, session, page, 300);
                failOver(cluster, 4);
                use(node, session, page, 1);
                assertNoGrowth(before, sizes(node, session));
            }
        }
    }

    @Test
    @Guards(P10)
    @Tag("turn")
    void noProcessOfThePrimaryGrowsWithCalls() throws Exception {
        try (var cluster = Cluster.of(3).untraced().create()) {
            HealthPorts.give(cluster);
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create extension if not exists pg_replica");
            try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
                command(session, 100);
                var before = sizes(primary, session);
                command(session, 300);
                assertNoGrowth(before, sizes(primary, session));
            }
        }
    }

    /** An open snapshot would keep VACUUM from removing rows for as long as the lock is held. */
    @Test
    @Guards(P10)
    @Tag("turn")
    void theCheckDoesNotWaitForALockedDatabase() throws Exception {
        try (var cluster = Cluster.of(1).create()) {
            var overview = URI.create(HealthPorts.give(cluster).getFirst()).resolve("/overview");
            cluster.startAll();
            var node = cluster.awaitPrimary();
            try (var holder = Session.open(node.superuser("postgres"), LIMIT)) {
                holder.query("begin; alter database app rename to shop", LIMIT);
                node.sql("select pg_reload_conf()");
                awaitThoroughCheck(overview);
            }
        }
    }

    @Test
    @Guards(P10)
    @Tag("long")
    @Timeout(600)
    void aDatabaseCostsAProcessOnlyWhenExtensionsHaveChanged() throws Exception {
        try (var cluster = Cluster.of(1).set("autovacuum", "off").set("pg_replica.replication_user", "postgres")
                .create()) {
            var overview = URI.create(HealthPorts.give(cluster).getFirst()).resolve("/overview");
            cluster.startAll();
            var node = cluster.awaitPrimary();
            node.sql("create database quiet");
            // A look before the commit sees the page as it stays, and must not be the last one.
            try (var migration = Session.open(node.superuser("quiet"), LIMIT)) {
                migration.query("begin; create extension tcn", LIMIT);
                node.sql("select pg_reload_conf()");
                awaitThoroughCheck(overview);
                migration.query("commit", LIMIT);
            }
            Await.condition("the new extension is seen", LIMIT.multipliedBy(2),
                    () -> node.sql("show pg_replica.facts").single().contains("extension tcn"), node::describe);
            var visits = "select xact_commit from pg_stat_database where datname = 'quiet'";
            var before = node.sql(visits).single();
            awaitThoroughCheck(overview);
            assertThat(node.sql(visits).single()).isEqualTo(before);
        }
    }

    private static void awaitThoroughCheck(URI overview) {
        long began = System.nanoTime();
        Await.condition("check() has run in full", LIMIT.multipliedBy(2), () -> {
            long age = Long.parseLong(get(overview).replaceAll("(?s).*\"others_age_ms\": (-?\\d+).*", "$1"));
            return age >= 0 && age < (System.nanoTime() - began) / 1_000_000;
        }, () -> get(overview));
    }

    private static void failOver(Cluster cluster, int times) {
        for (int i = 0; i < times; i++) {
            var former = cluster.awaitPrimary();
            former.sql("postgres", "select pg_replica.failover()", LIMIT);
            cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
        }
    }

    private static void use(Node node, Session session, URI page, int times) throws Exception {
        long assistant = node.processesTitled("pg_replica assistant").getFirst();
        for (int i = 0; i < times; i++) {
            long wakes = ProcessTable.usage(assistant).orElseThrow().wakes();
            session.query("select pg_reload_conf()", LIMIT);
            for (var call : List.of("status()", "members()", "history()", "rules()", "url()", "last_commit()"))
                session.query("select pg_replica." + call, LIMIT);
            for (var path : List.of("/overview", "/metrics", "/history", "/liveness")) get(page.resolve(path));
            // Signals that wait would count as one.
            Await.condition("the assistant has woken", LIMIT,
                    () -> ProcessTable.usage(assistant).orElseThrow().wakes() > wakes, node::describe);
        }
    }

    private static void command(Session session, int times) throws Exception {
        for (int i = 0; i < times; i++) {
            session.query("begin", LIMIT);
            var token = session.query("select pg_replica.commit_token()", LIMIT).single();
            session.query("commit", LIMIT);
            var position = session.query("select pg_replica.last_commit()", LIMIT).single();
            session.query("call pg_replica.wait_for('" + position + "')", LIMIT);
            for (var call : List.of("was_committed('" + token + "')", "pause()", "resume()", "connection_string()"))
                session.query("select pg_replica." + call, LIMIT);
            session.query("table pg_replica.overview", LIMIT);
            // These log in to the other nodes.
            if (i % 10 != 0) continue;
            session.query("select pg_replica.check()", LIMIT);
            session.query("call pg_replica.set('work_mem', '" + (4096 + i) + "kB')", LIMIT);
        }
    }

    private static void assertNoGrowth(Map<String, Size> before, Map<String, Size> after) {
        before.forEach((process, size) -> {
            assertThat(after.get(process).kib() - size.kib()).as("kB more in " + process).isLessThan(300);
            assertThat(after.get(process).files() - size.files()).as("files of " + process).isLessThan(4);
        });
    }

    private static String get(URI address) {
        try (var body = address.toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    private record Size(long kib, long files) {}

    private static Map<String, Size> sizes(Node node, Session session) throws IOException {
        var sizes = new HashMap<>(Map.of("the session", size(session.backendPid()), "the postmaster",
                size(node.postmaster().orElseThrow())));
        for (var title : WORKERS) {
            long worker = node.processesTitled(title).stream().filter(
                    pid -> ProcessTable.find(pid).filter(it -> it.parent() == node.postmaster().get()).isPresent())
                    .findFirst().orElseThrow();
            sizes.put(title + " " + worker, size(worker));
        }
        return sizes;
    }

    /** VmData counts what is allocated, so Java's heap of a fixed size does not grow by being touched. */
    private static Size size(long pid) throws IOException {
        var status = Files.readString(Path.of("/proc/" + pid + "/status"));
        return new Size(Long.parseLong(status.replaceAll("(?s).*VmData:\\s*(\\d+).*", "$1")),
                ProcessTable.usage(pid).orElseThrow().descriptors());
    }
}
