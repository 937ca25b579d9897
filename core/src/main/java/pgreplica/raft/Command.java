package pgreplica.raft;

/** The content of an application entry. Raft orders commands and never looks inside. */
public interface Command {}
