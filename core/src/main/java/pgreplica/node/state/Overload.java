package pgreplica.node.state;

/**
 * What a node remembers of primaries that ran, but could not cope with their load.
 *
 * @param untilMillis  when all of this is forgotten; 0: nothing is known
 * @param elsewhere    another node has told of it
 * @param hereAtMillis when the primary here was last overloaded; 0: it was not
 */
public record Overload(long untilMillis, boolean elsewhere, long hereAtMillis) {
    public static final Overload NONE = new Overload(0, false, 0);
    /** The host repeats {@code Event.Overloaded} while it holds, but sees it only now and then. */
    private static final long CURRENT_MILLIS = 10_000;

    /** Whether the load has followed the primary to this node, so that it would follow it to the next one, too. */
    public boolean followsThePrimary(long nowMillis) {
        return elsewhere && hereAtMillis != 0 && nowMillis - hereAtMillis < CURRENT_MILLIS;
    }
}
