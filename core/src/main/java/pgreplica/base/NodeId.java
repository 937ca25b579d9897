package pgreplica.base;

import static pgreplica.base.Invariant.check;

/** The name of one Postgres server of the cluster, as in {@code pg_replica.node_name}. */
public record NodeId(String name) implements Comparable<NodeId> {
    public NodeId {
        check(!name.isEmpty(), "a node has a name");
    }

    /** Each step compares many names. The generated method is slow until the JVM has optimized its callers. */
    @Override
    public boolean equals(Object other) {
        return other instanceof NodeId node && name.equals(node.name);
    }

    @Override
    public int hashCode() {
        return name.hashCode();
    }

    @Override
    public int compareTo(NodeId other) {
        return name.compareTo(other.name);
    }

    @Override
    public String toString() {
        return name;
    }
}
