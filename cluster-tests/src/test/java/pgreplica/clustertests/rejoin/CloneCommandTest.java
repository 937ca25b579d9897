package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * A command of the operator's brings a backup from before the WAL that the primary has, and an archive has the WAL
 * between. A backup that cannot follow the cluster is refused while the old data is there.
 */
@Tag("cluster")
class CloneCommandTest {
    private static final String COMMAND = "pg_replica.clone_command";

    @Test
    @Guards({P7, P8, P11})
    @Tag("turn")
    void bringsABackupOnceAndIsNotTrustedBlindly() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "false")
                .set("wal_keep_size", "0").set("min_wal_size", "32MB").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var cloned = cluster.others(primary).getFirst();
            var archive = Files.createDirectory(primary.files().home().resolve("archive"));
            Account.forServers().own(archive);
            Quorums.reconfigure(cluster, Map.of("archive_command", "cp %p " + archive + "/%f"));
            var backup = takeBackup(primary, archive);
            removeItsWal(cluster, primary);

            var expected = cloned + " " + primary + " " + primary.spec().host() + " " + primary.spec().port();
            configure(cloned, "test \"$PGREPLICA_NODE $PGREPLICA_PRIMARY $PGREPLICA_PRIMARY_HOST "
                    + "$PGREPLICA_PRIMARY_PORT\" = \"" + expected + "\" && test -n \"$PGREPLICA_REASON\""
                    + " && cp -a " + backup + "/. \"$PGREPLICA_DIRECTORY\"");
            assertThat(Checks.logOfRenewal(cluster, primary, cloned))
                    .contains("WAL files with the restore_command of the copy")
                    .doesNotContain("pg_basebackup");
            assertThat(Checks.logOfRenewal(cluster, primary, cloned))
                    .contains("brought the backup that this node was cloned from before");
            configure(cloned, "echo the repository is away >&2; exit 3");
            assertThat(Checks.logOfRenewal(cluster, primary, cloned))
                    .contains("clone_command failed: the repository is away");

            restoreByHand(backup, cloned);
            cloned.start().awaitStreaming(LIMIT);
            Checks.allNodesIdentical(cluster);
            restoreByHand(backup, cloned);
            cloned.wipeState();
            assertRefused(cloned, "The WAL that \"backup_label\" names is missing");
            var data = cloned.files().data();
            Exec.run(List.of("cp", "-a", archive + "/.", data.resolve("pg_wal").toString()));
            Files.createFile(data.resolve("recovery.signal"));
            Files.writeString(data.resolve("postgresql.auto.conf"), "restore_command = ''\n",
                    StandardOpenOption.APPEND);
            assertRefused(cloned, "File \"recovery.signal\" asks for it");
        }
    }

    /** timeout(1) makes a process group of its own, and inherits the lock on the data directory. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aStopEndsAllThatTheCommandHasStarted() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var cloned = cluster.others(primary).getFirst();
            var begun = cloned.files().home().resolve("begun");
            configure(cloned, "timeout 120 sh -c \"mkdir " + begun + " && sleep 120\"; exit 1");
            primary.sql("select pg_replica.reinit('" + cloned + "')");
            Await.condition("the command runs", LIMIT, () -> Files.exists(begun), cloned::describe);
            cloned.stop();
            cloned.start().awaitStreaming(LIMIT);
        }
    }

    private static Path takeBackup(Node primary, Path archive) throws IOException {
        var backup = primary.files().home().resolve("backup");
        Exec.run(primary.command("pg_basebackup", "--pgdata=" + backup, "--wal-method=none", "--checkpoint=fast",
                "--no-sync",
                "--host=" + primary.files().socket(), "--port=" + primary.spec().port(),
                "--username=" + primary.superuser("postgres").user()));
        Files.writeString(backup.resolve("postgresql.auto.conf"),
                "\nrestore_command = 'cp " + archive + "/%f \"%p\"'\n",
                StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        Account.forServers().own(backup);
        return backup;
    }

    /** Restores the backup as an operator would who does not know that this takes an archive. */
    private static void restoreByHand(Path backup, Node node) {
        node.stop();
        Exec.run(List.of("rm", "-r", node.files().data().toString()));
        Exec.run(List.of("cp", "-a", backup.toString(), node.files().data().toString()));
    }

    private static void assertRefused(Node node, String why) {
        long mark = node.logMark();
        node.start().awaitLog(why, mark, Cluster.PRIMARY_LIMIT);
        Await.condition(node + " ends", Cluster.PRIMARY_LIMIT, () -> node.postmaster().isEmpty(), node::describe);
    }

    private static void removeItsWal(Cluster cluster, Node primary) {
        var first = primary.sql("select pg_walfile_name(pg_current_wal_lsn())").single();
        for (int i = 0; i < 4; i++) primary.sql("app", "create table later" + i + " (i int); select pg_switch_wal()");
        Await.condition(first + " is removed on the primary", LIMIT, () -> {
            primary.sql("checkpoint");
            return primary.sql("select count(*) from pg_ls_waldir() where name = '" + first + "'").single().equals("0");
        }, cluster::describe);
    }

    private static void configure(Node node, String command) {
        node.reconfigure(Map.of(COMMAND, command));
        node.sql("select pg_reload_conf()");
    }
}
