package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Event.KeptWal;
import pgreplica.node.message.SyncWish;

/** Which slot is given up when the disk of pg_wal fills (P10, P11). It should have 100 MB; a segment has 16. */
class ShortOfRoomTest {
    private static final long MB = 1024 * 1024;

    private static KeptWal away(String slot, long megabytes) {
        return new KeptWal(slot, megabytes * MB, false);
    }

    private static KeptWal slow(String slot, long megabytes) {
        return new KeptWal(slot, megabytes * MB, true);
    }

    private static Optional<String> givenUp(SmallCluster cluster, String on, long freeMegabytes, KeptWal... slots) {
        cluster.done.clear();
        cluster.give(on, new Event.RoomIsShort(5, freeMegabytes * MB, 100 * MB, 16 * MB, List.of(slots)));
        return cluster.last(on, Action.GiveUpSlot.class, action -> action.lookId() == 5).map(Action.GiveUpSlot::slot);
    }

    @Test
    void theSlotThatKeepsTheMostGoes() {
        var cluster = SmallCluster.founded(3);
        assertThat(givenUp(cluster, "n1", 99, away("pg_replica_n2", 40), slow("pg_replica_n3", 101)))
                .contains("pg_replica_n3");
        assertThat(cluster.log.getLast()).contains("gives up 101 MB", "too slow", "99 MB are left", "is cloned");
        assertThat(givenUp(cluster, "n2", 99, away("barman", 32))).contains("barman");
        assertThat(cluster.log.getLast()).contains("away", "misses WAL");
    }

    @Test
    void aNewSlotAndAStandbyThatIsAMomentBehindAreNotToBlame() {
        assertThat(givenUp(SmallCluster.founded(3), "n1", 0, away("pg_replica_n2", 31), slow("pg_replica_n3", 100)))
                .isEmpty();
    }

    @Test
    void aStandbyThatCommitsWaitForKeepsItsWalUntilHalfOfTheRoomIsGone() {
        var cluster = new SmallCluster(3, node -> 3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        cluster.run(9000);
        var behind = slow("pg_replica_n2", 200);
        assertThat(givenUp(cluster, "n1", 99, behind)).as("n3 confirms commits").isPresent();

        cluster.kill("n3");
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
        cluster.run(2000);
        assertThat(givenUp(cluster, "n1", 50, behind, away("pg_replica_n3", 100))).isEmpty();
        assertThat(givenUp(cluster, "n1", 50, behind, away("pg_replica_n3", 300))).contains("pg_replica_n3");
        assertThat(givenUp(cluster, "n1", 49, behind)).contains("pg_replica_n2");
        assertThat(cluster.log.getLast()).contains("commits wait for it");
        assertThat(givenUp(cluster, "n2", 99, away("pg_replica_n1", 100))).as("on a standby").isPresent();
    }
}
