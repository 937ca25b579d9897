package pgreplica.clustertests.differential;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.concurrent.CompletableFuture;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.SqlFailure;

/**
 * The part "pg_ctl" of ./dev differential: each of its modes, and what becomes of the data directory, the archive, a
 * standby outside of the cluster and pg_receivewal. Also the parts "promotion" and "shutdown".
 */
@Tag("cluster")
@Timeout(1800)
class DifferentialStops {
    /** Slow, so that a stop finds segments that wait. It replaces no file, as PostgreSQL's manual advises. */
    private static final String ARCHIVE_COMMAND = "sleep 0.3 && mkdir -p ../archive && test ! -f ../archive/%f"
            + " && cp %p ../archive/%f";
    /** Well beyond pg_replica.handover_patience. */
    private static final Duration SLOW_SESSION = Duration.ofSeconds(4);

    @Test
    void pgCtlDoesWhatThePageSays() throws Exception {
        Comparison.of("pg_ctl", builder -> builder.set("archive_mode", "on").set("archive_command", ARCHIVE_COMMAND)
                .set("wal_log_hints", "on"), DifferentialStops::act).isAsThePageSays();
    }

    /** The command takes more than 30 election timeouts. */
    @Test
    void aSlowPromotionDoesWhatThePageSays() throws Exception {
        Comparison.of("promotion", builder -> builder.set("pg_replica.election_timeout", "400ms"), side -> {
            var file = side.directory("commands").resolve("recovery_end");
            for (var node : side.cluster().nodes()) {
                node.sql("alter system set recovery_end_command = 'echo begun >>%1$s; sleep 15; echo ended >>%1$s'"
                        .formatted(file));
                node.sql("select pg_reload_conf()");
            }
            side.beginSwitchover();
            Await.condition("a command has ended", Duration.ofMinutes(2),
                    () -> Files.exists(file) && Exec.run(List.of("cat", file.toString())).contains("ended"),
                    side.cluster()::describe);
            side.note("the first slow recovery_end_command",
                    Files.readAllLines(file).get(1).equals("ended") ? "runs to its end" : "is killed");
            side.note("a slow promotion, then a write", side.primary().sql("select txid_current() > 0").single());
        }).isAsThePageSays();
    }

    @Test
    void aShutdownKeepsTheWalThatThePageSays() throws Exception {
        Comparison.of("shutdown", builder -> builder.set("wal_keep_size", "0"), side -> {
            var primary = side.primary();
            side.pauseFailover(true);
            var older = fillSegment(side);
            primary.sql("checkpoint");
            var newer = fillSegment(side);
            fillSegment(side);
            primary.stop();
            side.note("WAL before the last checkpoint", Files.exists(older) ? "kept" : "removed");
            side.note("WAL since the last checkpoint", Files.exists(newer) ? "kept" : "removed");
        }).isAsThePageSays();
    }

    private static Path fillSegment(Side side) {
        var primary = side.primary();
        var name = primary.sql("select pg_walfile_name(pg_create_restore_point('in a segment'))").single();
        primary.sql("select pg_switch_wal()");
        side.cluster().others(primary).forEach(side::awaitReplay);
        return primary.files().data().resolve("pg_wal/" + name);
    }

    private static void act(Side side) throws Exception {
        // The harness then finds a server that pg_ctl has started.
        side.cluster().nodes().forEach(node -> node.launchedBy(Launch.inside(server -> server)));
        var first = side.primary();
        first.sql("create table t (what text); create unlogged table declared (what text)");
        first.sql("set pg_replica.allow_unlogged = on; create unlogged table unlogged (what text)");
        for (var action : List.of("status", "reload", "logrotate")) {
            side.noteSuccess(action + " of the primary", pgCtl(first, action));
            side.noteSuccess(action + " of a standby", pgCtl(side.standby(), action));
        }
        side.noteRun("promote of the primary", pgCtl(first, "promote"));
        for (var mode : List.of("smart", "fast", "immediate")) stopStandby(side, mode);

        first.sql("select pg_create_physical_replication_slot('receiver', true)");
        try (var outside = side.attachOutsideStandby()) {
            for (var mode : List.of("smart", "fast")) {
                stopPrimary(side, outside, mode, false);
                stopPrimary(side, outside, mode, true);
            }
            restartPrimary(side, outside);
            stopPrimary(side, outside, "immediate", false);
        }
        repairInSingleUserMode(side, true);
        repairInSingleUserMode(side, false);
        lowerMaxConnections(side);
        var source = side.primary();
        var restored = side.cluster().others(source).getFirst();
        promoteStandby(side);
        restoreInPlace(side, source, restored);
    }

    private static List<String> pgCtl(Node node, String... arguments) {
        var all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("-D", node.files().data().toString(), "-t", "90", "-l", node.files().log().toString(), "-o",
                "-c config_file=" + node.files().config()));
        return node.command("pg_ctl", all.toArray(String[]::new));
    }

    private static void stopStandby(Side side, String mode) {
        var standby = side.standby();
        var name = mode + " stop of a standby";
        side.noteSuccess(name, pgCtl(standby, "stop", "-m", mode));
        noteStopped(side, name, standby);
        side.noteSuccess(name + ", start", pgCtl(standby, "start"));
        side.awaitWhole();
    }

    private static void noteStopped(Side side, String name, Node node) {
        Await.condition(node + " has stopped", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
        var data = node.files().data().toString();
        side.note(name + ", pg_controldata", Exec.run(node.command("pg_controldata", data))
                .replaceAll("(?s).*cluster state: +([^\n]*).*", "$1"));
        side.noteRun(name + ", pg_checksums", node.command("pg_checksums", "--check", data));
    }

    private static void stopPrimary(Side side, Cluster outside, String mode, boolean paused) throws Exception {
        var name = mode + " stop of the primary" + (paused ? " in a pause" : "");
        var primary = side.primary();
        if (paused) side.pauseFailover(true);
        var before = write(side, outside, name);
        if (mode.equals("smart")) stopBesideASession(side, name, primary);
        else side.noteSuccess(name, pgCtl(primary, "stop", "-m", mode));
        noteStopped(side, name, primary);
        if (!mode.equals("immediate")) side.note(name + ", archive has all", isArchived(primary, before.segment()));
        if (!paused) side.awaitFailover();
        side.noteSuccess(name + ", start", pgCtl(primary, "start"));
        noteAfterwards(side, outside, name, before);
        if (paused) side.pauseFailover(false);
    }

    private static void restartPrimary(Side side, Cluster outside) throws IOException {
        var name = "restart of the primary";
        var before = write(side, outside, name);
        side.noteSuccess(name, pgCtl(before.primary(), "restart"));
        noteAfterwards(side, outside, name, before);
    }

    private static void stopBesideASession(Side side, String name, Node primary) throws IOException, SqlFailure {
        CompletableFuture<?> stop;
        try (var session = Side.session(primary)) {
            session.query("begin; insert into t values ('slow')", LIMIT);
            stop = CompletableFuture.runAsync(() -> side.noteSuccess(name, pgCtl(primary, "stop", "-m", "smart")));
            Await.comesTrue(SLOW_SESSION, stop::isDone);
            var outcome = Side.outcome(session, "commit");
            side.note(name + ", a slow transaction", outcome.startsWith("ok") ? "commits" : "fails");
        }
        stop.join();
    }

    /** @param segment the last one that was finished */
    private record Before(Node primary, String timeline, String segment) {}

    /** An immediate stop may lose what the standbys lack, so they all have it. */
    private static Before write(Side side, Cluster outside, String name) {
        var primary = side.primary();
        primary.sql("insert into unlogged values ('" + name + "'); insert into declared values ('" + name + "')");
        var segment = "";
        for (int i = 0; i < 3; i++) {
            primary.sql("insert into t values ('" + name + "')");
            segment = primary.sql("select pg_walfile_name(pg_switch_wal() - 1)").single();
        }
        side.cluster().others(primary).forEach(side::awaitReplay);
        side.awaitReplay(outside.nodes().getFirst());
        return new Before(primary, timeline(primary), segment);
    }

    private static String timeline(Node primary) {
        return primary.sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)").single();
    }

    private static boolean isArchived(Node node, String segment) throws IOException {
        var file = node.files().home().resolve("archive/" + segment);
        return Files.exists(file)
                && Files.mismatch(file, node.files().data().resolve("pg_wal/" + segment)) == -1;
    }

    private static void noteAfterwards(Side side, Cluster outside, String name, Before before) throws IOException {
        side.awaitWhole();
        var primary = side.primary();
        side.note(name + ", then the primary is", primary == before.primary() ? "the same" : "another");
        side.note(name + ", then the timeline is",
                timeline(primary).equals(before.timeline()) ? "the same" : "another");
        for (var table : List.of("t", "declared", "unlogged")) {
            side.note(name + ", then rows in " + table,
                    primary.sql("select count(*) from " + table + " where what = '" + name + "'").single());
        }
        primary.sql("insert into t values ('after " + name + "')");
        var standby = outside.nodes().getFirst();
        side.note(name + ", then the outside standby follows", Await.comesTrue(LIMIT, () -> standby
                .sql("select count(*) from t where what = 'after " + name + "'").single().equals("1")));
        receiveWal(side, name, primary);
    }

    private static void receiveWal(Side side, String name, Node primary) {
        Path directory = side.directory("received");
        var end = primary.sql("select pg_switch_wal() - 1").single();
        side.noteSuccess(name + ", then pg_receivewal", Side.client(primary, "pg_receivewal", "--no-loop", "--no-sync",
                "--slot=receiver", "--endpos=" + end, "-D", directory.toString()));
    }

    private static void repairInSingleUserMode(Side side, boolean paused) {
        var name = "single-user mode" + (paused ? " in a pause" : "");
        var primary = side.primary();
        var standby = side.standby();
        if (paused) side.pauseFailover(true);
        Exec.run(pgCtl(primary, "stop"));
        if (!paused) side.awaitFailover();
        side.note("the last checkpoint of a primary that is stopped" + (paused ? " in a pause" : "") + ", on a standby",
                hasLastCheckpoint(standby, primary) ? "there" : "missing");
        side.noteRun(name, primary.command("postgres", "--single", "-D", primary.files().data().toString(), "-c",
                "config_file=" + primary.files().config(), "postgres"), "insert into t values ('" + name + "')\n");
        side.noteSuccess(name + ", start", pgCtl(primary, "start"));
        side.awaitWhole();
        side.note(name + ", then rows",
                side.primary().sql("select count(*) from t where what = '" + name + "'").single());
        if (paused) side.pauseFailover(false);
    }

    /** Without it, a cold copy of the stopped server is no part of the standby's history. */
    private static boolean hasLastCheckpoint(Node standby, Node stopped) {
        var control = Exec.run(stopped.command("pg_controldata", stopped.files().data().toString()));
        var found = Pattern.compile("(?s)Latest checkpoint location: +(\\S+).*?'s TimeLineID: +(\\d+)").matcher(control)
                .results().findFirst().orElseThrow();
        return Exec.attempt(standby.command("pg_waldump", "-p", standby.files().data().resolve("pg_wal").toString(),
                "-t", found.group(2), "-s", found.group(1), "-n", "1")).output().contains("CHECKPOINT_SHUTDOWN");
    }

    private static void lowerMaxConnections(Side side) {
        var name = "restart with a lower max_connections";
        var primary = side.primary();
        primary.sql("alter system set max_connections = 50");
        side.noteSuccess(name, pgCtl(primary, "restart"));
        side.awaitWhole();
        side.note(name + ", then it is", primary.sql("show max_connections").single());
    }

    private static void restoreInPlace(Side side, Node source, Node node) throws IOException {
        var name = "start of a restored backup";
        var data = node.files().data();
        Exec.run(pgCtl(node, "stop"));
        Trees.delete(data);
        Exec.run(Side.client(source, "pg_basebackup", "-D", data.toString(), "-c", "fast", "-N"));
        Account.forServers().own(Files.createFile(data.resolve("recovery.signal")));
        Files.writeString(data.resolve("postgresql.auto.conf"),
                "restore_command = false\nrecovery_target = immediate\nrecovery_target_action = promote\n");
        side.noteSuccess(name, pgCtl(node, "start"));
        var state = "select case when pg_is_in_recovery() then pg_get_wal_replay_pause_state() else 'promoted' end";
        side.note(name + ", at its target it is", Await.value(node + " is at its target", LIMIT,
                () -> Optional.of(node.sql(state).single()).filter(List.of("paused", "promoted")::contains),
                node::describe));
    }

    private static void promoteStandby(Side side) {
        var standby = side.standby();
        long mark = standby.logMark();
        side.noteSuccess("promote of a standby", pgCtl(standby, "promote", "-W"));
        standby.awaitLog("selected new timeline ID", mark, LIMIT);
        side.note("promote of a standby, then it", Await.value(standby + " has a role", LIMIT, () -> {
            var status = standby.status();
            return status.isWritable() ? Optional.of("takes writes")
                    : status.isStreamingStandby() ? Optional.of("is a standby") : Optional.empty();
        }, standby::describe));
    }
}
