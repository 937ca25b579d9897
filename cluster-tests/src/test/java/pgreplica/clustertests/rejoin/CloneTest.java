package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** A node takes a new copy of the data: when it has to, and what happens if the copy fails. */
@Tag("cluster")
class CloneTest {
    private static final int LINES_OF_AN_ATTEMPT = 10;

    /** The server that its data was to come from was taken out of the cluster while this one was down. */
    @Test
    @Guards({P8, P11})
    @Tag("turn")
    void aCloneWhoseSourceIsNoNodeAnyMoreFindsAnother() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var source = cluster.awaitPrimary();
            var cloning = cluster.others(source).getFirst();
            // Files that only the primary has: no standby gives the copy.
            source.sql("copy (select 1) to program 'cat >/dev/null; truncate -s 100M nothing'");
            cloning.stop();
            cloning.wipeState();
            SlowWork.startHeldClone(cloning, source);
            cloning.kill();
            SlowWork.letCloneGoOn(source);
            var work = cloning.files().state().resolve("work");
            Files.writeString(work, Files.readString(work).replace("source " + source, "source former"));
            cloning.start().awaitStreaming(LIMIT);
        }
    }

    /** A node whose data directory was replaced by a fresh one clones the cluster's data. */
    @Test
    @Guards({P7, P11})
    @Tag("essential")
    @Tag("turn")
    void aWipedNodeClones() throws Exception {
        SharedCluster.use(cluster -> {
            var standby = cluster.others(cluster.awaitPrimary()).getFirst();
            standby.stop();
            standby.wipeData();
            standby.start().awaitStreaming(LIMIT);
            standby.stop();
            standby.wipeState();
            standby.wipeData();
            standby.start().awaitStreaming(LIMIT);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        });
    }

    /** The primary's next routine look at the slots is 150 s away. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aStandbyThatWaitsForItsSlotGetsItSoon() {
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "15s").start()) {
            var primary = cluster.awaitPrimary();
            var node = cluster.others(primary).getFirst();
            node.stop();
            awaitInactive("pg_replica_" + node, primary);
            primary.sql("select pg_drop_replication_slot('pg_replica_" + node + "')");
            node.start().awaitStreaming(Cluster.PRIMARY_LIMIT);
        }
    }

    /**
     * A standby's slots lag, so the first checkpoint after its promotion invalidates them. Since PostgreSQL 18 nobody
     * streams from such a slot, and the new primary opens only when the former one does.
     */
    @Test
    @Guards(P11)
    @Tag("long")
    @Tag("essential")
    @Tag("not-witness")
    @Tag("not-priority-0")
    void aSwitchoverOutlastsTheLossOfTheFormerPrimarysSlot() {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").set("max_slot_wal_keep_size", "32MB").start()) {
            var primary = cluster.awaitPrimary();
            cluster.others(primary).getLast().stop();
            var next = cluster.others(primary).getFirst();
            for (int round = 0; round < 10; round++) {
                for (int segment = 0; segment < 4; segment++) {
                    primary.sql("create table passing_" + round + "_" + segment + " ()");
                    primary.sql("select pg_switch_wal()");
                }
                Checks.switchOver(primary, next);
                assertThat(cluster.awaitPrimary()).as(next::describe).isSameAs(next);
                var former = primary;
                primary = next;
                next = former;
                next.awaitStreaming(LIMIT);
            }
            assertThat(primary.log()).containsPattern("invalidating .*slot \"pg_replica_" + next);
        }
    }

    /** First only its slot is gone, then the WAL that it needs as well. */
    @Test
    @Guards({P7, P10, P11})
    @Tag("long")
    void aNodeThatWasAwayForLongIsClonedOnlyIfItMust() {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").set("max_slot_wal_keep_size", "32MB").start()) {
            var primary = cluster.awaitPrimary();
            var node = cluster.others(primary).getFirst();
            var files = Checks.dataFileIdentity(node);
            var slot = "pg_replica_" + node;
            node.stop();
            awaitInactive(slot, primary);
            primary.sql("select pg_drop_replication_slot('" + slot + "')");
            node.start().awaitStreaming(LIMIT);
            assertThat(primary.sql("select active from pg_replication_slots where slot_name = '" + slot + "'").single())
                    .isEqualTo("t");

            node.stop();
            awaitInactive(slot, primary);
            var needed = primary.sql("select pg_walfile_name(pg_current_wal_lsn())").single();
            long mark = primary.logMark();
            primary.sql("app", "create table passing (i int)");
            for (int segment = 0; segment < 5; segment++) {
                primary.sql("app", "insert into passing values (" + segment + ")");
                primary.sql("select pg_switch_wal()");
            }
            Await.condition("the WAL that " + node + " needs is gone", LIMIT, () -> {
                primary.sql("checkpoint");
                return primary
                        .sql("select min(name) > '" + needed + "' from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'")
                        .single().equals("t");
            }, primary::describe);
            primary.awaitLog("makes slot \"" + slot + "\" anew", mark, LIMIT);
            assertThat(Checks.dataFileIdentity(node)).as("not cloned").isEqualTo(files);

            mark = node.logMark();
            node.start().awaitLog("cloning from " + primary + ": the WAL it needs next", mark, LIMIT);
            node.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(node)).as("cloned").isNotEqualTo(files);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** As after "sudo mkdir -p" for the mount point. */
    @Test
    @Guards(P8)
    @Tag("turn")
    void aVolumeBelowADirectoryOfRootKeepsItsFiles() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            for (var each : List.of(primary, node)) {
                Account.forServers().own(Files.createDirectory(each.files().data().resolve("dumps")));
                Files.createDirectories(each.files().data().resolve("dumps/mnt/nfs"));
            }
            var volume = Files.createDirectory(node.files().home().resolve("volume"));
            var dump = Files.createFile(volume.resolve("monday"));
            Account.forServers().own(volume);
            Exec.run(List.of("mount", "--bind", volume.toString(), node.files().data() + "/dumps/mnt/nfs"));
            try {
                Checks.logOfRenewal(cluster, primary, node);
                assertThat(dump).exists();
            } finally {
                Exec.attempt(List.of("find", node.files().data().toString(), "-name", "nfs", "-prune", "-exec",
                        "umount", "-l", "{}", ";"));
            }
        }
    }

    @Test
    @Guards(P8)
    @Tag("turn")
    void directoriesOfRootKeepTheirFilesAndNoNodeDown() throws IOException {
        assumeTrue(Account.isRoot(), "files of another user need root");
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var node = cluster.others(primary).getFirst();
            var files = List.of("scripts/a", "scripts/old/b", "ours/scripts/c", "sticky/d");
            for (var each : List.of(primary, node)) {
                Account.forServers().own(Files.createDirectory(each.files().data().resolve("ours")));
                for (var name : files) {
                    var file = each.files().data().resolve(name);
                    Files.createDirectories(file.getParent());
                    Files.writeString(file, each.name());
                }
            }
            Exec.run(List.of("sh", "-c", "cd \"$0\" && chmod 1777 sticky && umask 077 && mkdir scripts/keys"
                    + " && touch scripts/key", node.files().data().toString()));
            Files.createFile(primary.files().data().resolve("scripts/new"));
            Files.createFile(primary.files().data().resolve("ours/new"));
            Checks.logOfRenewal(cluster, primary, node);
            for (var name : files) assertThat(node.files().data().resolve(name)).hasContent(node.name());
            assertThat(node.files().data().resolve("ours/new")).exists();
        }
    }

    private static void awaitInactive(String slot, Node primary) {
        Await.condition("nobody uses " + slot, Cluster.PRIMARY_LIMIT, () -> primary.sql(
                "select active from pg_replication_slots where slot_name = '" + slot + "'").single().equals("f"),
                primary::describe);
    }

    /**
     * The node reports the full disk elsewhere, tries again less and less often, and goes on by itself when there is
     * space.
     */
    @Test
    @Guards({P8, P10, P11})
    @Tag("turn")
    void aCloneThatFindsTheDiskFullWaitsForSpace() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).create()) {
            var node = cluster.nodes().getLast();
            try (var disk = SmallDisk.underData(node, 256)) {
                disk.fillBut(20);
                var files = Checks.dataFileIdentity(node);
                cluster.startAll();
                cluster.others(cluster.nodes().getFirst()).getFirst().awaitStreaming(LIMIT);
                cluster.prepareLedger();
                var primary = cluster.awaitPrimary();
                Await.condition("three attempts", LIMIT, () -> failures(node).size() >= 3,
                        cluster::describe);
                SlowWork.awaitReason(primary, node,
                        "clone: waiting for the next attempt: pg_basebackup from node \"n1\" failed: ",
                        cluster);
                SlowWork.awaitReason(primary, node, "No space left on device", cluster);
                assertThat(Checks.dataFileIdentity(node)).as("the old data").isEqualTo(files);

                assertAttemptsLogLittle(node);
                disk.free();
                node.awaitStreaming(LIMIT);
                assertPausesGrow(node);
                cluster.awaitWhole();
                Checks.allNodesIdentical(cluster);
            }
        }
    }

    /** The numbers of the log's lines that tell of a failed pg_basebackup. */
    private static List<Integer> failures(Node node) {
        var lines = node.log().lines().toList();
        return IntStream.range(0, lines.size())
                .filter(i -> lines.get(i).contains("pg_basebackup from node \"n1\" failed")).boxed()
                .toList();
    }

    /** The voter logs the news of the cluster meanwhile. That is no part of an attempt, unless it comes each time. */
    private static void assertAttemptsLogLittle(Node node) {
        var failed = failures(node);
        var lines = node.log().lines().toList();
        var helper = lines.get(failed.getFirst()).replaceFirst(".*?(\\[\\d+]).*", "$1");
        for (int i = 0; i < 2; i++) {
            assertThat(lines.subList(failed.get(i), failed.get(i + 1))).as("log lines of an attempt")
                    .filteredOn(line -> line.contains(helper)).isNotEmpty().hasSizeLessThan(LINES_OF_AN_ATTEMPT);
        }
        assertThat(lines.subList(failed.getFirst(), failed.get(2))).filteredOn(line -> !line.contains(helper))
                .map(line -> line.substring(line.indexOf(']') + 1)).doesNotHaveDuplicates();
    }

    /** The pauses between attempts are one second, two, four. */
    private static void assertPausesGrow(Node node) {
        var lines = node.log().lines().toList();
        var times = failures(node).stream().map(line -> lines.get(line).substring(0, 23))
                .map(text -> LocalDateTime.parse(text, DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss.SSS")))
                .toList();
        for (int i = 1; i < times.size(); i++) {
            assertThat(Duration.between(times.get(i - 1), times.get(i))).as("pause after attempt " + i)
                    .isGreaterThanOrEqualTo(Duration.ofSeconds(1L << (i - 1)));
        }
    }

    @Test
    @Guards({P7, P8, P11})
    @Tag("long")
    void aCloneThatIsKilledAtAnyMomentIsTriedAgainAndTheOldDataIsThereMeanwhile() throws IOException {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").start()) {
            var former = cluster.awaitPrimary();
            former.sql("app", "create table bulk as select i, repeat('x', 200) from generate_series(1, 600000) i",
                    LIMIT);
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            Checks.divergeTooFarForARewind(former);
            cluster.awaitPrimaryOtherThan(former);

            long seed = Loops.SEED;
            var random = new Random(seed);
            for (int attempt = 0; attempt < 8; attempt++) {
                long until = System.nanoTime() + random.nextLong(100, 2500) * 1_000_000;
                former.start();
                Await.condition("the moment of the kill", Cluster.PRIMARY_LIMIT, () -> System.nanoTime() >= until,
                        () -> "");
                former.kill();
                assertThat(completeDataDirectories(cluster, former)).as("complete data directories, seed " + seed)
                        .isNotEmpty();
            }
            former.start().awaitStreaming(LIMIT);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** Directories below the node's home whose control file is valid and that hold the big table. */
    private static List<Path> completeDataDirectories(Cluster cluster, Node node) throws IOException {
        var install = cluster.blueprint().install();
        try (var paths = Files.walk(node.files().home(), 4)) {
            return paths.filter(path -> path.endsWith("global/pg_control")).map(path -> path.getParent().getParent())
                    .filter(data -> Exec.attempt(install.command("pg_controldata", "-D", data.toString())).ok())
                    .filter(data -> sizeOf(data) > 100_000_000).toList();
        }
    }

    private static long sizeOf(Path directory) {
        try (var files = Files.walk(directory.resolve("base"))) {
            return files.mapToLong(file -> file.toFile().length()).sum();
        } catch (IOException failure) {
            return 0;
        }
    }
}
