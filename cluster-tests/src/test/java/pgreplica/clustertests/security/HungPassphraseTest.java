package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.differential.Side;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** The service behind ssl_passphrase_command is down, and PostgreSQL runs that command at each reload. */
@Tag("cluster")
public class HungPassphraseTest {
    public static final String HANG = "sleep 3600";
    private static final String TIME_LIMIT = "timeout -k 1 2";

    @Test
    @Guards(P11)
    @Tag("long")
    void withTheTimeLimitThatCheckAsksForASynchronousClusterFailsOver() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(former);
            for (var standby : standbys) {
                var script = usePassphrase(standby);
                Await.condition("check() asks for a time limit", Cluster.PRIMARY_LIMIT,
                        () -> fixOf(standby).contains('"' + TIME_LIMIT + '"'), standby::describe);
                standby.reconfigure(Map.of("ssl_passphrase_command", TIME_LIMIT + " sh " + script));
                standby.sql("select pg_reload_conf()");
                Await.condition("check() is content", Cluster.PRIMARY_LIMIT, () -> fixOf(standby).isEmpty(),
                        standby::describe);
                Files.writeString(script, HANG);
            }

            former.kill();

            Await.condition("a standby takes writes", Await.scaled(Duration.ofMinutes(1)),
                    () -> standbys.stream().anyMatch(node -> node.log().contains("writes are accepted here")),
                    cluster::describe);
            cluster.awaitPrimaryOtherThan(former).sql("postgres", "create table afterwards ()", LIMIT);
        }
    }

    private static String fixOf(Node node) {
        return String.join("", node
                .sql("select fix from pg_replica.check() where setting = 'ssl_passphrase_command' and not ok")
                .column(0));
    }

    @Test
    @Guards(P11)
    @Tag("long")
    void aSlowCommandIsNamedAndEndsByItself() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var script = usePassphrase(standby);
            Files.writeString(script, "sleep 20; echo phrase");

            standby.sql("select pg_reload_conf()");

            Await.condition("members() names the command", LIMIT, () -> !primary
                    .sql("select from pg_replica.members() where reason ~ 'waits for ssl_passphrase_command'").values()
                    .isEmpty(), primary::describe);
            standby.awaitAccepting(LIMIT);
            assertThat(standby.log()).doesNotContain("SSL configuration was not reloaded");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aSlowCommandThatFailsIsReportedBeforeARestart() throws IOException {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            Files.writeString(usePassphrase(node), "sleep 3; exit 1");
            node.sql("select pg_reload_conf()");
            node.awaitLog("another setting for TLS cannot be used", 0, Cluster.PRIMARY_LIMIT);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aMistakeIsFoundRightAfterASwitchover() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var next = cluster.others(former).getFirst();
            var script = usePassphrase(next);
            Checks.switchOver(former, next);
            cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
            Files.writeString(script, "echo wrong");
            leaveASettingWaiting(next);
            assertThat(next.log()).contains("another setting for TLS cannot be used");
        }
    }

    @Test
    @Guards(P11)
    void aPostmasterWithPid1SurvivesTheKill() throws IOException {
        assumeTrue(Account.isRoot(), "a PID namespace needs root");
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            node.stop();
            node.launchedBy(Habits.container()).start();
            cluster.awaitPrimary();
            long mark = node.logMark();

            // The reload is over by now. A trial of the next start follows it, and runs the command again.
            Files.writeString(usePassphrase(node), HANG + " | cat; " + HANG);

            node.awaitLog("a trial of the start did not end", mark, LIMIT);
            cluster.awaitPrimary().sql("create table afterwards ()");
            assertThat(node.log()).as("a trial that is killed alone leaves its command to the postmaster")
                    .doesNotContain("pg_replica kills process")
                    .doesNotContainPattern("[(]PID [0-9]+[)] (was terminated|exited with exit code [0-9]{2})");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aTrialThatAStopEndsIsNoObstacle() throws IOException {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            var begun = node.files().data().resolve("trial_has_begun");
            // Only the trial, which follows the reload, waits.
            Files.writeString(usePassphrase(node), "mkdir " + begun + " && " + HANG + "; echo phrase");
            Await.condition("the trial runs", LIMIT, () -> Files.exists(begun), node::describe);
            node.stop();
            assertThat(node.log()).doesNotContain("would not come back");
        }
    }

    private static void leaveASettingWaiting(Node node) {
        node.sql("alter system set max_files_per_process = 999");
        node.sql("select pg_reload_conf()");
        Await.condition("the setting waits", Cluster.PRIMARY_LIMIT, () -> !node
                .sql("select from pg_replica.members() where pending_restart::text ~ 'max_files'").values().isEmpty(),
                node::describe);
    }

    /** Turns TLS on, with an encrypted key. Returns the shell script that prints its passphrase. */
    public static Path usePassphrase(Node node) throws IOException {
        var directory = Files.createDirectory(node.files().home().resolve("tls"));
        Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-passout", "pass:phrase", "-subj",
                "/CN=node", "-keyout", directory + "/key", "-out", directory + "/certificate"));
        var script = Files.writeString(directory.resolve("passphrase"), "echo phrase");
        Account.forServers().own(directory);
        node.reconfigure(Map.of("ssl", "on", "ssl_key_file", directory + "/key", "ssl_cert_file",
                directory + "/certificate", "ssl_passphrase_command", "sh " + script,
                "ssl_passphrase_command_supports_reload", "on"));
        node.sql("select pg_reload_conf()");
        // The postmaster accepts this connection only after the reload.
        assertThat(Exec.run(Side.client(node, "psql", "-XAtc", "show ssl")).strip()).isEqualTo("on");
        assertThat(node.log()).doesNotContain("SSL configuration was not reloaded");
        return script;
    }
}
