package pgreplica.clustertests.quorum;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Links;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** In quorum mode a new primary waits for a standby's first segment of its timeline, which the standby makes itself. */
@Tag("cluster")
class FirstSegmentTest {
    private static final long SEGMENT_KIB = 16 * 1024;
    private static final int FILLED = 2_000_000;

    /** Replay must not meet the new timeline's file before it has the rest of the old one: it would wait for 10 s. */
    @Test
    @Guards({P3, P11})
    void aStandbyThatLacksTheEndOfTheOldTimelineConfirmsTheNewOne() {
        try (var cluster = Cluster.of(3).defaultSegments().syncMode("quorum").start()) {
            var primary = cluster.awaitPrimary();
            var behind = cluster.others(primary).getFirst();
            var ahead = cluster.others(primary).getLast();
            primary.sql("select pg_switch_wal()");
            var writer = cluster.startWriter().awaitRows(20);
            Checks.awaitReceived(behind, primary);
            behind.stop();
            writer.awaitRows(50);

            long killed = primary.kill();
            long mark = behind.logMark();
            behind.start();
            writer.awaitRowAfter(killed, node -> node.equals(ahead.name()), Cluster.PRIMARY_LIMIT);
            assertThat(writer.stop().acknowledgedButMissingFrom(ahead)).isEmpty();
            assertThat(behind.logSince(mark)).doesNotContain("but previous recovered WAL file came from timeline");
            assertThat(kibOfCurrentSegment(behind, ahead)).as("the first segment").isLessThan(SEGMENT_KIB / 2);

            ahead.sql("select pg_switch_wal()");
            cluster.startWriter().awaitRows(1).stop();
            assertThat(kibOfCurrentSegment(behind, ahead)).as("the next one").isGreaterThanOrEqualTo(SEGMENT_KIB);
        }
    }

    /** The links carry half of what the segment holds before the fork. */
    @Test
    @Guards({P3, P11})
    @Tag("essential")
    void theWalBeforeTheForkDoesNotCrossTheNetworkAgain() throws IOException {
        try (var cluster = Cluster.of(3).defaultSegments().create(); var links = new Links(cluster)) {
            links.between();
            cluster.startAll();
            var former = cluster.awaitWhole().awaitPrimary();
            cluster.prepareLedger();
            Checks.beginSegment(cluster, FILLED);
            cluster.others(former).forEach(node -> links.toServer(node).silentAfter(FILLED / 2));

            former.kill();
            var primary = cluster.awaitPrimaryOtherThan(former);
            var standby = cluster.others(former).stream().filter(node -> node != primary).findFirst().orElseThrow();
            primary.sql("create table after_the_fork ()");
            assertThat(Arrays.mismatch(currentSegment(standby, primary), currentSegment(primary, primary)))
                    .as("the first byte that differs").matches(at -> at < 0 || at > FILLED);

            standby.kill();
            links.toServer(primary).silentAfter(Long.MAX_VALUE);
            standby.start();
            former.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static byte[] currentSegment(Node node, Node primary) throws IOException {
        return Files.readAllBytes(pathOfCurrentSegment(node, primary));
    }

    private static Path pathOfCurrentSegment(Node node, Node primary) {
        return node.files().data().resolve("pg_wal")
                .resolve(primary.sql("select pg_walfile_name(pg_current_wal_flush_lsn())").single());
    }

    private static long kibOfCurrentSegment(Node standby, Node primary) {
        var file = pathOfCurrentSegment(standby, primary);
        Checks.awaitReceived(standby, primary);
        return Long.parseLong(Exec.run(List.of("du", "-k", file.toString())).split("\\s")[0]);
    }
}
