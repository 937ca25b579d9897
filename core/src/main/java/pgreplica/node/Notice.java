package pgreplica.node;

import java.util.List;

/**
 * What one node lets another one know. It travels as operators' requests do, whose format every release reads: an older
 * one refuses what it does not know, and nobody waits for an answer.
 */
final class Notice {
    private static final long NO_REQUEST_ID = Long.MIN_VALUE;

    private Notice() {}

    static PeerMessage of(String verb, List<String> words) {
        return new PeerMessage.ForwardedRequest(NO_REQUEST_ID, verb, List.copyOf(words));
    }
}
