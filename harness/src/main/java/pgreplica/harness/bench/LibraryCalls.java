package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/**
 * A login and a commit with each client library and with its plain driver, over TLS. The libraries resolve commits.
 *
 * <p>Each language has a program "caller". It opens $CONNECTIONS connections to $CLUSTER_URL, with the plain driver if
 * $PLAIN is set. For the line "login N" it logs in and out N times, and for "commit N" it commits N rows, one on each
 * connection in turn. It answers each line with the CPU time that it has used so far, in nanoseconds.
 */
final class LibraryCalls {
    private static final int LOGINS = 40;
    private static final int COMMITS = 500;

    private record Language(String name, List<String> command, String plainUrl, String url) {}

    private LibraryCalls() {}

    static void make(CallSite site) {
        // Another release's servers need not have TLS, and its libraries are not built here.
        if (site.isOfOtherBuild()) return;
        var primary = site.cluster.awaitPrimary();
        primary.sql("app", "create extension if not exists pg_replica; set role app;"
                + " create table if not exists calls (id int)");
        for (var language : languages(site, primary)) {
            for (boolean plain : List.of(true, false)) {
                primary.sql("alter role app set pg_replica.report_commit_token = " + !plain);
                CallMeter.make(() -> run(site, language, plain));
            }
        }
    }

    /** The primary is the first host, which is the best case for a plain driver. Plain pg takes only one host. */
    private static List<Language> languages(CallSite site, Node primary) {
        var nodes = Stream.concat(Stream.of(primary), site.cluster.others(primary).stream()).toList();
        var hosts = each(nodes, node -> node.spec().host() + ":" + node.spec().port());
        var url = "postgresql://" + hosts + "/app?target_session_attrs=read-write&connect_timeout=2&sslmode=require";
        var withPorts = url + "&http_port=" + each(nodes, node -> "" + site.page(node).getPort());
        var forNode = url.replace("=require", "=no-verify");
        var jdbc = "jdbc:postgresql://" + hosts
                + "/app?targetServerType=primary&hostRecheckSeconds=1&connectTimeout=2&sslmode=require";
        var programs = System.getenv("PGREPLICA_CALLERS");
        var classes = Stream.of((System.getProperty("java.class.path") + ":clients/java/target/classes").split(":", -1))
                .map(LibraryCalls::absolute).collect(Collectors.joining(":"));
        return List.of(
                new Language("Python",
                        List.of(System.getenv("PGREPLICA_PYTHON"), absolute("clients/python/tests/caller.py")), url,
                        withPorts),
                new Language("Go", List.of(programs + "/caller"), url, withPorts),
                new Language("Java",
                        List.of(System.getProperty("java.home") + "/bin/java", "-XX:+UseSerialGC", "-cp", classes,
                                JdbcCaller.class.getName()),
                        jdbc, jdbc + "&socketFactory=pgreplica.jdbc.FollowPrimary"),
                new Language("Node.js", List.of("node", programs + "/node/test/caller.js"),
                        forNode.replace(hosts, hosts.substring(0, hosts.indexOf(','))), forNode));
    }

    private static void run(CallSite site, Language language, boolean plain) throws IOException {
        var environment = new HashMap<>(Map.of("CLUSTER_URL", plain ? language.plainUrl() : language.url(),
                "CONNECTIONS", "" + site.connections(), "PGUSER", "app", "PGPASSWORD",
                site.cluster.blueprint().passwords().application()));
        if (plain) environment.put("PLAIN", "1");
        var caller = Exec.builder(language.command(), environment).redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            for (var call : List.of("login", "commit")) {
                int times = call.equals("login") ? LOGINS : COMMITS;
                var what = language.name() + " " + call + (plain ? ", plain" : ", library");
                // The first batch fills caches, and lets compilers work.
                long before = order(caller, call, times);
                double servers = CallMeter.nanosOf(CallMeter.cpuOf(site.cluster.nodes()), Duration.ZERO,
                        () -> site.add(what + ": client", (order(caller, call, times) - before) / (double) times));
                site.add(what + ": servers", servers / times);
            }
        } finally {
            caller.destroyForcibly().onExit().join();
        }
    }

    private static long order(Process caller, String call, int times) throws IOException {
        caller.outputWriter().append(call + " " + times + "\n").flush();
        var answer = caller.inputReader().readLine();
        if (answer == null) throw new HarnessException("an application has ended during: " + call);
        return Long.parseLong(answer);
    }

    private static String each(List<Node> nodes, Function<Node, String> what) {
        return nodes.stream().map(what).collect(Collectors.joining(","));
    }

    private static String absolute(String path) {
        return Path.of(path).toAbsolutePath().toString();
    }
}
