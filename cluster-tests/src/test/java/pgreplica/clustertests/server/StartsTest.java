package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.rejoin.CrashedPair;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Servers start for two reasons: an operator wants it, or something went wrong. Each has its own way to be right. */
@Tag("cluster")
public class StartsTest {
    /**
     * A setting that waits for a restart waits for an operator's: no crash puts it into force, be it right or wrong.
     */
    @Test
    @Guards(P11)
    @Tag("essential")
    void aCrashChangesNoSettingAndAnOperatorsStartDoes() throws IOException {
        try (var cluster = Cluster.of(3).configInside().create()) {
            for (var started : cluster.nodes()) {
                started.launchedBy(Habits.pgCtl(started));
                var databases = Files.writeString(started.files().hba().resolveSibling("databases"), "app\n");
                Account.forServers().own(databases);
                Files.writeString(started.files().hba(), "host @databases nobody 192.0.2.1/32 reject\n",
                        StandardOpenOption.APPEND);
                var settings = "ssl = on\nunix_socket_directories = '" + started.files().socket() + ", "
                        + moreSockets(started) + "'\n";
                Files.writeString(started.files().config(), settings, StandardOpenOption.APPEND);
                makeCertificate(started);
            }
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var node = cluster.others(cluster.awaitPrimary()).getFirst();
            var config = Files.readString(node.files().config());
            var access = Files.readString(node.files().hba());
            var secret = Files.readString(node.files().secret());
            var libraries = node.sql("show shared_preload_libraries").single();
            node.sql("alter system set shared_preload_libraries = 'pg_replica, no_such_library'");
            node.sql("alter system set shared_buffers = '900GB'");
            node.sql("alter system set max_connections = 123");
            Files.writeString(node.files().config(), config + """
                    port = 1
                    listen_addresses = '192.0.2.1'
                    unix_socket_directories = '/nowhere'
                    data_directory = '/nowhere'
                    pg_replica.nodes = 'nobody'
                    """);
            Files.writeString(node.files().hba(), "this is no rule\n");
            Files.writeString(node.files().secret(), "");
            // A certificate is renewed, with a key that the server's user cannot read.
            makeCertificate(node);
            Files.writeString(node.files().data().resolve("server.key"), "");
            // Another service cleans up, and somebody opens the data directory to look into it.
            Trees.delete(node.files().home().resolve("more sockets"));
            Exec.run(List.of("chmod", "755", node.files().data().toString()));
            // The second time nothing of it is in force either, and the files say the same.
            for (int crash = 0; crash < 2; crash++) {
                Checks.crash(node);
                node.awaitStreaming(LIMIT);
                assertThat(node.sql("show shared_preload_libraries").single()).isEqualTo(libraries);
                assertThat(node.sql("show max_connections").single()).isEqualTo("100");
            }
            assertThat(problems(node)).contains("pg_replica.secret_file");

            Files.writeString(node.files().hba(), access);
            Files.writeString(node.files().secret(), secret);
            node.sql("select pg_reload_conf()");
            Await.condition("check() warns of the next start", LIMIT, () -> problems(node).contains("next start: "),
                    node::describe);
            assertThat(node.sql("select pending_restart from pg_settings where name = 'max_connections'").single())
                    .isEqualTo("t");
            var refused = pgCtl(node, "restart");
            // Since 18 pg_ctl ends with 0 when a former standby does not start: it takes it for one at its target.
            assertThat(refused.output()).doesNotContain("server started", "did not start in time");
            Await.condition(node + " has ended", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);

            Files.writeString(node.files().config(), config);
            makeCertificate(node);
            moreSockets(node);
            Exec.run(List.of("chmod", "700", node.files().data().toString()));
            var automatic = node.files().data().resolve("postgresql.auto.conf");
            Files.write(automatic,
                    Files.readAllLines(automatic).stream().filter(line -> !line.startsWith("shared_")).toList());
            node.start().awaitStreaming(LIMIT);
            assertThat(node.sql("show max_connections").single()).isEqualTo("123");
            assertThat(problems(node)).doesNotContain("hba_file", "secret_file");
        }
    }

    /** Files that are prepared for tonight, without a mistake, stay as they are when a backend crashes at noon. */
    @Test
    @Guards(P11)
    @Tag("essential")
    void editedFilesComeIntoForceWithAReloadAndNotWithACrash() throws IOException {
        // Settings that pg_replica raises or overrules, or that the command line gives, wait for no restart.
        try (var cluster = Cluster.of(1).configInside().set("wal_level", "minimal").set("max_wal_senders", "0")
                .set("max_worker_processes", "1").set("hot_standby", "off").set("recovery_target", "immediate")
                .set("max_prepared_transactions", "3").set("logging_collector", "on").set("log_directory", "../logs")
                .set("log_filename", "log").set("shared_setting.value", "1")
                .set("shared_preload_libraries",
                        "pg_replica, " + CrashedPair.library().resolveSibling("shared_setting.so"))
                .create()) {
            var node = cluster.nodes().getFirst();
            var logs = Files.createSymbolicLink(node.files().home().resolve("logs"), node.files().home());
            node.launchedBy(Launch.inside(StartsTest::withPreparedTransactions)).start();
            cluster.awaitPrimary();
            node.sql("create extension pg_replica");
            node.sql("create database closing");
            node.sql("alter system set statement_timeout = '1h'");
            node.sql("alter system set max_connections = 123");
            node.sql("select pg_reload_conf()");
            Await.condition("the reload", LIMIT, () -> settings(node).equals("1h off 4MB 100"), () -> settings(node));

            node.sql("alter system set log_disconnections = 'on'");
            node.sql("alter system reset statement_timeout");
            Files.writeString(node.files().config(), "work_mem = 5MB\n", StandardOpenOption.APPEND);
            var rules = "local closing all reject\nhost closing all all reject\n";
            Files.writeString(node.files().hba(), rules + Files.readString(node.files().hba()));
            // The second time the disk of its log is gone, too.
            for (int crash = 0; crash < 2; crash++) {
                if (crash == 1) {
                    Files.delete(logs);
                    Files.createSymbolicLink(logs, Path.of("/nowhere"));
                }
                Checks.crash(node);
                cluster.awaitPrimary();
                assertThat(settings(node)).isEqualTo("1h off 4MB 100");
                assertThat(node.sql("closing", "select 1").single()).isEqualTo("1");
                // The second is a plain server's opinion, at each reload.
                assertThat(node.sql("select name from pg_settings where pending_restart order by name").values())
                        .isEqualTo(List.of(List.of("max_connections"), List.of("max_prepared_transactions")));
                Await.condition("what waits for a restart", LIMIT, () -> node
                        .sql("select pending_restart from pg_replica.members()").single().equals("max_connections"),
                        node::describe);
                assertThat(problems(node)).doesNotContain("hba_file");
            }

            node.sql("select pg_reload_conf()");
            Await.condition("the reload", LIMIT, () -> settings(node).equals("0 on 5MB 100"), () -> settings(node));
            Await.condition("the new rules", LIMIT, () -> isRefused(node), () -> node.logSince(0));
        }
    }

    /** A crash leaves no trace in the configuration, and the node is back before recovery has read any WAL. */
    @Test
    @Guards({P11, P14})
    @Tag("essential")
    void aServerRecoversWithItsOwnFilesAndVotesMeanwhile() throws IOException {
        try (var cluster = Cluster.of(1).configInside().create()) {
            var node = cluster.nodes().getFirst();
            Files.writeString(node.files().config(), "hba_file = '" + node.files().hba() + "'\n",
                    StandardOpenOption.APPEND);
            node.start();
            cluster.awaitPrimary();
            var softly = new SoftAssertions();
            var access = Files.readString(node.files().hba());
            var rules = "local closing all reject\nhost closing all all reject\n";
            node.sql("create database closing");
            node.sql("alter system set archive_cleanup_command = 'PASSWORD=former true'");
            node.freezeTitled("pg_replica assistant");
            reload(node, "1h");
            Files.writeString(node.files().hba(), rules + access);
            node.thaw();
            Checks.crash(node);
            cluster.awaitPrimary();
            softly.assertThat(isRefused(node)).as("a rule that was written right after a reload").isFalse();

            Files.writeString(node.files().hba(), access);
            reload(node, "2h");
            node.sql("alter system set archive_cleanup_command = 'PASSWORD=next true'");
            node.sql("checkpoint");
            Files.writeString(node.files().hba(), "this is no rule\n");
            crashAndHoldRecovery(node);
            cluster.awaitPrimary();
            softly.assertThat(commandLine(node)).doesNotContain("PASSWORD");
            var named = Path.of(node.sql("show hba_file").single());
            softly.assertThat(named).isEqualTo(node.files().hba());
            Files.writeString(named, rules + access);
            long mark = node.logMark();
            reload(node, "3h");
            softly.assertThat(isRefused(node)).as("a rule in the file that SHOW names").isTrue();
            softly.assertThat(node.logSince(mark)).doesNotContain("contains errors");
            softly.assertAll();
        }
    }

    private static void reload(Node node, String timeout) {
        node.sql("alter system set statement_timeout = '" + timeout + "'");
        node.sql("select pg_reload_conf()");
        Await.condition("the reload", LIMIT, () -> settings(node).startsWith(timeout), node::describe);
    }

    /** The startup process reads this file before any WAL. As a pipe it holds the process up until it is written. */
    private static void crashAndHoldRecovery(Node node) throws IOException {
        var file = node.files().data().resolve("pg_logical/replorigin_checkpoint");
        var content = Files.readAllBytes(file);
        Files.delete(file);
        Exec.run(Account.forServers().command(List.of("mkfifo", file.toString())));
        var worker = node.worker();
        Checks.crash(node);
        Await.condition("a new node worker", LIMIT, () -> node.worker().isPresent() && !node.worker().equals(worker),
                node::describe);
        try (var pipe = Files.newOutputStream(file)) {
            Files.delete(file);
            Account.forServers().own(Files.write(file, content));
            pipe.write(content);
        }
    }

    private static String commandLine(Node node) throws IOException {
        return Files.readString(Path.of("/proc/" + node.postmaster().orElseThrow() + "/cmdline"));
    }

    private static List<String> withPreparedTransactions(List<String> server) {
        return Stream.concat(server.stream(), Stream.of("-c", "max_prepared_transactions=7")).toList();
    }

    private static String settings(Node node) {
        return node
                .sql("select concat_ws(' ', current_setting('statement_timeout'), "
                        + "current_setting('log_disconnections'),"
                        + " current_setting('work_mem'), current_setting('max_connections'))")
                .single();
    }

    private static boolean isRefused(Node node) {
        try {
            node.sql("closing", "select 1");
            return false;
        } catch (HarnessException refusal) {
            return refusal.getMessage().contains("rejects connection");
        }
    }

    private static Path moreSockets(Node node) throws IOException {
        var directory = Files.createDirectories(node.files().home().resolve("more sockets"));
        Account.forServers().own(directory);
        return directory;
    }

    private static void makeCertificate(Node node) {
        var data = node.files().data();
        Exec.run(Account.forServers().command(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes",
                "-subj", "/CN=" + node, "-keyout", data.resolve("server.key").toString(), "-out",
                data.resolve("server.crt").toString())));
    }

    /** The start fails at once, as an ordinary server's does: nobody waits for a start that cannot succeed. */
    @Test
    @Guards(P11)
    void anOperatorsStartThatFailsSaysSoAtOnce() throws IOException {
        try (var cluster = Cluster.of(1).configInside().start()) {
            var node = cluster.awaitPrimary();
            node.stop();
            var boot = node.files().data().resolve("pg_replica.boot");
            Files.writeString(boot, "the machine crashed");
            for (var file : List.of(node.files().config(), node.files().hba())) {
                var whole = Files.readString(file);
                Files.writeString(file, whole + "unix_socket_directories = '/nowhere'\n");
                assertThat(pgCtl(node, "start").exitCode()).isNotZero();
                Files.writeString(file, whole);
            }
            assertThat(boot).as("no recovery has mended half-written pages yet").hasContent("the machine crashed");
            // An operator who reserves huge pages asks for the size in this way.
            var install = cluster.blueprint().install();
            var needed = Exec.run(install.inItsSystem(Account.forServers().command(List.of(install.program("postgres"),
                    "-D", node.files().data().toString(), "-C", "shared_memory_size"))));
            node.start();
            assertThat(cluster.awaitPrimary().sql("select setting from pg_settings where name = 'shared_memory_size'")
                    .single()).isEqualTo(needed.strip());
            Await.condition("it notes that the machine runs on", LIMIT, () -> !content(boot).startsWith("the machine"),
                    node::describe);
        }
    }

    private static String content(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException failure) {
            throw new AssertionError(failure);
        }
    }

    /**
     * Both standbys come to a record that they cannot replay. They vote and confirm WAL all the while, so the primary
     * goes on, and follow as soon as the directory is there.
     */
    @Test
    @Guards({P11, P13})
    @Tag("essential")
    void standbysThatCannotReplayARecordCostThePrimaryNothing() throws IOException {
        try (var cluster = Cluster.of(3).set("pg_replica.sync_mode", "quorum").start()) {
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var standbys = cluster.others(primary);
            directory(primary);
            var silent = standbys.getFirst();
            silent.sql("alter system set log_min_messages = 'panic'");
            silent.stop();
            silent.start().awaitStreaming(LIMIT);
            var writer = cluster.startWriter().awaitRows(50);
            long mark = primary.logMark();
            // Each server finds its own directory there.
            primary.sql("create tablespace fast location '/proc/self/cwd/fast'");
            Await.condition("members() names the directory", LIMIT,
                    () -> primary.sql("select count(*) from pg_replica.members() "
                            + "where reason like '%/proc/self/cwd/fast%'").single().equals("" + standbys.size()),
                    cluster::describe);
            for (var standby : standbys) assertThat(problems(standby)).contains("replay: ", "/proc/self/cwd/fast");
            writer.awaitRows(500);
            assertThat(primary.logSince(mark)).doesNotContain("writes are refused here");

            for (var standby : standbys) directory(standby);
            cluster.awaitWhole();
            writer.awaitRows(50).stop();
            Await.condition("nothing is wrong any more", LIMIT,
                    () -> primary.sql("select count(*) from pg_replica.members() "
                            + "where reason <> ''").single().equals("0"),
                    cluster::describe);
            assertThat(silent.sql("show log_min_messages").single()).isEqualTo("panic");
            assertThat(silent.log()).doesNotContain("pg_replica keeps this server running");
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * Packages were removed under running servers. One that crashes goes on with the library that it has loaded. One
     * that has to start anew without its program waits, and votes.
     */
    @Test
    @Guards({P11, P14})
    void aServerWhoseFilesAreGoneStartsAnewOrVotesUntilTheyAreBack() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off")
                .set("shared_preload_libraries", "pg_replica, pg_stat_statements").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            var library = file(cluster.blueprint().home(), "pg_stat_statements.so");
            var original = Files.readSymbolicLink(library);
            Files.delete(library);
            for (int crash = 0; crash < 2; crash++) {
                Checks.crash(node);
                node.awaitStreaming(LIMIT);
                assertThat(problems(node)).contains("loaded files: the server has loaded this file");
            }
            // The library is incomplete, as while its package is being unpacked.
            Files.writeString(library, "\u007fELF");
            Checks.crash(node);
            node.awaitStreaming(LIMIT);
            Files.delete(library);
            Files.createSymbolicLink(library, original);

            var program = file(cluster.blueprint().home(), "bin/postgres");
            var away = Files.move(program, program.resolveSibling("away"));
            primary.sql("select pg_replica.reinit('" + node + "')");
            SlowWork.awaitReason(primary, node, "waits for file \"" + program, cluster);
            // Two of three are left, and one of them is no more than a vote.
            primary.kill();
            var next = cluster.awaitPrimaryOtherThan(primary);
            next.sql("create table made_meanwhile ()");
            Files.move(away, program);
            node.awaitStreaming(LIMIT);
            assertThat(problems(node)).doesNotContain("loaded files");
            primary.start();
            cluster.awaitWhole();
        }
    }

    private static Path file(Path home, String name) throws IOException {
        try (var files = Files.find(home.resolve("server"), 16, (path, _) -> path.endsWith(name))) {
            return files.findFirst().orElseThrow();
        }
    }

    /** By default slots may keep 10 GB: more than the whole disk. */
    @Test
    @Guards({P10, P11})
    @Tag("turn")
    void aStandbyThatIsAwayFillsNoDisk() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).set("max_wal_size", "64MB").set("min_wal_size", "32MB").create()) {
            var disks = new ArrayList<SmallDisk>();
            try {
                for (var node : cluster.nodes()) disks.add(SmallDisk.atWal(node, 320));
                cluster.startAll();
                var primary = cluster.awaitWhole().awaitPrimary();
                var away = cluster.others(primary).getFirst();
                away.stop();
                SmallDisk.writeMuchWal(primary);
                assertThat(cluster.awaitPrimary()).isEqualTo(primary);
                assertThat(primary.log()).doesNotContain("PANIC");
                away.start();
                cluster.awaitWhole();
            } finally {
                disks.forEach(SmallDisk::close);
            }
        }
    }

    private static void directory(Node node) throws IOException {
        var directory = Files.createDirectory(node.files().data().resolve("fast"));
        Account.forServers().own(directory);
    }

    private static String problems(Node node) {
        return node.sql(
                "select coalesce(string_agg(setting || ': ' || problem, '; '), '') from pg_replica.check()"
                        + " where not ok")
                .single();
    }

    private static Exec.Result pgCtl(Node node, String what) {
        Path data = node.files().data();
        return Exec.attempt(node.command("pg_ctl", what, "--wait", "--timeout=3600", "--pgdata=" + data,
                "--log=" + node.files().log()));
    }
}
