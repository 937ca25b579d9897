package pgreplica.clustertests.differential;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.PgInstall;

/** The parts "tools", "pgbackrest" and "debian" of ./dev differential: programs that administrators run. */
@Tag("cluster")
@Timeout(900)
public class DifferentialTools {
    private static final String TABLE = "create table t as select generate_series(1, 1000) i";

    @Test
    void tools() throws Exception {
        Comparison.of("tools", builder -> builder.set("wal_keep_size", "512MB"), side -> {
            var primary = side.primary();
            primary.sql(TABLE);
            primary.sql("checkpoint");
            side.awaitReplay(side.standby());
            dump(side, primary, "the primary");
            dump(side, side.standby(), "a standby");
            side.noteSuccess("pg_amcheck", Side.client(primary, "pg_amcheck", "--install-missing", "postgres"));
            side.noteSuccess("vacuumdb", Side.client(primary, "vacuumdb", "--analyze", "postgres"));
            side.noteSuccess("pg_isready", Side.client(primary, "pg_isready"));
            try (var spare = side.spareServer()) {
                backUp(side, primary, "the primary", spare.nodes().getFirst());
                backUp(side, side.standby(), "a standby", spare.nodes().getFirst());
            }
            try (var outside = side.attachOutsideStandby()) {
                rewindOutsideStandby(side, outside.nodes().getFirst());
                rewindPrimary(side, outside.nodes().getFirst());
            }
        }).isAsThePageSays();
    }

    private static void dump(Side side, Node node, String whose) {
        var dump = side.noteSuccess("pg_dumpall of " + whose, Side.client(node, "pg_dumpall", "--no-role-passwords"));
        dump.output().lines().filter(line -> !line.matches("|--.*|.(un)?restrict .*")).distinct()
                .forEach(line -> side.note("pg_dumpall of " + whose + " has " + line, "yes"));
        if (node != side.primary()) return;
        node.sql("create database restored");
        side.noteRun("pg_dump, restored", Side.client(node, "psql", "-Xq", "restored"),
                Exec.run(Side.client(node, "pg_dump", "postgres")));
        node.sql("postgres", "drop database restored with (force)", LIMIT);
        side.awaitReplay(side.standby());
    }

    /** The backup is started on a server without pg_replica. */
    private static void backUp(Side side, Node node, String whose, Node spare) {
        var name = "pg_basebackup of " + whose;
        var data = spare.files().data();
        Trees.delete(data);
        side.noteSuccess(name, Side.client(node, "pg_basebackup", "-c", "fast", "-N", "-D", data.toString()));
        side.noteSuccess(name + ", pg_verifybackup", node.command("pg_verifybackup", data.toString()));
        spare.start().awaitAccepting(LIMIT);
        side.note(name + ", restored", spare.sql("select count(*), pg_is_in_recovery() from t").values());
        side.note(name + ", restored, has standby.signal", Files.exists(data.resolve("standby.signal")));
        spare.stop();
    }

    private static void diverge(Side side, Node outside) {
        side.awaitReplay(outside);
        outside.sql("postgres", "select pg_promote()", LIMIT);
        outside.sql("insert into t values (-1)");
        Checks.checkpoint(outside);
        side.primary().sql("insert into t values (-2)");
    }

    private static List<String> rewind(Node target, Path data, Node source) {
        var from = source.superuser("postgres");
        return target.command("pg_rewind", "--no-sync", "--write-recovery-conf", "-D", data.toString(),
                "--config-file=" + target.files().config(),
                "--source-server=host=" + from.host() + " port=" + from.port() + " user=" + from.user());
    }

    /** The diverged data is put back afterwards, to be the source of another rewind. */
    private static void rewindOutsideStandby(Side side, Node outside) throws IOException {
        diverge(side, outside);
        outside.stop();
        var data = outside.files().data();
        var aside = data.resolveSibling("aside");
        Exec.run(List.of("cp", "-a", data.toString(), aside.toString()));
        if (side.noteSuccess("pg_rewind from the primary", rewind(outside, data, side.primary())).ok()) {
            outside.start().awaitStreaming(LIMIT);
            side.awaitReplay(outside);
            side.note("pg_rewind from the primary, then rows", outside.sql("select i from t where i < 0").values());
            outside.stop();
        }
        Trees.delete(data);
        Files.move(aside, data);
        outside.start().awaitAccepting(LIMIT);
    }

    private static void rewindPrimary(Side side, Node source) {
        var primary = side.primary();
        side.pauseFailover(true);
        primary.stop();
        side.noteSuccess("pg_rewind of the primary", rewind(primary, primary.files().data(), source));
    }

    public static void assumeThisMachinesServer() {
        assumeTrue(PgInstall.find(String.valueOf(Comparison.VERSION)).system().isEmpty(),
                "these programs are for the server of this machine");
    }

    @Test
    void pgbackrest() throws Exception {
        assumeThisMachinesServer();
        Comparison.of("pgbackrest", builder -> builder.set("archive_mode", "on").set("archive_command",
                "pgbackrest --config=$PWD/../pgbackrest.conf --stanza=main archive-push %p"), side -> {
                    var primary = side.primary();
                    primary.sql(TABLE);
                    configurePgBackRest(side, primary);
                    for (var command : List.of("stanza-create", "check", "backup", "--type=incr backup", "verify")) {
                        side.noteSuccess(command, pgBackRest(primary, command));
                    }
                    primary.sql("insert into t values (0)");
                    side.noteSuccess("check again", pgBackRest(primary, "check"));
                    try (var spare = side.spareServer()) {
                        var restored = spare.nodes().getFirst();
                        Trees.delete(restored.files().data());
                        side.noteSuccess("restore",
                                pgBackRest(primary, "--pg1-path=" + restored.files().data() + " restore"));
                        restored.start();
                        Await.condition("recovery ends", LIMIT, restored::isWritable, restored::describe);
                        side.note("restore, then rows", restored.sql("select count(*) from t").single());
                    }
                }).isAsThePageSays();
    }

    private static void configurePgBackRest(Side side, Node node) throws IOException {
        Files.writeString(node.files().home().resolve("pgbackrest.conf"), """
                [global]
                repo1-path=%s
                repo1-retention-full=2
                lock-path=%s
                log-level-file=off
                start-fast=y
                compress-type=none
                [main]
                pg1-path=%s
                pg1-port=%d
                pg1-socket-path=%s
                pg1-user=postgres
                """.formatted(side.directory("repository"), side.directory("locks"), node.files().data(),
                node.spec().port(), node.files().socket()));
    }

    private static List<String> pgBackRest(Node node, String arguments) {
        var command = new ArrayList<>(
                List.of("pgbackrest", "--config=" + node.files().home().resolve("pgbackrest.conf"), "--stanza=main"));
        command.addAll(List.of(arguments.split(" ")));
        return Account.forServers().command(command);
    }

    @Test
    void debian() throws Exception {
        assumeThisMachinesServer();
        assumeTrue(Account.isRoot(), "namespaces need root");
        // pg_backupcluster waits for a checkpoint that is spread.
        Comparison.of("debian", builder -> builder.configInside().set("checkpoint_completion_target", "0"), side -> {
            // Without a slot, that checkpoint can remove WAL which a restarted plain standby still needs.
            side.useSlots();
            side.pauseFailover(true);
            var primary = side.primary();
            var standby = side.standby();
            primary.sql(TABLE);
            for (var node : List.of(standby, primary)) {
                node.stop();
                node.launchedBy(Habits.debian(node)).start();
                side.awaitWhole();
            }
            useDebiansTools(side, standby, "a standby");
            useDebiansTools(side, primary, "the primary");
            side.noteSuccess("pg_dropcluster",
                    Habits.debian(standby, "pg_dropcluster", "--stop", standby.version(), standby.name()));
            side.note("pg_dropcluster leaves data", Files.exists(standby.files().data()));
        }).isAsThePageSays();
    }

    private static void useDebiansTools(Side side, Node node, String whose) {
        var cluster = node.version() + " " + node.name();
        side.note("pg_lsclusters of " + whose,
                Exec.run(Habits.debian(node, "pg_lsclusters", "--no-header")).split(" +")[3]);
        for (var command : List.of("pg_conftool %s set work_mem 5MB", "pg_ctlcluster %s reload",
                "pg_ctlcluster %s status", "pg_backupcluster %s basebackup",
                "pg_backupcluster %s dump", "pg_ctlcluster %s restart", "pg_ctlcluster %s stop")) {
            // Backups go to a place that ends with the command.
            side.noteSuccess(command.replace(" %s", "") + " of " + whose, Habits.debian(node, "sh", "-c",
                    "mount -t tmpfs tmpfs /var/backups && " + command.formatted(cluster)));
            if (command.endsWith("restart")) side.awaitWhole();
        }
        Await.condition(node + " has stopped", LIMIT, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
        side.noteSuccess("pg_ctlcluster start of " + whose,
                Habits.debian(node, "pg_ctlcluster", node.version(), node.name(), "start"));
        side.awaitWhole();
    }
}
