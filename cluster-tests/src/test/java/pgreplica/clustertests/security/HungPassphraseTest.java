package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.differential.Side;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** The service behind ssl_passphrase_command is down, and PostgreSQL runs that command at each reload. */
@Tag("cluster")
@Timeout(400)
public class HungPassphraseTest {
    public static final String HANG = "sleep 3600";

    @ParameterizedTest
    @ValueSource(strings = {HANG, "sleep 9; echo phrase"})
    @Guards(P11)
    @Tag("turn")
    void aSynchronousClusterFailsOverAndNoOtherProcessIsKilled(String command) throws IOException {
        try (var cluster = Cluster.of(3).syncMode("quorum").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(former);
            // A start script's background job becomes a child of the postmaster.
            var script = List.of("sh", "-c", "sleep 3599 & exec \"$@\"", "-");
            for (var standby : standbys) {
                standby.stop();
                standby.launchedBy(Launch.inside(server -> Stream.concat(script.stream(), server.stream()).toList()));
                standby.start();
                cluster.awaitWhole();
                Files.writeString(usePassphrase(standby), command);
            }

            former.kill();

            Await.condition("a standby takes writes", Duration.ofMinutes(1),
                    () -> standbys.stream().anyMatch(node -> node.log().contains("writes are accepted here")),
                    cluster::describe);
            var promoted = cluster.awaitPrimaryOtherThan(former);
            promoted.sql("create table afterwards ()");
            assertThat(promoted.log()).contains("pg_replica kills ssl_passphrase_command");
            for (var standby : standbys) {
                Await.condition("no command is left", Cluster.PRIMARY_LIMIT,
                        () -> standby.processesTitled(HANG).isEmpty(), standby::describe);
                assertThat(standby.processesTitled("sleep 3599")).isNotEmpty();
            }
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
    void aBackendThatStallsRightAfterItsForkIsNotKilled() throws IOException, InterruptedException {
        assumeTrue(Account.isRoot() && Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            usePassphrase(node);
            var trace = node.files().home().resolve("system-calls");
            var strace = new ProcessBuilder("strace", "-f", "-o", trace.toString(), "-e", "trace=setsid", "-e",
                    "inject=setsid:delay_enter=15s", "-p", node.postmaster().orElseThrow().toString()).start();
            try (var said = strace.errorReader()) {
                assertThat(said.readLine()).contains("attached");
                Exec.attempt(Side.client(node, "pg_isready", "--timeout=25"));
            } finally {
                strace.destroy();
                strace.waitFor();
            }
            assertThat(node.log()).doesNotContain("pg_replica kills", "terminated by signal");
            assertThat(trace).content().contains("(DELAYED)");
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
            Files.writeString(usePassphrase(node), HANG + " | cat; " + HANG);
            long mark = node.logMark();

            node.sql("select pg_reload_conf()");

            node.awaitLog("SSL configuration was not reloaded", mark, Cluster.WHOLE_LIMIT);
            node.awaitLog("a trial of the start did not end", mark, Cluster.WHOLE_LIMIT);
            cluster.awaitPrimary().sql("create table afterwards ()");
            assertThat(node.log()).contains("pg_replica kills ssl_passphrase_command")
                    .as("a trial that is killed alone leaves its command to the postmaster")
                    .doesNotContain("pg_replica kills process")
                    .doesNotContainPattern("[(]PID [0-9]+[)] (was terminated|exited with exit code [0-9]{2})");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void reloadsShareTheLimitWhileASettingWaitsForARestart() throws IOException {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            var script = usePassphrase(node);
            leaveASettingWaiting(node);
            Files.writeString(script, "sleep 8; echo phrase");
            long mark = node.logMark();

            for (int i = 0; i < 4; i++) {
                long before = node.logMark();
                node.signalPostmaster("HUP");
                node.awaitLog("received SIGHUP", before, Cluster.WHOLE_LIMIT);
            }

            assertThat(node.logSince(mark)).contains("pg_replica kills ssl_passphrase_command");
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
