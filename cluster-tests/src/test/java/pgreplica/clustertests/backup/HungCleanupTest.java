package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.differential.Side;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.SqlFailure;

/** An archive_cleanup_command hangs on the standbys, as it does when the archive is down. */
@Tag("cluster")
public class HungCleanupTest {
    private static final String KILLS = "pg_replica kills archive_cleanup_command";

    @Test
    @Guards(P11)
    void theFormerPrimaryIsRewoundAndAStreamingStandbyKeepsItsCommand() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            for (var standby : cluster.others(former)) hang(former, standby);
            Checks.commitUnreplicated(former, 3);
            Checks.checkpoint(former);
            former.kill();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            var third = cluster.others(promoted).stream().filter(node -> node != former).findFirst().orElseThrow();

            former.start().awaitStreaming(LIMIT);

            assertThat(former.log()).contains("rewinding to " + promoted);
            assertThat(promoted.log()).contains(KILLS);
            assertThat(promoted.processesTitled("sleep")).isEmpty();
            assertThat(third.log()).doesNotContain(KILLS);
            assertThat(third.processesTitled("sleep")).isNotEmpty();
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {3600, 8})
    @Guards(P11)
    @Tag("turn")
    void aStandbyWhoseReplayWaitsForTheCheckpointerIsPromoted(int seconds) throws Exception {
        try (var cluster = Cluster.of(3).syncMode("quorum").set("max_wal_size", "32MB").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            for (var standby : cluster.others(former)) delay(former, standby, seconds);
            // Each round has enough WAL for another restartpoint, which runs the command again.
            for (int i = 0; i < 10; i++) {
                former.sql("postgres", "create database dropped", LIMIT);
                former.sql("postgres", "drop database dropped", LIMIT);
                former.sql("select pg_switch_wal()");
            }
            former.sql("create table afterwards as select 1 as i");
            for (var standby : cluster.others(former))
                Await.condition("replay waits", LIMIT, () -> waitsFor(standby, "ProcSignalBarrier"),
                        standby::describe);

            former.kill();

            var promoted = cluster.awaitPrimaryOtherThan(former);
            assertThat(promoted.sql("update afterwards set i = i + 1 returning i").single()).isEqualTo("2");
            assertThat(promoted.log().lines().filter(line -> line.contains("WARNING:  archive_cleanup_command")))
                    .as("commands that were killed").hasSizeGreaterThan(2);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aStandbyGivesItsCopyForAClone() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var source = cluster.others(primary).getFirst();
            var trapped = source.files().home().resolve("trapped");
            // Only SIGKILL ends this command.
            begin(primary, source, "trap 'touch " + trapped + "' INT TERM; while :; do sleep 3600; done");
            Checks.logOfRenewal(cluster, primary, cluster.others(primary).getLast());
            assertThat(source.log()).contains(KILLS);
            assertThat(trapped).exists();
        }
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aCommandForWhichOnlyABackupWaitsEndsByItself() throws Exception {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(former).getFirst();
            var next = cluster.others(former).getLast();
            for (var node : List.of(standby, next)) {
                var done = node.files().home().resolve("done");
                begin(former, node, "test -e " + done + " || sleep 25 && touch " + done);
            }
            Checks.switchOver(former, next);
            cluster.awaitWhole();

            assertThat(Exec.attempt(Side.client(standby, "pg_basebackup", "--target=blackhole", "--wal-method=none",
                    "--checkpoint=fast")).ok()).isTrue();
            next.sql("postgres", "checkpoint", LIMIT);

            for (var node : List.of(standby, next)) {
                assertThat(node.log()).doesNotContain(KILLS);
                assertThat(node.files().home().resolve("done")).exists();
            }
        }
    }

    public static void hang(Node primary, Node standby) throws IOException, SqlFailure {
        delay(primary, standby, 3600);
    }

    /** Has the standby make a restartpoint, whose command takes long. timeout(1) leaves the server's process group. */
    private static void delay(Node primary, Node standby, int seconds) throws IOException, SqlFailure {
        begin(primary, standby, "timeout 3600 sleep " + seconds + " | cat");
    }

    private static void begin(Node primary, Node standby, String command) throws IOException, SqlFailure {
        standby.sql("alter system set archive_cleanup_command = $$" + command + "$$");
        standby.sql("select pg_reload_conf()");
        try (var session = Side.session(standby)) {
            session.query("set statement_timeout = 500", LIMIT);
            Await.condition("the command runs on " + standby, LIMIT, () -> {
                Checks.checkpoint(primary);
                Side.outcome(session, "checkpoint");
                return waitsFor(standby, "ArchiveCleanupCommand");
            }, standby::describe);
        }
    }

    public static boolean waitsFor(Node node, String event) {
        return !node.sql("select from pg_stat_activity where wait_event = '" + event + "'").values().isEmpty();
    }
}
