package pgreplica.node.server;

import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event.KeptWal;
import pgreplica.node.message.Event.RoomIsShort;
import pgreplica.node.state.Turn;

/**
 * Decides which slot is given up when the disk of {@code pg_wal} fills. A server that cannot write WAL is lost, while a
 * node that has missed some is only cloned.
 */
public final class WalRoom {
    private static final long MEGABYTE = 1024 * 1024;

    private WalRoom() {}

    /** Only the slot that keeps the most counts: to give up another one would remove no WAL. */
    public static void isShort(Turn turn, RoomIsShort room) {
        var greatest = greatest(room);
        if (greatest.isEmpty()) return;
        var kept = greatest.get();
        var node = nodeOf(turn, kept);
        // Commits would wait until that standby is cloned. As long as they wait for it, it has a chance to catch up.
        boolean needed = node.isPresent() && commitsWaitFor(turn, node.get(), kept);
        if (needed && room.availableBytes() >= Division.quotient(room.leastBytes(), 2)) return;
        turn.log("pg_replica gives up " + Division.quotient(kept.bytes(), MEGABYTE) + " MB of WAL that slot \""
                + kept.slot() + "\" keeps for somebody who is " + (kept.connected() ? "too slow" : "away") + ": "
                + Division.quotient(room.availableBytes(), MEGABYTE) + " MB are left for \"pg_wal\"; "
                + (node.isEmpty() ? "should this server become the primary, whoever reads from the slot misses WAL"
                        : "the node is cloned when it is back" + (needed ? ", and commits wait for it" : "")));
        turn.act(new Action.GiveUpSlot(room.lookId(), kept.slot()));
    }

    private static Optional<KeptWal> greatest(RoomIsShort room) {
        Optional<KeptWal> greatest = Optional.empty();
        for (var kept : room.slots()) {
            // A new slot keeps up to two segments, and would be given up again and again.
            if (Division.quotient(kept.bytes(), 2) < room.segmentBytes()) continue;
            // A standby that is a moment behind is not to blame for a disk that other things fill.
            if (kept.connected() && kept.bytes() <= room.leastBytes()) continue;
            if (greatest.isEmpty() || kept.bytes() > greatest.get().bytes()) greatest = Optional.of(kept);
        }
        return greatest;
    }

    private static Optional<NodeId> nodeOf(Turn turn, KeptWal kept) {
        for (var listed : turn.settings.listed()) {
            if (Names.slot(listed.node()).equals(kept.slot())) return Optional.of(listed.node());
        }
        return Optional.empty();
    }

    private static boolean commitsWaitFor(Turn turn, NodeId node, KeptWal kept) {
        // A standby that is about as far behind cannot stand in: it has lost its own slot, or is the next to.
        long mostLagBytes = Division.quotient(kept.bytes(), 2);
        if (!Primary.servesHere(turn) || Copies.commitsGoOnWithout(turn, node, mostLagBytes)) return false;
        return turn.cluster.sync().hasNode(node);
    }
}
