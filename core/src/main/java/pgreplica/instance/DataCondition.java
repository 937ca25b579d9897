package pgreplica.instance;

/** How a node's data relates to the cluster. */
public enum DataCondition {
    /** Not looked at yet. */
    UNKNOWN,
    /** The cluster's data, on a timeline that an appointment explains. */
    OURS,
    /** A freshly initdb'ed directory: may be replaced by a clone without asking. */
    PRISTINE,
    /** The cluster's system, but not known to be on its history: only a clone makes it sure. */
    UNEXPLAINED,
    /** User data of another system or another cluster: never touched without an operator's word (P8). */
    STRANGER,
    /**
     * User data that no cluster has taken as its own yet: given up only if another node has all of it, or by an
     * operator.
     */
    UNCLAIMED,
    /** A rewind or clone is under way. */
    WORKING,
    /** This node only votes: its data directory does not belong to the cluster. */
    WITNESS,
    /** An operator took this node out of the cluster, which leaves its data alone. */
    REMOVED,
    /** A restored backup, or another copy in the place of the node's data: it stays until an operator decides. */
    RESTORED
}
