package pgreplica.clustertests.disks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;

import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.FaultyDisk;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;

/** A disk on which writes do not end, or that turned read-only. */
@Tag("cluster")
@Tag("speed")
class HungDiskTest {
    private static final String AILMENT = "its disk does not take writes";
    /** The trial write has 5 s, what it finds must last for 2 s more; the rest is the handover, and a busy machine. */
    private static final Duration REPLACED_WITHIN = Speed.limit(Duration.ofSeconds(20));

    private static final Duration COMMITS_GO_ON_WITHIN = Speed.limit(Duration.ofSeconds(4));

    @BeforeAll
    static void mounting() {
        assumeTrue(Account.isRoot(), "mounting needs root");
    }

    /** The disk hangs twice: while its node is the primary, and again when it is a standby. */
    @Test
    @Guards({P2, P3, P11, P13})
    @Tag("long")
    void aDataDirectoryWhoseDiskHangs() throws IOException {
        hangTwice("quorum");
    }

    @Test
    @Guards({P2, P11, P13})
    @Tag("long")
    void aDataDirectoryWhoseDiskHangsInAsyncMode() throws IOException {
        hangTwice("off");
    }

    private static void hangTwice(String mode) throws IOException {
        try (var cluster = Cluster.of(3).syncMode(mode).create()) {
            var former = cluster.nodes().getFirst();
            try (var disk = FaultyDisk.under(former, former.files().data(), "1G")) {
                start(cluster, former);
                var files = Checks.dataFileIdentity(former);
                var pinned = cluster.startWriter(Writer.Options.pinnedTo(former)).awaitRows(50);
                var writer = cluster.startWriter().awaitRows(50);

                long hung = disk.hang();
                var promoted = awaitReplaced(cluster, writer, former, hung);
                assertThat(lastAppointment(promoted)).startsWith("replaces " + former + " (" + AILMENT + ")");
                awaitAilment(promoted, former);
                assertThat(
                        promoted.sql("select state from pg_replica.members() where node = '" + former + "'").single())
                        .as("its worker does not hang with it").isNotEqualTo("unreachable");

                disk.goOn();
                former.awaitStreaming(LIMIT);
                cluster.awaitWhole();
                Checks.nothingAcknowledgedByBoth(writer, pinned.stop(), former, promoted);
                assertThat(writer.acknowledgedButMissingFrom(promoted)).as("lost by a handover").isEmpty();
                assertThat(Checks.dataFileIdentity(former)).as("not cloned").isEqualTo(files);

                awaitWell(promoted, former);
                hung = disk.hang();
                writer.awaitRowAfter(hung, node -> true, COMMITS_GO_ON_WITHIN);
                awaitAilment(promoted, former);
                writer.awaitRows(100);
                disk.goOn();
                finish(cluster, writer, promoted);
            }
        }
    }

    /**
     * The primary's worker waits for the disk with the first vote that it must remember. As a follower it holds up
     * nobody, not even an election.
     */
    @Test
    @Guards({P2, P3, P11, P13})
    void aStateDirectoryWhoseDiskHangs() throws IOException {
        try (var cluster = Quorums.of(3).create()) {
            var former = cluster.nodes().getFirst();
            try (var disk = FaultyDisk.under(former, former.files().state(), "64M")) {
                start(cluster, former);
                var pinned = cluster.startWriter(Writer.Options.pinnedTo(former)).awaitRows(50);
                var writer = cluster.startWriter().awaitRows(50);

                var promoted = awaitReplaced(cluster, writer, former, disk.hang());
                disk.goOn();
                former.awaitStreaming(LIMIT);
                cluster.awaitWhole();
                Checks.nothingAcknowledgedByBoth(writer, pinned.stop(), former, promoted);
                assertThat(writer.acknowledgedButMissingFrom(promoted)).as("lost by a handover").isEmpty();

                awaitWell(promoted, former);
                writer.awaitRowAfter(disk.hang(), node -> true, COMMITS_GO_ON_WITHIN);
                awaitAilment(promoted, former);
                assertThat(cluster.awaitPrimary().name()).isEqualTo(promoted.name());
                // Whether the successor keeps leadership depends on what it has; either way there is an election.
                long term = term(promoted);
                promoted.sql("select pg_replica.failover()");
                Await.condition("an election without " + former, Cluster.PRIMARY_LIMIT, () -> term(promoted) > term,
                        cluster::describe);
                writer.awaitRowAfter(System.nanoTime(), node -> true, Cluster.PRIMARY_LIMIT);
                assertThat(term(former)).as("its worker waits for the disk").isEqualTo(term);
                var next = cluster.awaitPrimary();
                assertThat(next.name()).isNotEqualTo(former.name());
                disk.goOn();
                finish(cluster, writer, next);
                Await.condition(former + " has caught up", Cluster.PRIMARY_LIMIT, () -> term(former) == term(next),
                        cluster::describe);
            }
        }
    }

    /**
     * Either the trial write or a commit meets the fault first. In both cases the server cannot start again, and its
     * node only votes until the operator stops it and repairs the disk.
     */
    @Test
    @Guards({P3, P11, P13})
    @Tag("long")
    void aDataDirectoryThatTurnsReadOnly() throws IOException {
        try (var cluster = Quorums.of(3).create()) {
            var former = cluster.nodes().getFirst();
            try (var disk = FaultyDisk.under(former, former.files().data(), "1G")) {
                start(cluster, former);
                var files = Checks.dataFileIdentity(former);
                var writer = cluster.startWriter().awaitRows(50);
                long mark = former.logMark();

                var promoted = awaitReplaced(cluster, writer, former, disk.turnReadOnly());
                former.awaitLog("the server waits until it can start", mark, Cluster.PRIMARY_LIMIT);
                assertThat(former.logSince(mark)).contains("Read-only file system");
                if (former.logSince(mark).contains("rule 27: ")) awaitAilment(promoted, former);

                former.stop();
                disk.repair();
                former.start();
                former.awaitStreaming(LIMIT);
                assertThat(Checks.dataFileIdentity(former)).as("not cloned").isEqualTo(files);
                finish(cluster, writer, promoted);
            }
        }
    }

    private static void start(Cluster cluster, Node founder) {
        cluster.startAll();
        cluster.awaitWhole();
        cluster.prepareLedger();
        assertThat(cluster.awaitPrimary().name()).isEqualTo(founder.name());
    }

    private static Node awaitReplaced(Cluster cluster, Writer writer, Node former, long faultNanos) {
        var promoted = cluster.awaitPrimaryOtherThan(former);
        writer.awaitRowAfter(faultNanos, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
        long first = writer.firstBy(promoted).orElseThrow().nanos() - faultNanos;
        assertThat(Duration.ofNanos(first)).as("first commit of " + promoted).isLessThan(REPLACED_WITHIN);
        return promoted;
    }

    private static long term(Node node) {
        return Checks.awaitStatus(node).extension().orElseThrow().term();
    }

    private static String lastAppointment(Node seenBy) {
        return seenBy.sql("select reason from pg_replica.history() order by term desc limit 1").single();
    }

    /** Waits until another node shows the sick one's ailment, which it does even while that one is not heard. */
    private static void awaitAilment(Node seenBy, Node sick) {
        awaitReason(seenBy, sick, "reason like '%" + AILMENT + "'");
    }

    private static void awaitWell(Node seenBy, Node node) {
        awaitReason(seenBy, node, "reason is null");
    }

    private static void awaitReason(Node seenBy, Node node, String condition) {
        var query = "select from pg_replica.members() where node = '" + node + "' and " + condition;
        Await.condition(seenBy + " says of " + node + ": " + condition, REPLACED_WITHIN,
                () -> !seenBy.sql(query).values().isEmpty(), seenBy::describe);
    }

    private static void finish(Cluster cluster, Writer writer, Node primary) {
        cluster.awaitWhole();
        writer.awaitRows(20).stop();
        assertThat(cluster.awaitPrimary().name()).isEqualTo(primary.name());
        assertThat(writer.acknowledgedButMissingFrom(primary)).isEmpty();
        Checks.allNodesIdentical(cluster);
    }
}
