package pgreplica.node.facts;

import pgreplica.cluster.Following;
import pgreplica.node.message.PeerMessage.Health;
import pgreplica.node.state.Turn;

/**
 * Answers whether the state of the server here stands against its promotion. A failed trial session is only a guess: it
 * may concern one role or database, or come from a load that has hit all servers. Such a node lets the others go first.
 * If none of them has become primary after a while, it is a candidate again.
 */
@OnlyReads
public final class OwnHealth {
    private OwnHealth() {}

    public static Health of(Turn turn) {
        return fails(turn) ? Health.FAILED : ignoresSessions(turn) ? Health.DOUBTFUL : Health.SOUND;
    }

    /** The server is not promoted, but its WAL counts. */
    public static boolean fails(Turn turn) {
        return turn.observed.fails() && !(turn.observed.flags().onlySessionsFail() && ignoresSessions(turn));
    }

    /** The server is not promoted, and its WAL does not count. */
    static boolean ails(Turn turn) {
        var flags = turn.observed.flags();
        return flags.probeFailed() || flags.logBlocked() || flags.noNewSessions() && !ignoresSessions(turn);
    }

    private static boolean ignoresSessions(Turn turn) {
        var flags = turn.observed.flags();
        if (!flags.onlySessionsFail() && !flags.noNewSessions()) return false;
        if (turn.cluster.following() == Following.YES || turn.fence.untilMillis() > 0) return false;
        // While another node accepts writes, the time of its departure is that of its last status.
        long since = Math.max(turn.reported.departedAtMillis(), turn.server.ailingSinceMillis());
        return turn.now - since >= 2 * turn.settings.syncPatienceMillis();
    }
}
