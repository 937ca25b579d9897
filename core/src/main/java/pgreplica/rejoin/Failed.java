package pgreplica.rejoin;

import pgreplica.base.SharedNumbers.Refusal;

/** Ends an attempt. The message is for the operator. */
final class Failed extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** One of {@link Refusal}. */
    final int refusal;

    Failed(String message) {
        this(message, Refusal.NONE);
    }

    Failed(String message, int refusal) {
        super(message);
        this.refusal = refusal;
    }
}
