package pgreplica.raft;

import static pgreplica.base.Invariant.check;

import java.util.SortedSet;
import java.util.TreeSet;
import pgreplica.base.Division;
import pgreplica.base.FrozenSet;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;

/** The voters, and the learners, which only receive the log. */
public record Configuration(SortedSet<VoterId> voters, SortedSet<VoterId> learners) {
    /** The configuration of a node that nobody has admitted yet. */
    public static final Configuration EMPTY = new Configuration(new TreeSet<>(), new TreeSet<>());

    public Configuration {
        voters = FrozenSet.of(voters);
        learners = FrozenSet.of(learners);
        var nodes = new TreeSet<NodeId>();
        for (var voter : voters) check(nodes.add(voter.node()), "a node is a member once");
        for (var learner : learners) check(nodes.add(learner.node()), "a node is a member once");
    }

    /** More than half of the voters: any two majorities share one. */
    public int majority() {
        return (int) Division.quotient(voters.size(), 2) + 1;
    }

    /**
     * The highest value that a majority of the voters has reached.
     *
     * @param reached each voter's value, in any order; the array is sorted in place
     */
    long reachedByMajority(long[] reached) {
        for (int i = 1; i < reached.length; i++) {
            long moved = reached[i];
            int at = i;
            for (; at > 0 && reached[at - 1] < moved; at--) reached[at] = reached[at - 1];
            reached[at] = moved;
        }
        return reached[majority() - 1];
    }

    public boolean isEmpty() {
        return voters.isEmpty() && learners.isEmpty();
    }

    public boolean hasMember(VoterId id) {
        return voters.contains(id) || learners.contains(id);
    }

    /** Voters and learners. */
    public SortedSet<VoterId> members() {
        var members = new TreeSet<>(voters);
        members.addAll(learners);
        return members;
    }

    public Configuration withVoter(VoterId voter) {
        return new Configuration(FrozenSet.with(voters, voter), FrozenSet.without(learners, voter));
    }

    public Configuration withLearner(VoterId learner) {
        return new Configuration(voters, FrozenSet.with(learners, learner));
    }

    public Configuration without(VoterId member) {
        return new Configuration(FrozenSet.without(voters, member), FrozenSet.without(learners, member));
    }
}
