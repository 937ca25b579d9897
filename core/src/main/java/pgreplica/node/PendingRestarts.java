package pgreplica.node;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.node.PeerMessage.NodeStatus;
import pgreplica.node.Restarts.Server;

/** Every node knows of every server when it started, and which settings wait for its next start. */
final class PendingRestarts {
    private static final String VERB = "server_waits";

    private PendingRestarts() {}

    static void learn(Turn turn, NodeId node, Server server) {
        if (turn.restarts.server(node).equals(server)) return;
        turn.restarts = turn.restarts.with(node, server);
        turn.lastSent.publishAtMillis = turn.now;
        if (!node.equals(turn.self())) return;
        for (var peer : turn.peers.keySet()) tell(turn, peer);
    }

    /** Tells a node when the server here started, and which of its settings wait for a restart. */
    static void tell(Turn turn, NodeId node) {
        var server = turn.restarts.server(turn.self());
        if (server.equals(Server.UNKNOWN) || !turn.peer(node).connected()) return;
        var words = new ArrayList<String>();
        words.add(Long.toString(server.startedMillis()));
        words.add(server.obstacle());
        words.addAll(server.waiting());
        turn.send(node, Notice.of(VERB, words));
    }

    /**
     * Asks a node for its pending restarts if they are unknown: it may have sent them before it was listed here. An
     * older release would not understand the question.
     */
    static void askIfUnknown(Turn turn, NodeId node, NodeStatus status) {
        boolean asks = turn.restarts.servers().containsKey(turn.self())
                && status.version().equals(turn.settings.version());
        if (asks && turn.restarts.server(node).equals(Server.UNKNOWN)) {
            turn.send(node, Notice.of(VERB, List.of()));
        }
    }

    /** The rows of members(), each with the settings that wait for a restart of its server. */
    static List<List<String>> shown(Turn turn, List<List<String>> members) {
        var shown = new ArrayList<List<String>>();
        for (var member : members) {
            var row = new ArrayList<>(member);
            row.add(Texts.list(turn.restarts.server(new NodeId(member.getFirst())).waiting()));
            shown.add(List.copyOf(row));
        }
        return List.copyOf(shown);
    }

    static boolean isAbout(String verb) {
        return verb.equals(VERB);
    }

    /** Takes in another node's notice. A notice without words asks for this server's. */
    static void heard(Turn turn, NodeId from, List<String> words) {
        if (words.isEmpty()) tell(turn, from);
        if (words.size() < 2 || !Texts.isNumber(words.getFirst())) return;
        var waiting = List.copyOf(words.subList(2, words.size()));
        learn(turn, from, new Server(Long.parseLong(words.getFirst()), waiting, words.get(1)));
    }
}
