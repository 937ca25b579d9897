package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.message.SyncWish;
import pgreplica.node.server.LastCommit;

/** Which standby stays in the read pools while it does not stream. */
class ReadersTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    @BeforeEach
    void preferN2() {
        cluster.give("n2", new Event.FailoverConfigured(200, 5000, -1, 0));
        cluster.run(2000);
    }

    private boolean isKept(String node) {
        return cluster.last(node, Action.KeepReaders.class).filter(it -> it.untilMillis() > cluster.now).isPresent();
    }

    private void expectKeptFor(long millis) {
        for (long end = cluster.now + millis; cluster.now < end; cluster.run(50)) assertThat(isKept("n3")).isTrue();
    }

    private void loseThePrimaryInAPause() {
        cluster.give("n1", new Event.Requested(1, new Request.Pause(true)));
        cluster.run(500);
        cluster.kill("n1");
    }

    private void breakStream() {
        cluster.member("n3").upstream = Optional.empty();
        cluster.member("n3").ignores = Action.Follow.class::isInstance;
    }

    private void write() {
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 5000);
    }

    @Test
    void throughAFailover() {
        cluster.member("n1").up = false;
        expectKeptFor(10_000);
        assertThat(cluster.open().orElseThrow().name()).isEqualTo("n2");
    }

    @Test
    void whileThereIsNoPrimaryAndItsLagStaysKnown() {
        cluster.member("n3").stalled = true;
        write();
        loseThePrimaryInAPause();
        expectKeptFor(20_000);
        assertThat(isKept("n2")).isTrue();
        assertThat(cluster.last("n3", Action.KeepReaders.class).orElseThrow().end())
                .isEqualTo(cluster.member("n1").end);
    }

    /** The promoted n2 commits alone only when its server has stopped waiting for a standby, which it puts off. */
    private static SmallCluster losePrimaryBesideAWitness() {
        var pair = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM_AVAILABLE, 0));
        pair.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        pair.run(8000);
        pair.done.clear();
        pair.member("n2").ignores = Action.SetSync.class::isInstance;
        pair.kill("n1");
        pair.run(4000);
        assertThat(pair.member("n2").state.observed().isPrimary()).isTrue();
        assertThat(pair.open()).isEmpty();
        return pair;
    }

    @Test
    void theLastDataNodeUntilItAcceptsWrites() {
        var pair = losePrimaryBesideAWitness();
        assertThat(pair.last("n2", Action.AllowReads.class)).isEmpty();
        assertThat(pair.last("n2", Action.KeepReaders.class, it -> it.untilMillis() == 0)).isEmpty();
        assertThat(pair.member("n2").state.reported().readersUntilMillis()).isGreaterThan(pair.now + 3000);
        pair.member("n2").ignores = _ -> false;
        pair.run(5000);
        assertThat(pair.open()).isPresent();
        assertThat(pair.member("n2").state.reported().readersUntilMillis()).isZero();
    }

    @Test
    void notAPromotedNodeThatIsCutOff() {
        var pair = losePrimaryBesideAWitness();
        pair.loses = (_, _) -> true;
        pair.run(2500);
        assertThat(pair.member("n2").state.reported().readersUntilMillis()).isZero();
    }

    @Test
    void notWhenItIsCutOff() {
        loseThePrimaryInAPause();
        cluster.run(3000);
        cluster.loses = (_, _) -> true;
        cluster.run(2500);
        assertThat(isKept("n2") || isKept("n3")).isFalse();
    }

    @Test
    void notWhileThePrimaryGoesOnWithoutIt() {
        breakStream();
        cluster.run(5100);
        assertThat(isKept("n3")).isFalse();
    }

    @Test
    void notWhenItIsOutdated() {
        cluster.member("n3").stalled = true;
        write();
        cluster.run(7000);
        assertThat(isKept("n3")).isTrue();
        loseThePrimaryInAPause();
        cluster.run(6000);
        assertThat(isKept("n3")).isFalse();
        assertThat(isKept("n2")).isTrue();
    }

    @Test
    void afterARestartOnlyWithAllKnownCommits() {
        loseThePrimaryInAPause();
        for (boolean hasAll : new boolean[] {true, false}) {
            var commits = new PeerMessage.CommitsEnd(cluster.member("n1").timeline, cluster.member("n1").end);
            cluster.inside("n2", turn -> LastCommit.heard(turn, commits));
            cluster.start("n3");
            cluster.run(8000);
            assertThat(isKept("n3")).isEqualTo(hasAll);
            write();
        }
    }
}
