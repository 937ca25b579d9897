package pgreplica.node.facts;

/**
 * A class that answers questions about a {@link Turn}: it changes nothing, and asks only others of its kind. So each
 * question may be asked at any time, as often as one likes. A test checks that.
 */
public @interface OnlyReads {}
