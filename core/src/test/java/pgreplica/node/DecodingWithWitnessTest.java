package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;

/** Readers of failover slots go on while one of two data nodes is down, and get nothing that a failover loses. */
class DecodingWithWitnessTest {
    private SmallCluster cluster;

    private void writeWithoutStandby(Mode mode) {
        cluster = new SmallCluster(3, _ -> 3, new SyncWish(mode, 0));
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.run(8000);
        cluster.give("n1", new Event.FailoverSlotsSeen(1));
        cluster.kill("n2");
        write(100_000, 8000);
        cluster.log.clear();
        write(100, 1500);
    }

    private void write(long bytes, long millis) {
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + bytes);
        cluster.run(millis);
    }

    private Optional<Lsn> allowed() {
        return cluster.last("n1", Action.AllowDecoding.class).map(Action.AllowDecoding::end);
    }

    @ParameterizedTest
    @ValueSource(strings = {"OFF", "QUORUM_AVAILABLE"})
    void aNodeThatLacksWhatWasDecodedIsNotPromoted(Mode mode) {
        writeWithoutStandby(mode);
        assertThat(allowed()).contains(cluster.member("n1").end);
        assertThat(cluster.log).isEmpty();
        cluster.kill("n1");
        cluster.member("n2").end = new Lsn(cluster.member("n1").end.value() - 1);
        cluster.start("n2");
        cluster.run(10_000);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void nothingMoreIsDecodedWithoutTheWitness() {
        writeWithoutStandby(Mode.OFF);
        var before = allowed();
        cluster.kill("n3");
        write(100, 3000);
        assertThat(allowed()).isEqualTo(before);
    }

    @Test
    void aCommitThatWaitsForTheStandbyIsNotDecoded() {
        writeWithoutStandby(Mode.QUORUM);
        assertThat(allowed()).isEmpty();
    }
}
