package pgreplica.node.state;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.node.message.ServerStart;

/**
 * Which servers wait for a restart, and the round of restarts that an operator has asked this primary for. Only this
 * process knows of the round: it is forgotten with the primary, which leaves every server running.
 *
 * @param servers       what each node has said, this one's host included
 * @param wouldNotStart the server here would not start with its files as they are
 */
public record Restarts(SortedMap<NodeId, ServerStart> servers, Optional<Round> round, boolean wouldNotStart,
        Trials trials) {
    public static final Restarts NONE = new Restarts(new TreeMap<>(), Optional.empty(), false,
            new Trials(List.of(), 0, 0));

    /**
     * @param awaited     the nodes that this primary has asked to try their next start, and that have not answered
     * @param askedMillis when it asked them
     * @param triedMillis when the server here last ended such a trial; 0 if it never did
     */
    public record Trials(List<NodeId> awaited, long askedMillis, long triedMillis) {}

    /**
     * @param left          the servers that have not been restarted; it is the turn of the first
     * @param sinceMillis   since when it is that server's turn
     * @param toldMillis    when that server was last told to restart, 0 if it was not
     * @param startedMillis that server's start time when it was first told
     */
    public record Round(List<NodeId> left, long sinceMillis, long toldMillis, long startedMillis, List<NodeId> done) {
        public NodeId current() {
            return left.getFirst();
        }

        public Round told(long nowMillis, long started) {
            return new Round(left, sinceMillis, nowMillis, toldMillis == 0 ? started : startedMillis, done);
        }
    }

    public ServerStart server(NodeId node) {
        return servers.getOrDefault(node, ServerStart.UNKNOWN);
    }

    public Restarts with(NodeId node, ServerStart server) {
        return new Restarts(FrozenMap.with(servers, node, server), round, wouldNotStart, trials);
    }

    public Restarts with(Optional<Round> another) {
        return new Restarts(servers, another, wouldNotStart, trials);
    }

    public Restarts withOwn(boolean fails) {
        return new Restarts(servers, round, fails, trials);
    }

    public Restarts with(Trials next) {
        return new Restarts(servers, round, wouldNotStart, next);
    }

    /** Whether the next restart of this node's server is the one that was asked for. */
    public boolean isTurnOf(NodeId node) {
        return round.isPresent() && round.get().current().equals(node) && round.get().toldMillis() > 0;
    }
}
