package pgreplica.jdbc;

import java.security.AccessController;
import java.security.PrivilegedAction;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Level;

/** The library's threads outlast the request that happened to start them, and whatever goes wrong in the JVM. */
final class Threads {
    private static final AtomicBoolean warned = new AtomicBoolean();

    private Threads() {}

    /** The thread keeps neither thread-local values nor the class loader of a web application alive. */
    @SuppressWarnings("removal") // Before Java 24 a thread refers to the class loaders of all its creator's callers.
    static Thread daemon(Runnable task, String name) {
        PrivilegedAction<Thread> create = () -> new Thread(null, task, "pg-replica-jdbc " + name, 0, false);
        var thread = Runtime.version().feature() < 24 ? AccessController.doPrivileged(create) : create.run();
        thread.setContextClassLoader(Threads.class.getClassLoader());
        thread.setDaemon(true);
        return thread;
    }

    /** Logs what a thread has survived, such as the OutOfMemoryError that a request caused. It throws nothing. */
    static void report(Throwable failure) {
        try {
            FollowPrimary.LOG.log(warned.getAndSet(true) ? Level.FINE : Level.WARNING,
                    "a look for the primary has failed, and will be repeated", failure);
        } catch (RuntimeException | Error unlogged) {
            // The heap may still be full.
        }
    }
}
