package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.differential.DifferentialTools;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * docs/backup.md, followed: backups and the archive go on when the primary changes, and a server is cloned from them.
 */
@Tag("cluster")
class BackupToolsTest {
    private static final String PAGE = "backup.md";
    private static final String CHECKLIST = "production-checklist.md";
    private static final String SETUP = "5. Take backups";
    private static final String PROGRAM = "pgbackrest ";
    private static final String CRON = "0 2 * * 1-6 ";

    @Test
    @Guards({P4, P11})
    @Tag("long")
    void pgBackRestGoesOnWithTheNewPrimary() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v pgbackrest")).ok(), "no pgBackRest");
        DifferentialTools.assumeThisMachinesServer();
        // With this much WAL, PostgreSQL alone would spread the checkpoint that a backup after a promotion needs.
        try (var cluster = Cluster.of(3).defaultSegments().set("wal_keep_size", "0").set("min_wal_size", "32MB")
                .create()) {
            var first = startWithPgBackRest(cluster);
            cluster.prepareLedger();
            var writer = cluster.startWriter().awaitRows(50);
            backUp(cluster);
            assertThat(backups(first)).isEqualTo(1);

            var interrupted = CompletableFuture.runAsync(() -> tryBackup(cluster, first));
            first.sql("select pg_replica.failover()");
            var second = cluster.awaitPrimaryOtherThan(first);
            interrupted.join();
            cluster.awaitWhole();
            writer.awaitRows(50);
            var before = backups(second);

            var cloned = cluster.others(second).getFirst();
            var command = settings(cloned, Recipe.blocksIn("runbooks.md", "Clone from a backup").getFirst());
            assertThat(command).containsKey("pg_replica.clone_command");
            command.putAll(settings(cloned, archiving()));
            cloned.reconfigure(command);
            cloned.sql("select pg_reload_conf()");
            long mark = cloned.logMark();
            second.sql("select pg_replica.reinit('" + cloned + "')");
            cloned.awaitLog("has prepared the data directory", mark, LIMIT).awaitStreaming(LIMIT);
            assertThat(cloned.logSince(mark)).contains("takes the copy from pg_replica.clone_command")
                    .doesNotContain("pg_basebackup");

            backUp(cluster);
            assertThat(backups(second)).isEqualTo(before + 1);

            cloned.stop();
            Exec.run(Account.forServers()
                    .command(List.of("sh", "-c", program(cloned) + "--stanza=main --delta --type=standby restore")));
            // As after join(), which writes the name into the data directory.
            Files.writeString(cloned.files().data().resolve("postgresql.auto.conf"),
                    "pg_replica.node_name = '" + second + "'\n", StandardOpenOption.APPEND);
            mark = cloned.logMark();
            cloned.start().awaitStreaming(LIMIT);
            assertThat(cloned.logSince(mark)).contains("keeps its data and is not cloned")
                    .doesNotContain("takes the copy from", "clones this node");
            writer.awaitRows(20).stop();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Starts the nodes with the page's settings, makes the stanza, and returns the primary. */
    static Node startWithPgBackRest(Cluster cluster) throws IOException {
        for (var node : cluster.nodes()) {
            configure(cluster, node, Recipe.blocksIn(CHECKLIST, SETUP).getFirst());
            node.reconfigure(settings(node, archiving()));
        }
        cluster.startAll();
        var primary = cluster.awaitWhole().awaitPrimary();
        var createStanza = new Recipe(Recipe.in(CHECKLIST, SETUP).get(2).steps().subList(0, 1));
        createStanza.with(PROGRAM, program(primary)).followOn(cluster, primary);
        Recipe.in(PAGE, "pgBackRest").getFirst().with(PROGRAM, program(primary)).followOn(cluster, primary);
        return primary;
    }

    /** The checklist's settings for the archive, as lines of a file. ProductionTest makes the printed calls. */
    private static List<String> archiving() throws IOException {
        var calls = Recipe.blocksIn(CHECKLIST, SETUP).get(1).getFirst();
        var lines = Pattern.compile("set\\('(archive_(?:mode|command))', ('[^']+')\\)").matcher(calls).results()
                .map(call -> call.group(1) + " = " + call.group(2)).toList();
        assertThat(lines).hasSize(2);
        return lines;
    }

    private static Path file(Node node) {
        return node.files().home().resolve("pgbackrest.conf");
    }

    /** All nodes are on one machine, so each has a file of its own. */
    static String program(Node node) {
        return PROGRAM + "--config=" + file(node) + " ";
    }

    private static void configure(Cluster cluster, Node node, List<String> page) throws IOException {
        var repository = Files.createDirectories(cluster.blueprint().home().resolve("repository"));
        var locks = Files.createDirectories(node.files().home().resolve("locks"));
        Account.forServers().own(repository);
        Account.forServers().own(locks);
        var text = String.join("\n", page).replace("/backup/pgbackrest", repository.toString())
                .replace("/var/lib/postgresql/15/main", node.files().data().toString());
        assertThat(text).contains(repository.toString(), node.files().data().toString());
        Files.writeString(file(node), text + "\npg1-port=" + node.spec().port() + "\npg1-socket-path="
                + node.files().socket() + "\npg1-user=" + node.superuser("postgres").user() + "\n[global]\nlock-path="
                + locks + "\nlog-level-file=off\n");
    }

    private static Map<String, String> settings(Node node, List<String> page) {
        var settings = new HashMap<String, String>();
        for (var line : page) {
            var parts = line.split(" = ", 2);
            settings.put(parts[0], parts[1].replaceAll("^'|'$", "").replace(PROGRAM, program(node)));
        }
        return settings;
    }

    /** Cron's line for weekdays, on every server. */
    static void backUp(Cluster cluster) throws IOException {
        for (var node : cluster.nodes()) cron(node).followOn(cluster, node);
    }

    private static Recipe cron(Node node) throws IOException {
        return new Recipe(Recipe.in(CHECKLIST, SETUP).get(3).steps().subList(1, 2)).with(CRON, "").with(PROGRAM,
                program(node));
    }

    private static void tryBackup(Cluster cluster, Node node) {
        try {
            cron(node).followOn(cluster, node);
        } catch (IOException | AssertionError itsPrimaryIsGone) {
            assertThat(itsPrimaryIsGone).hasMessageContaining("succeeds");
        }
    }

    private static int backups(Node node) {
        var info = Exec.run(Account.forServers().command(
                List.of("pgbackrest", "--config=" + file(node), "--stanza=main", "--output=text", "info")));
        return (int) info.lines().filter(line -> line.strip().matches("(full|diff|incr) backup: .*")).count();
    }
}
