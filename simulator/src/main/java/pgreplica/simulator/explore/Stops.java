package pgreplica.simulator.explore;

import pgreplica.node.message.Event;
import pgreplica.node.message.Request;
import pgreplica.node.state.Stage;

/** An operator stops a server or requests a handover, and what is promised then (P16). */
final class Stops {
    /** As long as the other limits of a handover, which {@link Normal} lets end with the leader's next heartbeat. */
    private static final int PATIENCE_MILLIS = 3 * Machine.ELECTION_TIMEOUT_MILLIS;

    private Stops() {}

    static void tell(Draft draft, int index, boolean drained, boolean stopWaits) {
        draft.step(index, new Event.HandoverSeen(PATIENCE_MILLIS, drained, stopWaits), 0);
    }

    /** Only a primary's postmaster holds a stop back. */
    static void stop(Draft draft, int index) {
        if (draft.server(index).isPrimary()) tell(draft, index, false, true);
        else draft.stopServer(index);
    }

    static void request(Draft draft, int index) {
        long id = 1;
        if (draft.machine.leaves) {
            tell(draft, index, false, false);
            id += draft.member(index).state().requests().size();
        }
        draft.step(index, new Event.Requested(id, new Request.Failover(false, false)), 0);
    }

    /**
     * Whether the commits of this primary may not be lost any more: it shuts down for a successor, or it refuses
     * writes, has nothing left to do, and a majority has answered all that it asked. This does not look at what it
     * asked.
     */
    static boolean mustKeepCommits(Draft draft, int index) {
        if (!draft.isLeader(index) || draft.server(index).isOpen()) return false;
        var state = draft.member(index).state();
        var stage = state.leaving().stage();
        boolean answered = state.raft().commitIndex() == state.raft().lastPosition().index();
        boolean waits = !stage.leavesFenceOpen() && draft.queue.isEmpty();
        return stage.shutsDown() || answered && (waits || stage == Stage.STOPPING);
    }
}
