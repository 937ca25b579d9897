package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** A standby whose next WAL is gone on the primary can only be cloned, and nobody else is (lesson 33). */
class LostWalTest {
    private final SmallCluster cluster = SmallCluster.founded(3);
    private final SmallCluster.Member n1 = cluster.member("n1");
    private final SmallCluster.Member n2 = cluster.member("n2");

    /** n2 does not stream, and the primary has written on and keeps nothing from before {@code oldest}. */
    private void breakTheStream(Lsn oldest) {
        cluster.run(1000);
        n2.upstream = Optional.empty();
        n1.end = new Lsn(0x2000000);
        n1.oldest = oldest;
    }

    private boolean isCloned() {
        return cluster.last("n2", Action.Restart.class, restart -> restart.work() == Event.Work.CLONE).isPresent();
    }

    @Test
    void aStandbyStuckBelowTheOldestWalIsCloned() {
        var end = n2.end;
        breakTheStream(new Lsn(end.value() + 1));
        cluster.run(2900);
        assertThat(isCloned()).as("it may be connecting").isFalse();
        cluster.run(1500);
        assertThat(isCloned()).as(() -> String.join("\n", cluster.log)).isTrue();
        assertThat(cluster.log)
                .anyMatch(line -> line.contains("the WAL it needs next, from " + end + ", is gone on n1"));
    }

    @Test
    void aStandbyWhoseNextWalIsStillThereIsNotCloned() {
        breakTheStream(n2.end);
        cluster.run(10_000);
        assertThat(isCloned()).isFalse();
    }

    /** The standby gets WAL from an archive, or from a stream that breaks again and again. */
    @Test
    void aStandbyThatAdvancesIsNotCloned() {
        breakTheStream(new Lsn(0x2000000));
        for (int i = 0; i < 10; i++) {
            n2.end = new Lsn(n2.end.value() + 0x100);
            cluster.run(1000);
        }
        assertThat(isCloned()).isFalse();
    }

    /** The primary accepts START_REPLICATION, and only then finds that the segment is missing. */
    @Test
    void aStandbyWhoseEveryAttemptStreamsForAMomentIsCloned() {
        breakTheStream(new Lsn(0x2000000));
        n2.stalled = true;
        for (int i = 0; i < 4; i++) {
            n2.upstream = Optional.of(new NodeId("n1"));
            cluster.run(500);
            n2.upstream = Optional.empty();
            cluster.run(1000);
        }
        assertThat(isCloned()).isTrue();
    }

    @Test
    void aStandbyThatStreamsAgainIsNotCloned() {
        breakTheStream(new Lsn(0x2000000));
        n2.stalled = true;
        cluster.run(1000);
        n2.upstream = Optional.of(new NodeId("n1"));
        cluster.run(10_000);
        assertThat(isCloned()).isFalse();
    }

    @Test
    void aStandbyThatStreamsIsNotCloned() {
        cluster.run(1000);
        n2.stalled = true;
        n1.end = new Lsn(0x2000000);
        n1.oldest = n1.end;
        cluster.run(10_000);
        assertThat(isCloned()).isFalse();
    }

    @Test
    void aStandbyAheadOfItsPrimaryIsClonedOnlyIfItsWalWasReset() {
        breakTheStream(Lsn.ZERO);
        n2.end = new Lsn(0x2004000);
        cluster.run(6000);
        assertThat(isCloned()).isFalse();
        n2.end = new Lsn(0x30000A0);
        cluster.run(6000);
        assertThat(isCloned()).isTrue();
    }
}
