package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.security.EncryptionTest;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.OperatorCertificate;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** restart() takes a node down only after a trial of what that node will start with. */
@Tag("cluster")
class StartTrialTest {
    private static final String RESTART = "select pg_replica.restart(all_servers => true)";
    private static final String DRY_RUN = "select pg_replica.restart(all_servers => true, dry_run => true)";
    private static final String VERIFIES = "sslmode=verify-ca sslrootcert=/nowhere";
    private static final String LOGIN_ROW = "connection after a restart";

    @Test
    @Guards(P11)
    void optionsThatWaitAreTriedInALogin() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getLast();
            primary.sql("create extension if not exists pg_replica");
            var starts = starts(cluster);

            setOptions(standby, "sslmode=prefer, channel_binding=prefer");
            awaitProblem(standby, LOGIN_ROW, "invalid sslmode value");
            awaitRefusal(primary, DRY_RUN, standby + " would not come back", "invalid sslmode value");
            // This one is well formed, and the certificate of the authority is missing.
            setOptions(standby, VERIFIES);
            awaitProblem(standby, LOGIN_ROW, "root certificate");
            awaitRefusal(primary, RESTART, standby + " would not come back", "root certificate");
            setOptions(standby, "sslmode=prefer");

            setOptions(primary, "sslmode=required");
            awaitRefusal(primary, RESTART, primary.name(), "invalid sslmode value");
            setOptions(primary, VERIFIES);
            awaitRefusal(primary, "select pg_replica.failover()", "cannot take over", "root certificate");
            // A failover after a crash would work.
            Await.condition("both standbys can take over", LIMIT, () -> primary
                    .sql("select count(*) from pg_replica.members() where can_take_over").single().equals("2"),
                    primary::describe);
            assertThat(starts(cluster)).isEqualTo(starts);

            setOptions(primary, "sslmode=prefer");
            awaitDryRun(primary);
            primary.sql("postgres", RESTART, Cluster.PRIMARY_LIMIT.multipliedBy(2));
            cluster.awaitPrimaryOtherThan(primary);
            for (var node : cluster.awaitWhole().nodes())
                assertThat(node.sql("show pg_replica.conninfo_options").single()).isIn("", "sslmode=prefer");
            assertThat(starts(cluster)).doesNotContainAnyElementsOf(starts);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void whatHasChangedWithoutAReloadIsTried() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getLast();
            primary.sql("create extension if not exists pg_replica");
            for (var node : List.of(primary, standby)) OperatorCertificate.turnSslOn(cluster, node);
            // The trial that follows a reload is made now, and so cannot find what comes next.
            primary.sql(DRY_RUN);
            var starts = starts(cluster);

            chmodKey(standby, "rw-rw-rw-");
            assertThatThrownBy(() -> primary.sql(RESTART)).hasMessageContainingAll(standby + " would not come back",
                    "ssl_key_file");
            chmodKey(standby, "rw-------");
            awaitDryRun(primary);

            chmodKey(primary, "rw-rw-rw-");
            awaitProblem(primary, "next start", "ssl_key_file");
            awaitRefusal(primary, "select pg_replica.failover()", "would not come back as a standby", "ssl_key_file");
            chmodKey(primary, "rw-------");
            awaitDryRun(primary);

            // The open streams outlast this.
            primary.sql("alter role " + Blueprint.REPLICATION + " password 'another'");
            assertThatThrownBy(() -> primary.sql(RESTART)).hasMessageContainingAll("could not stream again", "28P01");
            assertThat(starts(cluster)).isEqualTo(starts);
        }
    }

    @Test
    @Tag("turn")
    @Guards(P11)
    void includedFilesAreWatchedAndALoginIsTriedAlthoughAllWalSendersAreInUse() throws IOException {
        try (var cluster = Cluster.of(3).start(); var senders = new Senders()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create extension if not exists pg_replica");
            var directory = Files.createDirectory(primary.files().home().resolve("conf.d"));
            EncryptionTest.append(primary, List.of("include_dir = '" + directory + "'"));
            primary.sql("select pg_reload_conf()");
            awaitDryRun(primary);

            var added = Files.writeString(directory.resolve("added.conf"), "work_mem = = 1\n");
            awaitProblem(primary, "next start", "added.conf");
            Files.delete(added);
            awaitDryRun(primary);

            // Only a standby restarts: the primary's own logins would fail, too, and hide what the trial finds.
            var standby = cluster.others(primary).getFirst();
            standby.sql("alter system set max_files_per_process = 900");
            standby.sql("select pg_reload_conf()");
            senders.useAllOf(primary);
            var waiting = "select pg_replica.restart(dry_run => true)";
            Await.condition("the dry run passes", LIMIT, () -> answer(primary, waiting).contains(standby + " restarts"),
                    () -> answer(primary, waiting));
            primary.sql("alter role " + Blueprint.REPLICATION + " noreplication");
            assertThatThrownBy(() -> primary.sql(waiting)).hasMessageContaining("lacks REPLICATION");
            primary.sql("alter role " + Blueprint.REPLICATION + " replication password 'another'");
            awaitRefusal(primary, waiting, "could not stream again", "28P01");
        }
    }

    /** Idle replication connections. */
    private static final class Senders implements AutoCloseable {
        private final List<Process> clients = new ArrayList<>();

        void useAllOf(Node node) throws IOException {
            var target = node.superuser("postgres");
            var free = "select current_setting('max_wal_senders')::int - count(*) from pg_stat_replication";
            var command = node.command("psql", "-X", "-h", target.host(), "-p", String.valueOf(target.port()), "-U",
                    target.user(), "dbname=postgres replication=database");
            for (int left = Integer.parseInt(node.sql(free).single()); left > 0; left--)
                clients.add(Exec.builder(command, Map.of()).redirectInput(ProcessBuilder.Redirect.PIPE).start());
            Await.condition("all WAL senders are in use", LIMIT, () -> node.sql(free).single().equals("0"),
                    node::describe);
        }

        @Override
        public void close() {
            clients.forEach(Process::destroy);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void anAddressThatAStartPassesOverRefusesOnlyARestart() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create extension if not exists pg_replica");
            primary.sql("alter system set listen_addresses = '" + primary.spec().host() + ",192.0.2.1'");
            primary.sql("select pg_reload_conf()");
            awaitProblem(primary, "next start", "would start without that address");
            awaitRefusal(primary, RESTART, primary.name(), "cannot listen on \"192.0.2.1\"");
            primary.sql("select pg_replica.failover()");
            cluster.awaitPrimaryOtherThan(primary);
            cluster.awaitWhole();
        }
    }

    private static void chmodKey(Node node, String rights) throws IOException {
        Files.setPosixFilePermissions(node.files().home().resolve("node.key"), PosixFilePermissions.fromString(rights));
    }

    private static void setOptions(Node node, String options) throws IOException {
        EncryptionTest.append(node, List.of("pg_replica.conninfo_options = '" + options + "'"));
        node.sql("select pg_reload_conf()");
    }

    private static List<String> starts(Cluster cluster) {
        return cluster.nodes().stream().map(node -> node.sql("select pg_postmaster_start_time()").single()).toList();
    }

    private static void awaitProblem(Node node, String row, String words) {
        var problems = "select problem from pg_replica.check() where not ok and setting = '" + row + "'";
        Await.condition("check() says " + words, LIMIT, () -> node.sql(problems).column(0).toString().contains(words),
                () -> node.sql(problems).column(0) + node.describe());
    }

    private static void awaitDryRun(Node primary) {
        Await.condition("the dry run passes", LIMIT, () -> answer(primary, DRY_RUN).contains("switches over"),
                () -> answer(primary, DRY_RUN));
    }

    /** The verdict on the former mistake may stand for some seconds. No call may pass meanwhile. */
    private static void awaitRefusal(Node primary, String call, String who, String why) {
        Await.condition(call + " is refused for " + why, LIMIT, () -> {
            var answer = answer(primary, call);
            assertThat(answer).contains("was refused");
            return answer.contains(who) && answer.contains(why);
        }, () -> answer(primary, call));
    }

    private static String answer(Node node, String call) {
        try {
            return node.sql(call).single();
        } catch (HarnessException refused) {
            return refused.getMessage();
        }
    }
}
