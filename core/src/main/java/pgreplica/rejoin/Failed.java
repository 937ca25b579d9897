package pgreplica.rejoin;

/** Ends an attempt. The message is for the operator. */
final class Failed extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** As {@code PgrRefusal} has them: whether the source was the reason. */
    static final int NOT_REFUSED = 0;
    static final int DENIED = 2;

    final int refusal;

    Failed(String message) {
        this(message, NOT_REFUSED);
    }

    Failed(String message, int refusal) {
        super(message);
        this.refusal = refusal;
    }
}
