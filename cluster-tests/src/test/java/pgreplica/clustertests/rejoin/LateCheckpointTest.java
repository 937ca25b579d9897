package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * A primary hands over before its shutdown checkpoint, and takes that back at its next start. Its data is then that of
 * the next primary, page by page. Where that is in doubt, it takes nothing back.
 */
@Tag("cluster")
class LateCheckpointTest {
    private static final String NOTE = "pg_replica.handover";
    private static final String TAKEN_BACK = "where it handed over";
    private static final String REFUSED = "does not take back the checkpoint of this node's last handover: ";

    /** Each of these leaves something outside of pages, which the shutdown writes or removes for good. */
    private static final List<String> SINCE_THE_CHECKPOINT = List.of("commit prepared 'early'",
            "begin; insert into kept values (-2); prepare transaction 'late'", "update dropped set n = n + 1",
            "drop table dropped", "delete from shrunk", "vacuum shrunk", "drop database gone",
            "select pg_replication_origin_create('feed'), pg_replication_origin_session_setup('feed');"
                    + " select pg_replication_origin_xact_setup('1/234', now()); insert into kept values (-3);"
                    + " commit; select pg_replication_origin_session_reset()");

    private static ClusterBuilder site() {
        return Cluster.of(3).checksums(true).set("max_prepared_transactions", "10").set("max_wal_size", "1GB")
                .set("track_commit_timestamp", "on").set("allow_in_place_tablespaces", "on");
    }

    private static Node prepared(Cluster cluster) {
        var primary = cluster.awaitPrimary();
        FileComparison.prepare(primary, CrashedPair.library());
        primary.sql("app", "create table kept (n int)");
        return primary;
    }

    @Test
    @Guards({P7, P11})
    @Tag("essential")
    void aStopLeavesCleanDataThatComesBackAsTheNextPrimaryHasIt() {
        try (var cluster = site().checksums(false).set("autovacuum", "off").start()) {
            var former = prepared(cluster);
            former.sql("create database gone");
            former.sql("app", "create table dropped as select generate_series(1, 9000) n;"
                    + " create table shrunk as table dropped");
            former.sql("app", "begin; insert into kept values (-1); prepare transaction 'early'");
            Checks.checkpoint(former);
            Exec.run(former.command("psql", "-XAt", "-h", former.files().socket().toString(), "-p",
                    "" + former.spec().port(), "-U", "postgres", "-d", "gone", "-c", "create table t as select 1"));
            SINCE_THE_CHECKPOINT.forEach(statement -> former.sql("app", statement));

            var next = handOverWhileTheCheckpointerHangs(cluster, former);
            former.thaw();
            awaitDown(former);
            assertThat(control(former, "Database cluster state")).isEqualTo("shut down");
            Exec.run(former.command("pg_checksums", "--enable", "--no-sync", former.files().data().toString()));

            var log = comeBack(former);
            assertThat(log).contains(TAKEN_BACK, "was shut down in recovery").doesNotContain("rewinding to")
                    .containsPattern(
                            "consistent recovery state reached at 0/0*" + found(log, "standby from 0/(\\S+) on"));
            assertThat(control(former, "Data page checksum version")).isEqualTo("1");
            assertSamePages(next, former);
        }
    }

    /** pg_control of the second primary still names a checkpoint of the first. */
    @Test
    @Guards({P7, P11})
    void aSecondHandoverNeedsNoCheckpointSinceTheFirst() {
        assumeTrue(site().majorVersion() < 19, "from PostgreSQL 19 on, a promotion waits for the checkpointer");
        try (var cluster = site().syncMode("off").set("autovacuum", "off").start()) {
            var first = prepared(cluster);
            var second = cluster.others(first).getFirst();
            for (int i = 0; i < 2; i++) first.sql("app", "insert into kept values (1); select pg_switch_wal()");
            second.freezeTitled("checkpointer");
            Checks.switchOver(first, second);
            cluster.awaitPrimaryOtherThan(first);
            cluster.awaitWhole();
            for (int i = 0; i < 2; i++) second.sql("app", "insert into kept values (2); select pg_switch_wal()");
            var before = control(second, "Latest checkpoint's TimeLineID");

            var third = handOverWhileTheCheckpointerHangs(cluster, second);
            second.thaw();
            awaitDown(second);
            assertThat(control(second, "Latest checkpoint's TimeLineID")).isNotEqualTo(before);
            assertThat(comeBack(second)).contains(TAKEN_BACK).doesNotContain("rewinding to");
            assertSamePages(third, second);
        }
    }

    @Test
    @Guards(P11)
    void aNodeThatTheNextPrimaryNeedsHandsOverAfterItsCheckpoint() {
        try (var cluster = site().layout(Layout.WITNESS).syncMode("quorum").start()) {
            var former = cluster.awaitPrimary();
            long mark = former.logMark();
            Checks.switchOver(former, cluster.others(former).getFirst());
            cluster.awaitPrimaryOtherThan(former);
            assertThat(former.logSince(mark))
                    .containsSubsequence("checkpoint starting: shutdown", "has all WAL", "was shut down at")
                    .doesNotContain(TAKEN_BACK, "rewinding to");
        }
    }

    /** The server dies before its checkpoint, and then at each step of a start after a clean shutdown. */
    @Test
    @Guards({P7, P11})
    void aKillAtAnyStepEndsInTheSameData() throws IOException {
        assumeTrue(Exec.attempt(List.of("strace", "true")).ok(), "no strace");
        try (var cluster = site().set("autovacuum", "off").start()) {
            var killed = prepared(cluster);
            killed.sql("app", "insert into kept select generate_series(1, 9000)");
            var former = handOverWhileTheCheckpointerHangs(cluster, killed);
            Await.condition("the note is written", LIMIT, () -> Files.exists(note(killed)), killed::describe);
            killed.kill();
            assertThat(comeBack(killed)).as("a crash has synced nothing").contains(TAKEN_BACK, "was interrupted");
            assertSamePages(former, killed);
            comeBack(killed);

            former.sql("app", "delete from kept where n % 2 = 0");
            var next = stopped(cluster, former);
            for (var step : List.of("write:when=1", "fsync:when=1", "pwrite64:when=1", "pwrite64:when=2",
                    "unlink:when=1")) {
                startAndKillAt(former, step);
                assertThat(note(former)).as(step).exists();
            }
            assertThat(comeBack(former)).contains(TAKEN_BACK).doesNotContain("rewinding to");
            assertSamePages(next, former);
        }
    }

    @Test
    @Guards({P7, P11})
    void nothingIsTakenBackFromDataThatHasChanged() throws IOException {
        try (var cluster = site().set("autovacuum", "off").start()) {
            var changed = prepared(cluster);
            var former = stopped(cluster, changed);
            Exec.run(changed.command("postgres", "--single", "-D", changed.files().data().toString(), "-c",
                    "config_file=" + changed.files().config(), "app"), Map.of(), "insert into kept values (1)\n");
            assertThat(comeBack(changed)).contains(REFUSED + "data was changed", "rewinding to");
            assertSamePages(former, changed);
            comeBack(changed);

            var next = stopped(cluster, former);
            var note = Files.readString(note(former));
            assertThat(comeBack(former)).contains(TAKEN_BACK);
            next.sql("app", "insert into kept select generate_series(1, 9000)");
            Checks.awaitReceived(former, next);
            former.stop();
            Account.forServers().own(Files.writeString(note(former), note));
            assertThat(comeBack(former)).contains(REFUSED + "its data has been recovered");
            assertSamePages(next, former);
        }
    }

    /** As after pg_archivecleanup in pg_wal. In the second round the changes after the handover cannot be seen. */
    @Test
    @Guards({P7, P11})
    void nothingIsTakenBackWithoutAllWal() throws IOException {
        try (var cluster = site().set("autovacuum", "off").start()) {
            var former = prepared(cluster);
            Checks.checkpoint(former);
            var segments = new ArrayList<String>();
            for (int i = 0; i < 3; i++) segments.add(fillSegment(former));
            var next = stopped(cluster, former);
            Files.delete(wal(former, segments.get(1)));
            assertThat(comeBack(former)).contains(REFUSED + "its WAL does not lead");
            assertSamePages(next, former);
            comeBack(former);

            Checks.checkpoint(next);
            fillSegment(next);
            var last = stopped(cluster, next);
            var ofHandover = control(next, "Latest checkpoint's REDO WAL file");
            var asStopped = Files.readAllBytes(wal(next, ofHandover));
            Exec.run(next.command("postgres", "--single", "-D", next.files().data().toString(), "-c",
                    "config_file=" + next.files().config(), "-c", "wal_keep_size=1GB", "app"), Map.of(),
                    "insert into kept values (-1)\nselect pg_switch_wal()\n");
            Files.write(wal(next, ofHandover), asStopped);
            assertThat(comeBack(next)).contains(REFUSED + "its WAL after the handover is missing");
            assertSamePages(last, next);
        }
    }

    /** The target's node worker stands still from the moment when the primary's shutdown waits for one last process. */
    @Test
    @Guards({P4, P11})
    void aNodeFromWhichNobodyTookOverStartsFromItsOwnCheckpoint() {
        try (var cluster = site().start()) {
            var former = prepared(cluster);
            var target = cluster.others(former).getFirst();
            former.sql("app", "insert into kept values (1)");
            long mark = former.logMark();
            former.freezeTitled("autovacuum launcher");
            Checks.switchOver(former, target);
            former.awaitLog("received fast shutdown request", mark, LIMIT);
            target.freezeTitled("pg_replica watchdog");
            target.freezeWorker();
            former.thaw();
            former.awaitLog("the next primary has all WAL", mark, LIMIT);
            target.kill();
            former.awaitLog("database system was shut down at", mark, LIMIT);
            assertThat(former.logSince(mark)).doesNotContain(TAKEN_BACK);
            assertThat(cluster.awaitPrimary().sql("app", "select count(*) from kept").single()).isEqualTo("1");
            target.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * Clients of all kinds, autovacuum and a spread checkpoint are at work, and the archive replaces no file. It must
     * not get the segment of a fork from the former primary: a standby that reads it would go past the fork.
     */
    @Test
    @Guards({P7, P11})
    @Tag("long")
    @Timeout(1800)
    void noChangeUnderLoadNeedsARewindOrLeavesAGap() throws IOException {
        try (var cluster = site().set("autovacuum_naptime", "1s").set("archive_mode", "on")
                .set("archive_command", "true").set("pg_replica.handover_patience", "100ms").start()) {
            var archive = Files.createDirectory(cluster.blueprint().home().resolve("archive"));
            Account.forServers().own(archive);
            Quorums.reconfigure(cluster, Map.of("archive_command",
                    "test ! -f HERE/%f && head -c 64 %p >HERE/%f".replace("HERE", archive.toString())));
            prepared(cluster).sql("create tablespace elsewhere location ''");
            cluster.awaitPrimary().sql("app", MixedLoad.SCHEMA, LIMIT);
            int rounds = Loops.rounds(20, 200);
            for (int round = 0; round < rounds; round++) changeUnderLoad(cluster, archive, round);

            var primary = cluster.awaitWhole().awaitPrimary();
            var last = fillSegment(primary);
            Await.condition("the archive has " + last, LIMIT, () -> Files.exists(archive.resolve(last)),
                    primary::describe);
            try (var files = Files.list(archive)) {
                var numbers = files.map(file -> file.getFileName().toString()).filter(name -> name.length() == 24)
                        .map(name -> Long.parseLong(name.substring(16), 16)).distinct().sorted().toList();
                assertThat(numbers).as("no gap").hasSize((int) (numbers.getLast() - numbers.getFirst() + 1));
            }
            for (var fork : primary.sql("select timeline - 1, substr(pg_walfile_name(fork_lsn::pg_lsn + 1), 9)"
                    + " from pg_replica.history() where cause <> 'founding'").values())
                assertThat(archive.resolve("%08X".formatted(Long.valueOf(fork.getFirst())) + fork.getLast()))
                        .doesNotExist();
            assertThat(primary.sql("select setting from pg_replica.check() where not ok").column(0))
                    .doesNotContain("archive gap");
            Quorums.reconfigure(cluster, Map.of("autovacuum", "off"));
            for (var standby : cluster.others(primary)) {
                assertSamePages(primary, standby);
                comeBack(standby);
            }
        }
    }

    private static void changeUnderLoad(Cluster cluster, Path archive, int round) throws IOException {
        var former = cluster.awaitWhole().awaitPrimary();
        var target = cluster.others(former).get(round % 2);
        var marks = cluster.nodes().stream().map(Node::logMark).toList();
        var backup = Exec.builder(former.command("psql", "-X", "-h", former.files().socket().toString(), "-p",
                "" + former.spec().port(), "-U", "postgres", "-c", "select pg_backup_start('spread', false)"), Map.of())
                .redirectErrorStream(true).redirectOutput(archive.resolveSibling("backup.log").toFile());
        Process checkpoint = null;
        try (var load = MixedLoad.start(former, 4, true)) {
            load.awaitWritten(1000);
            checkpoint = backup.start();
            load.awaitWritten(500);
            if (round % 3 == 0) Checks.switchOver(former, target);
            else if (round % 3 == 1) former.sql("select pg_replica.failover()");
            else former.restart();
            cluster.awaitPrimaryOtherThan(former);
        } finally {
            if (checkpoint != null) checkpoint.destroyForcibly();
        }
        former.awaitStreaming(LIMIT);
        cluster.awaitWhole();
        for (var node : cluster.nodes()) {
            var log = node.logSince(marks.get(cluster.nodes().indexOf(node)));
            assertThat(log).as(node + " in round " + round).doesNotContain("rewinding to", "cloning from",
                    "archive command failed");
            assertThat(log.contains(TAKEN_BACK)).as(log).isEqualTo(node.equals(former));
        }
    }

    /** So the next primary cannot have waited for any checkpoint. */
    private static Node handOverWhileTheCheckpointerHangs(Cluster cluster, Node former) {
        cluster.awaitWhole();
        long mark = former.logMark();
        former.freezeTitled("checkpointer");
        former.signalPostmaster("INT");
        var next = cluster.awaitPrimaryOtherThan(former);
        assertThat(former.logSince(mark)).doesNotContain("takes long", "before the shutdown has ended");
        return next;
    }

    private static Node stopped(Cluster cluster, Node former) {
        cluster.awaitWhole();
        former.stop();
        return cluster.awaitPrimaryOtherThan(former);
    }

    /** Returns what the node logs until it streams. */
    private static String comeBack(Node node) {
        long mark = node.logMark();
        node.start().awaitStreaming(LIMIT);
        assertThat(note(node)).doesNotExist();
        return node.logSince(mark);
    }

    /** Only calls on pg_control, the segment of the handover and the note count. */
    private static void startAndKillAt(Node node, String step) throws IOException {
        var data = node.files().data();
        var command = new ArrayList<>(List.of("strace", "-o", "/dev/null", "-e", "inject=" + step + ":signal=KILL",
                "-P", NOTE, "-P", data.resolve("global/pg_control").toString()));
        try (var segments = Files.list(data.resolve("pg_wal"))) {
            segments.forEach(segment -> command.addAll(List.of("-P", segment.toString())));
        }
        command.addAll(node.command("postgres", "-D", data.toString(), "-c", "config_file=" + node.files().config()));
        assertThat(Exec.attempt(command, Map.of(), "", LIMIT).output()).as(step).doesNotContain("FATAL", "listening");
    }

    /** Stops the standby. Nodes have slots of their own. */
    private static void assertSamePages(Node primary, Node standby) {
        var differences = FileComparison.differences(primary, standby, List.of("app"),
                (node, position) -> Await.condition(node + " has replayed " + position, LIMIT,
                        () -> node.sql("select pg_last_wal_replay_lsn() >= '" + position + "'").single().equals("t"),
                        node::describe));
        assertThat(differences).isSubsetOf("it has slots");
    }

    private static String fillSegment(Node primary) {
        primary.sql("app", "insert into kept values (0)");
        return primary.sql("select pg_walfile_name(pg_switch_wal())").single();
    }

    private static Path note(Node node) {
        return node.files().data().resolve(NOTE);
    }

    private static Path wal(Node node, String segment) {
        return node.files().data().resolve("pg_wal").resolve(segment);
    }

    private static String control(Node node, String line) {
        return found(Exec.run(node.command("pg_controldata", node.files().data().toString())), line + ": +(.*)");
    }

    private static String found(String text, String pattern) {
        return Pattern.compile(pattern).matcher(text).results().findFirst()
                .orElseThrow(() -> new AssertionError(pattern + " is not in " + text)).group(1);
    }

    private static void awaitDown(Node node) {
        Await.condition(node + " has stopped", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
    }
}
