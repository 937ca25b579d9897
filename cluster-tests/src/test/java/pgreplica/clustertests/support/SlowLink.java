package pgreplica.clustertests.support;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * A port that leads to another one. It can delay all bytes, each way. And it can fall silent in the middle of an
 * answer.
 */
public final class SlowLink implements AutoCloseable {
    private final InetSocketAddress end;
    private volatile Duration delay = Duration.ZERO;
    private volatile long answerLimit = Long.MAX_VALUE;
    private volatile Capture capture = new Capture(List.of());
    private final ServerSocket entrance;
    private final Set<Socket> open = ConcurrentHashMap.newKeySet();

    public SlowLink(String host, int port) {
        end = new InetSocketAddress(host, port);
        try {
            entrance = new ServerSocket(0, 50, InetAddress.getByName(host));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        Thread.ofPlatform().daemon().start(this::admit);
    }

    public int port() {
        return entrance.getLocalPort();
    }

    /** Sets the delay and closes all connections, so that their clients connect again with it. */
    void lengthen(Duration oneWay) {
        delay = oneWay;
        forget(open.toArray(Socket[]::new));
    }

    void tap(Capture chosen) {
        capture = chosen;
    }

    /** Closes all connections. Each new one receives this many bytes and no more. */
    public void silentAfter(long bytes) {
        answerLimit = bytes;
        forget(open.toArray(Socket[]::new));
    }

    private void admit() {
        try {
            while (true) lead(entrance.accept());
        } catch (IOException closed) {
            close();
        }
    }

    private void lead(Socket near) throws IOException {
        var far = new Socket();
        try {
            far.connect(end);
            near.setTcpNoDelay(true);
            far.setTcpNoDelay(true);
        } catch (IOException refused) {
            near.close();
            far.close();
            return;
        }
        open.add(near);
        open.add(far);
        long limit = answerLimit;
        Thread.ofPlatform().daemon().start(() -> carry(near, far, Long.MAX_VALUE));
        Thread.ofPlatform().daemon().start(() -> carry(far, near, limit));
    }

    @SuppressWarnings("FutureReturnValueIgnored") // A closed connection ends the relay by itself.
    private void carry(Socket from, Socket to, long limit) {
        try (var line = Executors.newSingleThreadScheduledExecutor(Thread.ofPlatform().daemon().factory())) {
            var buffer = new byte[1 << 16];
            var tapped = capture.stream();
            long left = limit;
            for (int length; (length = read(from, buffer)) >= 0; left -= length) {
                // One read can bring an answer that is within the limit together with WAL that is not.
                var bytes = Arrays.copyOf(buffer, (int) Math.min(length, left));
                tapped.accept(bytes);
                line.schedule(() -> write(to, bytes), delay.toNanos(), TimeUnit.NANOSECONDS);
                if (length > left) return;
            }
            line.schedule(() -> forget(from, to), delay.toNanos(), TimeUnit.NANOSECONDS);
        }
    }

    private static int read(Socket from, byte[] buffer) {
        try {
            return from.getInputStream().read(buffer);
        } catch (IOException ended) {
            return -1;
        }
    }

    private void write(Socket to, byte[] bytes) {
        try {
            to.getOutputStream().write(bytes);
        } catch (IOException ended) {
            forget(to);
        }
    }

    private void forget(Socket... sockets) {
        for (var socket : sockets) {
            open.remove(socket);
            try {
                socket.close();
            } catch (IOException closed) {
                // The socket is gone either way.
            }
        }
    }

    @Override
    public void close() {
        try {
            entrance.close();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        forget(open.toArray(Socket[]::new));
    }
}
