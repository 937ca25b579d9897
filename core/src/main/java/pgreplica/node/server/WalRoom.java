package pgreplica.node.server;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event.KeptWal;
import pgreplica.node.message.Event.WalDisk;
import pgreplica.node.message.Event.WalKept;
import pgreplica.node.state.Turn;

/**
 * The one rule that gives up a replication slot: when the disk of {@code pg_wal} is short, or when a node has been away
 * for a while and its slot has passed a bound. WAL that this server has still to archive is never given up.
 */
public final class WalRoom {
    private static final long MEGABYTE = 1024 * 1024;
    private static final long NODE_BOUND_BYTES = 10 * 1024 * MEGABYTE;
    /** A server or its host restarts in less time. */
    private static final long AWAY_MILLIS = 120_000;

    private final Turn turn;
    private final WalKept look;
    private final WalDisk disk;
    /** The oldest WAL that anybody keeps is so far back. */
    private final long mostBytes;

    private WalRoom(Turn turn, WalKept look) {
        this.turn = turn;
        this.look = look;
        disk = look.disk();
        long most = look.archiveBytes();
        for (var kept : look.slots()) most = Math.max(most, kept.bytes());
        mostBytes = most;
    }

    public static void judge(Turn turn, WalKept look) {
        new WalRoom(turn, look).judge();
    }

    private void judge() {
        if (mostBytes > Division.quotient(limitBytes(), 3)) SlotsOfNodes.hurry(turn);
        var oldest = oldestIfThatFreesWal();
        var lacksRoom = lackingRoom(oldest);
        var names = new ArrayList<String>();
        for (var kept : look.slots()) {
            // A standby would make the slot anew where it is, as long as somebody else keeps that WAL.
            boolean overdue = isOverdue(kept)
                    && (turn.observed.isPrimary() || areOverdue(oldest) && oldest.contains(kept));
            if (!overdue && !lacksRoom.contains(kept)) continue;
            names.add(kept.slot());
            turn.log("pg_replica gives up " + megabytes(kept.bytes()) + " of WAL that this server keeps for slot \""
                    + kept.slot() + "\": "
                    + (overdue ? "its node is away" : "the disk of pg_wal has no more room for it")
                    + "; " + consequence(kept));
        }
        // While there is room, the WAL can wait for the next ordinary checkpoint, which disturbs clients less.
        boolean atOnce = !lacksRoom.isEmpty() || disk.availableBytes() < 2 * (disk.leastBytes() + checkpointBytes());
        turn.act(new Action.MakeRoom(look.lookId(), List.copyOf(names), atOnce, warning(oldest)));
    }

    /** The slots that keep the oldest WAL. None, if the archive or a slot that has to stay keeps that WAL as well. */
    private List<KeptWal> oldestIfThatFreesWal() {
        if (look.archiveBytes() == mostBytes) return List.of();
        var oldest = new ArrayList<KeptWal>();
        for (var kept : look.slots()) {
            if (kept.bytes() < mostBytes) continue;
            if (!mayGo(kept)) return List.of();
            oldest.add(kept);
        }
        return List.copyOf(oldest);
    }

    private boolean mayGo(KeptWal kept) {
        if (disk.limitIsSet() && !kept.ours()) return false;
        // Standbys and users' slots that are a little behind are not to blame for a disk that other things fill. Any
        // new slot keeps up to two segments, and would be given up again and again.
        long blamelessBytes = kept.connected() || !kept.ours() ? disk.leastBytes() : 2 * disk.segmentBytes();
        long keptAnyway = Math.max(disk.keepSizeBytes(), turn.observed.isPrimary() ? 0 : look.sinceCheckpointBytes());
        return kept.bytes() - keptAnyway >= blamelessBytes;
    }

    /** A standby that commits wait for goes last, since they would then wait for its clone. */
    private List<KeptWal> lackingRoom(List<KeptWal> oldest) {
        var others = new ArrayList<KeptWal>();
        if (mostBytes <= limitBytes()) return others;
        for (var kept : oldest) {
            if (!commitsWaitFor(kept)) others.add(kept);
        }
        boolean lastReserve = mostBytes > limitBytes() + Division.quotient(disk.leastBytes(), 2);
        return others.isEmpty() && lastReserve ? oldest : others;
    }

    /**
     * How much WAL may be kept. Files that only wait for their removal count as room: otherwise one slot after the
     * other would go while the checkpoint for the first one runs.
     */
    private long limitBytes() {
        return capacityBytes() - disk.leastBytes() - checkpointBytes();
    }

    private long capacityBytes() {
        return disk.availableBytes() + disk.walBytes();
    }

    /**
     * Room for the WAL that is written until a checkpoint has removed the old one. A user's own limit allows for it.
     */
    private long checkpointBytes() {
        return disk.limitIsSet() ? 0 : Math.min(disk.maxWalBytes(), Division.quotient(capacityBytes(), 4));
    }

    private boolean areOverdue(List<KeptWal> slots) {
        for (var kept : slots) {
            if (!isOverdue(kept)) return false;
        }
        return true;
    }

    /** WAL since the last checkpoint does not count against the bound, because a new slot begins there. */
    private boolean isOverdue(KeptWal kept) {
        long boundBytes = Math.min(NODE_BOUND_BYTES, Division.quotient(disk.sizeBytes(), 3));
        if (disk.limitIsSet() || !kept.forNode() || kept.bytes() - look.sinceCheckpointBytes() <= boundBytes)
            return false;
        // A node that recovers, or is rewound or cloned, answers although it does not read from its slot.
        long silentMillis = nodeOf(kept).map(node -> turn.now - turn.peer(node).heardAtMillis()).orElse(Long.MAX_VALUE);
        return Math.min(kept.unreadMillis(), silentMillis) >= AWAY_MILLIS && mayGo(kept) && !commitsWaitFor(kept);
    }

    private Optional<NodeId> nodeOf(KeptWal kept) {
        for (var listed : turn.settings.listed()) {
            if (Names.slot(listed.node()).equals(kept.slot())) return Optional.of(listed.node());
        }
        return Optional.empty();
    }

    private boolean commitsWaitFor(KeptWal kept) {
        var node = nodeOf(kept);
        if (node.isEmpty() || !Primary.servesHere(turn) || !turn.cluster.sync().hasNode(node.get())) return false;
        // A standby that is about as far behind cannot stand in: it has lost its own slot, or is the next to.
        return !Copies.commitsGoOnWithout(turn, node.get(), Division.quotient(kept.bytes(), 2));
    }

    private String consequence(KeptWal kept) {
        if (!kept.forNode() && !kept.ours()) return "the slot is lost, and its reader gets an error";
        if (!turn.observed.isPrimary()) return "that WAL is missing here if this server becomes the primary";
        return "the node is cloned, unless it can catch up from the archive"
                + (commitsWaitFor(kept) ? ", and commits wait for it" : "");
    }

    /** For {@code check()}, from two thirds of the limit on. */
    private String warning(List<KeptWal> oldest) {
        if (mostBytes <= Math.max(disk.leastBytes(), 2 * Division.quotient(limitBytes(), 3))) return "";
        var kept = megabytes(mostBytes) + " of WAL are kept for ";
        if (look.archiveBytes() == mostBytes)
            return kept + "the archive, and the disk is full at " + megabytes(capacityBytes());
        if (oldest.isEmpty()) return "";
        return kept + "slot \"" + oldest.getFirst().slot() + "\", and are given up at "
                + megabytes(Math.max(limitBytes(), disk.leastBytes()));
    }

    private static String megabytes(long bytes) {
        return Division.quotient(bytes, MEGABYTE) + " MB";
    }
}
