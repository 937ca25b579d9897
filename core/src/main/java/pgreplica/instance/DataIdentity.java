package pgreplica.instance;

/**
 * The content of a data directory's identity file: the cluster that it belongs to, and its incarnation. The incarnation
 * is renewed before anything destroys the data (safety rule A9); 0 means none.
 */
public record DataIdentity(String clusterId, long incarnation) {
    public static final DataIdentity NONE = new DataIdentity("", 0);
}
