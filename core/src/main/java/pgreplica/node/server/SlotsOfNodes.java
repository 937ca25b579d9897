package pgreplica.node.server;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.instance.Observation;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.Names;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.Slot;
import pgreplica.node.state.NodeState.KeptSlots;
import pgreplica.node.state.Turn;

/** Every data node keeps a slot for every other, so that whoever becomes primary has their WAL (lesson 36). */
public final class SlotsOfNodes {
    private SlotsOfNodes() {}

    public static void keepSlots(Turn turn) {
        keepSlots(turn, false);
    }

    /** A standby moves its slots for other nodes only now and then. In a burst of WAL that alone could cost them. */
    static void hurry(Turn turn) {
        if (turn.observed.isStandby()) keepSlots(turn, true);
    }

    private static void keepSlots(Turn turn, boolean hurries) {
        boolean hasData = turn.isMember() && (turn.observed.isPrimary() || turn.observed.isStandby())
                && turn.instance.explained().contains(turn.observed.timeline());
        if (!hasData || turn.operation.restarting()) return;
        // RequiredWalChange lets logical decoding go on at this pace.
        boolean decodes = turn.observed.isPrimary() && turn.server.failoverSlots() > 0
                && turn.cluster.required().isPresent();
        long interval = turn.settings.electionTimeoutMillis() * (decodes ? 1L : 10L);
        long age = turn.now - turn.slots.atMillis();
        boolean due = age >= interval
                || age >= turn.settings.heartbeatMillis() && (hurries || nodeWaitsForItsSlot(turn));
        if (!due && !turn.factsChanged()) return;
        var slots = new ArrayList<Slot>();
        int majority = turn.raft.configuration().majority();
        var names = new ArrayList<String>();
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (node.equals(turn.self()) || turn.peer(node).isWitness() || turn.cluster.removed().contains(node))
                continue;
            var flushed = turn.peer(node).status().map(NodeStatus::flushed).orElse(Lsn.ZERO);
            boolean votes = Membership.voterOf(turn, node).isPresent();
            slots.add(new Slot(Names.slot(node), turn.observed.isPrimary() ? Lsn.ZERO : flushed, votes));
            names.add(Names.slot(node));
        }
        if (!due && turn.slots.phase() == turn.observed.phase() && turn.slots.names().equals(names)) return;
        turn.slots = new KeptSlots(turn.observed.phase(), List.copyOf(names), turn.now, turn.slots.lacks(),
                turn.slots.logical());
        turn.act(new Action.EnsureSlots(List.copyOf(slots), majority));
    }

    /**
     * Since PostgreSQL 18 nobody streams from a lost slot, and commits may be waiting for its node. One request is not
     * enough, since the checkpointer may still hold the slot. The slot of a node that is away would only keep WAL.
     */
    private static boolean nodeWaitsForItsSlot(Turn turn) {
        if (turn.slots.phase() != Observation.Phase.PRIMARY) return false;
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            boolean streams = turn.peer(node).status().map(NodeStatus::streaming).orElse(false);
            if (streams || node.equals(turn.self()) || !Membership.answers(turn, node)) continue;
            var slot = Names.slot(node);
            if (turn.slots.names().contains(slot) && !turn.observed.slots().contains(slot)) return true;
        }
        return false;
    }

    /** They are asked for again when a fact changes. */
    static void failed(Turn turn) {
        turn.slots = new KeptSlots(Observation.Phase.DOWN, List.of(), turn.slots.atMillis(), turn.slots.lacks(),
                turn.slots.logical());
    }
}
