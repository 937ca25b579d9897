package pgreplica.jdbc;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Level;

/** The library's threads outlast the request that happened to start them, and whatever goes wrong in the JVM. */
final class Threads {
    private static final AtomicBoolean warned = new AtomicBoolean();

    private Threads() {}

    /** The thread keeps neither thread-local values nor the class loader of a web application alive. */
    static Thread daemon(Runnable task, String name) {
        var thread = Thread.ofPlatform().name("pg-replica-jdbc " + name).daemon().inheritInheritableThreadLocals(false)
                .unstarted(task);
        thread.setContextClassLoader(Threads.class.getClassLoader());
        return thread;
    }

    /** Logs what a thread has survived, such as the OutOfMemoryError that a request caused. It throws nothing. */
    static void report(Throwable failure) {
        try {
            FollowPrimary.LOG.log(warned.getAndSet(true) ? Level.FINE : Level.WARNING,
                    "a look for the primary has failed, and will be repeated", failure);
        } catch (RuntimeException | Error _) {
            // The heap may still be full.
        }
    }
}
