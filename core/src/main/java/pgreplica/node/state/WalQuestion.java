package pgreplica.node.state;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.message.WalFinding;

/**
 * A question that {@code WalComparison} asked a server about its WAL.
 *
 * @param summary    the summary of another server's WAL, to be compared; empty: sum up your own
 * @param questionId what the answer names; below zero, where no client's request is
 * @param answer     empty until there is one
 */
public record WalQuestion(NodeId node, Optional<WalFinding.Summary> summary, long questionId, long firstAskedMillis,
        long askedMillis,
        Optional<WalFinding> answer) {
    public WalQuestion askedAt(long nowMillis) {
        return new WalQuestion(node, summary, questionId, firstAskedMillis, nowMillis, answer);
    }

    public WalQuestion answered(WalFinding given) {
        return new WalQuestion(node, summary, questionId, firstAskedMillis, askedMillis, Optional.of(given));
    }
}
