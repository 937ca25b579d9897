package pgreplica.node.facts;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.cluster.Following;
import pgreplica.instance.DataCondition;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.WalReport;
import pgreplica.node.state.Turn;

/** Judges this node's data: how it relates to the cluster, and how far its WAL reaches. */
@OnlyReads
public final class OwnData {
    /**
     * A primary flushes WAL in pages, so what it had flushed can reach into a record that recovery finds incomplete.
     */
    private static final long FLOOR_SLACK_BYTES = 1024 * 1024;

    /** How an operator gives data up without losing it, and without the settings that lie beside it. */
    public static final String START_ANEW = "stop its server, put its data directory aside, run initdb, "
            + "copy the *.conf files"
            + " of the old data directory to the new one, and start it";

    private OwnData() {}

    /** What an operator does to have data cloned; {@code joined}: after {@code join()} without discard. */
    public static String howToClone(boolean joined) {
        return "to have it cloned, " + (joined ? "call join() on it with discard => true, and restart it" : START_ANEW);
    }

    public static DataCondition condition(Turn turn) {
        var observed = turn.observed;
        if (turn.cluster.removed().contains(turn.self())) return DataCondition.REMOVED;
        if (turn.settings.witness()) return DataCondition.WITNESS;
        if (turn.instance.working() || observed.flags().workUnfinished()) return DataCondition.WORKING;
        // The host takes the identity from restored data, which stays as it is until it gets another one.
        if (observed.flags().restored() && observed.identity().equals(DataIdentity.NONE)) return DataCondition.RESTORED;
        if (!turn.server.seen() || !isReadable(turn)) return DataCondition.UNKNOWN;

        var founding = turn.cluster.founding();
        var identity = observed.identity();
        if (founding.isEmpty()) {
            if (!identity.clusterId().isEmpty()) return DataCondition.STRANGER;
            return observed.pristine() ? DataCondition.PRISTINE : DataCondition.UNCLAIMED;
        }
        boolean otherSystem = observed.systemIdentifier() != founding.get().systemIdentifier();
        boolean otherCluster = !identity.clusterId().isEmpty()
                && !identity.clusterId().equals(founding.get().clusterId());
        // join() without discard gives nothing up. No clone replaces STRANGER or UNCLAIMED data, whoever orders it.
        boolean kept = observed.flags().keepsData();
        boolean givenUp = observed.pristine() && !kept;
        if (otherSystem || otherCluster) return givenUp ? DataCondition.PRISTINE : DataCondition.STRANGER;
        // The data has never belonged to a node.
        boolean neverOurs = identity.equals(DataIdentity.NONE)
                && (kept || turn.instance.identity().equals(DataIdentity.NONE));
        if (neverOurs && !observed.pristine() && wasLastPrimary(turn)) return DataCondition.RESTORED;
        if (neverOurs) return givenUp ? DataCondition.PRISTINE : DataCondition.UNCLAIMED;
        boolean known = identity.incarnation() != 0 && identity.equals(turn.instance.identity());
        boolean explained = turn.instance.explained().contains(observed.timeline());
        // It has served, and was promoted while it ran without pg_replica: it may have the only copy of commits (P8).
        boolean wentOnAlone = known && turn.instance.floor().isAfter(Lsn.ZERO) && wasPromotedByHand(turn);
        if (wentOnAlone) return DataCondition.UNCLAIMED;
        return known && explained ? DataCondition.OURS : DataCondition.UNEXPLAINED;
    }

    /**
     * Whether the data is on this node's timeline as primary, and no successor is appointed. Without an identity it
     * cannot be told from a restored copy, and an operator may adopt it like one.
     */
    private static boolean wasLastPrimary(Turn turn) {
        return turn.cluster.following() == Following.NO && turn.cluster.latest()
                .filter(last -> last.node().equals(turn.self()) && last.timeline().equals(turn.observed.timeline()))
                .isPresent();
    }

    /** Whether the cluster that this one follows has the timeline of the data here, as after a copy from there. */
    public static boolean isOnTimelineOfFollowedCluster(Turn turn) {
        return turn.cluster.following() == Following.YES
                && turn.other.cluster().ancestry().timelines().contains(turn.observed.timeline());
    }

    /** Whether the data of this node is on a timeline that the cluster did not begin. */
    public static boolean wasPromotedByHand(Turn turn) {
        var own = turn.observed;
        var appointment = turn.cluster.appointmentOf(own.timeline());
        boolean appointed = appointment.isPresent() && (appointment.get().node().equals(turn.self())
                || appointment.get().fork().equals(Optional.of(own.fork())));
        return !turn.instance.explained().contains(own.timeline()) && !appointed && !isOnTimelineOfFollowedCluster(turn)
                && own.timeline().isAfter(turn.cluster.founding().get().highestTimeline());
    }

    /**
     * Whether the server's timeline and end of WAL are known. They are not while local WAL is still being replayed. A
     * server that waits for more WAL to become consistent, as after a rewind, counts as known: otherwise no node could
     * give it that WAL.
     */
    public static boolean isReadable(Turn turn) {
        return switch (turn.observed.phase()) {
            case STANDBY, PRIMARY -> true;
            case STARTING -> turn.observed.endOfWalProven();
            case DOWN, STOPPING, CRASH_RECOVERY -> false;
        };
    }

    /**
     * The priority that other nodes are told: 0 while the server has a failure, so that it is not promoted. Its report
     * counts all the same.
     */
    static int priority(Turn turn) {
        return OwnHealth.fails(turn) ? 0 : turn.settings.priority();
    }

    public static WalReport report(Turn turn) {
        var observed = turn.observed;
        // A restore that cannot reach its target must not be adopted, but no more WAL is to be expected from it.
        boolean ranOut = observed.flags().archiveEnds() && condition(turn) == DataCondition.RESTORED;
        return new WalReport(voidReason(turn), observed.identity().incarnation(), observed.timeline(), end(turn),
                observed.isPrimary() || observed.endOfWalProven() || ranOut, observed.isPrimary());
    }

    /** The end of the last complete record where it is known (B17), otherwise the end of what is flushed. */
    public static Lsn end(Turn turn) {
        var observed = turn.observed;
        if (observed.isPrimary()) return observed.flushed();
        return observed.endOfWalProven() ? observed.replayed() : observed.flushed().max(observed.replayed());
    }

    private static String voidReason(Turn turn) {
        var observed = turn.observed;
        if (!turn.server.seen()) return "Postgres was not looked at yet";
        if (turn.gate.stuck()) return "the WAL receiver could not be stopped in time";
        String byPhase = switch (observed.phase()) {
            case DOWN ->
                "Postgres is down" + (turn.operation.progress().isEmpty() ? "" : ": " + turn.operation.progress());
            case STARTING -> "Postgres is starting";
            case STOPPING -> "Postgres is stopping";
            case CRASH_RECOVERY -> "Postgres is in crash recovery";
            case STANDBY, PRIMARY -> "";
        };
        if (!byPhase.isEmpty()) return byPhase;

        String byData = switch (condition(turn)) {
            case OURS -> "";
            case UNKNOWN -> "its data was not looked at yet";
            case PRISTINE -> "it holds a fresh data directory that has not been cloned yet";
            case UNEXPLAINED -> "its data is not known to be on the cluster's history (timeline "
                    + observed.timeline() + ")";
            case STRANGER -> turn.isMember() ? "it holds data of another cluster"
                    : "its state directory is new, and no cluster has admitted it yet";
            case UNCLAIMED -> turn.isMember() ? "it holds data that was in use before it joined the cluster"
                    : "it belongs to no cluster yet";
            case RESTORED -> "it holds restored or copied data; pg_replica.adopt() there makes that the cluster's, "
                    + "and pg_replica.reinit() discards it";
            case WORKING -> "a rewind or clone is not complete";
            case WITNESS -> "it is a witness: it votes and holds no data";
            case REMOVED -> "it was taken out of the cluster; pg_replica.add_node() takes it back";
        };
        if (!byData.isEmpty()) return byData;
        if (observed.flags().fsyncOff()) return "fsync is off, so its WAL may not be on disk";
        if (OwnHealth.ails(turn)) return observed.flags().ailment().get();
        if (observed.flags().minimumRecoveryPending()) return "it has not reached its minimum recovery point";
        if (!observed.isPrimary() && !turn.server.endSeen()) return "the end of its WAL is not proven yet";
        return belowFloor(turn)
                ? "its WAL ends at " + end(turn) + ", before " + turn.instance.floor() + " that it reported earlier"
                : "";
    }

    /**
     * Data that ends before a position that was once reported was exchanged for older data (A9). A position goes back
     * only by a rewind, on any timeline, and a rewind begins with a new {@code DataRecord}.
     */
    public static boolean belowFloor(Turn turn) {
        return turn.instance.floor().bytesAfter(end(turn)) > FLOOR_SLACK_BYTES;
    }
}
