package pgreplica.node.server;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Slot;
import pgreplica.node.state.NodeState.KeptSlots;
import pgreplica.node.state.Turn;

/**
 * Physical slots on the primary that do not belong to nodes, but to a backup tool or a standby outside of the cluster.
 * Every standby keeps a copy of each, so that they survive a failover. Of logical slots it learns only the names.
 */
public final class SlotsOfOthers {
    private SlotsOfOthers() {}

    /** Sends the slots of the server here to the standbys, if it is the serving primary. */
    public static void tell(Turn turn, List<Slot> slots) {
        if (!Primary.servesHere(turn)) return;
        if (slots.isEmpty()) keep(turn, List.of());
        // The host here notes them, too, so that it knows which slots are copies when it becomes a standby.
        turn.act(new Action.CopySlots(slots));
        tellStandbys(turn, new PeerMessage.SlotsOfOthers(slots));
    }

    private static void tellStandbys(Turn turn, PeerMessage message) {
        for (var peer : turn.peers.entrySet()) {
            if (peer.getValue().connected() && !peer.getValue().isWitness()) turn.send(peer.getKey(), message);
        }
    }

    /**
     * Takes slots only from the primary that this standby follows: those of another node may be out of date. After a
     * rewind or clone they come before the server is consistent.
     */
    public static void heard(Turn turn, NodeId from, List<Slot> slots) {
        if (Primary.servesHere(turn)) noteLacks(turn, from, slots);
        boolean replays = turn.observed.isStandby() || turn.observed.phase() == Phase.STARTING;
        if (!replays || !turn.gate.upstream().equals(Optional.of(from))) return;
        turn.act(new Action.CopySlots(slots));
        if (!slots.isEmpty()) turn.send(from, new PeerMessage.SlotsOfOthers(withoutWalHere(turn, slots)));
    }

    /** Every standby learns the primary's logical slots, so that as the next primary it knows which ones it lacks. */
    public static void tellLogical(Turn turn, Event.LogicalSlotsSeen seen) {
        turn.slots = new KeptSlots(turn.slots.phase(), turn.slots.names(), turn.slots.atMillis(), turn.slots.lacks(),
                seen);
        tellStandbys(turn, new PeerMessage.LogicalSlots(seen.list()));
    }

    public static void heardLogical(Turn turn, NodeId from, String list) {
        if (turn.gate.upstream().equals(Optional.of(from))) turn.act(new Action.NoteLogicalSlots(list));
    }

    /** A clone begins at a recent checkpoint, so it lacks the WAL that a delayed standby has still to receive. */
    private static List<Slot> withoutWalHere(Turn turn, List<Slot> slots) {
        var lacked = new ArrayList<Slot>();
        for (var slot : slots) {
            if (slot.restart().isAfter(Lsn.ZERO) && turn.observed.oldest().isAfter(slot.restart())) lacked.add(slot);
        }
        return List.copyOf(lacked);
    }

    private static void noteLacks(Turn turn, NodeId standby, List<Slot> slots) {
        var lacks = new ArrayList<KeptSlots.Lack>();
        for (var lack : turn.slots.lacks()) {
            if (!lack.node().equals(standby)) lacks.add(lack);
        }
        for (var slot : slots) lacks.add(new KeptSlots.Lack(standby, slot.name()));
        keep(turn, List.copyOf(lacks));
    }

    private static void keep(Turn turn, List<KeptSlots.Lack> lacks) {
        turn.slots = new KeptSlots(turn.slots.phase(), turn.slots.names(), turn.slots.atMillis(), lacks,
                turn.slots.logical());
    }
}
