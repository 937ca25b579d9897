package pgreplica.clustertests.replay;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;

/** When a standby whose replay, start or promotion has failed tries again. */
@Tag("cluster")
@Tag("long")
class StuckReplayTest {
    @Test
    @Guards(P11)
    void itFollowsANewPrimary() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            stopReplayForAMoment(cluster, primary, cluster.others(primary).subList(0, 1));
            primary.kill();
            awaitWrite(cluster, primary);
        }
    }

    @Test
    @Guards(P11)
    void oneOfTwoSuchStandbysIsPromoted() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            stopReplayForAMoment(cluster, primary, cluster.others(primary));
            primary.kill();
            awaitWrite(cluster, primary);
        }
    }

    @Test
    @Guards(P11)
    void itsPauseBeforeAStartEndsToo() {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create table orders (id int)");
            var standby = cluster.others(primary).getFirst();
            long mark = standby.logMark();
            standby.launchedBy(afterNineFailures(true)).restart();
            standby.awaitLog("9 starts in a row have failed", mark, LIMIT);
            primary.kill();
            awaitWrite(cluster, primary);
        }
    }

    /** No further WAL comes by which the standby could show that its replay works again. */
    @Test
    @Guards(P11)
    void aStandbyThatFailedAtTheEndOfTheWalIsPromoted() {
        try (var cluster = Cluster.of(3).set("autovacuum", "off").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            cluster.others(primary).getLast().sql("alter system set pg_replica.priority = 0");
            cluster.others(primary).getLast().restart();
            cluster.awaitWhole();
            standby.launchedBy(afterNineFailures(false)).restart();
            cluster.awaitWhole();
            while (writesWalSoon(primary)) cluster.awaitWhole();

            long mark = standby.logMark();
            ProcessHandle.of(standby.processesTitled("startup").getFirst()).orElseThrow().destroyForcibly();
            standby.awaitLog("started streaming", mark, LIMIT);
            primary.kill();
            Await.condition("a wait for the standby", LIMIT,
                    () -> cluster.others(primary).stream().anyMatch(node -> node.log().contains("rule 120")),
                    cluster::describe);
            Await.condition("its promotion", Await.scaled(Duration.ofSeconds(45)), standby::isWritable,
                    cluster::describe);
        }
    }

    /** Up to 15 s after its last change, a primary logs the running transactions. */
    private static boolean writesWalSoon(Node primary) {
        String end = primary.sql("select pg_current_wal_insert_lsn()").single();
        return Await.comesTrue(Duration.ofSeconds(16),
                () -> !primary.sql("select pg_current_wal_insert_lsn()").single().equals(end));
    }

    /** Each attempt uses up a timeline. */
    @Test
    @Guards(P11)
    void thePauseAfterFailedPromotionsStaysLong() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            breakPromotionsAfterNineFailures(cluster, standbys);
            primary.kill();
            Await.condition("a pause of 640 s", LIMIT,
                    () -> standbys.stream().anyMatch(standby -> standby.log().contains("again in 640 s")),
                    cluster::describe);
            Await.staysTrue("no second promotion of a node", Duration.ofSeconds(40),
                    () -> standbys.stream().allMatch(standby -> standby.log().lines()
                            .filter(line -> line.contains("selected new timeline ID")).count() <= 1),
                    cluster::describe);
        }
    }

    @Test
    @Guards(P11)
    void failuresBeforeAStartThatLastedDoNotLengthenThePause() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            breakPromotionsAfterNineFailures(cluster, standbys);
            Await.staysTrue("the standbys run for over a minute", Duration.ofSeconds(65),
                    () -> standbys.stream().noneMatch(standby -> standby.processes().isEmpty()), cluster::describe);
            primary.kill();
            Await.condition("a pause of 10 s", LIMIT,
                    () -> standbys.stream().anyMatch(standby -> standby.log().contains("tries again in 10 s")),
                    cluster::describe);
        }
    }

    private static void breakPromotionsAfterNineFailures(Cluster cluster, List<Node> standbys) {
        for (var standby : standbys) {
            standby.sql("alter system set recovery_end_command = 'no-such-program'");
            standby.launchedBy(afterNineFailures(false)).restart();
            cluster.awaitWhole();
        }
    }

    /** What a restart in place passes on after nine failed starts, which would take minutes to bring about. */
    private static Launch afterNineFailures(boolean pausesBeforeItsStart) {
        String variable = "PG_REPLICA_FAILED_STARTS=9 " + (pausesBeforeItsStart ? 1 : 0);
        return Launch.inside(server -> Stream.concat(Stream.of("env", variable), server.stream()).toList());
    }

    private static void stopReplayForAMoment(Cluster cluster, Node primary, List<Node> standbys) throws IOException {
        for (var standby : standbys) {
            standby.launchedBy(afterNineFailures(false)).restart();
            cluster.awaitWhole();
            setPermissionsOfDatabase(standby, "r-x------");
        }
        primary.sql("create table orders (id int)");
        for (var standby : standbys) {
            // From 18 on PostgreSQL holds interrupts back while it works on a table's file, so the server must end.
            boolean keepsRunning = Integer.parseInt(standby.version()) < 18;
            standby.awaitLog(keepsRunning ? "replay has stopped" : "starts the server again in 10 s", 0, LIMIT);
            setPermissionsOfDatabase(standby, "rwx------");
        }
    }

    private static void awaitWrite(Cluster cluster, Node dead) {
        Await.condition("a primary that takes writes", LIMIT,
                () -> cluster.others(dead).stream().anyMatch(Node::isWritable), cluster::describe);
        assertThat(cluster.awaitPrimary().sql("insert into orders values (1) returning 1").single()).isEqualTo("1");
    }

    /** The database "postgres" has the OID 5. */
    private static void setPermissionsOfDatabase(Node node, String permissions) throws IOException {
        Files.setPosixFilePermissions(node.files().data().resolve("base/5"),
                PosixFilePermissions.fromString(permissions));
    }
}
