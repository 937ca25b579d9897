package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URL;
import java.net.URLClassLoader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Level;
import java.util.logging.Logger;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.postgresql.Driver;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;
import pgreplica.jdbc.FollowPrimary;

/** The threads of the library in clients/java live as long as a socket needs them, and keep nothing else alive. */
@Tag("cluster")
class FollowPrimaryInTheJvmTest {
    @AfterEach
    void noThreadOutlivesTheLastSocket() {
        Await.condition("the library's threads end", LIMIT, () -> threads().isEmpty(), () -> threads().toString());
    }

    @Test
    @Guards(P11)
    void theWatcherSurvivesAFullHeap() {
        assertThat(inOwnJvm("fill", "-Xmx16m")).endsWith("watchers: 1");
    }

    @Test
    @Guards(P11)
    void aRuntimeNeedsNoModuleJdkNet() {
        assertThat(inOwnJvm("only connect", "--limit-modules=java.sql")).endsWith("watchers: 1");
    }

    @Test
    @Guards(P11)
    void theThreadsSurviveErrorsAndInterrupts() throws Exception {
        var logger = Logger.getLogger("pgreplica.jdbc");
        var failedLogins = new AtomicInteger();
        logger.setLevel(Level.FINE);
        logger.setFilter(record -> {
            if (record.getMessage().startsWith("cannot ask")) failedLogins.incrementAndGet();
            throw new OutOfMemoryError("in a log handler");
        });
        try (var port = silentPort(); var socket = connect(port)) {
            Await.condition("a probe has failed, and tries again", LIMIT, () -> {
                keepWaiting(socket);
                return failedLogins.get() > 1;
            }, () -> threads().toString());
            var threads = threads();
            threads.forEach(Thread::interrupt);
            Await.staysTrue("the threads live", Duration.ofMillis(500),
                    () -> threads.stream().allMatch(Thread::isAlive), threads::toString);
        } finally {
            logger.setFilter(null);
            logger.setLevel(null);
        }
    }

    /** pgjdbc up to 42.3.1 does not close the socket of a refused login. */
    @Test
    @Guards(P11)
    void aSocketThatNobodyClosesIsCollected() throws Exception {
        try (var port = silentPort()) {
            awaitCollection(new WeakReference<>(connect(port)));
        }
    }

    @Test
    @Guards(P11)
    void aWebApplicationCanBeUnloadedWhileItsSocketIsOpen() throws Exception {
        var thread = Thread.currentThread();
        var own = thread.getContextClassLoader();
        thread.setContextClassLoader(new URLClassLoader(new URL[0], own));
        var application = new WeakReference<>(thread.getContextClassLoader());
        try (var port = silentPort(); var _ = connect(port)) {
            thread.setContextClassLoader(own);
            awaitCollection(application);
        } finally {
            thread.setContextClassLoader(own);
        }
    }

    private static void awaitCollection(WeakReference<?> reference) {
        Await.condition("it is collected", LIMIT, () -> {
            System.gc();
            return reference.refersTo(null);
        }, () -> threads().toString());
    }

    private static void keepWaiting(Socket socket) {
        try {
            socket.getOutputStream().write(0);
        } catch (IOException failure) {
            throw new AssertionError(failure);
        }
    }

    private static ServerSocket silentPort() throws Exception {
        return new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    }

    /** The other node of the list is the same port, where a login times out. */
    private static Socket connect(ServerSocket port) throws Exception {
        var url = "jdbc:postgresql://127.0.0.1:%1$d,localhost:%1$d/app?targetServerType=primary&sslmode=require"
                .formatted(port.getLocalPort()) + "&sslResponseTimeout=50";
        var socket = new FollowPrimary(Driver.parseURL(url, null)).createSocket();
        socket.connect(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), port.getLocalPort()));
        socket.setKeepAlive(false);
        return socket;
    }

    private static List<Thread> threads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("pg-replica-jdbc")).toList();
    }

    private static String inOwnJvm(String task, String option) {
        return Exec.attempt(List.of(System.getProperty("java.home") + "/bin/java", "-XX:+UseSerialGC", option, "-cp",
                System.getProperty("java.class.path"), Application.class.getName(), task), Map.of(), "", LIMIT)
                .output().strip();
    }

    static final class Application {
        private static Object[] export;

        private Application() {}

        public static void main(String[] arguments) throws Exception {
            try (var port = silentPort(); var _ = connect(port)) {
                var watcher = threads().getFirst();
                if (arguments[0].equals("fill")) fillTheHeap(watcher);
                System.out.println("watchers: " + (watcher.isAlive() ? 1 : 0));
            }
        }

        /** The heap stays full for twenty rounds of the watcher. */
        private static void fillTheHeap(Thread watcher) throws InterruptedException {
            watcher.join(100);
            for (int round = 0; round < 5; round++) {
                try {
                    while (true) export = new Object[] {export};
                } catch (OutOfMemoryError _) {
                    watcher.join(200);
                }
            }
            export = null;
        }
    }
}
