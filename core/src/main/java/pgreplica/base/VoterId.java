package pgreplica.base;

/**
 * A node's membership in the Raft group. The number is drawn when the state directory is made, so a node that lost its
 * Raft state comes back as a new voter and cannot break a promise that it gave before.
 */
public record VoterId(NodeId node, long number) implements Comparable<VoterId> {
    @Override
    public int compareTo(VoterId other) {
        int byNode = node.compareTo(other.node);
        return byNode != 0 ? byNode : Long.compare(number, other.number);
    }

    @Override
    public String toString() {
        return node.name();
    }
}
