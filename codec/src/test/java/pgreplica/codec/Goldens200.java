package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.node.message.PeerMessage.LogicalSlots;
import pgreplica.node.message.PeerMessage.Verdict;

/** The verbs that release 2.0.0 added. */
final class Goldens200 {
    private Goldens200() {}

    static List<Golden> all() {
        var n2 = new NodeId("n2");
        var n3 = new NodeId("n3");
        return List.of(message("logical-slots", new LogicalSlots("+orders -audit ")), message("verdict",
                new Verdict(new Term(7), new Verdict.Words("a headline", "an outlook", "a loss", "advice"), "a risk",
                        new TreeSet<>(List.of(n2, n3)), new TreeSet<>(List.of(n3)),
                        new TreeMap<>(Map.of(n2, "a note", n3, "")), new TreeMap<>(Map.of(n2, "an obstacle")),
                        new TreeMap<>(Map.of(n3, "a row")))));
    }
}
