package pgreplica.node.leader;

import java.util.List;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.consensus.OwnWal;
import pgreplica.node.facts.Names;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.WalSource;
import pgreplica.node.message.Action;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.Leadership.Fetch;
import pgreplica.node.state.Turn;

/**
 * Before its promotion, the leader streams from a {@link WalSource}. That standby is sealed in the leader's term, so
 * its WAL does not grow, and no primary hears what the leader confirms to it (A7).
 */
final class WalFetch {
    private WalFetch() {}

    static void begin(Turn turn, WalSource source) {
        if (!turn.gate.isSealedIn(turn.term()) || turn.gate.upstream().isPresent()) return;
        noteProgress(turn);
        if (!source.continues(turn, OwnData.report(turn))) return;
        var timeline = source.report().timeline();
        turn.log("fetching WAL up to " + source.report().end() + " on timeline " + timeline + " from " + source.node());
        OwnServer.streamFromStandby(turn, source.node(), timeline, source.ancestry(turn));
    }

    /** A stream that has stalled stays open while the WAL is missing, so that it goes on when the fault is fixed. */
    static void advance(Turn turn) {
        if (!turn.leadership.hasBegunFetch() || turn.gate.upstream().isEmpty()) return;
        noteProgress(turn);
        boolean needed = turn.raft.isLeader() && WalSource.find(turn)
                .filter(source -> turn.gate.isOpenTo(source.node(), source.report().timeline(), turn.term()))
                .isPresent();
        if (!needed) OwnWal.seal(turn);
    }

    /** Ends the stream, if there is one. Returns whether the WAL here has stopped growing. */
    static boolean end(Turn turn) {
        if (!turn.leadership.hasBegunFetch()) return true;
        if (turn.gate.upstream().isPresent()) OwnWal.seal(turn);
        return turn.gate.isSealedIn(turn.term());
    }

    /** Replay counts, too: PostgreSQL connects only when it has replayed the WAL that it has. */
    private static void noteProgress(Turn turn) {
        var before = turn.leadership.fetch();
        var seen = turn.observed;
        if (before.flushed().equals(seen.flushed()) && before.replayed().equals(seen.replayed())) return;
        turn.leadership = turn.leadership.with(new Fetch(seen.flushed(), seen.replayed(), turn.now));
        turn.act(new Action.HurryReplay(turn.now + turn.settings.syncPatienceMillis()));
    }

    /** The name under which the leader may stream from the standby here, if any (B18). */
    static List<String> admitted(Turn turn) {
        if (!turn.gate.isSealedIn(turn.term()) || turn.gate.upstream().isPresent()) return List.of();
        var leader = turn.leaderNode();
        var status = leader.flatMap(node -> turn.peer(node).status()).filter(said -> said.phase() == Phase.STANDBY);
        if (status.isEmpty() || !OwnData.report(turn).isValid() || !WalSource.isBarredStandby(turn, turn.self()))
            return List.of();
        return List.of(Names.replication(leader.get(), status.get().incarnation(), turn.observed.timeline()));
    }
}
