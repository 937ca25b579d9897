package pgreplica.node;

import pgreplica.base.NodeId;

/**
 * A question that {@link WalComparison} asked a server about its WAL.
 *
 * @param text       the summary of another server's WAL, to be compared; empty: sum up your own
 * @param questionId what the answer names; below zero, where no client's request is
 * @param answer     empty until there is one
 */
public record WalQuestion(NodeId node, String text, long questionId, long firstAskedMillis, long askedMillis,
        String answer) {
    WalQuestion askedAt(long nowMillis) {
        return new WalQuestion(node, text, questionId, firstAskedMillis, nowMillis, answer);
    }

    WalQuestion answered(String given) {
        return new WalQuestion(node, text, questionId, firstAskedMillis, askedMillis, given);
    }
}
