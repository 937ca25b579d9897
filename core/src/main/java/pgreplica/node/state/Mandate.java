package pgreplica.node.state;

/**
 * Why this node leads while the cluster needs a primary, and what loss of commits it may therefore accept. A mandate
 * ends with its term.
 *
 * @param allowsAnyLoss an operator has called {@code failover(allow_loss => true)}, and still waits for the answer.
 *                      Until then no limit on data loss applies, whatever the origin
 */
public record Mandate(Origin origin, boolean allowsAnyLoss) {
    public enum Origin {
        /**
         * This node won an election. It waits for the last primary, compares all candidates, and applies its own
         * {@code max_failover_lag}.
         */
        ELECTION,
        /**
         * As {@link #ELECTION}, but leadership came from a node that chose this one and judged nothing else, such as a
         * witness. This node does not pass it on only because of a zone.
         */
        PASSED_ON,
        /**
         * The former leader has done the waiting and has chosen this node, but could not vouch for the loss: it was a
         * primary that had crashed, for example. This node gives way only to more WAL, and applies its own
         * {@code max_failover_lag}.
         */
        HANDOVER,
        /**
         * As {@link #HANDOVER}, but a running primary or an operator has accepted what this node lacks, so
         * {@code max_failover_lag} is not applied again. A switchover is the usual case.
         */
        APPROVED_HANDOVER
    }

    public static Mandate of(Origin origin) {
        return new Mandate(origin, false);
    }

    public Mandate from(Origin another) {
        return new Mandate(another, allowsAnyLoss);
    }

    public boolean isHandover() {
        return origin == Origin.HANDOVER || isApproved();
    }

    public boolean isApproved() {
        return origin == Origin.APPROVED_HANDOVER;
    }
}
