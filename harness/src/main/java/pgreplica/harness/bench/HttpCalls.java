package pgreplica.harness.bench;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;

/** What each path costs the worker of the HTTP port. */
final class HttpCalls {
    private static final List<String> OF_PRIMARY = List.of("/primary", "/", "/master", "/leader", "/read-write",
            "/health", "/readiness", "/liveness", "/cluster", "/history", "/overview", "/metrics", "/ui", "/ui/");
    private static final List<String> OF_STANDBY = List.of("/replica", "/standby", "/read-only", "/synchronous",
            "/sync", "/quorum", "/read-only-sync", "/read-only-quorum", "/asynchronous", "/async");
    /** The port has 1000 places. */
    private static final int MOST_SILENT = 900;

    private HttpCalls() {}

    static void make(CallSite site) {
        var primary = site.cluster.awaitPrimary();
        var standby = site.standby();
        for (var path : OF_PRIMARY) repeat(site, path, primary, path);
        for (var path : OF_STANDBY) repeat(site, path, standby, path);
    }

    /** The other connections are open and silent. The port closes them after 5 s. */
    static void askInCrowd(CallSite site) throws IOException {
        var primary = site.cluster.awaitPrimary();
        var page = site.page(primary);
        var silent = new ArrayList<Socket>();
        try {
            while (silent.size() < Math.min(site.connections(), MOST_SILENT))
                silent.add(new Socket(page.getHost(), page.getPort()));
            repeat(site, "/primary in a crowd", primary, "/primary");
        } finally {
            for (var socket : silent) socket.close();
        }
    }

    private static void repeat(CallSite site, String what, Node node, String path) {
        var worker = CallMeter.cpuOf(node.processesTitled("pg_replica http").getFirst());
        site.repeat(what, worker, () -> ask(site.page(node), path));
    }

    static String ask(URI page, String path) {
        try (var socket = new Socket(page.getHost(), page.getPort())) {
            socket.getOutputStream().write(("GET " + path + " HTTP/1.0\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
            var answer = new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
            if (!answer.matches("(?s)HTTP/1.1 (200|302|503) .*")) throw new IOException("the answer is: " + answer);
            return answer;
        } catch (IOException failure) {
            throw new HarnessException("cannot ask for " + path + ": " + failure.getMessage(), failure);
        }
    }
}
