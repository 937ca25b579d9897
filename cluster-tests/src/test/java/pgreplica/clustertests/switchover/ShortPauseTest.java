package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;

/** What keeps the pause of a switchover short. ./dev bench pause measures it. */
@Tag("cluster")
@Tag("turn")
@Guards(P11)
class ShortPauseTest {
    private static final int ATTEMPTS = 5;

    @Test
    void aLoginWaitsForAQuickPromotionButNotForOneThatHangs() throws Exception {
        try (var cluster = Cluster.of(3).set("recovery_end_command", "while [ -e ../hang ]; do sleep 0.01; done")
                .start()) {
            // On a busy machine the login's second can be over before the promotion is.
            boolean writable = false;
            for (int attempt = 0; attempt < ATTEMPTS && !writable; attempt++) {
                var target = beginPromotion(cluster);
                var login = new FutureTask<>(() -> findsPrimary(target));
                Thread.startVirtualThread(login);
                Await.condition("the login waits, or is over", LIMIT, () -> login.isDone() || !target
                        .sql("select pid from pg_stat_activity where usename = 'app' and wait_event_type = 'Extension'")
                        .values().isEmpty(), target::describe);
                Files.delete(hang(target));
                writable = login.get();
            }
            assertThat(writable).as("a login that began on the standby finds the primary").isTrue();

            var target = beginPromotion(cluster);
            assertThat(findsPrimary(target)).as("a reader gets in").isFalse();
            Files.delete(hang(target));
        }
    }

    /** A checkpoint removes old WAL after it has written pg_control. Many empty files make that take a while. */
    @Test
    void writesGoOnUntilTheCheckpointHasEnded() throws Exception {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).syncMode("quorum").set("wal_recycle", "off").start()) {
            var primary = cluster.awaitPrimary();
            primary.sql("checkpoint");
            for (int timeline = 1; timeline <= 10_000; timeline++)
                Files.createFile(primary.files().data().resolve("pg_wal/%08X%016X".formatted(timeline, 0)));
            long mark = primary.logMark();
            primary.sql("select pg_replica.failover()");
            primary.awaitLog("writes are refused here", mark, LIMIT);
            assertThat(primary.logSince(mark)).containsSubsequence("10000 removed", "writes are refused here");
        }
    }

    @Test
    void aStandbyDoesNotFetchTheLastSegmentOfTheOldTimelineAgain() throws Exception {
        try (var cluster = Cluster.of(3).defaultSegments().set("log_replication_commands", "on").start()) {
            var primary = fillSegment(cluster);
            var target = cluster.others(primary).getFirst();
            var third = cluster.others(primary).getLast();
            String segment = primary.sql("select pg_walfile_name(pg_current_wal_lsn())").single();
            primary.sql("select pg_replica.switchover('" + target + "')");
            cluster.awaitPrimaryOtherThan(primary);
            Checks.awaitReceived(third, target);

            assertThat(target.log()).containsPattern("SLOT \"pg_replica_" + third + "\" 0/\\w+E\\w{5} TIMELINE "
                    + Integer.parseInt(segment.substring(0, 8), 16));
            var wal = third.files().data().resolve("pg_wal");
            assertThat(Files.mismatch(wal.resolve(segment), target.files().data().resolve("pg_wal").resolve(segment)))
                    .isEqualTo(-1);
            assertThat(wal.resolve("archive_status").resolve(segment + ".done")).exists();
        }
    }

    /** Returns the primary, whose WAL ends 0xE00000 bytes into a segment, or a little later. */
    private static Node fillSegment(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        primary.sql("select pg_switch_wal()");
        primary.sql("select pg_logical_emit_message(true, 'filler', repeat('x', 14 * 1024 * 1024))");
        cluster.others(primary).forEach(standby -> Checks.awaitReceived(standby, primary));
        return primary;
    }

    private static Node beginPromotion(Cluster cluster) throws Exception {
        var primary = cluster.awaitWhole().awaitPrimary();
        var target = cluster.others(primary).getFirst();
        Files.createFile(hang(target));
        long mark = target.logMark();
        primary.sql("select pg_replica.switchover('" + target + "')");
        return target.awaitLog("received promote request", mark, LIMIT);
    }

    private static Path hang(Node node) {
        return node.files().data().resolveSibling("hang");
    }

    private static boolean findsPrimary(Node node) throws Exception {
        try (var session = Session.open(node.application(), LIMIT)) {
            return session.acceptsWrites();
        }
    }
}
