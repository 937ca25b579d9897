package pgreplica.clustertests.switchover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P16;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SentStatement;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;

/** A primary that hands over in order ends with PostgreSQL's own shutdown, which no other server or reader sees. */
@Tag("cluster")
class OrderlyStopTest {
    /** The successor does not wait for the archiver, and the stop does. */
    @Test
    @Guards({P4, P11})
    @Tag("essential")
    void aFastStopLeavesCleanDataAndAWholeArchive() throws IOException {
        try (var cluster = archiving()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var archive = new SlowArchive(cluster, former);
            former.signalPostmaster("INT");
            var next = cluster.awaitPrimaryOtherThan(former);
            assertThat(former.postmaster()).as("the stop waits for the archiver").isPresent();
            awaitFilledSegment(former, next);
            archive.release();
            awaitDown(former);
            archive.assertWhole();
            assertIsShutDown(former);
            archive.assertLacksTheFork(next);
            assertComesBackWithoutRecovery(cluster, former, former.logMark(), former::start);
        }
    }

    @Test
    @Guards({P4, P11})
    void aSwitchoverLeavesCleanDataAndAWholeArchive() throws IOException {
        try (var cluster = archiving()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var archive = new SlowArchive(cluster, former);
            long mark = former.logMark();
            former.sql("select pg_replica.failover()");
            var next = cluster.awaitPrimaryOtherThan(former);
            awaitFilledSegment(former, next);
            archive.release();
            assertComesBackWithoutRecovery(cluster, former, mark, () -> {});
            archive.assertWhole();
            archive.assertLacksTheFork(next);
        }
    }

    @Test
    @Guards(P11)
    void changesWithinOneSegmentOfferTheArchiveNoFileTwice() throws IOException {
        try (var cluster = archiving()) {
            var archive = Files.createDirectory(cluster.blueprint().home().resolve("archive"));
            Account.forServers().own(archive);
            Quorums.reconfigure(cluster,
                    Map.of("archive_command", "test ! -f HERE/%f && cp %p HERE/%f".replace("HERE", "" + archive)));
            SlowArchive.fillSegment(cluster.awaitPrimary());
            for (int i = 0; i < 4; i++) {
                var former = cluster.awaitWhole().awaitPrimary();
                former.sql("create table change_" + i + " ()");
                Checks.switchOver(former, cluster.others(former).getFirst());
                cluster.awaitPrimaryOtherThan(former);
                former.awaitStreaming(LIMIT);
            }
            var primary = cluster.awaitWhole().awaitPrimary();
            var last = archive.resolve(SlowArchive.fillSegment(primary));
            Await.condition("the archive has " + last, LIMIT, () -> Files.exists(last), primary::describe);
            for (var node : cluster.nodes()) assertThat(node.log()).doesNotContain("archive command failed");
        }
    }

    /** Its immediate shutdown would kill the command, which PostgreSQL alone would not. */
    @Test
    @Guards(P11)
    void aPrimaryThatWasReplacedLetsItsArchiveCommandEnd() throws IOException {
        try (var cluster = archiving()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var archive = new SlowArchive(cluster, former);
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            long mark = former.logMark();
            former.freeze();
            cluster.awaitPrimaryOtherThan(former);
            former.thaw();
            former.awaitLog("pg_replica restarts this server (immediate", mark, LIMIT);
            archive.release();
            archive.awaitWhole(former);
        }
    }

    /** The postmaster's signal to the process group of the node worker can arrive just after the worker has forked. */
    @Test
    @Guards(P11)
    @Tag("essential")
    void signalsDoNotEndTheProcessThatFinishesASwitchover() throws Exception {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        SharedCluster.use(cluster -> {
            var former = cluster.awaitPrimary();
            long mark = former.logMark();
            // The first system call of a forked process gets a signal.
            var strace = new ProcessBuilder("strace", "-f", "-e", "trace=set_robust_list", "-e",
                    "inject=set_robust_list:signal=HUP", "-p", former.worker().orElseThrow().toString()).start();
            try (var said = strace.errorReader()) {
                assumeTrue(String.valueOf(said.readLine()).endsWith("attached"), "needs the right to trace a server");
                former.sql("select pg_replica.failover()");
                former.awaitLog("pg_replica restarts this server", mark, Cluster.PRIMARY_LIMIT);
                assertThat(String.join("\n", said.lines().toList())).contains("set_robust_list")
                        .doesNotContain("killed by SIGHUP");
            } finally {
                strace.destroy();
            }
            cluster.awaitPrimaryOtherThan(former);
        });
    }

    /** As at a reboot without a service manager, or with systemd's KillMode=control-group. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards({P4, P11, P16})
    @Tag("turn")
    void sigtermToAllProcessesLosesNothing(boolean standbysLag) {
        try (var cluster = Cluster.of(3).syncMode(standbysLag ? "off" : "auto").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            former.sql("app", "set role app; create table late (id int)");
            if (standbysLag) cluster.others(former).forEach(standby -> standby.freezeTitled("walreceiver"));
            former.sql("app", "insert into late select generate_series(1, 300000)");
            ProcessTable.signal("TERM", former.processes().stream().map(ProcessTable.Entry::pid).toList());
            // PostgreSQL's shutdown waits for a WAL sender that cannot send its last message.
            if (standbysLag) former.awaitLog("the next primary must have the WAL", 0, LIMIT);
            cluster.others(former).forEach(Node::thaw);
            awaitDown(former);
            assertIsShutDown(former);
            former.start();
            assertThat(cluster.awaitWhole().awaitPrimary().sql("app", "select count(*) from late").single())
                    .isEqualTo("300000");
        }
    }

    @Test
    @Guards({P4, P11})
    @Tag("essential")
    void aSmartStopWaitsForItsSessionsAndHandsOverThen() throws Exception {
        try (var cluster = Cluster.of(3).set("pg_replica.handover_patience", "1ms").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            former.sql("app", "set role app; create table late (id int)");
            try (var session = SentStatement.open(former)) {
                former.signalPostmaster("TERM");
                former.awaitLog("received smart shutdown request", 0, LIMIT);
                assertThatThrownBy(() -> SentStatement.open(former)).hasMessageContaining("shutting down");
                session.query("select pg_sleep(1)", LIMIT);
                session.query("insert into late values (1)", LIMIT);
            }
            // The harness keeps a session for its questions.
            ProcessTable.signal("TERM", former.processesTitled(" idle"));
            awaitDown(former);
            var next = cluster.awaitPrimaryOtherThan(former);
            assertThat(next.sql("app", "select count(*) from late").single()).isEqualTo("1");
            assertIsShutDown(former);
            assertComesBackWithoutRecovery(cluster, former, former.logMark(), former::start);
        }
    }

    /** The transaction leaves WAL that nobody has flushed, and its end lies behind the closed fence. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aReaderOutsideOfTheClusterGetsNothingThatTheSuccessorLacks() throws Exception {
        try (var cluster = Cluster.of(3).set("pg_replica.handover_patience", "100ms").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            former.sql("app", "set role app; create table big (id int)");
            var directory = Files.createDirectory(former.files().home().resolve("received"));
            Account.forServers().own(directory);
            var output = former.files().home().resolve("pg_receivewal.log");
            var target = former.superuser("postgres");
            var reader = Exec.builder(former.command("pg_receivewal", "-D", directory.toString(), "--synchronous", "-n",
                    "-v", "-h", target.host(), "-p", "" + target.port(), "-U", target.user()), Map.of("LC_ALL", "C"))
                    .redirectErrorStream(true).redirectOutput(output.toFile()).start();
            try {
                Await.condition("it streams", LIMIT, () -> former.sql("select count(*) from pg_stat_replication where "
                        + "application_name = 'pg_receivewal' and state = 'streaming'").single().equals("1"),
                        former::describe);
                SentStatement.send(former, "insert into big select generate_series(1, 100); select pg_sleep(600)");
                Await.condition("the statement writes", LIMIT,
                        () -> !former.sql("app", "select pg_relation_size('big')").single().equals("0"),
                        former::describe);
                former.stop();
                var next = cluster.awaitPrimaryOtherThan(former);
                assertThat(reader.waitFor(LIMIT)).isTrue();
                var name = segmentOfFork(next);
                var own = next.sql("select pg_walfile_name(max(fork_lsn::pg_lsn) + 1), (pg_walfile_name_offset("
                        + "max(fork_lsn::pg_lsn))).file_offset from pg_replica.history()").values().getFirst();
                var expected = Files.readAllBytes(next.files().data().resolve("pg_wal").resolve(own.getFirst()));
                Arrays.fill(expected, Integer.parseInt(own.getLast()), expected.length, (byte) 0);
                assertThat(Arrays.mismatch(Files.readAllBytes(directory.resolve(name + ".partial")), expected))
                        .as("it has all WAL up to the fork, and no other").isEqualTo(-1);
            } finally {
                reader.destroyForcibly().waitFor();
            }
        }
    }

    private static Cluster archiving() {
        return Cluster.of(3).set("archive_mode", "on").set("archive_command", "true").start();
    }

    /** Three segments wait for an archive that has begun to copy the first one, and that replaces no file. */
    private static final class SlowArchive {
        private final Path directory;
        private final List<String> segments = new ArrayList<>();
        private final long bytes;

        SlowArchive(Cluster cluster, Node primary) throws IOException {
            directory = Files.createDirectory(primary.files().home().resolve("archive"));
            Account.forServers().own(directory);
            Quorums.reconfigure(cluster, Map.of("archive_command", ("test ! -e HERE/%f && touch HERE/%f HERE/begun && "
                    + "until test -e HERE/go; do sleep 0.1; done && cp %p HERE/%f").replace("HERE", "" + directory)));
            bytes = Long.parseLong(primary.sql("select bytes_per_wal_segment from pg_control_init()").single());
            Await.condition("a file is begun", LIMIT, () -> {
                fillSegment(primary);
                return Files.exists(directory.resolve("begun"));
            }, primary::describe);
            for (int i = 0; i < 3; i++) segments.add(fillSegment(primary));
            primary.sql("create table begins_a_segment ()");
        }

        private static String fillSegment(Node primary) {
            primary.sql("select pg_logical_emit_message(true, 'filled', '')");
            return primary.sql("select pg_walfile_name(pg_switch_wal())").single();
        }

        void release() throws IOException {
            Files.createFile(directory.resolve("go"));
        }

        void awaitWhole(Node former) {
            Await.condition("the archive has the segments", LIMIT,
                    () -> segments.stream().allMatch(name -> directory.resolve(name).toFile().length() == bytes),
                    former::describe);
        }

        void assertWhole() {
            for (var segment : segments) assertThat(directory.resolve(segment)).hasSize(bytes);
        }

        void assertLacksTheFork(Node next) {
            assertThat(directory.resolve(segmentOfFork(next))).doesNotExist();
        }
    }

    /** The name of that segment on the former timeline. */
    private static String segmentOfFork(Node next) {
        var own = next.sql("select pg_walfile_name(max(fork_lsn::pg_lsn) + 1) from pg_replica.history()").single();
        return "%08X".formatted(Integer.parseInt(own.substring(0, 8), 16) - 1) + own.substring(8);
    }

    private static void awaitFilledSegment(Node former, Node next) {
        var status = former.files().data().resolve("pg_wal/archive_status/" + segmentOfFork(next) + ".inherited");
        Await.condition("the last segment is set aside", LIMIT, () -> Files.exists(status), former::describe);
    }

    private static void assertIsShutDown(Node node) {
        assertThat(Exec.run(node.command("pg_controldata", node.files().data().toString())))
                .containsPattern("state: +shut down\n");
    }

    /** The start after a crash syncs every file of the data directory. */
    private static void assertComesBackWithoutRecovery(Cluster cluster, Node former, long mark, Runnable start) {
        start.run();
        former.awaitStreaming(LIMIT);
        cluster.awaitWhole();
        assertThat(former.logSince(mark)).contains("database system was shut down in recovery at")
                .doesNotContain("rewinding to ");
    }

    private static void awaitDown(Node node) {
        Await.condition(node + " has stopped", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
    }
}
