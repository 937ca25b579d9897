package pgreplica.node;

import java.util.List;

/**
 * A message from one node to another that needs no answer. It travels in the format of operators' requests, which every
 * release reads: an older release refuses a verb that it does not know, and nobody waits for that refusal.
 */
final class Notice {
    private static final long NO_REQUEST_ID = Long.MIN_VALUE;

    private Notice() {}

    static PeerMessage of(String verb, List<String> words) {
        return new PeerMessage.ForwardedRequest(NO_REQUEST_ID, verb, List.copyOf(words));
    }
}
