package pgreplica.node.handover;

import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Membership;
import pgreplica.node.message.Action;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.Planned.Stopping;
import pgreplica.node.state.Progress;
import pgreplica.node.state.Progress.Stage;
import pgreplica.node.state.Turn;
import pgreplica.raft.Input;

/**
 * The last step of a planned handover: PostgreSQL shuts down, and the target takes over when it has the shutdown
 * checkpoint. It had every acknowledged commit before, so only the state of the data here depends on this wait.
 */
public final class Shutdown {
    /** The longest that writes pause for the shutdown. A checkpoint that comes later costs this node a rewind. */
    public static final long WITHIN_MILLIS = 3000;

    private Shutdown() {}

    /** @param receiver the name under which the target streams */
    static void begin(Turn turn, String receiver) {
        turn.log("shutting Postgres down, so that its WAL ends where the next primary takes over");
        turn.planned = turn.planned.with(Progress.of(Stage.SHUTS_DOWN, turn.now));
        turn.planned = turn.planned.gotOnAt(turn.now);
        turn.act(new Action.ShutDown(receiver));
    }

    /** The target has the shutdown checkpoint, or will not get it. */
    public static void waitNoLonger(Turn turn) {
        if (turn.planned.progress().stage() != Stage.SHUTS_DOWN) return;
        turn.planned = turn.planned.with(Progress.of(Stage.TRANSFERS, turn.now));
        turn.planned = turn.planned.gotOnAt(turn.now);
    }

    static void advance(Turn turn) {
        if (!turn.planned.progress().shutsDown() || turn.operation.restarting()) return;
        if (turn.planned.progress().stage() == Stage.SHUTS_DOWN) {
            if (turn.now < dueMillis(turn) && turn.leadership.leaving().isPresent()) return;
            turn.log(Action.Level.WARNING, "the handover goes on before the shutdown has ended; this node may be "
                    + "rewound at its next start");
            waitNoLonger(turn);
        }
        if (hasFailed(turn)) {
            if (turn.planned.stopping() == Stopping.NO)
                OwnServer.restart(turn, false, "it has shut down, and no other node has taken over");
        } else if (turn.raft.isLeader() && !turn.raft.released() && turn.raft.handover().isEmpty()) {
            var voter = Membership.voterOf(turn, turn.leadership.leaving().get().target());
            if (voter.isPresent()) Consensus.feed(turn, new Input.Transfer(voter.get(), true));
        }
    }

    /** Whether the target has not taken over in time, or this node leads again with a server that cannot serve. */
    static boolean hasFailed(Turn turn) {
        return turn.planned.progress().stage() == Stage.TRANSFERS
                && (turn.now >= dueMillis(turn) || turn.raft.isLeader() && turn.leadership.leaving().isEmpty());
    }

    static long dueMillis(Turn turn) {
        var progress = turn.planned.progress();
        return progress.sinceMillis()
                + (progress.stage() == Stage.SHUTS_DOWN ? WITHIN_MILLIS : 3L * turn.settings.electionTimeoutMillis());
    }
}
