package pgreplica.node.membership;

import java.util.Optional;
import pgreplica.base.VoterId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.instance.DataCondition;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Membership;
import pgreplica.node.server.OwnServer;
import pgreplica.node.state.Turn;
import pgreplica.raft.Configuration;
import pgreplica.raft.Input;

/**
 * Adds and removes voters. New nodes join by the same membership changes as one that lost its Raft state (A11): out
 * with the old voter number, in with the new one as a learner, then a voter.
 */
public final class VoterAdmission {
    private VoterAdmission() {}

    public static void foundOrAdmit(Turn turn) {
        if (Membership.isBlank(turn)) {
            boolean first = Founders.of(turn).getFirst().node().equals(turn.self());
            if (first && !turn.settings.beforeStart()) ClusterFounding.found(turn);
            return;
        }
        // The reason why this node could not found a cluster would hide every later reason in status().
        if (turn.becameMember()) OwnServer.hold(turn, "");
        if (Founders.mayReplacePrimary(turn)) OwnServer.adoptUpgradedData(turn);
        if (!turn.raft.isLeader() || !turn.raft.committedOwnTerm()) return;
        admit(turn);
        if (!turn.cluster.foundingComplete() && Founders.haveJoined(turn) && !hasUncommitted(turn)) {
            Consensus.propose(turn, new ClusterCommand.CompleteFounding());
        }
    }

    private static void admit(Turn turn) {
        var configuration = turn.raft.configuration();
        var leaver = leaver(turn);
        if (leaver.isPresent()) {
            change(turn, configuration.without(leaver.get()), leaver.get().node() + " does not vote any more");
        }
        for (var listed : turn.settings.listed()) {
            // The members have just changed; a second change would start from the old ones.
            if (!turn.raft.configuration().equals(configuration)) return;
            var node = listed.node();
            var peer = turn.peer(node);
            if (node.equals(turn.self()) || peer.voter().isEmpty() || turn.cluster.removed().contains(node)) continue;
            if (!peer.isFresh(turn.now, turn.settings.electionTimeoutMillis() * 2L)) continue;
            admit(turn, configuration, peer.voter().get(), peer.clusterId());
        }
    }

    private static void admit(Turn turn, Configuration configuration, VoterId speaks, String clusterId) {
        if (configuration.voters().contains(speaks)) return;
        var node = speaks.node();
        boolean blank = clusterId.isEmpty();
        var former = Membership.voterOf(turn, node);
        var learner = Membership.learnerOf(turn, node);
        // A node that speaks with another voter number has lost its Raft state, or came back with an older one. A late
        // message from its former number costs a node its place as well, until it speaks again.
        if (!blank && !clusterId.equals(turn.clusterId())) return;
        if (former.isPresent()) {
            change(turn, configuration.without(former.get()),
                    "removing voter " + node + " that lost its Raft state, to admit it anew");
        } else if (learner.isEmpty()) {
            change(turn, configuration.withLearner(speaks), "adding " + node + ", which copies the Raft log first");
        } else if (learner.get().equals(speaks)) {
            change(turn, configuration.withVoter(speaks), node + " has joined, and votes from now on");
        } else {
            change(turn, configuration.without(learner.get()),
                    "removing learner " + node + " that lost its Raft state");
        }
    }

    /** One change at a time: the next is refused until this one is committed (B14). */
    private static void change(Turn turn, Configuration next, String what) {
        if (turn.raft.configurationRefusal(next).isPresent()) return;
        turn.log(what);
        Consensus.feed(turn, new Input.ProposeConfiguration(next));
    }

    /**
     * A member that an operator has taken out and that may go now. It leaves the sync set first (A8), and learns of its
     * removal before it stops getting the log (B14).
     */
    private static Optional<VoterId> leaver(Turn turn) {
        for (var member : turn.raft.configuration().members()) {
            var node = member.node();
            if (!turn.cluster.removed().contains(node) || node.equals(turn.self())) continue;
            var peer = turn.peer(node);
            // A server that has lost its Raft state, or is of another cluster now, gets no log and would never learn.
            boolean getsLog = peer.voter().equals(Optional.of(member)) && peer.clusterId().equals(turn.clusterId());
            boolean hears = getsLog && peer.isFresh(turn.now, turn.settings.electionTimeoutMillis())
                    && peer.status().get().data() != DataCondition.REMOVED;
            if (!hears && !turn.cluster.sync().hasNode(node)) return Optional.of(member);
        }
        return Optional.empty();
    }

    private static boolean hasUncommitted(Turn turn) {
        return turn.raft.lastPosition().index() > turn.raft.commitIndex();
    }
}
