package pgreplica.harness;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;

/** PgBouncer in front of a cluster, which pauses it for each planned handover, as docs/clients.md describes. */
public final class Pool implements AutoCloseable {
    private static final String PROGRAM = "/usr/sbin/pgbouncer";

    private final Path directory;
    private final int port;
    private final Process process;

    private Pool(Path directory, int port) throws IOException {
        this.directory = directory;
        this.port = port;
        var config = Files.writeString(directory.resolve("pgbouncer.ini"), config());
        process = Exec.builder(Account.forServers().command(List.of(PROGRAM, config.toString())), Map.of())
                .redirectErrorStream(true).redirectOutput(directory.resolve("log").toFile()).start();
    }

    private String config() {
        return """
                [databases]
                %%include %1$s/primary.ini

                [pgbouncer]
                pool_mode = transaction
                server_login_retry = 1
                listen_addr = 127.0.0.1
                listen_port = %2$d
                unix_socket_dir =
                auth_type = any
                admin_users = pgbouncer
                """.formatted(directory, port);
    }

    /** The manual's script, with a pool on the same machine. PGHOST and PGPORT are those of the server that runs it. */
    private String script(String psql) {
        return """
                pool() { %3$s -h 127.0.0.1 -p %2$d -U pgbouncer -Xqc "$1" pgbouncer; }
                echo "$PGREPLICA_NODE $PGREPLICA_ROLE" >>%1$s/roles
                case $PGREPLICA_ROLE in
                handover) pool "PAUSE app" ;;
                primary)
                    echo "app = host=$PGHOST port=$PGPORT user=app" >%1$s/primary.ini
                    pool RELOAD
                    pool "RESUME app" 2>/dev/null || true ;;
                esac
                """.formatted(directory, port, psql);
    }

    public static boolean isInstalled() {
        return Files.isExecutable(Path.of(PROGRAM));
    }

    public static Pool before(Cluster cluster) throws IOException {
        var home = cluster.blueprint().home();
        var directory = Files.createDirectory(home.resolve("pool"));
        Account.forServers().own(directory);
        Account.forServers().own(Files.createFile(directory.resolve("primary.ini")));
        var pool = new Pool(directory, Ports.reserve(1, home).getFirst());
        try {
            pool.follow(cluster);
            return pool;
        } catch (IOException | RuntimeException failure) {
            pool.close();
            throw failure;
        }
    }

    private void follow(Cluster cluster) throws IOException {
        var psql = cluster.nodes().getFirst().program("psql");
        Await.condition("PgBouncer listens", Cluster.PRIMARY_LIMIT, () -> read("log").contains("process up"),
                () -> read("log"));
        var script = Files.writeString(directory.resolve("role"), script(psql));
        for (var node : cluster.nodes()) {
            node.reconfigure(Map.of("pg_replica.role_change_command", "sh " + script,
                    "pg_replica.announce_handover", "on"));
            node.sql("select pg_reload_conf()");
        }
        cluster.awaitPrimary().awaitLog("was told role \"primary\"", 0, Cluster.PRIMARY_LIMIT);
    }

    public String uri() {
        return "postgresql://app@127.0.0.1:" + port + "/app";
    }

    /** What the servers have told their command, such as "n1 handover", oldest first. */
    public List<String> roles() {
        return read("roles").lines().toList();
    }

    /** The last calls of the command, and the end of PgBouncer's log. */
    public String describe() {
        return Exec.run(List.of("tail", "-n", "30", directory + "/roles", directory + "/log"));
    }

    private String read(String name) {
        try {
            return Files.readString(directory.resolve(name));
        } catch (IOException failure) {
            throw new HarnessException("cannot read " + directory.resolve(name), failure);
        }
    }

    @Override
    public void close() {
        process.destroyForcibly().onExit().join();
    }
}
