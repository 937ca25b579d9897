package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;

/** Synchronous commits need a standby that waits long for its next attempt at replay, although the cause is gone. */
@Tag("cluster")
@Tag("long")
@Timeout(300)
class StuckReplayTest {
    private static final Duration LIMIT = Duration.ofMinutes(1);
    private static final String LONGEST_PAUSE = "tries again within 640 s";
    /** What a restart in place passes on after six failed starts, which would take ten minutes to bring about. */
    private static final Launch AFTER_SIX_FAILURES = Launch.inside(
            server -> Stream.concat(Stream.of("env", "PG_REPLICA_FAILED_STARTS=6 0"), server.stream()).toList());

    @Test
    @Guards(P11)
    void itFollowsANewPrimary() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            stopReplay(cluster, primary, standby);
            setPermissionsOfDatabase(standby, "rwx------");

            primary.kill();
            Await.condition("a primary that takes writes", LIMIT,
                    () -> cluster.others(primary).stream().anyMatch(Node::isWritable), cluster::describe);
            assertThat(cluster.awaitPrimary().sql("insert into orders values (1) returning 1").single()).isEqualTo("1");
        }
    }

    @Test
    @Guards(P11)
    void itStreamsAfterAStartThatFailedBeforeItDid() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            List<Node> standbys = cluster.others(primary);
            var standby = standbys.getFirst();
            stopReplay(cluster, primary, standby);
            long mark = standby.logMark();
            standby.restart();
            standby.awaitLog(LONGEST_PAUSE, mark, LIMIT);
            setPermissionsOfDatabase(standby, "rwx------");

            standbys.getLast().kill();
            standby.awaitStreaming(LIMIT);
            assertThat(cluster.awaitPrimary().sql("insert into orders values (1) returning 1").single()).isEqualTo("1");
        }
    }

    private static void stopReplay(Cluster cluster, Node primary, Node standby) throws IOException {
        standby.launchedBy(AFTER_SIX_FAILURES).restart();
        cluster.awaitWhole();
        setPermissionsOfDatabase(standby, "r-x------");
        long mark = standby.logMark();
        primary.sql("create table orders (id int)");
        standby.awaitLog(LONGEST_PAUSE, mark, LIMIT);
    }

    /** The database "postgres" has the OID 5. */
    private static void setPermissionsOfDatabase(Node node, String permissions) throws IOException {
        Files.setPosixFilePermissions(node.files().data().resolve("base/5"),
                PosixFilePermissions.fromString(permissions));
    }
}
