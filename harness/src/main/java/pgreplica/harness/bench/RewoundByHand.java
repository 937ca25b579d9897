package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** A copy of a lost primary's data, which an operator without the extension makes a standby of the new one. */
final class RewoundByHand implements AutoCloseable {
    private static final Duration LIMIT = Duration.ofMinutes(15);
    private static final Duration QUERY_LIMIT = Duration.ofSeconds(2);
    /** A standby needs as many as its primary, on which the extension has raised some. */
    private static final String LIMITS = "select string_agg(' -c ' || name || '=' || setting, '') from pg_settings"
            + " where name in ('max_connections', 'max_worker_processes', 'max_wal_senders',"
            + " 'max_prepared_transactions', 'max_locks_per_transaction')";

    private final Node former;
    private final Path home;
    private final Path data;
    private final Path config;
    private final int port;
    private boolean started;

    private RewoundByHand(Cluster cluster, Node former) {
        this.former = former;
        home = cluster.blueprint().home().resolve("by_hand");
        data = home.resolve("data");
        config = home.resolve("postgresql.conf");
        port = Ports.reserve(1, cluster.blueprint().home()).getFirst();
    }

    /** @param alive its processes are stopped meanwhile, so the files are those of one moment */
    static RewoundByHand of(Cluster cluster, Node former, boolean alive) {
        var copy = new RewoundByHand(cluster, former);
        boolean moving = alive && former.life() != pgreplica.harness.NodeStatus.Life.FROZEN;
        if (moving) former.freeze();
        copy.copyData();
        if (moving) former.thaw();
        return copy;
    }

    private void copyData() {
        try {
            Trees.delete(home);
            Files.createDirectories(home);
            exec(List.of("cp", "-a", "--reflink=auto", former.files().data().toString(), data.toString()));
            Files.deleteIfExists(data.resolve("postmaster.pid"));
            // Only a node has it while it is the primary, and pg_rewind cannot recover data that has it.
            Files.deleteIfExists(data.resolve("standby.signal"));
            var settings = Files.readAllLines(former.files().config()).stream()
                    .filter(line -> !line.startsWith("pg_replica.") && !line.startsWith("shared_preload_libraries"))
                    .collect(Collectors.joining("\n"));
            Files.writeString(config, settings + "\ndata_directory = '" + data + "'\nport = " + port
                    + "\nunix_socket_directories = '" + home + "'\nlisten_addresses = ''\n"
                    // Recovery would remove WAL that pg_rewind needs.
                    + "wal_keep_size = '1TB'\n");
            Account.forServers().own(home);
            // The copy's dirty pages must not be written out while either way back is measured.
            Exec.run(List.of("sync", "-f", home.toString()));
        } catch (IOException failure) {
            throw new HarnessException("cannot copy the data of " + former + ": " + failure.getMessage(), failure);
        }
    }

    /** The time that pg_rewind takes, which recovers the data first, and the start after it. */
    double millisUntilStreaming(Node primary) {
        var source = primary.superuser("postgres");
        var connection = "host=" + source.host() + " port=" + source.port() + " user=" + source.user();
        long begun = System.nanoTime();
        exec(server("pg_rewind", "--target-pgdata=" + data, "--source-server=" + connection + " dbname=postgres",
                "--config-file=" + config));
        started = true;
        try {
            Files.createFile(data.resolve("standby.signal"));
        } catch (IOException failure) {
            throw new HarnessException("cannot make " + data + " a standby: " + failure.getMessage(), failure);
        }
        var options = "--options=-c config_file=" + config + primary.sql(LIMITS).single()
                + " -c \"primary_conninfo=" + connection + "\"";
        exec(server("pg_ctl", "start", "--no-wait", "--pgdata=" + data, "--log=" + home.resolve("log"), options));
        Await.condition("the server that was rewound by hand streams", LIMIT, () -> {
            if (log().contains("database system is shut down")) throw new HarnessException("it has ended:\n" + log());
            return isStreaming();
        }, this::log);
        return (System.nanoTime() - begun) / 1e6;
    }

    private boolean isStreaming() {
        try (var session = Session.open(new Target(home.toString(), port, "postgres", former.superuser("").user(), ""),
                QUERY_LIMIT)) {
            return session.query("select count(*) from pg_stat_wal_receiver where status = 'streaming'", QUERY_LIMIT)
                    .single().equals("1");
        } catch (IOException | SqlFailure notYet) {
            return false;
        }
    }

    private String log() {
        try {
            return Files.exists(home.resolve("log")) ? Files.readString(home.resolve("log")) : "";
        } catch (IOException failure) {
            return "(no log: " + failure.getMessage() + ")";
        }
    }

    private List<String> server(String program, String... arguments) {
        return former.command(program, arguments);
    }

    private static void exec(List<String> command) {
        var result = Exec.attempt(command, Map.of(), "", LIMIT);
        if (!result.ok()) throw new HarnessException(String.join(" ", command) + " failed:\n" + result.output());
    }

    @Override
    public void close() {
        if (started) Exec.attempt(server("pg_ctl", "stop", "--mode=immediate", "--pgdata=" + data));
        Trees.delete(home);
    }
}
