package pgreplica.node.leader;

import pgreplica.cluster.ChangeCause;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.Reports;
import pgreplica.node.state.Turn;

/** What an appointment's reason can say of the last primary that served. */
@OnlyReads
final class Predecessor {
    private Predecessor() {}

    static ChangeCause whyItLeft(Turn turn) {
        if (turn.cluster.lastServing().isEmpty()) return ChangeCause.FOUNDING;
        var last = turn.cluster.lastServing().get();
        var own = turn.reported.departure();
        if (own.explains(last.timeline())) return own.cause();
        boolean wasSeen = own.timeline().equals(last.timeline());
        for (var node : turn.peers.keySet()) {
            if (!Membership.answers(turn, node)) continue;
            var said = turn.peer(node).status().get().departure();
            if (said.explains(last.timeline())) return said.cause();
            wasSeen = wasSeen || said.timeline().equals(last.timeline());
        }
        // A primary with priority 0 that has never accepted writes notes no cause.
        if (turn.mandate().isApproved() && Membership.answers(turn, last.node())
                && turn.peer(last.node()).status().filter(said -> said.priority() == 0).isPresent())
            return ChangeCause.SWITCHOVER;
        if (OldData.endOfStopped(turn, last).isPresent()) return ChangeCause.STOP;
        if (!wasSeen) return ChangeCause.UNKNOWN;
        return last.node().equals(turn.self()) ? ChangeCause.CRASH : ChangeCause.SILENT_HOST;
    }

    /** Whether it has said where its WAL ends after it stopped taking writes. Otherwise it may have had more. */
    static boolean hasToldItsEnd(Turn turn) {
        if (turn.cluster.lastServing().isEmpty()) return true;
        var last = turn.cluster.lastServing().get();
        if (last.node().equals(turn.self()) || OldData.endOfStopped(turn, last).isPresent()) return true;
        var report = Reports.of(turn).get(last.node());
        if (report == null || !report.endProven() || !report.timeline().equals(last.timeline())) return false;
        // A primary that handed over may have written more behind its closed fence, but acknowledged none of it.
        boolean handedOver = switch (whyItLeft(turn)) {
            case SWITCHOVER, STOP, RESTART -> report.primary() && turn.mandate().isHandover();
            default -> false;
        };
        return handedOver || !report.end().isAfter(OwnData.end(turn));
    }
}
