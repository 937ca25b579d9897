package pgreplica.node.message;

import pgreplica.base.VoterId;

/**
 * A message between two nodes. The host has authenticated the sender's node name; the envelope adds its voter number
 * and its cluster.
 *
 * @param clusterId empty while the sender belongs to none
 */
public record Envelope(String clusterId, VoterId from, VoterId to, PeerMessage message) {
    /** The voter number in {@code to} while the sender does not know the receiver's. */
    public static final long ANY_LIFE = 0;
}
