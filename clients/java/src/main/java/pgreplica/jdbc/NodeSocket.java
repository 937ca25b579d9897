package pgreplica.jdbc;

import java.io.IOException;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.util.logging.Level;

import jdk.net.ExtendedSocketOptions;

/** A socket to one node. It has the whole connectTimeout for itself, and sends TCP keepalives. */
class NodeSocket extends Socket {
    final Settings settings;

    NodeSocket(Settings settings) {
        this.settings = settings;
    }

    /** Since 42.7.11 pgjdbc has one connectTimeout for all hosts: after a lost one, it allows the next only 1 ms. */
    @Override
    public void connect(SocketAddress address, int timeout) throws IOException {
        super.connect(address, Math.max(timeout, settings.connectTimeoutMillis()));
    }

    /**
     * These are the times of the manual's string for libpq. They end a wait for a result where the library sees no
     * successor, as for a host that reboots and keeps its role.
     */
    @Override
    public void setKeepAlive(boolean byUser) throws SocketException {
        super.setKeepAlive(true);
        if (byUser) return;
        try {
            setOption(ExtendedSocketOptions.TCP_KEEPCOUNT, 4);
            setOption(ExtendedSocketOptions.TCP_KEEPINTERVAL, 1);
            setOption(ExtendedSocketOptions.TCP_KEEPIDLE, 2);
        } catch (IOException | UnsupportedOperationException | NoClassDefFoundError failure) {
            // A runtime that jlink has made may lack the module jdk.net.
            FollowPrimary.LOG.log(Level.FINE, "keepalives keep the system's timing", failure);
        }
    }
}
