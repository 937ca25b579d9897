package pgreplica.jdbc;

import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Logger;

import javax.net.SocketFactory;

/**
 * A socket factory for pgjdbc that closes the connections to a primary of pg_replica once another node has replaced it.
 * Name it in a URL that lists all nodes:
 *
 * <pre> jdbc:postgresql://db1,db2,db3/app?targetServerType=primary&amp;socketFactory=pgreplica.jdbc.FollowPrimary
 * </pre>
 *
 * <p> A statement on a lost or frozen host then fails with an SQLSTATE of class 08, and is not repeated. A statement on
 * the primary may take any time. Connections with another {@code targetServerType} are never closed.
 */
public final class FollowPrimary extends SocketFactory {
    static final Logger LOG = Logger.getLogger("pgreplica.jdbc");
    private static final AtomicBoolean warned = new AtomicBoolean();

    private final Settings settings;

    /**
     * The driver calls this for each connection.
     *
     * @param properties the properties of that connection, including those of its URL
     */
    public FollowPrimary(Properties properties) {
        settings = new Settings(properties);
        if ((settings.acceptsAnyNode() || settings.nodes().size() == 1) && !warned.getAndSet(true))
            LOG.warning("FollowPrimary has no effect on a failover unless the URL lists all nodes and has "
                    + "targetServerType=primary");
    }

    @Override
    public Socket createSocket() {
        if (settings.nodes().size() == 1) return new NodeSocket(settings);
        return settings.asksForPrimary() ? new WatchedSocket(settings) : new ReaderSocket(settings);
    }

    @Override
    public Socket createSocket(String host, int port) throws SocketException {
        throw unsupported();
    }

    @Override
    public Socket createSocket(String host, int port, InetAddress local, int localPort) throws SocketException {
        throw unsupported();
    }

    @Override
    public Socket createSocket(InetAddress host, int port) throws SocketException {
        throw unsupported();
    }

    @Override
    public Socket createSocket(InetAddress host, int port, InetAddress local, int localPort) throws SocketException {
        throw unsupported();
    }

    private static SocketException unsupported() {
        return new SocketException("FollowPrimary creates only unconnected sockets, for pgjdbc");
    }
}
