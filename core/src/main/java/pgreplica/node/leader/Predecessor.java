package pgreplica.node.leader;

import pgreplica.node.facts.OldData;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnData;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Reports;
import pgreplica.node.state.Turn;

/** What an appointment's reason can say of the last primary that served. */
@OnlyReads
final class Predecessor {
    private Predecessor() {}

    /** Whether it has said where its WAL ends after it stopped taking writes. Otherwise it may have had more. */
    static boolean hasToldItsEnd(Turn turn) {
        if (turn.cluster.lastServing().isEmpty()) return true;
        var last = turn.cluster.lastServing().get();
        if (last.node().equals(turn.self()) || Primary.endOfStopped(turn, last).isPresent()) return true;
        boolean planned = switch (Primary.whyLastLeft(turn)) {
            case SWITCHOVER, STOP, RESTART -> true;
            default -> false;
        };
        // On a busy volume its report comes late, with its vote. It handed over only after its writes had stopped.
        if (planned && turn.mandate().isApproved()) return true;
        var report = Reports.of(turn).get(last.node());
        if (report == null || !report.endProven() || !report.timeline().equals(last.timeline())) return false;
        // A primary that handed over may have written more behind its closed fence, but acknowledged none of it.
        boolean handedOver = planned && report.primary() && turn.mandate().isHandover();
        return handedOver || !report.end().isAfter(OwnData.end(turn));
    }

    /**
     * Whether it has left no note of its end, and all nodes have restarted that had heard what its commits waited for.
     */
    static boolean isForgotten(Turn turn) {
        return turn.cluster.lastServing().filter(last -> last.timeline().isAfter(turn.server.commits().timeline())
                && !OldData.isFollowerHeard(turn, last.timeline()) && Primary.endOfStopped(turn, last).isEmpty())
                .isPresent();
    }
}
