package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.FaultyDisk;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/** Faults in which waiting, or a failover, would save nothing. */
@Tag("cluster")
class NeedlessWaitTest {
    @Test
    @Tag("turn")
    @Guards(P11)
    void standbysThatCrashAsThePrimaryIsLostDoNotWaitForIt() {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var victims = cluster.others(primary).stream()
                    .flatMap(standby -> standby.processesTitled("checkpointer").stream()).toList();
            primary.freeze();
            ProcessTable.signal("KILL", victims);
            primary.kill();

            assertThat(cluster.awaitPrimaryOtherThan(primary).log()).contains("terminated by signal 9");
        }
    }

    @Test
    @Tag("turn")
    @Guards(P11)
    void aStandbyThatHasMissedOnlyACheckpointTakesOver() {
        missACheckpointAndTakeOver(Node::kill);
    }

    @Test
    @Tag("turn")
    @Guards(P11)
    void aCrashOfThePrimaryDoesNotOutdateAStandbyThatHasAllCommits() {
        missACheckpointAndTakeOver(primary -> {
            long mark = primary.logMark();
            // The postmaster restarts the server only when all its children have ended.
            primary.freezeTitled("background writer");
            ProcessTable.signal("KILL", primary.processesTitled("checkpointer"));
            primary.awaitLog("rule 80", mark, LIMIT).kill();
        });
    }

    @Test
    @Tag("turn")
    @Guards(P11)
    void anImmediateStopDoesNotOutdateAStandbyThatHasAllCommits() {
        missACheckpointAndTakeOver(Node::stopImmediately);
    }

    private static void missACheckpointAndTakeOver(Consumer<Node> losePrimary) {
        try (var cluster = Cluster.of(3).syncMode("off").set("autovacuum", "off").create()) {
            var standby = cluster.node("n2");
            cluster.node("n3").reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            var primary = cluster.awaitPrimary();
            primary.sql("create extension pg_replica");
            standby.awaitStreaming(LIMIT);
            primary.sql("create table orders as select 1");
            awaitMember(primary, standby, "received_lsn >= pg_current_wal_insert_lsn()");
            standby.stop();
            primary.sql("checkpoint");
            awaitMember(primary, standby, "last_heard_ms > 7000");
            losePrimary.accept(primary);
            standby.start();

            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("table orders").single()).isEqualTo("1");
        }
    }

    @Test
    @Tag("turn")
    @Guards(P11)
    void aPrimaryThatWasStoppedIsNotWaitedForAfterARestartOfAllNodes() {
        try (var cluster = Cluster.of(3).syncMode("off").set("autovacuum", "off").create()) {
            var standby = cluster.node("n2");
            var witness = cluster.node("n3");
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            var primary = cluster.awaitPrimary();
            primary.sql("create extension pg_replica");
            standby.awaitStreaming(LIMIT);
            primary.sql("create table orders as select 1");
            awaitMember(primary, standby, "received_lsn >= pg_current_wal_insert_lsn()");
            standby.stop();
            awaitMember(primary, standby, "last_heard_ms > 1000");
            primary.sql("checkpoint");
            primary.stop();
            witness.stop();
            witness.start();
            standby.start();
            assertThat(cluster.awaitPrimaryOtherThan(primary).sql("table orders").single()).isEqualTo("1");
        }
    }

    @Test
    @Tag("turn")
    @Guards(P13)
    @Tag("speed")
    void theLongestSilenceOfTheLeaderIsAMetric() {
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "3000").create()) {
            int port = Ports.reserve(1, cluster.blueprint().home()).getFirst();
            cluster.node("n2").reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:" + port));
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            assertThat(Await.comesTrue(Duration.ofSeconds(4), () -> silence(port) >= 2.5)).isFalse();
            assertThat(silence(port)).as("a heartbeat comes each second").isGreaterThan(0.5);
            primary.freeze();
            cluster.awaitPrimaryOtherThan(primary);
            assertThat(silence(port)).isBetween(2.5, (double) Speed.limit(Duration.ofSeconds(7)).toSeconds());
        }
    }

    private static double silence(int port) {
        var metric = "pg_replica_leader_silence_max_seconds ";
        try (var page = URI.create("http://127.0.0.1:" + port + "/metrics").toURL().openStream()) {
            return Double.parseDouble(new String(page.readAllBytes(), StandardCharsets.UTF_8).lines()
                    .filter(line -> line.startsWith(metric)).findFirst().orElseThrow().substring(metric.length()));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    @Test
    @Tag("long")
    @Guards(P11)
    void writesGoOnWhileTheStandbysCannotWrite() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).syncMode("off").create();
                var second = FaultyDisk.under(cluster.node("n2"), cluster.node("n2").files().state(), "64M");
                var third = FaultyDisk.under(cluster.node("n3"), cluster.node("n3").files().state(), "64M")) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            var writer = cluster.startWriter(Writer.Options.pinnedTo(primary)).awaitRows(10);
            long mark = primary.logMark();
            for (var standby : cluster.others(primary)) standby.freezeTitled("walreceiver");
            second.hang();
            long hung = third.hang();

            writer.awaitRowAfter(hung + Duration.ofSeconds(12).toNanos(), node -> true, LIMIT);
            assertThat(primary.logSince(mark)).doesNotContain("writes are refused");
            second.goOn();
            third.goOn();
            primary.awaitLog("the next primary must have the WAL up to", mark, LIMIT);
        }
    }

    @Test
    @Tag("long")
    @Guards({P11, P13})
    void aCheckpointOnACappedVolumeIsNoHang() throws IOException {
        assumeTrue(Account.isRoot() && Cgroups.canLimitWrites(), "needs the right to mount and to make cgroups");
        try (var cluster = Cluster.of(3).set("checkpoint_flush_after", "0").create();
                var disk = FaultyDisk.under(cluster.node("n1"), cluster.node("n1").files().data(), "1G");
                var limits = new Cgroups()) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create table bulk as select repeat('x', 900) from generate_series(1, 30000)");
            limits.limitWrites(pids(primary), disk.device(), 2 << 20);
            long began = System.nanoTime();
            primary.sql("postgres", "checkpoint", LIMIT);

            assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofSeconds(9));
            assertThat(primary.log()).doesNotContain("rule 27");
        }
    }

    @Test
    @Tag("long")
    @Guards(P11)
    void reportsThatExhaustTheStandbysFenceNoPrimary() {
        assumeTrue(Cgroups.areAvailable(), "needs the right to make cgroups");
        try (var cluster = Cluster.of(3).set("max_connections", "60").start(); var limits = new Cgroups()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            long mark = primary.logMark();
            for (var standby : cluster.others(primary)) limits.limitCpu(pids(standby), 20);
            try (var clients = Executors.newCachedThreadPool()) {
                for (int i = 0; i < 80; i++) {
                    var standby = cluster.others(primary).get(i % 2);
                    clients.execute(() -> standby.sql("postgres",
                            "do $$ begin while clock_timestamp() < now() + '25 s' loop end loop; end $$", LIMIT));
                }
            }

            assertThat(primary.logSince(mark)).doesNotContain("writes are refused");
        }
    }

    @Test
    @Tag("long")
    @Guards(P11)
    void standbysThatReportsExhaustElectALeader() throws Exception {
        assumeTrue(Cgroups.areAvailable(), "needs the right to make cgroups");
        try (var cluster = Cluster.of(3).set("max_connections", "60").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            var reports = new ArrayList<Session>();
            for (int i = 0; i < 80; i++) reports.add(SentStatement.open(standbys.get(i % 2)));
            var marks = standbys.stream().collect(Collectors.toMap(node -> node, Node::logMark));
            try (var limits = new Cgroups()) {
                for (var standby : standbys) limits.limitCpu(pids(standby), 15);
                for (int i = 0; i < 80; i++)
                    SentStatement.send(standbys.get(i % 2), reports.get(i), "do $$ begin loop end loop; end $$");
                var running = "select from pg_stat_activity where state = 'active' and query like 'do %'";
                for (var standby : standbys) Await.condition("all reports run", LIMIT,
                        () -> standby.sql("postgres", running, LIMIT).values().size() == 40, standby::log);
                primary.kill();

                Await.condition("a standby is appointed", Await.scaled(Duration.ofMinutes(1)),
                        () -> standbys.stream().anyMatch(
                                node -> node.logSince(marks.get(node)).contains(node + " is elected primary")),
                        standbys.getFirst()::log);
            } finally {
                standbys.forEach(Node::kill);
                reports.forEach(Session::abandon);
            }
        }
    }

    /** The times of docs/clients.md. The client does not know the lost host, so none of its timeouts counts. */
    @Test
    @Tag("long")
    @Guards(P11)
    @Tag("speed")
    void aShortNetworkBreakIsBorneAndALostHostIsReplaced() {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(primary)).awaitRows(50);
            long mark = primary.logMark();
            var network = cluster.blueprint().network();
            network.interrupt(primary.spec().number(), Duration.ofMillis(400));
            long mended = System.nanoTime();
            pinned.awaitRowAfter(mended + Duration.ofSeconds(2).toNanos(), node -> true, LIMIT);
            assertThat(primary.logSince(mark)).doesNotContain("writes are refused");

            var writer = cluster.startWriter(Writer.Options.following(cluster.others(primary)));
            long lost = cluster.isolateCompletely(primary);
            assertThat(Duration.ofNanos(writer.awaitRowAfter(lost, node -> true, LIMIT).nanos() - lost))
                    .isLessThan(Speed.limit(Duration.ofSeconds(2)));

            // The negative control: a longer break of the same kind is noticed.
            var next = cluster.others(primary).stream()
                    .filter(node -> node.sql("select pg_is_in_recovery()").single().equals("f")).findAny()
                    .orElseThrow();
            long before = next.logMark();
            network.interrupt(next.spec().number(), Duration.ofSeconds(7));
            next.awaitLog("writes are refused", before, LIMIT);
        }
    }

    private static List<Long> pids(Node node) {
        return node.processes().stream().map(ProcessTable.Entry::pid).toList();
    }

    private static void awaitMember(Node primary, Node node, String condition) {
        var query = "select from pg_replica.members() where node = '" + node + "' and " + condition;
        Await.condition(node + ": " + condition, LIMIT, () -> !primary.sql(query).values().isEmpty(),
                primary::describe);
    }
}
