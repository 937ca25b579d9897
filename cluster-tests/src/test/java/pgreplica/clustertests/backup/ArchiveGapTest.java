package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.differential.DifferentialTools;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * The last backup and the archive restore every commit of a new primary without the former one, or check() asks for a
 * new backup.
 */
@Tag("cluster")
class ArchiveGapTest {
    private static final String ARCHIVE = "../../archive";
    private static final String OUTAGE = "outage";
    private static final String SLOW = "slow";
    private static final int DISK_MEGABYTES = 200;
    /** Without a commit for so long, no node has room any more. */
    private static final Duration STANDSTILL = Await.scaled(Duration.ofSeconds(15));
    private static final String GAP = "archive gap";

    @Test
    @Guards({P4, P11})
    void aNewPrimaryArchivesWhatTheLostOneHadNot() throws IOException {
        try (var cluster = withArchive(3)) {
            var former = cluster.awaitPrimary();
            var backup = baseBackup(cluster, former);
            awaitQuietArchive(cluster, former);
            var slow = Files.createFile(former.files().home().resolve(SLOW));
            commitSegments(cluster, former);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            commitSegments(cluster, next);
            awaitWholeArchive(cluster, next);
            assertRestoresAll(cluster, next, backup, "cp " + archive(cluster) + "/%f %p");

            // The command refuses all that the former primary still has to archive.
            Files.delete(slow);
            former.start().awaitStreaming(LIMIT);
            awaitWholeArchive(cluster, former);
        }
    }

    /** The second primary archives nothing, not even its history, and checkpoints would remove all that is older. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void anOutageOutlastsTwoPrimaries() throws IOException {
        try (var cluster = withArchive(5)) {
            var primary = cluster.awaitPrimary();
            var first = primary;
            var backup = baseBackup(cluster, primary);
            beginOutage(cluster, primary);
            for (int i = 0; i < 2; i++) {
                commitSegments(cluster, primary);
                Checks.checkpoint(primary);
                commitSegments(cluster, primary);
                running(cluster).forEach(Checks::checkpoint);
                primary.kill();
                primary = cluster.awaitPrimaryOtherThan(primary);
            }
            endOutage(cluster);
            commitSegments(cluster, primary);
            awaitWholeArchive(cluster, primary);
            assertRestoresAll(cluster, primary, backup, "cp " + archive(cluster) + "/%f %p");
            first.start().awaitStreaming(LIMIT);
            awaitWholeArchive(cluster, first);
        }
    }

    @Test
    @Guards({P4, P11})
    @Tag("long")
    void pgBackRestRestoresWhatTheLostPrimaryHadNotArchived() throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v pgbackrest")).ok(), "no pgBackRest");
        DifferentialTools.assumeThisMachinesServer();
        try (var cluster = Cluster.of(3).defaultSegments().set("wal_keep_size", "0").create()) {
            var former = BackupToolsTest.startWithPgBackRest(cluster);
            cluster.prepareLedger();
            BackupToolsTest.backUp(cluster);
            former.reconfigure(Map.of("archive_mode", "on", "archive_command", "false"));
            former.sql("select pg_reload_conf()");
            commitSegments(cluster, former);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            commitSegments(cluster, next);
            awaitWholeArchive(cluster, next);
            var restored = next.files().home().resolve("restored");
            var program = BackupToolsTest.program(next) + "--stanza=main --pg1-path=" + restored;
            shell(cluster, program + " restore");
            assertRestoresAll(cluster, next, restored, program + " archive-get %f %p");
            former.start().awaitStreaming(LIMIT);
            awaitWholeArchive(cluster, former);
        }
    }

    /** The former primary archives what its shutdown leaves, and tells the next one, which has waited for that. */
    @Test
    @Guards(P11)
    void aSwitchoverOrStopIsReportedOnlyIfItLeavesAPartialFile() throws IOException {
        try (var cluster = withArchive(3)) {
            var first = cluster.awaitPrimary();
            var second = cluster.others(first).getFirst();
            var slow = Files.createFile(first.files().home().resolve(SLOW));
            commitSegments(cluster, first);
            Checks.switchOver(first, second);
            awaitFile(cluster, cluster.awaitPrimaryOtherThan(first), commitSegment(second));
            Files.delete(slow);
            awaitWholeArchive(cluster.awaitWhole(), second);
            assertThat(second.sql("select failed_count from pg_stat_archiver").single()).isEqualTo("0");
            assertThat(first.log()).doesNotContain("archive command failed");
            awaitWholeArchive(cluster, first);

            // The archiver of the server that stops is still at work when the handover has ended.
            slow = Files.createFile(second.files().home().resolve(SLOW));
            var stopped = CompletableFuture.runAsync(second::stop);
            var third = cluster.awaitPrimaryOtherThan(second);
            commitSegment(third);
            Files.delete(slow);
            stopped.join();
            awaitWholeArchive(cluster, third);
            assertThat(third.sql("select failed_count from pg_stat_archiver").single()).isEqualTo("0");
            second.start();
            cluster.awaitWhole();

            beginOutage(cluster, third);
            var last = third.sql("select pg_walfile_name(pg_current_wal_insert_lsn())").single();
            Files.writeString(archive(cluster).resolve(last), "a part");
            commitSegment(third);
            Checks.switchOver(third, second);
            cluster.awaitPrimaryOtherThan(third);
            endOutage(cluster);
            awaitGapUnderWrites(second);
            // The former primary has the whole file, and keeps it without all the WAL that follows.
            var copy = third.files().state().resolve("unarchived").resolve(last);
            Await.condition("the file is copied", LIMIT, () -> Files.exists(copy), third::describe);
            assertThat(problems(third)).contains("unarchived WAL");
            Files.delete(archive(cluster).resolve(last));
            third.sql("select pg_reload_conf()");
            awaitFile(cluster, third, last);
        }
    }

    /** The command packs each file into the one scratch file of its host, and takes only what the archiver is given. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aNewPrimaryArchivesOnlyThroughItsArchiver() throws IOException {
        try (var cluster = withArchive(3)) {
            var former = cluster.awaitPrimary();
            var backup = baseBackup(cluster, former);
            beginOutage(cluster, former);
            Quorums.reconfigure(cluster, Map.of("archive_command", ("test ! -e @/outage && test -e "
                    + "pg_wal/archive_status/%f.ready && cp %p ../scratch && sleep 0.2 && mv ../scratch @/%f")
                    .replace("@", ARCHIVE)));
            commitSegments(cluster, former);
            former.stop();
            endOutage(cluster);
            var next = cluster.awaitPrimaryOtherThan(former);
            commitSegments(cluster, next);
            awaitWholeArchive(cluster, next);
            assertRestoresAll(cluster, next, backup, "cp " + archive(cluster) + "/%f %p");
        }
    }

    /** Each primary in turn fills its disk. The standbys before it have had no room for their copies. */
    @Test
    @Guards({P4, P10, P11})
    @Tag("long")
    void aClusterWhoseDisksAreAllFullLosesNothingAndRecoversWithTheArchive() throws IOException {
        assumeTrue(Account.isRoot(), "needs root to mount a file system");
        try (var cluster = archiving(3).set("max_wal_size", "32MB").set("min_wal_size", "32MB").create();
                var _ = SmallDisk.atWal(cluster.node("n1"), DISK_MEGABYTES);
                var _ = SmallDisk.atWal(cluster.node("n2"), DISK_MEGABYTES);
                var _ = SmallDisk.atWal(cluster.node("n3"), DISK_MEGABYTES)) {
            var first = start(cluster).awaitPrimary();
            var backup = baseBackup(cluster, first);
            beginOutage(cluster, first);
            int rows = Integer.parseInt(first.sql("select count(*) from orders").single());
            for (long lastNanos = System.nanoTime(); System.nanoTime() - lastNanos < STANDSTILL.toNanos();) {
                if (!commitsSegment(cluster)) continue;
                rows++;
                lastNanos = System.nanoTime();
            }
            assertThat(first.log()).contains("No space left on device");
            Await.condition("check() names the cause", LIMIT, () -> problems(first).contains("unarchived WAL"),
                    first::describe);

            endOutage(cluster);
            Await.condition("the cluster is whole", LIMIT.multipliedBy(2), cluster::isWhole, cluster::describe);
            var last = cluster.awaitPrimary();
            commitSegments(cluster, last);
            for (var node : cluster.nodes()) {
                Await.condition("the archive has all that waits on " + node, LIMIT,
                        () -> waitingFiles(node).allMatch(name -> Files.exists(archive(cluster).resolve(name))),
                        cluster::describe);
            }
            assertThat(Integer.parseInt(last.sql("select count(*) from orders").single())).isGreaterThan(rows);
            assertRestoresAll(cluster, last, backup, "cp " + archive(cluster) + "/%f %p");

            // Former primaries that were cloned cannot tell that the gap is closed, nor which files the other had.
            Trees.delete(backup);
            baseBackup(cluster, last);
            for (var node : cluster.nodes()) {
                Await.condition("nothing waits in the pg_wal of " + node, LIMIT, () -> node
                        .sql("select name from pg_ls_archive_statusdir() where name !~ 'done$'").values().isEmpty(),
                        node::describe);
                for (var name : waitingFiles(node).toList()) {
                    var copy = node.files().state().resolve("unarchived").resolve(name);
                    assertThat(Files.mismatch(copy, archive(cluster).resolve(name))).as(name).isEqualTo(-1);
                    Files.delete(copy);
                }
                awaitWholeArchive(cluster, node);
            }
        }
    }

    private static Stream<String> waitingFiles(Node node) {
        return node.sql("select name from (select name from pg_ls_archive_statusdir() union all select pg_ls_dir('"
                + node.files().state().resolve("unarchived") + "', true, false)) files where name !~ 'done$'").column(0)
                .stream().map(name -> name.replaceAll("\\.(ready|inherited)$", ""));
    }

    private static boolean commitsSegment(Cluster cluster) {
        try {
            return cluster.primary().map(ArchiveGapTest::commitSegment).isPresent();
        } catch (HarnessException noRoomOrNoStandby) {
            return false;
        }
    }

    @Test
    @Guards(P4)
    void hostsThatDoNotShareTheArchiveAreReported() throws IOException {
        try (var cluster = withArchive(2)) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("call pg_replica.set('restore_command', 'cp ../own-archive/%f %p')");
            commitSegments(cluster, primary);
            Await.condition("check() says so", LIMIT, () -> problems(standby).contains("shared archive"),
                    standby::describe);
            primary.sql("call pg_replica.set('restore_command', 'cp " + ARCHIVE + "/%f %p')");
            awaitWholeArchive(cluster, standby);
        }
    }

    @Test
    @Guards({P4, P11})
    void aPartialFileIsReportedUntilThereIsANewBackup() throws IOException {
        try (var cluster = withArchive(3)) {
            var former = cluster.awaitPrimary();
            beginOutage(cluster, former);
            Files.writeString(archive(cluster).resolve(commitSegments(cluster, former).getFirst()), "a part");
            former.kill();
            endOutage(cluster);
            var second = cluster.awaitPrimaryOtherThan(former);
            awaitFile(cluster, second, commitSegments(cluster, second).getLast());
            awaitGapUnderWrites(second);

            // Neither a clone nor a change of the primary is a backup.
            former.wipeData();
            former.start();
            cluster.awaitWhole();
            var third = cluster.others(second).stream().filter(node -> !node.equals(former)).findAny().orElseThrow();
            awaitFile(cluster, second, commitSegments(cluster, second).getLast());
            assertThat(problems(second)).contains(GAP);
            Checks.switchOver(second, third);
            cluster.awaitPrimaryOtherThan(second);
            awaitGap(third);
            baseBackup(cluster, third);
            Await.condition("the backup is seen", LIMIT, () -> !problems(third).contains(GAP), third::describe);
        }
    }

    @Test
    @Guards(P4)
    @Tag("turn")
    void aLibraryArchivesWhatTheLostPrimaryHadNot() throws IOException {
        try (var cluster = withArchive(3)) {
            var former = cluster.awaitPrimary();
            beginOutage(cluster, former);
            var segments = commitSegments(cluster, former);
            for (var standby : cluster.others(former)) {
                standby.reconfigure(Map.of("archive_library", "basic_archive", "archive_command", "",
                        "basic_archive.archive_directory", archive(cluster).toString()));
                standby.sql("select pg_reload_conf()");
            }
            former.kill();
            awaitWholeArchive(cluster, cluster.awaitPrimaryOtherThan(former));
            for (var segment : segments) assertThat(archive(cluster).resolve(segment)).exists();
        }
    }

    /** The new primary was cloned during the outage, and the former one cannot run the library as a standby. */
    @Test
    @Guards({P4, P10})
    @Tag("turn")
    void whatNoLibraryCanArchiveIsKeptUntilThereIsANewBackup() throws IOException {
        try (var cluster = withArchive(2)) {
            var former = cluster.awaitPrimary();
            var next = cluster.others(former).getFirst();
            beginOutage(cluster, former);
            var backlog = commitSegments(cluster, former);
            next.stop();
            next.wipeData();
            next.start();
            cluster.awaitWhole();
            var library = Map.of("archive_library", "basic_archive", "archive_command", "",
                    "basic_archive.archive_directory", archive(cluster).toString());
            next.reconfigure(library);
            next.sql("select pg_reload_conf()");
            Checks.switchOver(former, next);
            cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
            Quorums.reconfigure(cluster, library);
            awaitGap(next);
            awaitFile(cluster, next, commitSegments(cluster, next).getLast());
            assertThat(problems(former)).contains("unarchived WAL");
            assertThat(archive(cluster).resolve(backlog.getFirst())).doesNotExist();

            baseBackup(cluster, next);
            awaitWholeArchive(cluster, former);
        }
    }

    /** The files are in the archive as if another primary had put them there while this node was away. */
    @Test
    @Guards(P11)
    void whatANodeHadLeftDoesNotStopItsArchiverLater() throws IOException {
        try (var cluster = withArchive(1)) {
            var node = cluster.awaitPrimary();
            beginOutage(cluster, node);
            for (var segment : commitSegments(cluster, node))
                Files.copy(node.files().data().resolve("pg_wal").resolve(segment), archive(cluster).resolve(segment));
            node.kill();
            endOutage(cluster);
            node.start();
            cluster.awaitPrimary();
            awaitFile(cluster, node, commitSegments(cluster, node).getLast());
        }
    }

    @Test
    @Guards(P11)
    void aStandbyThatLacksTheProgramIsReportedWithoutRunningIt() throws IOException {
        try (var cluster = withArchive(2)) {
            var standby = cluster.others(cluster.awaitPrimary()).getFirst();
            var ran = archive(cluster).resolve("ran");
            var script = Files.writeString(archive(cluster).resolve("script"), "touch " + ran);
            for (var command : List.of("no-such-program %p", "touch " + ran + " && /no/such/program %p",
                    "gzip -c %p | no-such-program 'a b'", "[ ! -e x ] && PROFILE=a no-such-program %p",
                    "/usr/bin/env A=b nice timeout 1m no-such-program %p", "bash /no/such/script %p"))
                assertThat(problemsWith(standby, command)).as(command).contains("archive program");
            for (var command : List.of("touch " + ran + " && cp %p x 2>&1", "echo 'a; no-such-program'",
                    "PATH=/opt/bin no-such-program", ". /etc/profile; no-such-program", "if true; then cp %p x; fi",
                    "/opt/$X/y", "sh " + script + " argument", "timeout -s KILL 60 cp %p x", "A='b c' cp %p x",
                    "env PATH=/opt/bin no-such-program", "sh -c 'cp %p x'", "A=b!c cp %p x"))
                assertThat(problemsWith(standby, command)).as(command).doesNotContain("archive program");
            assertThat(ran).doesNotExist();
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aWitnessHasNothingToArchive() throws IOException {
        try (var cluster = Cluster.of(3).configInside().set("archive_mode", "on")
                .set("archive_command", "no-such-program %p").create()) {
            var witness = cluster.node("n3");
            // A witness gets the SQL functions before it becomes one, and may fill a segment meanwhile.
            Recipe.in("upgrades.md", "Major upgrades by hand").get(1).with("/new/bin/", "").with("/new/data", "$PGDATA")
                    .followOn(cluster, witness);
            Files.createFile(witness.files().data().resolve("pg_wal/archive_status/000000010000000000000001.ready"));
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            var primary = cluster.awaitPrimary();
            var standby = cluster.node(primary.equals(cluster.node("n1")) ? "n2" : "n1").awaitStreaming(LIMIT);
            primary.sql("create extension if not exists pg_replica");
            Await.condition("the standby has the functions", LIMIT,
                    () -> standby.sql("select to_regnamespace('pg_replica')").single() != null, standby::describe);
            assertThat(problems(standby)).contains("archive program");
            assertThat(problems(witness)).isEmpty();
        }
    }

    @Test
    @Guards(P4)
    void aPrimaryWithoutArchiveModeLeavesAGap() throws IOException {
        try (var cluster = withArchive(2)) {
            var first = cluster.awaitPrimary();
            var other = cluster.others(first).getFirst();
            other.reconfigure(Map.of("archive_mode", "off"));
            other.restart();
            cluster.awaitWhole();
            Checks.switchOver(first, other);
            cluster.awaitPrimaryOtherThan(first);
            cluster.awaitWhole();
            commitSegments(cluster, other);
            Await.condition("the standby keeps no WAL for the archive any more", LIMIT, () -> first
                    .sql("select 1 from pg_replication_slots where slot_name = 'pg_replica_" + first + "'").values()
                    .isEmpty(), first::describe);
            Checks.switchOver(other, first);
            awaitGap(cluster.awaitPrimaryOtherThan(other));
        }
    }

    private static List<String> problemsWith(Node node, String command) {
        node.sql("alter system set archive_command = $c$" + command + "$c$");
        node.sql("select pg_reload_conf()");
        Await.condition("the command is in force", LIMIT,
                () -> node.sql("show archive_command").single().equals(command), node::describe);
        return problems(node);
    }

    private static Cluster withArchive(int nodes) throws IOException {
        return start(archiving(nodes).create());
    }

    /** As usual, the command replaces no file. */
    private static ClusterBuilder archiving(int nodes) {
        return Cluster.of(nodes).set("wal_keep_size", "0").set("archive_mode", "on").set("archive_command",
                ("while test -e ../slow; do sleep 0.1; done; test ! -e @/outage && test ! -e @/%f && cp %p @/%f.part "
                        + "&& mv @/%f.part @/%f").replace("@", ARCHIVE));
    }

    private static Cluster start(Cluster cluster) throws IOException {
        Account.forServers().own(Files.createDirectory(archive(cluster)));
        cluster.startAll();
        cluster.awaitWhole().prepareLedger();
        return cluster;
    }

    private static Path archive(Cluster cluster) {
        return cluster.blueprint().home().resolve("archive");
    }

    private static void beginOutage(Cluster cluster, Node primary) throws IOException {
        awaitQuietArchive(cluster, primary);
        Files.createFile(archive(cluster).resolve(OUTAGE));
    }

    /** Until all standbys know that the archive has every full segment. */
    private static void awaitQuietArchive(Cluster cluster, Node primary) {
        awaitFile(cluster, primary, commitSegments(cluster, primary).getLast());
        var end = primary
                .sql("select pg_current_wal_lsn() - file_offset from pg_walfile_name_offset(pg_current_wal_lsn())")
                .single();
        for (var standby : cluster.others(primary)) {
            Await.condition(standby + " knows how far the archive is", LIMIT,
                    () -> standby.sql("select count(*) from pg_replication_slots where slot_name = 'pg_replica_"
                            + standby + "' and restart_lsn < '" + end + "'").single().equals("0"),
                    standby::describe);
        }
    }

    private static void endOutage(Cluster cluster) throws IOException {
        Files.delete(archive(cluster).resolve(OUTAGE));
    }

    private static List<Node> running(Cluster cluster) {
        return cluster.nodes().stream().filter(node -> node.postmaster().isPresent()).toList();
    }

    /** Returns the names of the segments that have become full. */
    private static List<String> commitSegments(Cluster cluster, Node primary) {
        primary.sql("create table if not exists orders (i int)");
        var segments = List.of(commitSegment(primary), commitSegment(primary), commitSegment(primary));
        primary.sql("select pg_logical_emit_message(true, 'test', 'no row')");
        for (var node : running(cluster)) {
            if (!node.equals(primary)) Checks.awaitReceived(node, primary);
        }
        return segments;
    }

    private static String commitSegment(Node primary) {
        primary.sql("insert into orders values (1)");
        return primary.sql("select pg_walfile_name(pg_switch_wal())").single();
    }

    private static void awaitFile(Cluster cluster, Node primary, String name) {
        Await.condition(name + " is archived", LIMIT, () -> Files.exists(archive(cluster).resolve(name)),
                primary::describe);
    }

    private static List<String> problems(Node node) {
        return node.sql("select setting from pg_replica.check() where not ok and setting ~ 'archiv'").column(0);
    }

    private static void awaitGap(Node primary) {
        Await.condition("check() asks for a backup", LIMIT, () -> problems(primary).contains(GAP), primary::describe);
    }

    /** A refusal is told from an outage by a file that is archived after it. */
    private static void awaitGapUnderWrites(Node primary) {
        Await.condition("check() asks for a backup", LIMIT, () -> {
            if (primary.sql("select name from pg_ls_archive_statusdir() where name ~ 'ready$'").values().isEmpty())
                commitSegment(primary);
            return problems(primary).contains(GAP);
        }, primary::describe);
    }

    private static void awaitWholeArchive(Cluster cluster, Node node) {
        Await.condition(node + " has nothing left to archive, and no problem", LIMIT,
                () -> node
                        .sql("select name from pg_ls_archive_statusdir() where name !~ 'done$'")
                        .column(0).isEmpty() && problems(node).isEmpty(),
                cluster::describe);
    }

    private static Path baseBackup(Cluster cluster, Node source) {
        var backup = source.files().home().resolve("backup");
        shell(cluster, source.program("pg_basebackup") + " -D " + backup + " -c fast -X none -N -U postgres -h "
                + source.files().socket() + " -p " + source.spec().port());
        return backup;
    }

    /** Recovers the backup as a plain server. */
    private static void assertRestoresAll(Cluster cluster, Node primary, Path backup, String restoreCommand) {
        var output = shell(cluster, "cd " + backup + " && rm -f standby.signal postgresql.auto.conf && touch "
                + "recovery.signal && printf '%s\\n' \"restore_command = '" + restoreCommand + "'\" hot_standby=off "
                + "fsync=off >postgresql.conf && echo 'select count(*) from orders' | " + primary.program("postgres")
                + " --single -D . postgres 2>&1");
        assertThat(output).contains("count = \"" + primary.sql("select count(*) from orders").single() + "\"");
    }

    private static String shell(Cluster cluster, String command) {
        return Exec.run(
                cluster.blueprint().install().inItsSystem(Account.forServers().command(List.of("sh", "-c", command))));
    }
}
