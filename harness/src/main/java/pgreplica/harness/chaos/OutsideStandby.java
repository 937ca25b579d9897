package pgreplica.harness.chaos;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.function.Function;
import java.util.stream.Collectors;

import pgreplica.checker.Read;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/**
 * An external standby, and a client that reads there. It streams through the nodes' Unix sockets, so it stays with a
 * primary that is cut off. It has no slot, which an operator's mistakes could lose.
 */
final class OutsideStandby implements Runnable, AutoCloseable {
    private static final long PACE_MILLIS = 100;
    private static final Duration PATIENCE_AFTER_A_MISTAKE = Duration.ofSeconds(5);
    private static final String LIMITS = """
            select string_agg(name || ' = ' || setting, E'\\n') from pg_settings where name in ('max_connections',
                'max_locks_per_transaction', 'max_prepared_transactions', 'max_wal_senders', 'max_worker_processes')""";

    private final Board board;
    private final Cluster own;
    private final Node server;
    private long logMark;

    OutsideStandby(Board board, String version) {
        this.board = board;
        this.own = Cluster.of(1).plain().version(version).create();
        this.server = own.nodes().getFirst();
    }

    void copy(Node primary) {
        if (server.life() != NodeStatus.Life.DOWN) server.kill();
        var data = server.files().data();
        Trees.delete(data);
        var source = primary.superuser("postgres");
        Exec.run(server.command("pg_basebackup", "--host=" + source.host(), "--port=" + source.port(),
                "--username=" + source.user(), "--pgdata=" + data, "--checkpoint=fast", "--no-sync",
                "--write-recovery-conf"));
        try {
            Files.writeString(data.resolve("postgresql.auto.conf"), primary.sql(LIMITS).single()
                    + "\nwal_retrieve_retry_interval = 200ms\nprimary_conninfo = 'host=" + ofEachNode(Target::host)
                    + " port=" + ofEachNode(Target::port) + " user=" + source.user()
                    + " target_session_attrs=read-write'\n");
        } catch (IOException failure) {
            throw new HarnessException("cannot configure the external standby: " + failure.getMessage(), failure);
        }
        logMark = server.logMark();
        server.start().awaitAccepting(Chaos.LIMIT);
    }

    private String ofEachNode(Function<Target, Object> part) {
        return board.nodes().stream().map(node -> part.apply(node.superuser("postgres")).toString())
                .collect(Collectors.joining(","));
    }

    /** It must follow by itself, unless the WAL that it needs was removed, or an operator has given WAL up. */
    void awaitFollowing(Node primary, boolean afterMistake) {
        var end = primary.sql("select pg_current_wal_flush_lsn()").single();
        var timeline = primary.sql("select " + Lists.TIMELINE).single();
        if (afterMistake) {
            Await.comesTrue(PATIENCE_AFTER_A_MISTAKE, () -> has(timeline, end));
        } else {
            Await.condition("the external standby has " + end + " of timeline " + timeline, Chaos.LIMIT,
                    () -> has(timeline, end) || server.logSince(logMark).contains("has already been removed"),
                    server::describe);
        }
        boolean follows = has(timeline, end);
        board.count("the external standby " + (follows ? "has followed" : "is copied again"));
        if (!follows) copy(primary);
        logMark = server.logMark();
    }

    private boolean has(String timeline, String end) {
        try {
            return !server.sql("select from pg_stat_wal_receiver where received_tli >= " + timeline
                    + " and pg_last_wal_replay_lsn() >= '" + end + "'").values().isEmpty();
        } catch (HarnessException down) {
            return false;
        }
    }

    @Override
    public void run() {
        while (!board.isStopping()) {
            try (var session = Session.open(server.superuser("app"), Board.CONNECT_LIMIT)) {
                while (!board.isStopping()) {
                    long began = System.nanoTime();
                    var lists = Reader.recentLists(board, session);
                    board.noteOutside(new Read("external_standby", "outside", false, began, System.nanoTime(), lists));
                    board.pause(PACE_MILLIS);
                }
            } catch (SqlFailure | IOException failure) {
                board.count("failed reads of the external standby");
            }
            board.pause(PACE_MILLIS);
        }
    }

    String log() {
        return server.log();
    }

    @Override
    public void close() {
        own.close();
    }
}
