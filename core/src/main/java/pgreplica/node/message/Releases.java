package pgreplica.node.message;

import java.util.List;
import pgreplica.base.Invariant;

/** The order of pg_replica's releases. */
public final class Releases {
    /** Oldest first, up to the last one that any code asks for. A release that is not listed is later than these. */
    private static final List<String> KNOWN = List.of("1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0", "1.6.0");

    private Releases() {}

    public static boolean isBefore(String release, String known) {
        Invariant.check(KNOWN.contains(known), "a release is compared with one that is listed");
        int place = KNOWN.indexOf(release);
        return place >= 0 && place < KNOWN.indexOf(known);
    }
}
