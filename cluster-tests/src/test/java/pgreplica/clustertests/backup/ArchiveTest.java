package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/**
 * The archive of WAL is whole after a failover, also when the former primary had archived nothing for a while (lesson
 * 34). With {@code archive_mode = on} no standby does it in its place.
 */
@Tag("cluster")
class ArchiveTest {
    private static final int SEGMENTS = 5;

    /**
     * As a standby the former primary removes WAL that is older than needed, archived or not, unless pg_replica keeps
     * it.
     */
    @Test
    @Guards({P4, P11})
    void aFormerPrimaryThatFollowsArchivesWhatItHadNot() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "false")
                .set("wal_keep_size", "0")
                .set("min_wal_size", "32MB").start()) {
            var former = cluster.awaitPrimary();
            var segments = fillSegments(former);
            var end = former.sql("select pg_current_wal_lsn() - (pg_current_wal_lsn() - '0/0') % bytes_per_wal_segment "
                    + "from pg_control_init()").single();
            Await.condition("check() names the archive before a disk is full", LIMIT,
                    () -> former.sql("select problem from pg_replica.check() where setting = 'archiving' and not ok")
                            .column(0)
                            .stream().anyMatch(problem -> problem.startsWith("archive_command fails: ")),
                    former::describe);
            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            cluster.others(former).forEach(ArchiveTest::leaveItToTheFormerPrimary);
            former.sql("select pg_replica.failover()");
            var next = cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
            Await.condition("the WAL is kept", LIMIT, () -> ownSlots(former).equals("1"), former::describe);
            makeRestartpoint(former, next, "later");
            former.sql("alter system set max_slot_wal_keep_size = 0");
            former.sql("select pg_reload_conf()");
            fillSegments(next, "more");
            makeRestartpoint(former, next, "latest");
            former.sql("alter system reset max_slot_wal_keep_size");
            awaitArchived(cluster, former, segments, openArchive(cluster, former));
            Await.condition("no more WAL is kept than needed", LIMIT,
                    () -> former.sql("select count(*) from pg_replication_slots where slot_name = 'pg_replica_"
                            + former + "' and restart_lsn < '" + end + "'").single().equals("0"),
                    former::describe);
        }
    }

    private static void makeRestartpoint(Node standby, Node primary, String table) {
        Checks.checkpoint(primary);
        primary.sql("create table " + table + " ()");
        Await.condition("the checkpoint is replayed", LIMIT,
                () -> standby.sql("select to_regclass('" + table + "') is not null").single().equals("t"),
                standby::describe);
        Checks.checkpoint(standby);
    }

    /** Half a file in the archive would keep the whole one out for ever. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aStopWaitsForWhatAFormerPrimaryIsArchiving() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "false").start()) {
            var former = cluster.awaitPrimary();
            var segments = fillSegments(former);
            cluster.awaitWhole();
            cluster.others(former).forEach(ArchiveTest::leaveItToTheFormerPrimary);
            former.sql("select pg_replica.failover()");
            cluster.awaitPrimaryOtherThan(former);
            cluster.awaitWhole();
            var archive = Files.createDirectory(former.files().home().resolve("archive"));
            Account.forServers().own(archive);
            former.reconfigure(Map.of("archive_command", ("cd ARCHIVE && test ! -e %f && touch %f begun && "
                    + "until test -e go; do sleep 0.1; done && cd - && cp %p ARCHIVE/%f")
                    .replace("ARCHIVE", archive.toString())));
            former.restart();
            Await.condition("a file is begun", LIMIT, () -> Files.exists(archive.resolve("begun")),
                    former::describe);
            former.signalPostmaster("INT");
            Await.condition("the workers leave", LIMIT, () -> former.worker().isEmpty(), former::describe);
            Files.createFile(archive.resolve("go"));
            Await.condition("it has stopped", LIMIT, () -> former.postmaster().isEmpty(), former::describe);
            former.start().awaitStreaming(LIMIT);
            awaitArchived(cluster, former, segments, archive);
        }
    }

    /** The command of a standby hangs when that node is promoted, and its archiver begins. */
    @Test
    @Guards(P11)
    void aPromotionEndsTheCommandThatTheNodeRanAsAStandby() throws IOException {
        try (var cluster = Cluster.of(2).set("archive_mode", "on").set("archive_command", "false").start()) {
            var former = cluster.awaitPrimary();
            var other = cluster.others(former).getFirst();
            fillSegments(former);
            leaveItToTheFormerPrimary(other);
            Checks.switchOver(former, other);
            cluster.awaitWhole();
            var home = former.files().home();
            former.reconfigure(Map.of("archive_command", "flock -n ../lock sh -c 'test -e ../begun || "
                    + "{ touch ../begun; sleep 3600; }' || touch ../overlap"));
            former.sql("select pg_reload_conf()");
            Await.condition("a file is begun", LIMIT, () -> Files.exists(home.resolve("begun")), former::describe);
            Checks.switchOver(other, former);
            cluster.awaitPrimaryOtherThan(other);
            Await.condition("its archiver has done its work", LIMIT, () -> !isLeft(former), former::describe);
            assertThat(home.resolve("overlap")).doesNotExist();
        }
    }

    /** A new primary without archive_mode archives nothing in the place of the former one. */
    private static void leaveItToTheFormerPrimary(Node node) {
        node.reconfigure(Map.of("archive_mode", "off"));
        node.restart();
        node.awaitStreaming(LIMIT);
    }

    private static String ownSlots(Node node) {
        return node.sql("select count(*) from pg_replication_slots where slot_name = 'pg_replica_" + node + "'")
                .single();
    }

    /** The former primary has one more commit than the others, so a rewind takes its segments away. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aFormerPrimaryThatIsRewoundArchivesWhatItHadNot() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").set("archive_mode", "on").set("archive_command", "false")
                .start()) {
            var former = cluster.awaitPrimary();
            var segments = fillSegments(former);
            cluster.awaitWhole();
            cluster.others(former).forEach(ArchiveTest::leaveItToTheFormerPrimary);
            Checks.commitUnreplicated(former, 20);
            former.kill();
            cluster.awaitPrimaryOtherThan(former);
            former.start().awaitStreaming(LIMIT);
            assertThat(former.log()).contains("rewinding to ");
            assertThat(unarchived(former)).as("check() tells it").startsWith("f: ").endsWith(" files");
            awaitArchived(cluster, former, segments, openArchive(cluster, former));
        }
    }

    /**
     * A new primary removes old WAL, and hands in before what it does not know to be archived. The others archived all
     * that came with the copy of the data, and a command that replaces nothing would refuse it for ever.
     */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aNewPrimaryArchivesNothingTwice() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "false")
                .set("wal_keep_size", "0")
                .set("min_wal_size", "32MB").start()) {
            var founder = cluster.awaitPrimary();
            openArchive(cluster, founder);
            Await.condition("its archiver has done its work", LIMIT, () -> !isLeft(founder), founder::describe);
            founder.sql("select pg_replica.failover()");
            cluster.awaitWhole();
            var cloned = cluster.awaitPrimary();
            var segments = fillSegments(cloned);
            cluster.awaitWhole();
            Checks.checkpoint(cloned);
            Await.condition("the archiver comes to the last segment", LIMIT,
                    () -> cloned
                            .sql("select coalesce(last_archived_wal, '') >= '" + segments.getLast()
                                    + "' from pg_stat_archiver")
                            .single().equals("t"),
                    cloned::describe);
            assertThat(cloned.sql("select failed_count from pg_stat_archiver").single()).isEqualTo("0");
        }
    }

    /**
     * A restore finds the latest timeline number by number. Here ten are left out, and one of them was used by a node
     * that nobody heard of: its history stays, and keeps nobody from handing in the others.
     */
    @Test
    @Guards({P4, P5})
    void noTimelineNumberIsMissing() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "false").start()) {
            var survivor = cluster.others(cluster.awaitPrimary()).getFirst();
            var archive = openArchive(cluster, survivor);
            var used = Files.writeString(archive.resolve("00000005.history"), "of another node");
            cluster.others(survivor).forEach(Node::kill);
            Await.condition(survivor + " goes on alone", Cluster.PRIMARY_LIMIT, () -> goesOnAlone(survivor),
                    cluster::describe);
            assertThat(cluster.awaitPrimary()).isEqualTo(survivor);
            int latest = Checks.awaitStatus(survivor).server().orElseThrow().timeline();
            assertThat(latest).isGreaterThan(10);
            Await.condition("each number up to " + latest + " has a history", LIMIT, () -> {
                survivor.sql(
                        "create table if not exists filled (i int); insert into filled values (1); select "
                                + "pg_switch_wal()");
                return IntStream.rangeClosed(3, latest)
                        .allMatch(number -> Files.exists(archive.resolve("%08X.history".formatted(number))));
            }, survivor::describe);
            assertThat(used).hasContent("of another node");
        }
    }

    /** The second primary is lost before anybody has its timeline. A plain cp replaces what it has archived. */
    @Test
    @Guards({P4, P5})
    @Tag("turn")
    void theHistoryOfATimelineThatWasGivenUpStaysInTheArchive() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").set("archive_mode", "on").set("archive_command", "false")
                .start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var archive = Files.createDirectory(first.files().home().resolve("archive"));
            Account.forServers().own(archive);
            Quorums.reconfigure(cluster, Map.of("archive_command", "cp %p " + archive + "/%f"));
            var second = cluster.others(first).getFirst();
            Files.writeString(Path.of(second.sql("show hba_file").single()), "host replication all all reject\n"
                    + Files.readString(Path.of(second.sql("show hba_file").single())));
            // So it does not tell the others that the archive has its history.
            second.sql("alter system set archive_command = 'cp %p " + archive + "/%f && sleep 600'");
            second.sql("select pg_reload_conf()");
            second.sql("select pg_replica.switchover('" + second + "', allow_loss => true)");
            var name = "%08X.history".formatted(Checks.awaitStatus(second).server().orElseThrow().timeline());
            var real = Files.readString(second.files().data().resolve("pg_wal").resolve(name));
            Await.condition("its history is archived", LIMIT, () -> Files.exists(archive.resolve(name)),
                    second::describe);
            second.kill();
            var third = cluster.awaitPrimaryOtherThan(second);
            Await.condition("the third primary has archived it, too", LIMIT,
                    () -> Files.exists(third.files().data().resolve("pg_wal/archive_status/" + name + ".done")),
                    third::describe);
            assertThat(archive.resolve(name)).content().isEqualTo(real);
        }
    }

    /** The second primary is lost before anybody has its timeline, so the third one leaves the same segment. */
    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aPartialSegmentThatTwoPromotionsArchiveStopsNothing() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").set("archive_mode", "on").set("archive_command", "false")
                .start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var archive = openArchive(cluster, first);
            var second = cluster.others(first).getFirst();
            var rules = Path.of(second.sql("show hba_file").single());
            Files.writeString(rules, "host replication all all reject\n" + Files.readString(rules));
            second.sql("select pg_reload_conf()");
            second.sql("select pg_replica.switchover('" + second + "', allow_loss => true)");
            awaitArchiver(second, "last_archived_wal ~ 'partial'");
            second.kill();
            var third = cluster.awaitPrimaryOtherThan(second);
            var last = fillSegments(third).getLast();
            awaitArchiver(third, "last_failed_wal ~ 'partial'");
            Await.condition("later WAL is archived", LIMIT, () -> Files.exists(archive.resolve(last)),
                    third::describe);
        }
    }

    @Test
    @Guards({P4, P11})
    @Tag("turn")
    void aFormerPrimaryArchivesWhatFollowsARefusedPartialSegment() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "false").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            var second = cluster.others(first).getFirst();
            Checks.switchOver(first, second);
            var segments = fillSegments(cluster.awaitPrimaryOtherThan(first));
            cluster.awaitWhole();
            Checks.switchOver(second, first);
            cluster.awaitPrimaryOtherThan(second);
            cluster.awaitWhole();
            assertThat(second.sql("select pg_ls_dir('pg_wal/archive_status')").column(0))
                    .anyMatch(name -> name.contains(".partial"));
            var archive = Files.createDirectory(second.files().home().resolve("archive"));
            Account.forServers().own(archive);
            Quorums.reconfigure(cluster,
                    Map.of("archive_command", "case %f in *.partial) false;; *) cp %p " + archive + ";; esac"));
            second.restart();
            awaitArchived(cluster, second, segments, archive);
        }
    }

    private static void awaitArchiver(Node node, String condition) {
        Await.condition(condition, LIMIT,
                () -> node.sql("select count(*) from pg_stat_archiver where " + condition).single().equals("1"),
                node::describe);
    }

    private static boolean goesOnAlone(Node node) {
        try {
            return node.sql("select pg_replica.force_new_cluster(true)").single().contains("goes on alone");
        } catch (HarnessException othersWereHeardLately) {
            return false;
        }
    }

    private static List<String> fillSegments(Node primary) {
        return fillSegments(primary, "filled");
    }

    private static List<String> fillSegments(Node primary, String tables) {
        var segments = new ArrayList<String>();
        for (int i = 0; i < SEGMENTS; i++) {
            segments.add(primary.sql("select pg_walfile_name(pg_current_wal_lsn())").single());
            primary.sql("create table " + tables + i + " (i int); select pg_switch_wal()");
        }
        return segments;
    }

    /** From now on all nodes can archive. As usual, the command replaces no file. */
    private static Path openArchive(Cluster cluster, Node node) throws IOException {
        var archive = Files.createDirectory(node.files().home().resolve("archive"));
        Account.forServers().own(archive);
        Quorums.reconfigure(cluster, Map.of("archive_command",
                "test ! -e " + archive + "/%f && cp %p " + archive + "/%f"));
        return archive;
    }

    private static void awaitArchived(Cluster cluster, Node former, List<String> segments, Path archive) {
        Await.condition("nothing is left, and nothing is tried again", LIMIT,
                () -> unarchived(former).equals("t: none") && !isLeft(former), former::describe);
        long bytes = Long.parseLong(former.sql("select bytes_per_wal_segment from pg_control_init()").single());
        for (var segment : segments) assertThat(archive.resolve(segment)).hasSize(bytes);
        cluster.awaitWhole();
    }

    private static String unarchived(Node node) {
        return node.sql("select concat(ok, ': ', value) from pg_replica.check() where setting = 'unarchived WAL'")
                .single();
    }

    private static boolean isLeft(Node node) {
        return node.sql("select pg_ls_dir('pg_wal/archive_status')").column(0).stream()
                .anyMatch(name -> name.endsWith(".ready"));
    }
}
