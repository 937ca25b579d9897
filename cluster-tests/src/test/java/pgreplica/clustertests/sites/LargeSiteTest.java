package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.LoopDisk;

/** What large installations have does not hold up a promotion or the return of a former primary. */
@Tag("cluster")
class LargeSiteTest {
    private static final String SYNC_METHOD = "show recovery_init_sync_method";

    /** The summarizer doubles its sleep while nothing is written: at 25.4 s it begins one of 25.6 s. */
    @Test
    @Guards(P11)
    @Tag("long")
    @Tag("speed")
    void aPromotionDoesNotWaitForTheWalSummarizerToWakeUp() {
        var builder = Cluster.of(3);
        assumeTrue(builder.majorVersion() >= 17, "incremental backups came with PostgreSQL 17");
        try (var cluster = builder.set("archive_mode", "on").set("archive_command", "true").set("summarize_wal", "on")
                .start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            Await.staysTrue("the cluster is idle", Duration.ofSeconds(32), former::isWritable, cluster::describe);
            former.kill();
            Await.condition("another node takes writes", Speed.limit(Duration.ofSeconds(8)),
                    () -> cluster.primary().isPresent(),
                    cluster::describe);
        }
    }

    /** The node that is cloned has few files of its own. */
    @Test
    @Guards(P11)
    void aCloneOfManyFilesIsSyncedByItsFileSystem() throws IOException {
        assumeTrue(LoopDisk.isAvailable(), "no loop devices");
        try (var cluster = Cluster.of(3).ownDisks(true).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            for (var source : cluster.others(standby)) addManyFiles(source);
            var disk = cluster.diskOf(standby).orElseThrow();
            long before = flushes(disk);
            primary.sql("select pg_replica.reinit('" + standby.name() + "')");
            Await.condition("the clone is in place", LIMIT,
                    () -> Files.exists(standby.files().data().resolve("base/1/900000")), standby::describe);
            standby.awaitStreaming(LIMIT);
            assertThat(flushes(disk) - before).as("flushes of its disk").isBetween(1L, 2000L);
        }
    }

    private static void addManyFiles(Node node) throws IOException {
        for (int i = 0; i < 4000; i++) {
            Account.forServers().own(Files.createFile(node.files().data().resolve("base/1/" + (900_000 + i))));
        }
    }

    private static long flushes(LoopDisk disk) throws IOException {
        var numbers = Files.readString(Path.of("/sys/dev/block", disk.deviceNumber(), "stat")).strip().split(" +");
        return Long.parseLong(numbers[15]);
    }

    @Test
    @Guards({P10, P11})
    @Tag("turn")
    void manyFilesAreSyncedByTheirFileSystem() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            assertThat(former.sql(SYNC_METHOD).single()).as("with few files").isEqualTo("fsync");
            for (var node : cluster.nodes()) addManyFiles(node);
            Checks.commitUnreplicated(former, 10);
            Checks.checkpoint(former);
            former.kill();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            long mark = former.logMark();
            former.start().awaitStreaming(LIMIT);
            assertThat(former.logSince(mark)).contains("pg_rewind: Done");
            assertThat(former.sql(SYNC_METHOD).single()).isEqualTo("syncfs");

            var standby = cluster.others(promoted).getLast();
            standby.reconfigure(Map.of("recovery_init_sync_method", "fsync"));
            standby.restart();
            assertThat(standby.awaitAccepting(LIMIT).sql(SYNC_METHOD).single())
                    .as("the operator's choice").isEqualTo("fsync");
        }
    }
}
