package pgreplica.jdbc;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Level;
import java.util.stream.Collectors;

/**
 * Watches the sockets of one user and database in one cluster, from the first socket to the last. While one waits, the
 * other nodes are asked for their role. Once another node accepts writes, the former primary is fenced and acknowledges
 * no commit, so its sockets can be closed.
 */
final class Watcher {
    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long PATIENCE_MILLIS = 500;
    /** Answers are counted instead of time, so that a stall of the server or of this JVM decides nothing. */
    private static final int UNDISPUTED_ANSWERS = 5;

    private static final Map<List<Object>, Watcher> watchers = new ConcurrentHashMap<>();

    private final List<Object> key;
    /** The sockets are held weakly: pgjdbc up to 42.3.1 leaves that of a refused login to the garbage collector. */
    private final Set<WatchedSocket> sockets = Collections
            .synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
    private final Thread thread = Threads.daemon(this::run, "watcher");
    private final Map<String, Probe> probes = new HashMap<>();
    /** For each silent node, when another address claimed to be the primary since this node last did. */
    private final Map<String, Set<Long>> claims = new HashMap<>();
    private volatile boolean ended;

    private Watcher(List<Object> key) {
        this.key = key;
    }

    static void add(WatchedSocket socket) {
        watchers.compute(socket.settings.key(), (key, running) -> {
            var watcher = running == null ? new Watcher(key) : running;
            watcher.sockets.add(socket);
            if (running == null) watcher.thread.start();
            return watcher;
        });
    }

    static void remove(WatchedSocket socket) {
        var watcher = watchers.get(socket.settings.key());
        if (watcher == null) return;
        watcher.sockets.remove(socket);
        watcher.endIfUnused();
    }

    private void endIfUnused() {
        watchers.computeIfPresent(key, (same, running) -> {
            if (running != this || !sockets.isEmpty()) return running;
            ended = true;
            LockSupport.unpark(thread);
            return null;
        });
    }

    /** Only the end of the last socket ends this thread, since nothing would start it again. */
    private void run() {
        while (!ended) {
            try {
                Thread.interrupted();
                LockSupport.parkNanos(TICK_NANOS);
                tick();
            } catch (RuntimeException | Error failure) {
                Threads.report(failure);
            }
        }
        probes.values().forEach(Probe::close);
    }

    private void tick() {
        long now = Clock.now();
        List<WatchedSocket> open = new ArrayList<>(sockets);
        if (open.isEmpty()) endIfUnused();
        var waiting = open.stream()
                .filter(socket -> socket
                        .waitsSince(Successors.of(socket.node()) != null ? now : now - PATIENCE_MILLIS))
                .collect(Collectors.groupingBy(WatchedSocket::node));
        claims.keySet().retainAll(waiting.keySet());
        waiting.forEach((node, ofNode) -> examine(node, ofNode, open));
        for (var probe : List.copyOf(probes.values())) {
            if (probe.isUnused()) probes.remove(probe.node).close();
        }
    }

    private void examine(String node, List<WatchedSocket> waiting, List<WatchedSocket> open) {
        // The newest connection has the newest password.
        var settings = open.stream().max(Comparator.comparingLong(socket -> socket.createdAt))
                .orElse(waiting.get(0)).settings;
        for (var other : settings.nodes()) {
            if (other.equals(node)) continue;
            var probe = ask(other, settings);
            var claim = probe.answer();
            if (claim == null || !claim.writable || !anyWaitsSince(waiting, claim.askedAt)) continue;
            boolean promotedMeanwhile = anyWaitsSince(waiting, probe.inRecoveryAt());
            if (!promotedMeanwhile && isSameServer(claim, node, open)) continue;
            if (promotedMeanwhile || other.equals(Successors.of(node)) || isUndisputed(claim, ask(node, settings))) {
                probe.hurry();
                abort(node, other, claim.askedAt);
                return;
            }
        }
    }

    /**
     * Another address may lead to the same server, which then lists our sockets unless there is NAT between. Another
     * server can list a few, too: Linux gives one local port to several connections if they lead to different places.
     */
    private static boolean isSameServer(Answer claim, String node, List<WatchedSocket> open) {
        var ours = open.stream().filter(socket -> socket.node().equals(node) && socket.wasAnswered())
                .map(WatchedSocket::getLocalSocketAddress).toList();
        return 2 * ours.stream().filter(claim.clients::contains).count() > ours.size();
    }

    private Probe ask(String node, Settings settings) {
        var probe = probes.computeIfAbsent(node, Probe::new);
        probe.ask(settings);
        return probe;
    }

    private static boolean anyWaitsSince(List<WatchedSocket> waiting, long time) {
        return waiting.stream().anyMatch(socket -> socket.waitsSince(time));
    }

    /** Whether the silent node has had its chance to say that it accepts writes, too, and has not. */
    private boolean isUndisputed(Answer claim, Probe silent) {
        var own = silent.answer();
        if (silent.isRefused() || (own != null && own.server.equals(claim.server))) return false;
        var times = claims.computeIfAbsent(silent.node, node -> new HashSet<>());
        if (times.add(claim.askedAt)) silent.hurry();
        if (own != null && own.writable) times.removeIf(time -> time <= own.askedAt);
        return times.size() >= UNDISPUTED_ANSWERS;
    }

    /** Spares sockets that are newer than the answer: for them, the node may be the primary again. */
    private void abort(String node, String primary, long askedAt) {
        var level = Successors.of(node) == null ? Level.WARNING : Level.FINE;
        Successors.note(node, primary);
        claims.remove(node);
        for (var socket : new ArrayList<>(sockets)) {
            if (socket.node().equals(node) && socket.createdAt < askedAt) socket.abort(primary);
        }
        FollowPrimary.LOG.log(level, () -> "closing the connections to " + node + ": " + primary + " is the primary");
    }
}
