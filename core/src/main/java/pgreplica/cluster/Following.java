package pgreplica.cluster;

/** Whether the cluster's data comes from another cluster, whose primary its nodes follow. */
public enum Following {
    /** The cluster has a primary of its own, or elects one. */
    NO,
    /** The cluster follows another one: none of its nodes becomes primary. */
    YES,
    /** An operator wants a primary here, and nobody is appointed yet. */
    ENDS
}
