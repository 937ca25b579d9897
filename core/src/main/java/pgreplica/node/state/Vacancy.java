package pgreplica.node.state;

import java.util.SortedSet;
import pgreplica.base.FrozenSet;
import pgreplica.base.NodeId;

/**
 * What was tried to replace one primary. It outlasts terms, and keeps handovers from going round in circles.
 *
 * @param index            of that primary's appointment
 * @param tried            nodes that leadership was handed to since, the last of them at {@code triedAtMillis}
 * @param graceSinceMillis when the crashed primary was first seen recovering; 0 if it was not (B10)
 */
public record Vacancy(long index, SortedSet<NodeId> tried, long triedAtMillis, long graceSinceMillis) {
    public static Vacancy of(long index) {
        return new Vacancy(index, FrozenSet.empty(), 0, 0);
    }

    public Vacancy withTried(SortedSet<NodeId> nodes, long atMillis) {
        return new Vacancy(index, nodes, atMillis, graceSinceMillis);
    }

    public Vacancy withGraceSince(long millis) {
        return new Vacancy(index, tried, triedAtMillis, millis);
    }
}
