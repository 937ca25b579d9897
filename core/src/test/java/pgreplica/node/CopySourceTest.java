package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.server.CopySource;

/** A copy of the data is taken from a standby that can give one, and from the primary otherwise. */
class CopySourceTest {
    private final SmallCluster cluster = SmallCluster.founded(4);

    /** The standby that the clone of n4 asks first; empty: the primary. */
    private String sourceOfNewCopy() {
        cluster.run(1000);
        cluster.done.clear();
        cluster.give("n1", request(7, "reinit", "n4"));
        cluster.run(1000);
        var ordered = cluster.last("n4", Action.Restart.class).orElseThrow();
        assertThat(ordered.work()).isEqualTo(Event.Work.CLONE);
        assertThat(ordered.source()).isEqualTo("n1");
        return ordered.standby();
    }

    private void loseStream(String node) {
        cluster.member(node).upstream = Optional.empty();
    }

    private void prefer(String node) {
        cluster.inside(node, turn -> turn.settings = turn.settings.with(200, 5000, -1, 0));
    }

    @Test
    void aStandbySparesThePrimary() {
        cluster.run(1000);
        cluster.inside("n2", turn -> assertThat(turn.instructed.admitted()).containsExactly("pg_replica_clone"));
        assertThat(sourceOfNewCopy()).isEqualTo("n2");
    }

    @Test
    void theOneThatIsPromotedFirstIsSpared() {
        prefer("n2");
        assertThat(sourceOfNewCopy()).isEqualTo("n3");
    }

    @Test
    void aStandbyThatDoesNotStreamGivesNoCopy() {
        cluster.run(1000);
        loseStream("n2");
        assertThat(sourceOfNewCopy()).isEqualTo("n3");
        cluster.inside("n2", turn -> assertThat(turn.instructed.admitted()).isEmpty());
    }

    /** The standby's replay has stopped: it streams, and does not advance. */
    @Test
    void aStandbyThatLagsGivesNoCopy() {
        cluster.kill("n3");
        cluster.run(1000);
        cluster.member("n2").stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + (161L << 20));
        assertThat(sourceOfNewCopy()).isEmpty();
    }

    @Test
    void withoutAnotherStandbyThePrimaryGivesIt() {
        cluster.kill("n2");
        cluster.kill("n3");
        cluster.run(10);
        var source = new NodeId("n1");
        cluster.inside("n4", turn -> assertThat(CopySource.standby(turn, source, turn.observed.timeline())).isEmpty());
    }
}
