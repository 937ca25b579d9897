package pgreplica.jdbc;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.UnknownHostException;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.stream.Collectors;

/**
 * Warns today of the nodes that the library could not follow tomorrow. A node that is merely down is not one of them.
 */
final class Survey {
    private static final long EVERY_MILLIS = 60_000;
    /** A node that starts has no port for a moment, and the primary needs time to miss a lost one. */
    private static final int LOOKS = 3;
    private static final long PAUSE_MILLIS = 1000;
    private static final int KNOCK_MILLIS = 700;

    private static final Map<Set<String>, Long> dueAt = new ConcurrentHashMap<>();
    private static final Set<String> resolved = ConcurrentHashMap.newKeySet();
    private static final Set<String> warned = ConcurrentHashMap.newKeySet();

    private final Settings settings;
    private final String reached;

    private Survey(Settings settings, String reached) {
        this.settings = settings;
        this.reached = reached;
    }

    /** That node has just answered a login. */
    static void startIfDue(Settings settings, String node) {
        resolved.add(node);
        dueAt.compute(settings.nodes(), (nodes, due) -> {
            if (due != null && Clock.now() < due) return due;
            Threads.daemon(new Survey(settings, node)::run, "survey").start();
            return Clock.now() + EVERY_MILLIS;
        });
    }

    private void run() {
        try {
            var silent = new ArrayList<>(settings.nodes());
            silent.remove(reached);
            for (int look = 0; look < LOOKS && !silent.isEmpty(); look++) {
                if (look > 0) TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
                keepSilent(silent);
            }
            if (silent.isEmpty()) return;
            int running = runningNodes();
            if (running > settings.nodes().size() - silent.size()) keepSilent(silent);
            if (running > settings.nodes().size() - silent.size())
                warn(silent, "more nodes run than this host reaches, so check %s and the firewall there");
        } catch (InterruptedException | SQLException | RuntimeException failure) {
            FollowPrimary.LOG.log(Level.FINE, "cannot tell whether all running nodes are in reach", failure);
        }
    }

    /** This needs no login. A server logs no error for a connection that ends without a byte. */
    private static void keepSilent(List<String> nodes) {
        var unknown = new ArrayList<String>();
        for (var node : List.copyOf(nodes)) {
            int colon = node.lastIndexOf(':');
            try (var socket = new Socket()) {
                var address = new InetSocketAddress(node.substring(0, colon),
                        Integer.parseInt(node.substring(colon + 1)));
                if (!address.isUnresolved()) resolved.add(node);
                socket.connect(address, KNOCK_MILLIS);
                nodes.remove(node);
            } catch (UnknownHostException failure) {
                if (!resolved.contains(node)) unknown.add(node);
            } catch (IOException failure) {
                FollowPrimary.LOG.log(Level.FINE, failure, () -> node + " does not answer");
            }
        }
        nodes.removeAll(unknown);
        warn(unknown, "no address was ever found for %s, so check the list of hosts");
    }

    /** Counts the primary and its streaming standbys. Before pg_replica 2.0.0, that is 0. */
    private int runningNodes() throws SQLException {
        try (var connection = settings.logIn(reached);
                var statement = connection.createStatement();
                var row = Answer.select(statement, "pg_catalog.current_setting('pg_replica.running_nodes', true)")) {
            return row.getInt(1);
        }
    }

    private static void warn(Collection<String> nodes, String reason) {
        var news = nodes.stream().filter(warned::add).map(node -> '"' + node + '"').collect(Collectors.joining(", "));
        if (!news.isEmpty()) FollowPrimary.LOG.warning("cannot follow a failover: " + String.format(reason, news));
    }
}
