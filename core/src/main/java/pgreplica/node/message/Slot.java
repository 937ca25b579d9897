package pgreplica.node.message;

import pgreplica.base.Lsn;

/**
 * A physical replication slot.
 *
 * @param votes whether the node that it is for is a voter
 */
public record Slot(String name, Lsn restart, boolean votes) {}
