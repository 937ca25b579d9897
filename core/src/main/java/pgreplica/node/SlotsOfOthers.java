package pgreplica.node;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;

/**
 * Physical slots on the primary that do not belong to nodes, but to a backup tool or a standby outside of the cluster.
 * Every standby keeps a copy of each, so that they survive a failover.
 */
final class SlotsOfOthers {
    private static final String VERB = "slots_of_others";

    private SlotsOfOthers() {}

    /** Sends the slots of the server here to the standbys, if it is the serving primary. */
    static void tell(Turn turn, List<Slot> slots) {
        if (!Primary.servesHere(turn)) return;
        // The host here notes them, too, so that it knows which slots are copies when it becomes a standby.
        turn.act(new Action.CopySlots(slots));
        var words = new ArrayList<String>();
        for (var slot : slots) {
            words.add(slot.name());
            words.add(Long.toString(slot.restart().value()));
        }
        for (var peer : turn.peers.entrySet()) {
            if (peer.getValue().connected() && !peer.getValue().isWitness()) {
                turn.send(peer.getKey(), Notice.of(VERB, words));
            }
        }
    }

    static boolean isAbout(String verb) {
        return verb.equals(VERB);
    }

    /** Takes slots only from the primary that this standby follows: those of another node may be out of date. */
    static void heard(Turn turn, NodeId from, List<String> words) {
        if (!turn.observed.isStandby() || !turn.gate.upstream().equals(Optional.of(from))) return;
        var slots = new ArrayList<Slot>();
        for (int i = 0; i + 1 < words.size(); i += 2) {
            if (!Texts.isNumber(words.get(i + 1))) return;
            slots.add(new Slot(words.get(i), new Lsn(Long.parseLong(words.get(i + 1))), false));
        }
        turn.act(new Action.CopySlots(List.copyOf(slots)));
    }
}
