package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;

/** The primary dies, wholly or in part: a standby takes over, and the old primary comes back as a standby. */
@Tag("cluster")
class KilledPrimaryTest {
    /** Asynchronous standbys follow within this time, also on a machine that does other things. */
    private static final long LAST_MOMENTS_NANOS = Duration.ofSeconds(1).toNanos();

    @ParameterizedTest
    @ValueSource(strings = {"auto", "off"})
    @Guards({P2, P3, P4, P7, P11})
    @Tag("essential")
    @Tag("turn")
    void allProcessesKilled(String mode) {
        try (var cluster = Cluster.of(3).syncMode(mode).start()) {
            var primary = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(primary);
            var writer = cluster.startWriter().awaitRows(200);

            long killed = primary.kill();
            var promoted = cluster.awaitPrimaryOtherThan(primary);
            writer.awaitRowAfter(killed, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);

            primary.start().awaitStreaming(LIMIT);
            writer.awaitRows(50).stop();
            assertThat(cluster.awaitPrimary().name()).as("the old primary disturbed nobody").isEqualTo(promoted.name());
            var lost = writer.acknowledgedButMissingFrom(promoted);
            if (mode.equals("off")) Checks.lossIsConfinedTo(lost, primary, killed - LAST_MOMENTS_NANOS);
            else assertThat(lost).isEmpty();
            assertThat(Checks.dataFileIdentity(primary)).as("not cloned").isEqualTo(files);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** The standbys have received half a gigabyte that they have not replayed: the next primary replays it first. */
    @Test
    @Guards({P3, P4, P11})
    @Tag("long")
    void theStandbysHaveMuchToReplay() {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            standbys.forEach(KilledPrimaryTest::pauseReplay);
            primary.sql("app", "create table bulk as select i, repeat('x', 1000) from generate_series(1, 500000) i",
                    LIMIT);
            standbys.forEach(standby -> Checks.awaitReceived(standby, primary));
            for (var standby : standbys) {
                assertThat(Long.parseLong(
                        standby.sql("select (pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn())::bigint").single()))
                        .as("bytes that " + standby + " has not replayed").isGreaterThan(500_000_000);
            }
            standbys.forEach(standby -> standby.sql("select pg_wal_replay_resume()"));
            primary.kill();
            Await.condition("a standby has replayed it", LIMIT, () -> cluster.primary().isPresent(),
                    cluster::describe);
            var promoted = cluster.awaitPrimaryOtherThan(primary);
            assertThat(promoted.sql("app", "select count(*) from bulk", LIMIT).single())
                    .isEqualTo("500000");
            primary.start();
            cluster.awaitWhole();
            // The table would take longer to compare than it took to write.
            promoted.sql("app", "drop table bulk");
            Checks.allNodesIdentical(cluster);
        }
    }

    private static void pauseReplay(Node standby) {
        var said = "select value, ok from pg_replica.check() where setting = 'replay'";
        assertThat(standby.sql(said).values()).containsExactly(List.of("not paused", "t"));
        standby.sql("select pg_wal_replay_pause()");
        assertThat(standby.sql(said).values()).containsExactly(List.of("paused", "f"));
    }

    @Test
    @Guards({P2, P4, P11})
    @Tag("turn")
    void onlyThePostmasterKilledWhileABackendGoesOn() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(primary);
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(primary)).awaitRows(50);
            var writer = cluster.startWriter().awaitRows(50);

            long killed = primary.killPostmaster();
            var promoted = cluster.awaitPrimaryOtherThan(primary);
            writer.awaitRowAfter(killed, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            writer.awaitRows(50);
            Checks.nothingAcknowledgedByBoth(writer, pinned, primary, promoted);
            Checks.acknowledgedNothingAfterTheLease(pinned, primary, killed);

            primary.kill();
            primary.start().awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(primary)).as("not cloned").isEqualTo(files);
            writer.stop();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Postgres answers the death of any process that has shared memory with a crash restart. */
    @Test
    @Guards({P2, P11, P14})
    @Tag("essential")
    @Tag("turn")
    void onlyTheWorkerKilled() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var postmaster = primary.postmaster().orElseThrow();
            var writer = cluster.startWriter().awaitRows(100);

            primary.killWorker();
            long killed = System.nanoTime();
            writer.awaitRowAfter(killed, node -> true, Cluster.PRIMARY_LIMIT);
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            assertThat(primary.postmaster()).as("the postmaster lives").contains(postmaster);
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** One survivor was down while the other received rows: the one with more WAL takes over, whichever it is. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    @Guards({P4, P11})
    @Tag("turn")
    void theSurvivorWithTheMostWalIsPromoted(int which) {
        try (var cluster = Cluster.of(3).create()) {
            // The standby that is behind has the higher priority, which must count less than WAL.
            cluster.nodes().get(1 + which).reconfigure(java.util.Map.of("pg_replica.priority", "900"));
            cluster.startAll();
            cluster.awaitWhole();
            cluster.prepareLedger();
            var primary = cluster.awaitPrimary();
            var behind = cluster.others(primary).get(which);
            var ahead = cluster.others(primary).get(1 - which);

            behind.stop();
            var writer = cluster.startWriter().awaitRows(200).stop();
            Checks.awaitReceived(ahead, primary);
            primary.kill();
            behind.start();
            Await.condition(behind + " answers", Cluster.PRIMARY_LIMIT,
                    () -> behind.status().server().isPresent(), cluster::describe);

            var promoted = cluster.awaitPrimaryOtherThan(primary);
            assertThat(promoted.name()).isEqualTo(ahead.name());
            assertThat(writer.acknowledgedButMissingFrom(promoted)).isEmpty();
            primary.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }
}
