package pgreplica.raft;

/** The data that a voter sends with its vote. Raft carries it to the candidate and never looks inside. */
public interface Attachment {}
