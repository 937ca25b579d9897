package pgreplica.base;

/** Which releases of pg_replica may be in one cluster with this one. */
public final class Releases {
    /** The oldest release whose nodes this one works with. */
    public static final String OLDEST_PEER = "2.0.0";

    private Releases() {}

    public static boolean isTooOld(String release) {
        return isBefore(release, OLDEST_PEER);
    }

    /** A name that does not begin with a number is no release that is known to be old. */
    public static boolean isBefore(String release, String other) {
        int rank = rank(release);
        return rank > 0 && rank < rank(other);
    }

    /** The first two numbers as one, so that 1.10 comes after 1.8. */
    private static int rank(String release) {
        int major = 0;
        int number = 0;
        for (int i = 0; i < release.length(); i++) {
            char c = release.charAt(i);
            if (c >= '0' && c <= '9') {
                number = number * 10 + c - '0';
            } else if (c == '.' && major == 0) {
                major = number;
                number = 0;
            } else {
                break;
            }
        }
        return major * 1000 + number;
    }
}
