package pgreplica.jdbc;

import java.io.FilterInputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.util.logging.Level;

/** A socket that knows since when it has waited for its server. TLS is layered on top of it. */
final class WatchedSocket extends NodeSocket {
    private static final long NEVER = Long.MAX_VALUE;
    /** COPY, replication and LISTEN make short calls with pauses in between. A longer pause means an idle socket. */
    private static final long PAUSE_MILLIS = 3000;

    final long createdAt = Clock.now();
    private volatile String node;
    private volatile String successor;
    private volatile boolean answered;
    private volatile boolean hasDroppedWrite;
    private volatile long unansweredSince = NEVER;
    private volatile long idleFrom;

    WatchedSocket(Settings settings) {
        super(settings);
    }

    String node() {
        return node;
    }

    boolean wasAnswered() {
        return answered;
    }

    /** Whether it is in use, and began to wait for the server before that time. */
    boolean waitsSince(long time) {
        return unansweredSince < time && Clock.now() < idleFrom;
    }

    /**
     * Makes the present call fail, and all later reads. Under TLS the driver does not see that this socket is closed,
     * and its close() would fail. So timeouts can still be set, and one write is lost without an error, as in TCP.
     */
    void abort(String primary) {
        successor = primary;
        try (this) {
            // Discards unsent data, which the kernel would otherwise deliver when the host returns.
            setSoLinger(true, 0);
        } catch (IOException closed) {
            FollowPrimary.LOG.log(Level.FINE, "the socket was closed already", closed);
        }
    }

    @Override
    public void connect(SocketAddress address, int timeout) throws IOException {
        node = Settings.nodeAt((InetSocketAddress) address);
        if (Successors.isRecent(node)) throw new SocketException(node + " is not the primary");
        beginCall();
        Watcher.add(this);
        try {
            super.connect(address, timeout);
        } catch (IOException failure) {
            throw broken(failure);
        }
    }

    @Override
    public int getSoTimeout() throws SocketException {
        return successor == null ? super.getSoTimeout() : 0;
    }

    @Override
    public void setSoTimeout(int millis) throws SocketException {
        if (successor == null) super.setSoTimeout(millis);
    }

    @Override
    public InputStream getInputStream() throws IOException {
        return new FilterInputStream(super.getInputStream()) {
            @Override
            public int read() throws IOException {
                var one = new byte[1];
                return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                beginCall();
                try {
                    int count = in.read(bytes, offset, length);
                    unansweredSince = NEVER;
                    if (count < 0) Watcher.remove(WatchedSocket.this);
                    else if (!answered) noteFirstAnswer();
                    return count;
                } catch (SocketTimeoutException timeout) {
                    endUnansweredCall();
                    throw timeout;
                } catch (IOException failure) {
                    throw broken(failure);
                }
            }
        };
    }

    @Override
    public OutputStream getOutputStream() throws IOException {
        return new FilterOutputStream(super.getOutputStream()) {
            @Override
            public void write(int value) throws IOException {
                write(new byte[] {(byte) value}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                if (successor != null && !hasDroppedWrite) {
                    hasDroppedWrite = true;
                    return;
                }
                beginCall();
                try {
                    out.write(bytes, offset, length);
                    endUnansweredCall();
                } catch (IOException failure) {
                    throw broken(failure);
                }
            }
        };
    }

    @Override
    public void close() throws IOException {
        Watcher.remove(this);
        super.close();
    }

    private void beginCall() {
        idleFrom = NEVER;
        if (unansweredSince == NEVER) unansweredSince = Clock.now();
    }

    private void endUnansweredCall() {
        idleFrom = Clock.now() + PAUSE_MILLIS;
    }

    private void noteFirstAnswer() {
        answered = true;
        Successors.forget(node);
        Survey.startIfDue(settings, node);
    }

    /** The driver does not close a socket after every failure, so the watcher lets go of it here. */
    private IOException broken(IOException failure) {
        Watcher.remove(this);
        if (successor == null) return failure;
        var explained = new SocketException(
                "closed the connection to " + node + ", because " + successor + " is the primary");
        explained.initCause(failure);
        return explained;
    }
}
