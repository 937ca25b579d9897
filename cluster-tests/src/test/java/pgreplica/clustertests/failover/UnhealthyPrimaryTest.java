package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P9;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;

/** A primary that runs, and cannot do what a primary is for, hands over while it still can. */
@Tag("cluster")
class UnhealthyPrimaryTest {
    private static final String RULE = "rule 27: ";

    /** The primary's sessions go on and its standbys stream, but nobody can connect any more. */
    @Test
    @Guards({P11, P13})
    void aPrimaryWhosePostmasterIsStoppedHandsOver() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            var writer = cluster.startWriter().awaitRows(50);
            long mark = former.logMark();

            // The background writer would log the running transactions now and then, also after another node is
            // primary.
            former.freezeTitled("background writer");
            long stopped = System.nanoTime();
            former.signalPostmaster("STOP");
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(stopped, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            assertThat(former.logSince(mark)).contains(RULE).contains("it lets no new session in");

            former.thaw();
            former.awaitStreaming(LIMIT);
            cluster.awaitWhole();
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(promoted)).as("lost by a handover").isEmpty();
            assertThat(former.logSince(mark)).as("it had nothing that the new primary had not")
                    .doesNotContain("rewinding to");
            assertThat(Checks.dataFileIdentity(former)).as("not cloned").isEqualTo(files);
            Checks.allNodesIdentical(cluster);
        }
    }

    /** The postmaster answers, and each session ends before it begins. On the standbys they do not. */
    @Test
    @Guards({P11, P13})
    @Tag("turn")
    void aPrimaryWhoseSessionsAllFailHandsOver() {
        try (var cluster = Cluster.of(3).set("log_connections", "on").start()) {
            var former = cluster.awaitPrimary();
            long mark = former.logMark();
            former.awaitLog("application_name=pg_replica probe", mark, Cluster.PRIMARY_LIMIT);

            former.reconfigure(Map.of("session_preload_libraries", "missing"));
            former.signalPostmaster("HUP");
            var promoted = cluster.awaitPrimaryOtherThan(former);
            assertThat(former.logSince(mark)).contains(RULE);
            Await.condition("members() says why nobody gets in", LIMIT, () -> promoted.sql(
                    "select coalesce(reason, '') from pg_replica.members() where node = '" + former + "'").single()
                    .startsWith("it lets no new session in: could not access file"), cluster::describe);

            former.reconfigure(Map.of());
            former.signalPostmaster("HUP");
            cluster.awaitWhole();
        }
    }

    /**
     * synchronous_standby_names has the primary's timeline in it, so it is written anew for each primary. A mistake
     * anywhere in its files keeps a server from reading them. If it cannot get past that, such a primary would never
     * accept writes, and nobody else would be asked.
     */
    @Test
    @Guards({P10, P11})
    @Tag("turn")
    void aPrimaryThatCannotReadItsFilesIsReplaced() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var mistaken = cluster.others(former).getFirst();
            Files.writeString(mistaken.files().config(), "work_mem = 4MB'\n", StandardOpenOption.APPEND);
            Files.setPosixFilePermissions(mistaken.files().config().getParent(),
                    PosixFilePermissions.fromString("r-x------"));
            long mark = mistaken.logMark();
            Checks.switchOver(former, mistaken);
            mistaken.awaitLog(mistaken + " is elected primary", mark, Cluster.PRIMARY_LIMIT);
            var next = Await.value("another node is the primary", LIMIT,
                    () -> cluster.primary().filter(node -> !node.equals(mistaken)), cluster::describe);
            next.sql("create table written ()");
            assertThat(mistaken.logSince(mark).split("contains errors", -1)).as("attempts to read the files")
                    .hasSizeLessThan(15);
        }
    }

    /** Commits still fit into the segments that are there, and the server would end with the first that does not. */
    @Test
    @Guards({P11, P13})
    void aPrimaryWhoseWalDiskIsFullHandsOverBeforeItEnds() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).create()) {
            var founder = cluster.nodes().getFirst();
            try (var disk = SmallDisk.underWal(founder)) {
                cluster.startAll();
                cluster.awaitWhole();
                cluster.prepareLedger();
                var former = cluster.awaitPrimary();
                assertThat(former.name()).isEqualTo(founder.name());
                var writer = cluster.startWriter().awaitRows(50);
                long mark = former.logMark();

                long full = System.nanoTime();
                disk.fill();
                var promoted = cluster.awaitPrimaryOtherThan(former);
                writer.awaitRowAfter(full, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
                assertThat(former.logSince(mark)).contains(RULE).contains("its disk does not take writes");
                assertThat(writer.acknowledgedButMissingFrom(promoted)).as("lost by a handover").isEmpty();

                disk.free();
                if (former.life() == NodeStatus.Life.DOWN) former.start();
                former.awaitStreaming(LIMIT);
                cluster.awaitWhole();
                writer.awaitRows(20).stop();
                Checks.allNodesIdentical(cluster);
            }
        }
    }

    /** A node writes its vote down before it gives it, and what fills one disk fills all, such as a log. */
    @Test
    @Guards({P9, P11, P13})
    void votesHaveRoomWhereEveryStateDirectoryIsFull() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).create()) {
            var disks = new ArrayList<SmallDisk>();
            try {
                for (var node : cluster.nodes()) disks.add(SmallDisk.underState(node, 32));
                cluster.startAll();
                var former = cluster.awaitWhole().awaitPrimary();
                cluster.prepareLedger();
                disks.forEach(SmallDisk::fill);
                Await.condition("check() says it", Cluster.PRIMARY_LIMIT,
                        () -> former.sql("select problem from pg_replica.check() where setting = 'disk of state_dir'")
                                .single().contains("is full"),
                        former::describe);
                former.kill();
                var promoted = cluster.awaitPrimaryOtherThan(former);
                promoted.sql("create table written ()");
                for (var disk : disks) disk.free();
                former.start().awaitStreaming(LIMIT);
                cluster.awaitWhole();
            } finally {
                disks.forEach(SmallDisk::close);
            }
        }
    }
}
