package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.Action.MakeRoom;
import pgreplica.node.message.Event.KeptWal;
import pgreplica.node.message.Event.WalDisk;
import pgreplica.node.message.Event.WalKept;
import pgreplica.node.message.SyncWish;

/**
 * Which slot is given up (P10, P11). Data takes half of a disk of 6000 MB. 100 MB should stay free, and max_wal_size is
 * 200 MB, so 2700 MB may be kept. The bound of a node is 2000 MB, beside the 50 MB since the last checkpoint.
 */
class ShortOfRoomTest {
    private static final long MB = 1024 * 1024;
    private static final int LONG_MILLIS = 121_000;
    private static final String N2 = "pg_replica_n2";
    private static final String N3 = "pg_replica_n3";
    private static final WalDisk DISK = disk(3000, false);

    static WalDisk disk(long capacity, boolean limitIsSet) {
        return new WalDisk(6000 * MB, 10 * MB, (capacity - 10) * MB, 100 * MB, 16 * MB, 200 * MB, 0, limitIsSet);
    }

    private static KeptWal unread(String slot, long megabytes, long millis) {
        return new KeptWal(slot, megabytes * MB, true, true, false, millis);
    }

    static KeptWal slow(String slot, long megabytes) {
        return new KeptWal(slot, megabytes * MB, true, true, true, 0);
    }

    private static KeptWal users(long megabytes) {
        return new KeptWal("reader", megabytes * MB, false, false, false, 0);
    }

    private static KeptWal spare(long megabytes) {
        return new KeptWal(N2, megabytes * MB, true, false, false, 0);
    }

    static MakeRoom answer(SmallCluster cluster, String on, WalDisk disk, long archive, KeptWal... slots) {
        cluster.give(on, new WalKept(5, disk, archive * MB, 50 * MB, List.of(slots)));
        return cluster.last(on, MakeRoom.class, action -> action.lookId() == 5).orElseThrow();
    }

    private static List<String> givenUp(SmallCluster cluster, String on, KeptWal... slots) {
        return answer(cluster, on, DISK, 0, slots).slots();
    }

    private static SmallCluster withoutN3(SyncWish.Mode mode, int millis) {
        var cluster = new SmallCluster(3, node -> 3, new SyncWish(mode, 0));
        cluster.run(9000);
        cluster.kill("n3");
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
        cluster.run(millis);
        return cluster;
    }

    @Test
    void roomIsKeptForOneCheckpointAndNoneForAClone() {
        var cluster = SmallCluster.founded(3);
        assertThat(givenUp(cluster, "n1", users(2700))).isEmpty();
        assertThat(answer(cluster, "n1", DISK, 0, users(2701)))
                .satisfies(answer -> assertThat(answer.slots()).containsExactly("reader")).matches(MakeRoom::atOnce);
        assertThat(cluster.log.getLast()).contains("gives up 2701 MB", "no more room", "its reader gets an error");
    }

    @Test
    void aConnectedStandbyHasNoBound() {
        var cluster = SmallCluster.founded(3);
        cluster.run(LONG_MILLIS);
        assertThat(givenUp(cluster, "n1", slow(N2, 2700), slow(N3, 2700))).isEmpty();
        assertThat(givenUp(cluster, "n1", unread(N2, 2700, LONG_MILLIS))).as("it answers, and is cloned").isEmpty();
        assertThat(givenUp(cluster, "n1", slow(N2, 2701), slow(N3, 2600))).containsExactly(N2);
    }

    @Test
    void aStandbyMovesItsSpareSlotsBeforeTheyKeepTooMuch() {
        var cluster = SmallCluster.founded(3);
        for (long megabytes : List.of(900L, 901L)) {
            cluster.run(1000);
            cluster.done.clear();
            givenUp(cluster, "n3", spare(megabytes));
            assertThat(cluster.last("n3", Action.EnsureSlots.class).isPresent()).isEqualTo(megabytes > 900);
        }
    }

    @Test
    void aStandbyThatRestartsKeepsItsSlot() {
        assertThat(givenUp(withoutN3(SyncWish.Mode.OFF, 30_000), "n1", unread(N3, 2700, 30_000))).isEmpty();
    }

    @Test
    void anAbsentNodeHasABoundAndTakesNoOtherSlotAlong() {
        var cluster = withoutN3(SyncWish.Mode.OFF, LONG_MILLIS);
        assertThat(givenUp(cluster, "n1", unread(N3, 2050, LONG_MILLIS))).isEmpty();
        var absent = unread(N3, 2051, LONG_MILLIS);
        assertThat(givenUp(cluster, "n1", slow(N2, 2051), absent, users(2100))).containsExactly(N3);
        assertThat(cluster.log.getLast()).contains("its node is away", "is cloned");
        assertThat(givenUp(cluster, "n1", slow(N2, 2051), absent, users(2051))).containsExactly(N3);
        assertThat(givenUp(cluster, "n2", absent)).containsExactly(N3);
        assertThat(givenUp(cluster, "n2", absent, spare(2051))).as("it would be made anew there").isEmpty();

        var roomy = new WalDisk(6000 * MB, 900 * MB, 2100 * MB, 100 * MB, 16 * MB, 200 * MB, 0, false);
        assertThat(answer(cluster, "n1", roomy, 0, absent).atOnce()).isFalse();
        var follower = new KeptWal("follower_b1", 2051 * MB, false, true, false, LONG_MILLIS);
        assertThat(givenUp(cluster, "n1", follower)).containsExactly("follower_b1");
    }

    @Test
    void noSlotGoesWhileSomebodyElseKeepsThatWal() {
        var cluster = SmallCluster.founded(3);
        assertThat(answer(cluster, "n1", DISK, 2990, users(2900), slow(N2, 2900)).slots()).isEmpty();
        assertThat(answer(cluster, "n1", DISK, 2900, users(2900)).slots()).isEmpty();
        assertThat(givenUp(cluster, "n1", users(2900), slow(N2, 2800))).containsExactly("reader");
    }

    @Test
    void aSlotThatKeepsLittleIsNotToBlameForAFullDisk() {
        var cluster = SmallCluster.founded(3);
        var full = disk(110, false);
        for (var kept : List.of(unread(N2, 31, 0), slow(N3, 99), users(99))) {
            assertThat(answer(cluster, "n1", full, 0, kept).slots()).isEmpty();
        }
        assertThat(answer(cluster, "n1", full, 0, unread(N2, 32, 0)).slots()).containsExactly(N2);
        assertThat(answer(cluster, "n2", full, 0, spare(81)).slots()).as("a restartpoint needs that WAL").isEmpty();
    }

    @Test
    void aStandbyThatCommitsWaitForGoesLast() {
        var whole = new SmallCluster(3, node -> 3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        whole.run(9000);
        assertThat(givenUp(whole, "n1", slow(N2, 2701))).as("n3 confirms commits").containsExactly(N2);

        var cluster = withoutN3(SyncWish.Mode.QUORUM, 2000);
        assertThat(givenUp(cluster, "n1", slow(N2, 2750), unread(N3, 2700, 2000))).isEmpty();
        assertThat(givenUp(cluster, "n1", slow(N2, 2751), unread(N3, 2751, 2000))).containsExactly(N3);
        assertThat(givenUp(cluster, "n1", slow(N2, 2751))).containsExactly(N2);
        assertThat(cluster.log.getLast()).contains("commits wait for it");
    }

    @Test
    void aStandbyDropsItsSpareCopiesOnlyWhenItsOwnDiskIsShort() {
        var cluster = SmallCluster.founded(3);
        assertThat(givenUp(cluster, "n2", spare(2700))).isEmpty();
        assertThat(givenUp(cluster, "n2", spare(2701), unread(N3, 2701, 0))).containsExactly(N2, N3);
    }

    @Test
    void aLimitThatAUserHasSetKeepsItsMeaning() {
        var cluster = withoutN3(SyncWish.Mode.OFF, LONG_MILLIS);
        var limited = disk(3000, true);
        assertThat(answer(cluster, "n1", limited, 0, users(2990)).slots()).isEmpty();
        assertThat(answer(cluster, "n1", limited, 0, unread(N3, 2900, LONG_MILLIS)).slots()).isEmpty();
        assertThat(answer(cluster, "n1", limited, 0, unread(N3, 2901, LONG_MILLIS)).slots()).containsExactly(N3);
    }

    @Test
    void checkWarnsAtTwoThirdsOfTheLimit() {
        var cluster = SmallCluster.founded(3);
        assertThat(answer(cluster, "n1", DISK, 0, users(1800)).warning()).isEmpty();
        assertThat(answer(cluster, "n1", DISK, 0, users(1801)).warning())
                .isEqualTo("1801 MB of WAL are kept for slot \"reader\", and are given up at 2700 MB");
        assertThat(answer(cluster, "n1", DISK, 1900, users(1801)).warning())
                .isEqualTo("1900 MB of WAL are kept for the archive, and the disk is full at 3000 MB");
    }
}
