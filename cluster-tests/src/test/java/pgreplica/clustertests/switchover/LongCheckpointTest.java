package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;

/** A primary whose checkpoints take long leaves with its data. */
@Tag("long")
class LongCheckpointTest {
    /** Changes 25 MB of pages, and adds none. */
    private static final String DIRTY = "update big set n = n + 1 where id % 4 = 0";

    /** The next primary cannot commit without the former one, so a handover begins with checkpoints. */
    private static ClusterBuilder needingBoth() {
        return Cluster.of(3).layout(Layout.WITNESS).syncMode("quorum");
    }

    private static Node filled(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        primary.sql("postgres", "create table big with (fillfactor = 50, autovacuum_enabled = off) as select id, "
                + "0 as n, repeat('x', 900) from generate_series(1, 12800) as id", LIMIT);
        primary.sql("postgres", "checkpoint", LIMIT);
        return primary;
    }

    /** A transaction that is open in the drain leaves as much to the shutdown as the first checkpoint had. */
    @Test
    @Guards(P11)
    void aLongShutdownIsWaitedForIfCommitsNeedTheFormerPrimary() throws Exception {
        assumeTrue(Account.isRoot() && Cgroups.canLimitWrites(), "needs the right to mount and to make cgroups");
        try (var cluster = needingBoth().ownDisks(true).set("shared_buffers", "128MB")
                .set("pg_replica.handover_patience", "30s").start();
                var limits = new Cgroups();
                var open = Session.open(filled(cluster).superuser("postgres"), LIMIT)) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            var files = Checks.dataFileIdentity(former);
            former.sql("postgres", DIRTY, LIMIT);
            open.query("begin; select 1", LIMIT);
            limits.limitWrites(former.processesTitled("checkpointer"),
                    cluster.diskOf(former).orElseThrow().deviceNumber(), 1 << 20);
            long mark = former.logMark();
            long began = System.nanoTime();
            var call = CompletableFuture.supplyAsync(
                    () -> psql(next, "0", "select pg_replica.switchover('" + next + "')"));
            Await.condition("the second checkpoint has ended", LIMIT,
                    () -> former.logSince(mark).split("checkpoint complete", -1).length > 2, former::describe);
            assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofSeconds(15));
            Await.condition("new writes are held", LIMIT,
                    () -> psql(former, "500ms", "insert into big values (-1)")
                            .contains("statement timeout"),
                    former::describe);
            open.query(DIRTY + "; commit", LIMIT);

            assertThat(call.join()).contains("waits for the shutdown of " + former, "node " + next + " is primary");
            former.awaitStreaming(LIMIT);
            assertThat(former.logSince(mark)).doesNotContain("takes long", "before the shutdown has ended",
                    "was interrupted", "rewinding");
            assertThat(Checks.dataFileIdentity(former)).as("not cloned").isEqualTo(files);
            Await.condition("it has both updates", LIMIT,
                    () -> former.sql("select sum(n) from big").single().equals("6400"), cluster::describe);
        }
    }

    /** PostgreSQL tries again each second, and writes the other changed pages and its errors each time. */
    @Test
    @Guards(P11)
    void aSwitchoverGoesOnWithoutACheckpointThatFails() throws IOException {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).start()) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            former.sql("create table stock as select 1 as n");
            var file = former.files().data().resolve(former.sql("select pg_relation_filepath('stock')").single());
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("r--------"));
            long mark = former.logMark();

            assertThat(psql(next, "60s", "select pg_replica.switchover('" + next + "')"))
                    .contains("node " + next + " is primary");
            assertThat(former.logSince(mark)).contains("checkpoint failed").doesNotContain("takes long");
            assertThat(next.sql("select n from stock").single()).isEqualTo("1");
        }
    }

    @Test
    @Guards(P11)
    void aCallSaysWhatItWaitsForAndCanBeCanceled() {
        try (var cluster = Cluster.of(3).set("pg_replica.sync_standbys", "2").start()) {
            var primary = cluster.awaitPrimary();
            primary.freezeTitled("checkpointer");
            for (var asked : cluster.nodes().subList(0, 2)) {
                long mark = primary.logMark();
                assertThat(psql(asked, "7s", "select pg_replica.failover()"))
                        .contains("statement timeout", "The switchover was abandoned", "SET statement_timeout = 0")
                        .containsOnlyOnce("the switchover waits for a checkpoint on " + primary);
                primary.awaitLog("the call was canceled", mark, LIMIT);
            }
            assertThat(primary.isWritable()).isTrue();
        }
    }

    /** A stop does not hand over while a standby is down. That one returns, and then the two elect a primary. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Guards(P11)
    void aStopThatIsReplacedBeforeItsCheckpointCostsNoClone(boolean handsOver) {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").start()) {
            var former = filled(cluster);
            var files = Checks.dataFileIdentity(former);
            former.freezeTitled("checkpointer");
            former.sql("postgres", DIRTY + "; select pg_switch_wal()", LIMIT);
            var standby = cluster.others(former).getFirst();
            cluster.others(former).forEach(other -> Checks.awaitReceived(other, former));
            if (!handsOver) standby.stop();
            long mark = former.logMark();
            former.signalPostmaster("HUP");
            former.awaitLog("reloading configuration files", mark, LIMIT).signalPostmaster("INT");
            former.awaitLog("received fast shutdown request", mark, LIMIT);
            if (!handsOver) standby.start();
            Await.condition("another node takes writes", LIMIT,
                    () -> cluster.others(former).stream().anyMatch(Node::isWritable), cluster::describe);
            former.thaw();
            Await.condition("it has stopped", LIMIT, () -> former.life() == NodeStatus.Life.DOWN, former::describe);

            assertThat(former.logSince(mark)).contains("checkpoint complete");
            former.start().awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as(() -> "not cloned: " + former.logSince(mark))
                    .isEqualTo(files);
            assertThat(cluster.awaitPrimary().sql("select sum(n) from big").single()).isEqualTo("3200");
        }
    }

    /** Until that checkpoint has ended, pg_rewind and pgBackRest find the former timeline in pg_control. */
    @Test
    @Guards(P11)
    void theCheckpointAfterAPromotionIsHurried() {
        // The segment that a clone ends makes the WAL since the last checkpoint long.
        try (var cluster = Cluster.of(3).defaultSegments().cloned().set("shared_buffers", "128MB")
                .set("checkpoint_timeout", "1h").start()) {
            var former = filled(cluster);
            var next = cluster.others(former).getFirst();
            var timeline = "select timeline_id from pg_control_checkpoint()";
            var before = former.sql(timeline).single();
            former.sql("postgres", "select pg_replica.switchover('" + next + "')", LIMIT);
            Await.condition("pg_control has the new timeline", LIMIT,
                    () -> next.isWritable() && !next.sql(timeline).single().equals(before), next::describe);
        }
    }

    @Test
    @Guards(P11)
    void unloggedTablesAreWrittenBeforeThePause() {
        try (var cluster = needingBoth().set("pg_replica.allow_unlogged", "on").start()) {
            var former = cluster.awaitPrimary();
            former.sql("create unlogged table staging (filler text); insert into staging select repeat('x', 1000) "
                    + "from generate_series(1, 7000)");
            long mark = former.logMark();
            former.sql("postgres", "select pg_replica.failover()", LIMIT);
            former.awaitStreaming(LIMIT);
            var shutdown = Pattern.compile("(?s)checkpoint starting: shutdown.*?wrote (\\d+) buffers")
                    .matcher(former.logSince(mark)).results().findFirst().orElseThrow();
            assertThat(Integer.parseInt(shutdown.group(1))).isLessThan(500);
        }
    }

    /** The shutdown fills a segment for the archive, which takes the standby longer than the shutdown's limit. */
    @Test
    @Guards(P11)
    void aShutdownIsWaitedForWhileItsWalIsSentIfCommitsNeedTheFormerPrimary() {
        assumeTrue(Account.isRoot(), "needs network namespaces");
        try (var cluster = needingBoth().namespaces()
                .set("archive_mode", "on").set("archive_command", "true").start()) {
            var former = cluster.awaitPrimary();
            former.sql("select pg_switch_wal(); create table begins_a_segment ()");
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            Exec.run(List.of("nsenter", "--net", "--target=" + former.postmaster().orElseThrow(), "tc", "qdisc",
                    "replace", "dev", "eth0", "root", "tbf", "rate", "30mbit", "burst", "256k", "latency", "20ms"));
            long mark = former.logMark();
            former.sql("postgres", "select pg_replica.failover()", LIMIT);
            former.awaitStreaming(LIMIT);
            assertThat(former.logSince(mark)).doesNotContain("before the shutdown has ended", "rewinding");
        }
    }

    private static String psql(Node node, String timeout, String statement) {
        var to = node.superuser("postgres");
        return Exec.attempt(node.command("psql", "-X", "-h", to.host(), "-p", "" + to.port(), "-U", to.user(), "-c",
                "set statement_timeout = '" + timeout + "'", "-c", statement, "postgres"), Map.of(), "",
                LIMIT.multipliedBy(2))
                .output();
    }
}
