package pgreplica.http;

/**
 * The yes or no to a health check. The host decides it, so that load balancers get it also when this code has failed.
 *
 * @param reason why the status is not 200
 */
public record Verdict(int status, String reason) {
    /** The path is not that of a health check. */
    public static final Verdict NONE = new Verdict(0, "");
}
