package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.SqlFailure;

/** Each mistake in a node's settings is named where people look: in the server's log and in pg_replica.check(). */
@Tag("cluster")
class ConfigurationTest {
    /** A setting, the value that is wrong, what is to be said about it, and whether the node serves nobody with it. */
    private record Mistake(String setting, String value, String said, boolean fenced) {
        Mistake(String setting, String value, String said) {
            this(setting, value, said, true);
        }
    }

    private static List<Mistake> mistakes(Node node, Path files) throws IOException {
        var open = file(files, "open", "0123456789abcdef0123456789abcdef", "rw-r--r--");
        var brief = file(files, "brief", "short", "rw-------");
        var endless = file(files, "endless", "s".repeat(1025), "rw-------");
        var readable = file(files, "readable", "*:*:*:replicator:x", "rw-r--r--");
        var hidden = file(files, "hidden", "0123456789abcdef0123456789abcdef", "rw-------");
        Files.setAttribute(hidden, "unix:uid", 0);
        var shared = directory(files, "shared", "rwxr-xr-x");
        var closed = directory(files, "closed", "---------");
        Files.setAttribute(closed, "unix:uid", 0);
        var raftPort = node.spec().listed().replaceAll("/.*", "/" + node.spec().port());
        return List.of(
                new Mistake("pg_replica.node_name", "stranger", "has no node of this name"),
                new Mistake("pg_replica.node_name", "", "it is not set"),
                new Mistake("pg_replica.node_name", "N 1", "it is not a node name"),
                new Mistake("pg_replica.nodes", "n1=127.0.0.1", "cannot be understood"),
                new Mistake("pg_replica.nodes", node.spec().listed() + "," + node.spec().listed(), "the same name"),
                new Mistake("pg_replica.nodes", "n1=bad host:5432/5433", "cannot be understood"),
                new Mistake("pg_replica.nodes", raftPort, "Raft port are the same"),
                new Mistake("pg_replica.secret_file", "", "it is not set"),
                new Mistake("pg_replica.secret_file", "/nowhere/secret", "cannot be found"),
                new Mistake("pg_replica.secret_file", hidden.toString(), "cannot be read"),
                new Mistake("pg_replica.secret_file", open.toString(), "others can read or change it"),
                new Mistake("pg_replica.secret_file", brief.toString(), "must have 16"),
                new Mistake("pg_replica.secret_file", endless.toString(), "to 1024 bytes"),
                new Mistake("pg_replica.state_dir", "", "it is not set"),
                new Mistake("pg_replica.state_dir", "relative", "not an absolute path"),
                new Mistake("pg_replica.state_dir", node.files().data().resolve("inside").toString(),
                        "inside the data directory"),
                new Mistake("pg_replica.state_dir", "/nowhere/deep/state", "does not exist and cannot be made"),
                new Mistake("pg_replica.state_dir", closed.resolve("state").toString(), "cannot be reached"),
                new Mistake("pg_replica.state_dir", shared.toString(), "mode 0755"),
                new Mistake("pg_replica.state_dir", open.toString(), "not a directory"),
                new Mistake("pg_replica.passfile", "/nowhere/passfile", "not a file that the server can read"),
                new Mistake("pg_replica.passfile", readable.toString(), "others can read"),
                new Mistake("pg_replica.replication_user", "", "it is not set"),
                new Mistake("pg_replica.election_timeout", "5", "the value is not allowed"),
                new Mistake("fsync", "off", "not counted", true),
                new Mistake("max_connections", "20", "the data was written with 100", false),
                new Mistake("pg_replica.http_listen", "8008", "no address with a port", false),
                new Mistake("recovery_target_name", "somewhere", "it is not used", false),
                new Mistake("recovery_min_apply_delay", "1h", "it is not used", false));
    }

    @Test
    @Guards(P12)
    @Tag("turn")
    void everyMistakeIsNamedInTheLogAndInCheck() throws IOException {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.nodes().getFirst();
            var problems = new ArrayList<String>();
            var mistakes = new ArrayList<>(mistakes(node, node.files().home()));
            if (Integer.parseInt(cluster.blueprint().install().version()) >= 17) {
                mistakes.add(new Mistake("sync_replication_slots", "on", "it has no effect", false));
            }
            for (var mistake : mistakes) {
                node.stop();
                node.reconfigure(Map.of(mistake.setting(), mistake.value()));
                long mark = node.logMark();
                node.start().awaitAccepting(LIMIT);
                expect(problems, "the log", node.logSince(mark), mistake);
                if (mistake.fenced()) expectFenced(problems, node, mistake);
                expect(problems, "check()", node.sql("select * from pg_replica.check()").values().toString(), mistake);
            }
            assertThat(problems).isEmpty();

            node.stop();
            node.reconfigure(Map.of());
            node.start();
            assertThat(cluster.awaitPrimary().sql("select * from pg_replica.check()").values()).as("nothing is wrong")
                    .allSatisfy(row -> assertThat(row.toString()).doesNotContain("is not"));
        }
    }

    private static void expect(List<String> problems, String where, String text, Mistake mistake) {
        if (!text.contains(mistake.setting()) || !text.contains(mistake.said())) {
            problems.add(where + " does not name " + mistake + ", it says: " + text);
        }
    }

    private static void expectFenced(List<String> problems, Node node, Mistake mistake) {
        try {
            node.sql("create table written_by_a_half_configured_node ()");
            problems.add("a write is accepted with " + mistake);
        } catch (HarnessException refused) {
            boolean byTheFence = refused.getCause() instanceof SqlFailure failure && failure.sqlState().equals("25006");
            if (!byTheFence) problems.add("with " + mistake + " a write fails by " + refused);
        }
    }

    /** The node's port is taken, or its address is none: it says so, goes on trying, and needs no other help. */
    @Test
    @Guards(P12)
    void aPortThatCannotBeListenedOnIsNamed() throws IOException {
        try (var cluster = Cluster.of(1).start(); var taken = new ServerSocket(0)) {
            var node = cluster.nodes().getFirst();
            for (var mistake : List.of(
                    new Mistake("pg_replica.port", String.valueOf(taken.getLocalPort()), "Address already in use"),
                    new Mistake("pg_replica.listen_addresses", "no-address", "it is not a numeric address"),
                    new Mistake("pg_replica.listen_addresses", "192.0.2.1", "Cannot assign requested address"))) {
                node.stop();
                node.reconfigure(Map.of(mistake.setting(), mistake.value()));
                long mark = node.logMark();
                node.start().awaitAccepting(LIMIT);
                node.awaitLog(mistake.said(), mark, LIMIT);
                Await.condition("check() names it", LIMIT, () -> node.sql("select * from pg_replica.check()").values()
                        .toString().contains(mistake.said()), cluster::describe);
            }
        }
    }

    /** Nothing else ails a standby that the primary does not let in, and it only stays behind. */
    @Test
    @Guards(P12)
    @Tag("turn")
    void aPasswordThatThePrimaryRefusesIsNamed() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var standby = cluster.others(cluster.awaitWhole().awaitPrimary()).getFirst();
            var passfile = standby.files().passfile();
            var right = Files.readString(passfile);
            standby.stop();
            Files.writeString(passfile, right.replaceAll("[^:]+\n", "another\n"));
            standby.start().awaitAccepting(LIMIT);
            Await.condition("check() names it", LIMIT,
                    () -> problems(standby).contains("password authentication failed"), cluster::describe);
            Files.writeString(passfile, right);
            cluster.awaitWhole();
            assertThat(problems(standby)).isEmpty();
        }
    }

    private static String problems(Node node) {
        return node.sql("select coalesce(string_agg(problem, '; '), '') from pg_replica.check() where not ok").single();
    }

    /** Only a start reads the files in earnest, and no operator chooses when a node restarts itself. */
    @Test
    @Guards({P11, P12})
    @Tag("essential")
    void aDeposedPrimaryVotesUntilItsFilesAreMended() throws IOException {
        try (var cluster = Cluster.of(3).set("work_mem", "5MB").configInside().create()) {
            cluster.nodes().forEach(started -> started.launchedBy(Habits.pgCtl(started)));
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var node = cluster.awaitPrimary();
            var whole = Files.readString(node.files().config());
            Files.writeString(node.files().config(), whole + "work_mem = 4MB'\n");
            Exec.run(List.of("chmod", "755", node.files().data().toString()));
            long mark = node.logMark();
            node.freeze();
            var next = cluster.awaitPrimaryOtherThan(node);
            node.thaw();
            SlowWork.awaitReason(next, node, "syntax error in file \"" + node.files().config() + "\" line", cluster);

            // With these the server would start, but as no node, or as one that has forgotten its vote.
            Files.writeString(node.files().config(), whole + "shared_preload_libraries = ''\n");
            node.awaitLog("lacks pg_replica", mark, LIMIT);
            Files.writeString(node.files().config(),
                    whole + "pg_replica.state_dir = '" + node.files().home().resolve("another") + "'\n");
            node.awaitLog("pg_replica.state_dir has changed", mark, LIMIT);
            Files.writeString(node.files().config(), whole + "work_mem = '6MB'\n");
            node.awaitStreaming(LIMIT);
            assertThat(node.sql("show work_mem").single()).isEqualTo("6MB");
            assertThat(problems(node)).doesNotContain("waits until");
        }
    }

    /** A reload only says that it cannot read a new key; a start fails. */
    @Test
    @Guards(P11)
    void aServerThatFailsToRestartKeepsItsVote() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitPrimary();
            var node = cluster.others(primary).getFirst();
            long mark = node.logMark();
            node.reconfigure(Map.of("ssl_cert_file", "/nowhere/certificate", "ssl_key_file", "/nowhere/key"));
            node.sql("select pg_reload_conf()");
            Await.condition("the reload", LIMIT, () -> node.sql("show ssl_key_file").single().equals("/nowhere/key"),
                    node::describe);
            // Postgres does not recover from the loss of this process, so the server starts anew.
            ProcessTable.signal("KILL", node.processesTitled("startup"));
            node.awaitLog("votes until then: 3 starts in a row have failed", mark, Cluster.PRIMARY_LIMIT);
            primary.kill();
            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(cluster.others(primary).getLast());
            node.reconfigure(Map.of());
            node.awaitStreaming(LIMIT);
        }
    }

    /** A server that has the library loaded and nothing set is an ordinary server, and says so once. */
    @Test
    @Tag("essential")
    void loadedButUnconfiguredSaysSoOnceAndDoesNothing() {
        try (var cluster = Cluster.of(1).plain().set("shared_preload_libraries", "pg_replica").start()) {
            var node = cluster.nodes().getFirst();
            cluster.startWriter().awaitRows(20).stop();
            assertThat(occurrences(node.log(), "pg_replica is loaded but not configured")).isEqualTo(1);
            assertThat(node.processesTitled("pg_replica node")).isEmpty();
            assertThat(node.files().data().resolve("standby.signal")).doesNotExist();

            long mark = node.logMark();
            node.restart();
            node.awaitAccepting(LIMIT);
            assertThat(occurrences(node.logSince(mark), "pg_replica is loaded but not configured")).isEqualTo(1);
        }
    }

    private static Path directory(Path parent, String name, String permissions) throws IOException {
        var directory = Files.createDirectory(parent.resolve(name));
        Account.forServers().own(directory);
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString(permissions));
        return directory;
    }

    private static int occurrences(String text, String wanted) {
        return text.split(java.util.regex.Pattern.quote(wanted), -1).length - 1;
    }

    private static Path file(Path directory, String name, String content, String permissions) throws IOException {
        var file = Files.writeString(directory.resolve(name), content + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
        Account.forServers().own(file);
        return file;
    }
}
