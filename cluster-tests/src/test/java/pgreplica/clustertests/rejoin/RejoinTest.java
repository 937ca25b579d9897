package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * A node that has gone its own way comes back: by rewind if possible, by clone if not, and never by losing its data
 * first.
 */
@Tag("cluster")
class RejoinTest {
    private static final int KEPT_SETS = 3;
    private static final long PAGE = 8192;
    private static final long PAGE_HEADER = 24;
    /** The size of such a record when there are none. */
    private static final long RUNNING_TRANSACTIONS = 56;

    /** The former primary returns three failovers later, and the WAL that its rewind takes away is kept. */
    @Test
    @Guards({P4, P7, P10, P11})
    @Tag("essential")
    @Tag("turn")
    @Tag("not-witness")
    @Tag("not-priority-0")
    void aDivergedPrimaryIsRewound() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            Checks.commitUnreplicated(former, 20);
            former.kill();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            var fork = promoted.sql("select fork_lsn from pg_replica.history() order by timeline desc limit 1")
                    .single();
            cluster.startWriter().awaitRows(50).stop();
            for (int handover = 0; handover < 2; handover++) promoted = handOver(cluster, former, promoted);
            var older = keepOlderSets(former);

            former.start().awaitStreaming(LIMIT);
            assertThat(former.sql("app", "select to_regclass('unreplicated')").single())
                    .as("what nobody else had").isNull();
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
            assertThat(cluster.awaitPrimary().name()).isEqualTo(promoted.name());
            assertRewoundWalIsKept(cluster, former, fork, older);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    private static Node handOver(Cluster cluster, Node absent, Node primary) {
        cluster.others(primary).stream().filter(node -> node != absent)
                .forEach(node -> node.awaitStreaming(LIMIT));
        // A standby knows that it streams up to a fifth of a second before the primary has looked.
        Await.condition(primary + " takes a failover", LIMIT, () -> accepts(primary), cluster::describe);
        return cluster.awaitPrimaryOtherThan(primary);
    }

    private static boolean accepts(Node primary) {
        try {
            primary.sql("select pg_replica.failover()");
            return true;
        } catch (HarnessException refused) {
            return false;
        }
    }

    /** Leaves sets of rewound WAL as if the node had been rewound before; the first set is the oldest. */
    private static List<Path> keepOlderSets(Node node) throws IOException {
        var sets = new ArrayList<Path>();
        for (int age = KEPT_SETS; age > 0; age--) {
            var set = Files.createDirectories(rewoundWal(node).resolve("1-0-" + age));
            Files.setLastModifiedTime(set, FileTime.from(Instant.now().minus(Duration.ofDays(age))));
            sets.add(set);
        }
        Account.forServers().own(rewoundWal(node));
        return sets;
    }

    private static Path rewoundWal(Node node) {
        return node.files().state().resolve("rewound");
    }

    /**
     * The rewound WAL is kept: its commits can be read, the oldest set made room for it, log and check() name the
     * place.
     */
    private static void assertRewoundWalIsKept(Cluster cluster, Node node, String fork, List<Path> older)
            throws IOException {
        List<Path> kept;
        try (var sets = Files.list(rewoundWal(node))) {
            kept = sets.sorted().toList();
        }
        assertThat(kept).hasSize(KEPT_SETS).containsAll(older.subList(1, KEPT_SETS)).doesNotContain(older.getFirst());
        var set = kept.stream().filter(path -> !older.contains(path)).findFirst().orElseThrow();
        var dump = Recipe.in("backup.md", "List the commits that a failover lost").getFirst()
                .with("--path .", "--path " + set).with("0/3000148", fork).outputOn(cluster, node);
        assertThat(dump.lines().filter(line -> line.contains("COMMIT")).count()).as("commits in\n" + dump)
                .isGreaterThanOrEqualTo(20);
        assertThat(node.log()).contains("kept the rewound WAL in \"" + set + "\"");
        assertThat(node.sql("select value from pg_replica.check() where setting = 'rewound WAL' and ok").single())
                .startsWith(KEPT_SETS + " kept in \"" + rewoundWal(node) + "\", ").doesNotContain(" 0 bytes");
    }

    /**
     * The WAL before the former primary's last checkpoint is gone, and pg_rewind needs it back to the checkpoint before
     * the fork. The remaining WAL behind the fork is kept, as before a rewind.
     */
    @Test
    @Guards({P4, P7, P11})
    @Tag("turn")
    void withoutTheWalForARewindItIsCloned() throws IOException {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            Checks.divergeTooFarForARewind(former);
            cluster.awaitPrimaryOtherThan(former);

            former.start().awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("cloned").isNotEqualTo(files);
            assertLastCommitsAreKept(cluster, former);
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }

    /** A rewind begins with the recovery from the crash, and here a file stands in its way. */
    @Test
    @Guards({P4, P7, P11})
    @Tag("turn")
    void dataThatDoesNotRecoverForARewindIsClonedAndItsCommitsAreKept() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            Checks.commitUnreplicated(former, 5);
            former.sql("checkpoint");
            for (int i = 0; i < 3; i++)
                Checks.commitWithoutWaiting(former, "insert into unreplicated values (" + i + ")");
            former.kill();
            Files.writeString(former.files().data().resolve("pg_logical/replorigin_checkpoint"), "damaged");
            cluster.awaitPrimaryOtherThan(former);

            former.start().awaitStreaming(LIMIT);
            assertThat(former.log()).contains("the recovery before a rewind failed");
            assertThat(Checks.dataFileIdentity(former)).as("cloned").isNotEqualTo(files);
            assertLastCommitsAreKept(cluster, former);
        }
    }

    private static void assertLastCommitsAreKept(Cluster cluster, Node node) throws IOException {
        List<Path> segments;
        try (var files = Files.walk(rewoundWal(node))) {
            segments = files.filter(file -> file.getFileName().toString().matches("[0-9A-F]{24}")).sorted().toList();
        }
        assertThat(segments).isNotEmpty();
        var dump = Exec.attempt(cluster.blueprint().install().command("pg_waldump", "--rmgr", "Transaction",
                segments.getLast().toString())).output();
        assertThat(dump.lines().filter(line -> line.contains("COMMIT")).count()).as("commits in\n" + dump)
                .isGreaterThanOrEqualTo(3);
        assertThat(node.sql("select value from pg_replica.check() where setting = 'rewound WAL' and ok").single())
                .startsWith("1 kept in \"" + rewoundWal(node) + "\", ");
    }

    /**
     * pg_wal is a file system of its own, mounted there, which cannot be renamed; another directory is a symbolic link,
     * and the copy has a directory there.
     */
    @Test
    @Guards({P7, P8, P11})
    @Tag("turn")
    void withPartsOfItsDataElsewhereItIsRewoundAndCloned() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").create()) {
            var former = cluster.nodes().getFirst();
            try (var disk = SmallDisk.atWal(former, 512)) {
                cluster.startAll();
                cluster.awaitWhole().prepareLedger();
                var files = Checks.dataFileIdentity(former);
                Checks.commitUnreplicated(former, 10);
                former.kill();
                cluster.awaitPrimaryOtherThan(former);
                former.start().awaitStreaming(LIMIT);
                assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);

                former.stop();
                former.wipeState();
                var statistics = former.files().data().resolve("pg_stat_tmp");
                Files.move(statistics, former.files().home().resolve("statistics"));
                Files.createSymbolicLink(statistics, former.files().home().resolve("statistics"));
                former.start().awaitStreaming(LIMIT);
                assertThat(Checks.dataFileIdentity(former)).as("cloned").isNotEqualTo(files);
                assertThat(disk.mount().resolve("archive_status")).as("WAL is where it was").exists();
                assertThat(disk.mount().resolve("pg_replica.clone")).doesNotExist();
                cluster.awaitWhole();
                Checks.allNodesIdentical(cluster);
            }
        }
    }

    /** The rewound WAL is more than the state directory has room for, and the node's vote is there as well. */
    @Test
    @Guards({P4, P10, P11})
    @Tag("turn")
    void rewoundWalLeavesRoomForTheVote() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).defaultSegments().create()) {
            var former = cluster.nodes().getFirst();
            try (var _ = SmallDisk.underState(former, 80)) {
                cluster.startAll();
                cluster.awaitWhole().prepareLedger();
                var files = Checks.dataFileIdentity(former);
                Checks.commitUnreplicated(former, 1);
                for (int segment = 0; segment < 6; segment++) {
                    former.sql("select pg_switch_wal()");
                    Checks.commitWithoutWaiting(former, "insert into unreplicated values (" + segment + ")");
                }
                former.kill();
                cluster.awaitPrimaryOtherThan(former);
                former.start().awaitStreaming(LIMIT);
                assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
                try (var kept = Files.walk(rewoundWal(former))) {
                    assertThat(kept.filter(file -> file.getFileName().toString().matches("[0-9A-F]{24}")))
                            .as("segments kept").hasSizeBetween(1, 3);
                }
            }
        }
    }

    /** The primary's last record ends with a page: the next one will begin behind a header that is written with it. */
    @Test
    @Guards({P7, P11})
    void anIdlePrimaryHasAllThatARewoundNodeNeeds() {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            Checks.commitUnreplicated(former, 10);
            former.kill();
            var promoted = cluster.awaitPrimaryOtherThan(former);
            // About a second after its promotion a primary can still write WAL, without any client.
            do {
                endWalWithAPage(promoted);
            } while (Await.comesTrue(Duration.ofSeconds(2), () -> offsetInPage(promoted) != PAGE_HEADER));
            former.start().awaitStreaming(LIMIT).awaitAccepting(Cluster.PRIMARY_LIMIT);
            assertThat(offsetInPage(promoted)).as("nothing was written meanwhile").isEqualTo(PAGE_HEADER);
        }
    }

    /** The page ends with the record that the background writer logs once after other WAL, and not again while idle. */
    private static void endWalWithAPage(Node primary) {
        primary.sql("vacuum");
        long offset = PAGE;
        long least = PAGE;
        while (offset != PAGE_HEADER) {
            long length = Math.max(8, PAGE - RUNNING_TRANSACTIONS - offset - least + 8);
            primary.sql("select pg_logical_emit_message(false, '', repeat('x', " + length + "))");
            primary.sql("checkpoint");
            long now = offsetInPage(primary);
            if (length == 8 && now > offset) least = Math.min(least, now - offset);
            offset = now;
            if (now != PAGE - RUNNING_TRANSACTIONS) continue;
            Await.condition("the background writer logs", Cluster.PRIMARY_LIMIT, () -> offsetInPage(primary) != now,
                    primary::describe);
            offset = offsetInPage(primary);
        }
    }

    private static long offsetInPage(Node primary) {
        return Long.parseLong(primary.sql("select (pg_current_wal_insert_lsn() - '0/0') % " + PAGE).single());
    }

    /**
     * The former primary was killed in the middle of its work, so a rewind finishes the recovery first; neither a slot
     * nor many subscriptions must prevent that.
     */
    @Test
    @Guards({P4, P7, P11})
    @Tag("turn")
    void aNodeWithALogicalSlotIsRewound() {
        var settings = Cluster.of(3).set("wal_level", "logical").set("max_replication_slots", "20");
        if (settings.majorVersion() >= 18) settings.set("max_active_replication_origins", "20");
        try (var cluster = settings.start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            former.sql("select pg_create_logical_replication_slot('subscriber', 'pgoutput')");
            former.sql("select pg_replication_origin_create('publisher ' || i) from generate_series(1, 11) as i");
            former.sql(
                    "select pg_replication_origin_advance('publisher ' || i, '0/1') from generate_series(1, 11) as i");
            Checks.commitUnreplicated(former, 10);
            former.kill();
            cluster.awaitPrimaryOtherThan(former);
            var others = cluster.others(former);
            others.forEach(Node::stop);
            former.start().awaitAccepting(Cluster.PRIMARY_LIMIT);
            former.freezeTitled("checkpointer");
            long mark = former.logMark();
            others.forEach(Node::start);

            former.awaitLog("kept the rewound WAL in", mark, LIMIT);
            former.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
        }
    }

    /**
     * The damaged node's vote is the second of three: the last standby needs it. Once mended, the node starts by
     * itself.
     */
    @Test
    @Guards(P11)
    void aNodeWhoseServerDoesNotStartVotes() throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").start()) {
            var primary = cluster.awaitPrimary();
            var damaged = cluster.others(primary).getFirst();
            var wal = damaged.files().data().resolve("pg_wal");
            damaged.stop();
            Files.move(wal, damaged.files().home().resolve("aside"));
            long mark = damaged.logMark();
            damaged.start().awaitLog("votes until then: 3 starts in a row have failed", mark, Cluster.PRIMARY_LIMIT);
            primary.kill();
            assertThat(cluster.awaitPrimaryOtherThan(primary)).isEqualTo(cluster.others(primary).getLast());

            Files.move(damaged.files().home().resolve("aside"), wal);
            primary.start();
            cluster.awaitWhole();
            Checks.allNodesIdentical(cluster);
        }
    }
}
