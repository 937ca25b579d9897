package pgreplica.node;

import pgreplica.node.message.PeerMessage;
import pgreplica.raft.Message;

/** Decides the elections of a {@link SmallCluster}. */
final class Elections {
    private Elections() {}

    /** Other nodes get no pre-vote, so they lead only when leadership is handed to them. */
    static void letWin(SmallCluster cluster, String node) {
        cluster.loses = (from, sent) -> !from.name().equals(node)
                && sent.envelope().message() instanceof PeerMessage.Raft(Message.PreVoteRequest _);
    }
}
