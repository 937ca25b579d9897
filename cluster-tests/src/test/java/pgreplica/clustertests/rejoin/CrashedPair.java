package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.ServerCopy;
import pgreplica.harness.wire.Session;

/**
 * An ordinary primary that crashes again and again, and its standby, which takes over. The library that they have
 * loaded cuts the crashed one's WAL at its next start, as a node does it, but is told the fork by a file.
 */
public final class CrashedPair implements AutoCloseable {
    private static final String DONE = "the server starts without a rewind";
    private static final Pattern REFUSED = Pattern.compile("the server does not start: (.*)");
    private static final String INTERRUPTED = "the server ends in the middle of its work";
    private static final Map<String, String> SETTINGS = Map.of("wal_log_hints", "on", "wal_keep_size", "512MB",
            "max_wal_size", "1GB", "max_prepared_transactions", "10", "wal_retrieve_retry_interval", "100ms",
            "track_commit_timestamp", "on", "shared_buffers", "64MB", "allow_in_place_tablespaces", "on");

    private static final Map<String, String> LITTLE_MEMORY = Map.of("shared_buffers", "1MB", "autovacuum", "off",
            "bgwriter_lru_maxpages", "0");

    /** Steps of a test that run before the fork, behind it, or after the crash. */
    interface Story {
        void tell() throws Exception;
    }

    static final Story NOTHING = () -> {};

    /** Where the standby left the primary's history. */
    record Fork(int timeline, String position) {}

    private final Cluster cluster;
    Node former;
    Node successor;

    private CrashedPair(Cluster cluster) {
        this.cluster = cluster;
        this.former = cluster.node("n1");
        this.successor = cluster.node("n2");
    }

    /** Starts both servers, with this schema in the database "app". */
    public static CrashedPair start(boolean checksums, String schema) {
        var builder = Cluster.of(2).plain().checksums(checksums).fsync(false);
        SETTINGS.forEach(builder::set);
        var cluster = builder.set("shared_preload_libraries", library().toString()).create();
        try {
            var pair = new CrashedPair(cluster);
            for (var node : cluster.nodes()) pair.configure(node, Map.of("autovacuum", "off"));
            pair.former.start().awaitAccepting(LIMIT);
            FileComparison.prepare(pair.former, library());
            pair.former.sql("create tablespace elsewhere location ''");
            pair.former.sql("app", schema, LIMIT);
            pair.former.sql("app", "vacuum", LIMIT);
            PlainReplication.clone(pair.former, pair.successor);
            pair.successor.awaitStreaming(LIMIT);
            return pair;
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }

    public static Path library() {
        return ServerCopy.retractingFor(System.getenv().getOrDefault("PGREPLICA_PG", "15")).orElseThrow();
    }

    /**
     * With little memory this writes the pages of other tables to disk, without a checkpoint. "wide" has to be large.
     */
    static void driveOut(Node node) {
        node.sql("app", "set enable_seqscan = off; set enable_bitmapscan = off;"
                + " select count(t) from wide where i > 0;".repeat(8));
    }

    /** Changes the node's settings from its next start on. */
    void configure(Node node, Map<String, String> changes) {
        var all = new HashMap<>(changes);
        all.put("pg_replica.state_dir", node.files().state().toString());
        node.reconfigure(all);
    }

    /** The same, and pages go to disk when room for others is needed, and only then. */
    void configureLittleMemory(Node node, Map<String, String> changes) {
        var all = new HashMap<>(LITTLE_MEMORY);
        all.putAll(changes);
        configure(node, all);
    }

    /** Keeps all WAL that the primary writes from now on from the standby. Returns where that WAL begins. */
    Fork holdUp() {
        // A commit, so that the WAL on disk does not end in the middle of a record, which nobody can replay.
        former.sql("select pg_logical_emit_message(true, 'flush', '')");
        var position = former.sql("select pg_current_wal_flush_lsn()").single();
        awaitReplayed(successor, position);
        former.freezeTitled("walsender");
        return fork();
    }

    /** Everything that the standby received is replayed: it would be promoted there. */
    Fork fork() {
        Await.condition(successor + " has replayed all that it has", LIMIT, () -> successor.sql(
                "select pg_last_wal_replay_lsn() >= pg_last_wal_receive_lsn()")
                .single().equals("t"), successor::describe);
        return new Fork(Integer.parseInt(successor.sql("select timeline_id from pg_control_checkpoint()").single()),
                successor.sql("select pg_last_wal_replay_lsn()").single());
    }

    /** The standby takes over from the dead primary; the fork is what its history says. */
    Fork promote() throws IOException {
        successor.sql("postgres", "select pg_promote()", LIMIT);
        return forkOf(successor);
    }

    private static Fork forkOf(Node promoted) throws IOException {
        try (var files = Files.list(promoted.files().data().resolve("pg_wal"))) {
            var latest = files.filter(file -> file.toString().endsWith(".history")).sorted().toList().getLast();
            var lines = Files.readAllLines(latest).stream().filter(line -> line.matches("\\d+\t.*")).toList();
            var fields = lines.getLast().split("\t");
            return new Fork(Integer.parseInt(fields[0]), fields[1]);
        }
    }

    /** Starts the crashed server as a standby. Returns why it could not cut its WAL; empty if it did, and runs. */
    Optional<String> retract(Fork fork) throws IOException {
        PlainReplication.follow(successor, former);
        long mark = start(fork, 0);
        var log = former.logSince(mark);
        if (log.contains(DONE)) return Optional.empty();
        var refused = REFUSED.matcher(log);
        if (!refused.find()) throw new AssertionError(former.describe());
        return Optional.of(refused.group(1));
    }

    /** Begins a slow checkpoint, which writes this file before any pages, and never ends. */
    void beginCheckpoint(String file) throws IOException {
        var written = former.files().data().resolve(file);
        var before = Files.getLastModifiedTime(written);
        Thread.ofVirtual().start(() -> {
            try (var session = Session.open(former.superuser("postgres"), LIMIT)) {
                session.query("select pg_backup_start('slow', false)", LIMIT);
            } catch (Exception killed) {
                // The session ends with the server.
            }
        });
        Await.condition("a checkpoint has written " + written, LIMIT, () -> changed(written, before),
                former::describe);
    }

    private static boolean changed(Path file, Object before) {
        try {
            return !Files.getLastModifiedTime(file).equals(before);
        } catch (IOException failure) {
            throw new AssertionError(failure);
        }
    }

    void refuses(String reason, Story lost) throws Exception {
        refuses(reason, NOTHING, lost, NOTHING);
    }

    /**
     * The primary crashes with WAL that its standby lacks, and must refuse to cut it. Then it goes on as the primary.
     */
    void refuses(String reason, Story before, Story lost, Story afterCrash) throws Exception {
        refusesToCut(reason, before, lost, afterCrash);
        goOn();
    }

    /** If the primary cuts its WAL in spite of the reason, the comparison must find the damage. */
    void refusesToCut(String reason, Story before, Story lost, Story afterCrash) throws Exception {
        former.sql("checkpoint");
        before.tell();
        var fork = holdUp();
        lost.tell();
        refusesToCut(reason, fork, afterCrash);
    }

    /** Crashes the primary now, with a standby that got nothing from the fork on, and expects a refusal to cut. */
    void refusesToCut(String reason, Fork fork, Story afterCrash) throws Exception {
        former.kill();
        afterCrash.tell();
        var hindrance = retract(fork);
        if (hindrance.isEmpty()) {
            promote();
            successor.sql("app", "create table fresh as select i from generate_series(1, 10) i");
            assertThatCode(() -> assertThat(differences(FileComparison.DATABASES)).isEmpty())
                    .as("without the condition: " + reason).doesNotThrowAnyException();
        }
        assertThat(hindrance).contains(reason);
    }

    /** Lets the machine lose power before this step of the cut. False if the cut has finished before. */
    boolean retractUntil(Fork fork, int step) throws IOException {
        PlainReplication.follow(successor, former);
        var log = former.logSince(start(fork, step));
        if (!log.contains(INTERRUPTED) && !log.contains(DONE)) throw new AssertionError(former.describe());
        return log.contains(INTERRUPTED);
    }

    private long start(Fork fork, int step) throws IOException {
        long mark = former.logMark();
        var order = former.files().data().resolve("retract");
        Files.writeString(order, fork.timeline() + " " + fork.position() + " " + step);
        Account.forServers().own(order);
        former.start();
        Await.condition(former + " has cut its WAL or not", LIMIT, () -> {
            var log = former.logSince(mark);
            return log.contains(DONE) || log.contains(INTERRUPTED) || REFUSED.matcher(log).find();
        }, former::describe);
        if (!former.logSince(mark).contains(DONE)) {
            Await.condition(former + " has ended", LIMIT, () -> former.processes().isEmpty(), former::describe);
        }
        return mark;
    }

    /** Starts the former primary as a primary again, as after a crash without a failover. */
    void goOn() throws IOException {
        Files.deleteIfExists(former.files().data().resolve("retract"));
        Files.deleteIfExists(former.files().data().resolve("standby.signal"));
        former.start().awaitAccepting(LIMIT);
        successor.awaitStreaming(LIMIT);
    }

    void awaitReplayed(Node standby, String position) {
        Await.condition(standby + " has replayed " + position, LIMIT,
                () -> standby.sql("select pg_last_wal_replay_lsn() >= '" + position + "'").single().equals("t"),
                () -> standby.describe() + former.describe());
    }

    /** The differences between the new primary, which nobody uses at the moment, and the server that came back. */
    List<String> differences(List<String> databases) {
        former.awaitStreaming(LIMIT);
        return FileComparison.differences(successor, former, databases, this::awaitReplayed);
    }

    /** The one that came back is the primary again, with all that the other had; that one follows it. */
    void switchBack() {
        former.start().awaitStreaming(LIMIT);
        successor.stop();
        former.sql("postgres", "select pg_promote()", LIMIT);
        PlainReplication.follow(former, successor);
        successor.start().awaitStreaming(LIMIT);
    }

    /** A new copy of the data, as for a standby that cannot be rewound. */
    void cloneFormer() {
        if (!former.processes().isEmpty()) former.kill();
        PlainReplication.clone(successor, former);
        former.awaitStreaming(LIMIT);
    }

    /** The one that took over is the next to crash, and the one that came back is its standby. */
    void changePlaces() {
        var standby = former;
        former = successor;
        successor = standby;
    }

    @Override
    public void close() {
        cluster.close();
    }
}
