package pgreplica.node;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;

/** Who votes. */
@OnlyReads
final class Membership {
    private Membership() {}

    /** A node that nobody has admitted, and that has not founded anything. */
    static boolean isBlank(Turn turn) {
        return turn.raft.configuration().isEmpty();
    }

    /** The founding nodes that do not vote yet, in words; empty if all do. */
    static String missingFounders(Turn turn) {
        var founding = turn.cluster.founding();
        if (founding.isEmpty()) return "this node belongs to no cluster yet";
        var missing = new StringBuilder();
        for (var node : founding.get().nodes()) {
            if (voterOf(turn, node).isPresent()) continue;
            if (!missing.isEmpty()) missing.append(", ");
            missing.append(node);
        }
        return missing.toString();
    }

    static Optional<VoterId> voterOf(Turn turn, NodeId node) {
        for (var voter : turn.raft.configuration().voters()) {
            if (voter.node().equals(node)) return Optional.of(voter);
        }
        return Optional.empty();
    }

    static boolean isMember(Turn turn, NodeId node) {
        return voterOf(turn, node).isPresent() || learnerOf(turn, node).isPresent();
    }

    static Optional<VoterId> learnerOf(Turn turn, NodeId node) {
        for (var learner : turn.raft.configuration().learners()) {
            if (learner.node().equals(node)) return Optional.of(learner);
        }
        return Optional.empty();
    }

    /**
     * What the others may learn from here: from a member of a cluster where its members are, before that the whole
     * list.
     */
    static String listText(Turn turn) {
        var text = new StringBuilder();
        for (var listed : turn.settings.listed()) {
            boolean told = !turn.isMember() || listed.node().equals(turn.self())
                    || isMember(turn, listed.node());
            if (!told) continue;
            if (!text.isEmpty()) text.append(',');
            text.append(listed.text());
        }
        return text.toString();
    }

    /** A node that belongs to no cluster yet is told by the leader that admits it. */
    static boolean isOfMyCluster(Turn turn, Envelope envelope) {
        if (turn.isMember()) {
            // A learner does not know the cluster's name before it has the first snapshot, but its number is known.
            boolean admitted = envelope.clusterId().isEmpty()
                    && turn.raft.configuration().hasMember(envelope.from());
            return admitted || turn.clusterId().equals(envelope.clusterId());
        }
        String ofData = turn.observed.identity().clusterId();
        return !envelope.clusterId().isEmpty() && (ofData.isEmpty() || ofData.equals(envelope.clusterId()));
    }
}
