package pgreplica.node.state;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import pgreplica.base.FrozenMap;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.node.message.PeerMessage.Departure;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.Verdict;

/**
 * What the other nodes and the SQL functions were last told, so that nothing is sent twice without need.
 *
 * @param status              without the parts whose change may wait
 * @param publishAtMillis     when the moving tables are published at the latest
 * @param degradedSinceMillis since when missing nodes have left the cluster without redundancy; 0: they have not
 * @param departedAtMillis    when another node was last known to take writes; 0: not known
 * @param readersUntilMillis  the deadline of the last {@code KeepReaders}
 * @param verdicts            this node's last one, and those that other nodes have sent
 * @param verdictSentMillis   when this node's was last sent; 0: it has changed since
 * @param warmth              the percent that this node and the others have told last
 */
public record Reported(Optional<NodeStatus> status, long statusAtMillis, Optional<Moving> moving, long publishAtMillis,
        Optional<Settled> settled, long degradedSinceMillis, Departure departure, long departedAtMillis,
        long readersUntilMillis, List<Backlog> backlogs, SortedMap<NodeId, Verdict> verdicts, long verdictSentMillis,
        SortedMap<NodeId, Integer> warmth) {
    public static final Reported NONE = new Reported(Optional.empty(), 0, Optional.empty(), 0, Optional.empty(), 0,
            Departure.NONE, 0, 0, List.of(), FrozenMap.empty(), 0, FrozenMap.empty());

    /** A streaming standby has had WAL to replay since this time, and has stayed at {@code replayed}. */
    public record Backlog(NodeId node, Lsn replayed, long sinceMillis) {}

    /** The facts whose change is published at once in {@code status()} and {@code members()}. */
    public record Moving(Optional<NodeStatus> status, boolean leads, boolean knowsLeader, String primary,
            String fenceReason, String syncMode, String syncState, boolean paused) {}

    /** The facts that the other tables are made of. */
    public record Settled(boolean leads, int rule, String ruleText, Timeline timeline, boolean forkRecorded,
            List<List<String>> checks) {}

    public Reported withStatus(Optional<NodeStatus> sent, long atMillis) {
        return new Reported(sent, atMillis, moving, publishAtMillis, settled, degradedSinceMillis, departure,
                departedAtMillis, readersUntilMillis, backlogs, verdicts, verdictSentMillis, warmth);
    }

    public Reported withMoving(Optional<Moving> published, long nextAtMillis) {
        return new Reported(status, statusAtMillis, published, nextAtMillis, settled, degradedSinceMillis, departure,
                departedAtMillis, readersUntilMillis, backlogs, verdicts, verdictSentMillis, warmth);
    }

    public Reported withSettled(Optional<Settled> published) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, published, degradedSinceMillis, departure,
                departedAtMillis, readersUntilMillis, backlogs, verdicts, verdictSentMillis, warmth);
    }

    public Reported withDeparture(Departure known, long atMillis) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, settled, degradedSinceMillis, known,
                atMillis, readersUntilMillis, backlogs, verdicts, verdictSentMillis, warmth);
    }

    public Reported withReadersUntil(long millis) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, settled, degradedSinceMillis, departure,
                departedAtMillis, millis, backlogs, verdicts, verdictSentMillis, warmth);
    }

    public Reported withBacklogs(List<Backlog> seen) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, settled, degradedSinceMillis, departure,
                departedAtMillis, readersUntilMillis, seen, verdicts, verdictSentMillis, warmth);
    }

    public Reported withVerdict(NodeId node, Verdict verdict, long sentMillis) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, settled, degradedSinceMillis, departure,
                departedAtMillis, readersUntilMillis, backlogs, FrozenMap.with(verdicts, node, verdict), sentMillis,
                warmth);
    }

    public Reported withDegradedSince(long millis) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, settled, millis, departure,
                departedAtMillis, readersUntilMillis, backlogs, verdicts, verdictSentMillis, warmth);
    }

    public Reported withWarmth(NodeId node, int percent) {
        return new Reported(status, statusAtMillis, moving, publishAtMillis, settled, degradedSinceMillis, departure,
                departedAtMillis, readersUntilMillis, backlogs, verdicts, verdictSentMillis,
                FrozenMap.with(warmth, node, percent));
    }
}
