package pgreplica.node.server;

import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.state.Turn;

/**
 * A standby stops its replay at a setting that is higher on its primary, and gets that value with its next start. All
 * standbys stop at the same record, and the primary needs the votes of some. So they restart one after the other, in
 * the order of their names: that of their lists differs once a node was taken out and added again.
 */
public final class StoppedReplay {
    /** Longer than a restart takes. Nodes of release 1.1.0 go by these turns alone. */
    private static final long TURN_MILLIS = 10_000;

    private StoppedReplay() {}

    public static void told(Turn turn, long waitedMillis, String why) {
        if (!turn.observed.isStandby() || turn.operation.restarting()) return;
        int before = 0;
        boolean othersAreThrough = true;
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (node.compareTo(turn.self()) >= 0 || isPrimary(turn, node)) continue;
            before++;
            othersAreThrough &= isThrough(turn, node);
        }
        if (othersAreThrough || waitedMillis >= before * TURN_MILLIS) OwnServer.restart(turn, false, why);
    }

    private static boolean isPrimary(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        return peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())
                && peer.status().get().phase() == Phase.PRIMARY;
    }

    /** It runs, and has replayed the record that stops this server, or replays nothing at all. */
    private static boolean isThrough(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        if (!peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())) return false;
        var status = peer.status().get();
        return peer.isWitness() || status.streaming() && status.replayed().isAfter(turn.observed.replayed());
    }
}
