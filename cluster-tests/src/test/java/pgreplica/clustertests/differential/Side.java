package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;

import pgreplica.clustertests.settings.SharedSettingsTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/**
 * One side of a {@link Comparison}: a primary and two standbys, with pg_replica or without, and notes of what was seen
 * there. Only this class knows which of the two it is, so that all acts are the same on both.
 */
public final class Side implements AutoCloseable {
    private static final String WARNING = "(?i).*\\b(warn|warning|error|fatal|panic):.*";

    private final boolean plain;
    private final Cluster cluster;
    private final Map<String, String> seen = new ConcurrentSkipListMap<>();

    public Side(boolean plain, Consumer<ClusterBuilder> settings) {
        this.plain = plain;
        // A failover that only a busy machine brings about would be a difference.
        var builder = plain ? Cluster.of(3).plain() : Cluster.of(3).cloned().set("pg_replica.election_timeout", "3000");
        settings.accept(builder);
        cluster = plain ? builder.create() : builder.start();
        try {
            if (plain) replicateByHand();
            else primary().sql("app", "drop table ledger");
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }

    private void replicateByHand() {
        var primary = cluster.nodes().getFirst().start().awaitAccepting(LIMIT);
        for (var standby : cluster.others(primary)) {
            Trees.delete(standby.files().data());
            Exec.run(client(primary, "pg_basebackup", "-D", standby.files().data().toString(), "-c", "fast", "-N"));
            standby.reconfigure(Map.of());
            PlainReplication.follow(primary, standby);
            // The mode that pg_basebackup -R gives it.
            Exec.run(List.of("chmod", "600", standby.files().data().resolve("standby.signal").toString()));
            standby.start();
        }
        awaitWhole();
    }

    boolean isPlain() {
        return plain;
    }

    public Cluster cluster() {
        return cluster;
    }

    public Path home() {
        return cluster.blueprint().home();
    }

    public Node primary() {
        return cluster.awaitPrimary();
    }

    public Node standby() {
        return cluster.others(primary()).getLast();
    }

    public void awaitWhole() {
        Await.condition("a primary and two standbys that stream", LIMIT, cluster::isWhole, cluster::describe);
    }

    void awaitReplay(Node standby) {
        var position = primary().sql("select pg_current_wal_flush_lsn()").single();
        Await.condition(standby + " has replayed " + position, LIMIT,
                () -> standby.sql("select pg_last_wal_replay_lsn() >= '" + position + "'").single().equals("t"),
                standby::describe);
    }

    /** A directory for the servers' user, which ends with this side. */
    public Path directory(String name) {
        var directory = home().resolve(name);
        Exec.run(List.of("mkdir", "-p", directory.toString()));
        Account.forServers().own(directory);
        return directory;
    }

    /** One more server, without pg_replica, which does not run yet. */
    Cluster spareServer() {
        return Cluster.of(1).plain().set("wal_keep_size", "512MB").set("wal_retrieve_retry_interval", "200").create();
    }

    /** A standby without pg_replica that streams from whichever server takes writes. */
    Cluster attachOutsideStandby() throws IOException {
        var outside = spareServer();
        var standby = outside.nodes().getFirst();
        var data = standby.files().data();
        Trees.delete(data);
        Exec.run(client(primary(), "pg_basebackup", "-D", data.toString(), "-c", "fast", "-N", "-R", "-C", "-S",
                "outside"));
        var all = cluster.nodes().stream().map(node -> node.superuser("postgres")).toList();
        Files.writeString(data.resolve("postgresql.auto.conf"), """
                primary_conninfo = 'host=%s port=%s user=postgres target_session_attrs=read-write'
                primary_slot_name = outside
                """.formatted(String.join(",", all.stream().map(Target::host).toList()),
                String.join(",", all.stream().map(target -> String.valueOf(target.port())).toList())));
        standby.start().awaitStreaming(LIMIT);
        return outside;
    }

    // ---- what is done in another way on each side

    /** From now on commits wait for one of the two standbys. On nodes they do so by default. */
    void makeSynchronous() {
        if (plain) {
            for (var node : cluster.nodes()) {
                node.sql("alter system set synchronous_standby_names = 'ANY 1 (*)'");
                node.sql("select pg_reload_conf()");
            }
        }
        var primary = primary();
        if (!plain) Quorums.awaitOneMind(cluster, 1, cluster.others(primary));
        Await.condition("commits wait for standbys", LIMIT, () -> primary
                .sql("select count(*) from pg_stat_replication where sync_state = 'quorum'").single().equals("2"),
                cluster::describe);
    }

    /** From now on each standby streams through a slot, whichever server is the primary. */
    void useSlots() {
        if (!plain) return;
        for (var node : cluster.nodes()) {
            for (var other : cluster.others(node))
                other.sql("select pg_create_physical_replication_slot('" + node + "')");
            node.sql("alter system set primary_slot_name = " + node);
            node.sql("select pg_reload_conf()");
        }
        Await.condition("the standbys use their slots", LIMIT,
                () -> primary().sql("select from pg_replication_slots where active").values().size() == 2,
                cluster::describe);
    }

    /** Gives all servers a value of a setting. */
    void setEverywhere(String name, String value) throws IOException, SqlFailure {
        if (!plain) SharedSettingsTest.set(primary(), name, value);
        else cluster.nodes().forEach(node -> node.sql("alter system set " + name + " = '" + value + "'"));
    }

    /** Plain servers never fail over by themselves. */
    void pauseFailover(boolean paused) {
        if (!plain) primary().sql(paused ? "select pg_replica.pause()" : "select pg_replica.resume()");
    }

    /** Gives a cluster whose primary has stopped the time to do what it does about it. */
    void awaitFailover() {
        if (!plain) cluster.awaitPrimary();
    }

    /** Waits for something that only nodes do, on a timer. */
    void awaitOfNodes(String what, BooleanSupplier condition) {
        if (!plain) Await.condition(what, LIMIT, condition, cluster::describe);
    }

    /** Returns without waiting for the promotion. */
    void beginSwitchover() {
        var former = primary();
        var next = standby();
        if (plain) former.stop();
        (plain ? next : former).sql(plain ? "select pg_promote(false)" : "select pg_replica.failover()");
    }

    /** A standby takes over from the dead primary, and the other one is told to follow it. Returns the new primary. */
    Node replace(Node dead) {
        if (plain) {
            var next = cluster.others(dead).getFirst();
            var other = cluster.others(dead).getLast();
            next.sql("postgres", "select pg_promote()", LIMIT);
            PlainReplication.follow(next, other);
            other.signalPostmaster("HUP");
            other.awaitLog("new target timeline", 0, LIMIT);
        }
        return cluster.awaitPrimaryOtherThan(dead);
    }

    /** Another server becomes the primary, and the former one its standby. */
    public void switchOver() {
        var former = primary();
        var next = cluster.others(former).getFirst();
        if (plain) {
            former.stop();
            next.sql("postgres", "select pg_promote()", LIMIT);
            cluster.others(former).getLast().stop();
            for (var standby : cluster.others(next)) {
                PlainReplication.follow(next, standby);
                standby.start();
            }
        } else {
            Checks.switchOver(former, next);
        }
        cluster.awaitPrimaryOtherThan(former);
        awaitWhole();
    }

    // ---- notes

    Map<String, String> seen() {
        return seen;
    }

    /** Without the directories and names that differ from one server to the next. */
    void note(String name, Object value) {
        var text = String.valueOf(value).replace(home().toString(), "HOME").replaceAll("\\bn[1-3]\\b", "NODE")
                .replaceAll("\\s+", " ").strip();
        assertThat(seen.put(name, text)).as("an earlier note of " + name).isNull();
    }

    /** Notes a program's exit status, warnings and errors. */
    Exec.Result noteRun(String name, List<String> command) {
        return noteRun(name, command, "");
    }

    Exec.Result noteRun(String name, List<String> command, String input) {
        var result = Exec.attempt(command, Map.of(), input);
        note(name, "exit " + result.exitCode() + result.output().lines().filter(line -> line.matches(WARNING))
                .map(line -> "; " + line.replaceAll("^[-\\d]+ [\\d:.]+ (UTC \\[\\d+] |P\\d+)", "").strip())
                .collect(Collectors.joining()));
        return result;
    }

    /** The same for what has to work at least on plain servers, or the two sides would agree in a mistake of ours. */
    Exec.Result noteSuccess(String name, List<String> command) {
        var result = noteRun(name, command);
        if (plain) assertThat(result.exitCode()).as(name + ": " + result.output()).isZero();
        return result;
    }

    // ---- clients

    /** One of PostgreSQL's client programs, connected to this server. */
    public static List<String> client(Node node, String program, String... arguments) {
        var target = node.superuser("postgres");
        var all = new ArrayList<>(
                List.of("-h", target.host(), "-p", String.valueOf(target.port()), "-U", target.user()));
        all.addAll(List.of(arguments));
        return node.command(program, all.toArray(String[]::new));
    }

    public static Session session(Node node) throws IOException, SqlFailure {
        return Session.open(node.superuser("postgres"), LIMIT);
    }

    /** What a client gets for a statement: rows or an error, and warnings. */
    public static String outcome(Session session, String sql) {
        int before = session.notices().size();
        String outcome;
        try {
            outcome = "ok " + session.query(sql, LIMIT).values();
        } catch (SqlFailure failure) {
            outcome = failure.sqlState() + " " + failure.getMessage();
        } catch (IOException closed) {
            return "connection closed";
        }
        return outcome + session.notices().stream().skip(before).map(notice -> "; " + notice)
                .collect(Collectors.joining());
    }

    /** The outcome of a statement that is canceled, if it comes to this wait event. */
    static String outcomeOfCancel(Node node, Session session, String sql, String waitEvent) {
        var outcome = CompletableFuture.supplyAsync(() -> outcome(session, sql));
        Await.condition(sql + " ends, or waits for " + waitEvent, LIMIT,
                () -> outcome.isDone() || !node.sql("select pg_cancel_backend(pid) from pg_stat_activity where pid = "
                        + session.backendPid() + " and wait_event = '" + waitEvent + "'").values().isEmpty(),
                node::describe);
        return outcome.join();
    }

    /** The same for a commit that no standby confirms. */
    String outcomeOfUnconfirmed(Session session, String sql) {
        var primary = primary();
        try {
            primary.freezeTitled("walsender");
            return outcomeOfCancel(primary, session, sql, "SyncRep");
        } finally {
            primary.thaw();
        }
    }

    @Override
    public void close() {
        cluster.close();
    }
}
