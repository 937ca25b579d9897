package pgreplica.clustertests.support;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

import pgreplica.harness.Acknowledgement;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Fidelity;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Writer;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Checks and steps that many tests share. */
public final class Checks {
    /** The lease with default settings. */
    static final Duration LEASE = Duration.ofMillis(800);
    /** Allows for at most 100 ms between the last heartbeat and the fault, and for a busy machine. */
    static final Duration TOLERANCE = Duration.ofMillis(400);

    private static final String WITHOUT_WAITING = "set pg_replica.allow_weaker_commit = on;"
            + " set synchronous_commit = local;";

    private Checks() {}

    /** P2: from the first commit of the new primary on, the old one acknowledged nothing. */
    public static void nothingAcknowledgedByBoth(Writer witness, Writer pinned, Node former, Node promoted) {
        long opened = witness.firstBy(promoted).orElseThrow().nanos();
        assertThat(pinned.acknowledgedBy(former, opened)).as("late acknowledgements of " + former).isEmpty();
        assertThat(witness.acknowledgedBy(former, opened)).as("late acknowledgements of " + former).isEmpty();
    }

    /** The old primary's last acknowledgement came within its lease. */
    public static void acknowledgedNothingAfterTheLease(Writer pinned, Node former, long faultNanos) {
        var late = pinned.acknowledgedBy(former, faultNanos + LEASE.plus(TOLERANCE).toNanos()).stream()
                .map(row -> row + ", " + (row.nanos() - faultNanos) / 1_000_000 + " ms after the fault").toList();
        assertThat(late).as("acknowledged by " + former + " after its lease").isEmpty();
    }

    /**
     * P4: the commits that the new primary lacks had not reached any survivor, which can only be true of the last
     * moments before the old one was cut off from them.
     */
    public static void lossIsConfinedTo(List<Acknowledgement> missing, Node former, long fromNanos) {
        assertThat(missing).allSatisfy(row -> {
            assertThat(row.node()).isEqualTo(former.name());
            assertThat(row.nanos()).as("acknowledged before the last moments: " + row).isGreaterThan(fromNanos);
        });
    }

    /** The longest time between two acknowledgements, whichever nodes gave them. */
    public static double longestSilenceMillis(List<Acknowledgement> acknowledged) {
        var times = acknowledged.stream().map(Acknowledgement::nanos).sorted(Comparator.naturalOrder()).toList();
        double longest = 0;
        for (int i = 1; i < times.size(); i++) longest = Math.max(longest, (times.get(i) - times.get(i - 1)) / 1e6);
        return longest;
    }

    public static void allNodesIdentical(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        for (var standby : cluster.others(primary)) {
            assertThat(Fidelity.differences(primary, standby)).as(standby + " against " + primary).isEmpty();
        }
    }

    /** A clone writes new files, a rewind writes into those that are there. */
    public static Object dataFileIdentity(Node node) {
        try {
            return Files.getAttribute(node.files().data().resolve("base/1/1255"), "unix:ino");
        } catch (IOException failure) {
            throw new AssertionError("no data directory in " + node.files().data(), failure);
        }
    }

    /** Calls reinit() for a node, and returns what the node logs while it takes the new copy. */
    public static String logOfRenewal(Cluster cluster, Node primary, Node cloned) {
        var files = dataFileIdentity(cloned);
        long mark = cloned.logMark();
        primary.sql("select pg_replica.reinit('" + cloned + "')");
        cloned.awaitLog("has prepared the data directory", mark, LIMIT).awaitStreaming(LIMIT);
        cluster.awaitWhole();
        assertThat(dataFileIdentity(cloned)).as("cloned").isNotEqualTo(files);
        return cloned.logSince(mark);
    }

    public static void awaitReceived(Node standby, Node primary) {
        var position = primary.sql("select pg_current_wal_flush_lsn()").single();
        Await.condition(standby + " has received " + position, LIMIT,
                () -> standby.sql("select coalesce(pg_last_wal_receive_lsn() >= '" + position + "'::pg_lsn, false)")
                        .single().equals("t"),
                () -> primary.describe() + standby.describe());
    }

    /** Gives all nodes a new segment of WAL with this many bytes. The commit flushes them. */
    public static void beginSegment(Cluster cluster, int bytes) {
        assertThat(cluster.blueprint().options().segmentMegabytes() << 20).as("a segment").isGreaterThan(bytes);
        var primary = cluster.awaitPrimary();
        primary.sql("select pg_switch_wal()");
        primary.sql("select pg_logical_emit_message(true, '', repeat('x', " + bytes / 100
                + ")) from generate_series(1, 100)");
        cluster.others(primary).forEach(standby -> awaitReceived(standby, primary));
    }

    /** The node's status. On a busy machine the first question may get no answer. */
    public static NodeStatus awaitStatus(Node node) {
        return Await.value(node + " tells its status", Cluster.PRIMARY_LIMIT,
                () -> Optional.of(node.status()).filter(status -> status.extension().isPresent()), node::describe);
    }

    public static void checkpoint(Node node) {
        node.sql("postgres", "checkpoint", Duration.ofMinutes(2));
    }

    /** Asks again while that is refused: on a busy machine the target may be late or out of reach for a moment. */
    public static void switchOver(Node asked, Node target) {
        Await.condition("a switchover to " + target, Cluster.PRIMARY_LIMIT, () -> {
            try {
                asked.sql("select pg_replica.switchover('" + target + "')");
                return true;
            } catch (HarnessException failure) {
                boolean refused = failure.getCause() instanceof SqlFailure cause && cause.sqlState().equals("55000");
                if (!refused) throw failure;
                return false;
            }
        }, asked::describe);
    }

    /** Kills one backend, so that the whole server restarts in place. */
    public static void crash(Node node) throws IOException {
        long mark = node.logMark();
        try (var session = Session.open(node.superuser("postgres"), LIMIT)) {
            ProcessTable.signal("KILL", List.of((long) session.backendPid()));
        } catch (SqlFailure failure) {
            throw new HarnessException(node + ": " + failure.getMessage(), failure);
        }
        node.awaitLog("starts the server again after a crash", mark, LIMIT);
    }

    /** Runs this in the database "app". Its commit waits for no standby, in any mode. */
    public static void commitWithoutWaiting(Node primary, String sql) {
        primary.sql("app", WITHOUT_WAITING + sql);
    }

    /**
     * Commits on the primary that no standby receives: its walsenders are frozen, so the clients alone know of them.
     */
    public static void commitUnreplicated(Node primary, int rows) {
        var limit = Await.scaled(Duration.ofSeconds(10));
        // No login follows the freeze. On a busy machine logins take so long that the primary records that its standbys
        // lack commits, and then none of them is promoted (rule 95).
        try (var session = Session.open(primary.superuser("app"), limit)) {
            session.query(WITHOUT_WAITING, limit);
            primary.freezeTitled("walsender");
            session.query("create table if not exists unreplicated (i int)", limit);
            for (int i = 0; i < rows; i++) session.query("insert into unreplicated values (" + i + ")", limit);
        } catch (IOException | SqlFailure failure) {
            throw new HarnessException(primary + ": " + failure.getMessage(), failure);
        }
    }

    /**
     * Killed after commits that nobody else has, three of them after its last checkpoint, without the WAL that
     * pg_rewind reads back to the checkpoint before all of them. Its cluster has a wal_keep_size of 0.
     */
    public static void divergeTooFarForARewind(Node primary) throws IOException {
        commitUnreplicated(primary, 5);
        checkpoint(primary);
        primary.sql("select pg_switch_wal()");
        checkpoint(primary);
        for (int i = 0; i < 3; i++) commitWithoutWaiting(primary, "insert into unreplicated values (" + i + ")");
        var needed = primary.sql("select pg_walfile_name(redo_lsn) from pg_control_checkpoint()").single();
        primary.kill();
        removeSegmentsBefore(primary, needed);
    }

    private static void removeSegmentsBefore(Node node, String needed) throws IOException {
        try (var segments = Files.list(node.files().data().resolve("pg_wal"))) {
            for (var segment : segments.toList()) {
                var name = segment.getFileName().toString();
                if (name.matches("[0-9A-F]{24}") && name.compareTo(needed) < 0) Files.delete(segment);
            }
        }
    }
}
