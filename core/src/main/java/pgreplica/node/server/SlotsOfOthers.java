package pgreplica.node.server;

import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.Primary;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Slot;
import pgreplica.node.state.Turn;

/**
 * Physical slots on the primary that do not belong to nodes, but to a backup tool or a standby outside of the cluster.
 * Every standby keeps a copy of each, so that they survive a failover.
 */
public final class SlotsOfOthers {
    private SlotsOfOthers() {}

    /** Sends the slots of the server here to the standbys, if it is the serving primary. */
    public static void tell(Turn turn, List<Slot> slots) {
        if (!Primary.servesHere(turn)) return;
        // The host here notes them, too, so that it knows which slots are copies when it becomes a standby.
        turn.act(new Action.CopySlots(slots));
        for (var peer : turn.peers.entrySet()) {
            if (peer.getValue().connected() && !peer.getValue().isWitness()) {
                turn.send(peer.getKey(), new PeerMessage.SlotsOfOthers(slots));
            }
        }
    }

    /**
     * Takes slots only from the primary that this standby follows: those of another node may be out of date. After a
     * rewind or clone they come before the server is consistent.
     */
    public static void heard(Turn turn, NodeId from, List<Slot> slots) {
        boolean replays = turn.observed.isStandby() || turn.observed.phase() == Phase.STARTING;
        if (!replays || !turn.gate.upstream().equals(Optional.of(from))) return;
        turn.act(new Action.CopySlots(slots));
    }
}
