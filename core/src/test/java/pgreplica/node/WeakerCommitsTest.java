package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.NodeId;
import pgreplica.cluster.Appointment;
import pgreplica.instance.Observation;
import pgreplica.node.message.Event;
import pgreplica.node.message.Request;
import pgreplica.node.message.SyncWish;
import pgreplica.node.report.Publisher;

/** Nothing says that no commit is lost while commits can skip the quorum. */
class WeakerCommitsTest {
    private final SmallCluster cluster = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM, 1));

    @BeforeEach
    void found() {
        cluster.run(8000);
        var primary = cluster.member("n1");
        cluster.give("n1", new Event.WritesSeen(primary.end, false, 0, false, 0));
        cluster.run(1000);
    }

    /** Only the primary sees it, as when one role has the setting. */
    private void commit(boolean weaker) {
        cluster.member("n1").flags = new Observation.Flags(false, false, false, false, false, false, false, weaker,
                false);
        cluster.run(20);
    }

    private Appointment successor() {
        cluster.run(9000);
        assertThat(cluster.open()).isPresent().get().isNotEqualTo(new NodeId("n1"));
        return cluster.member("n3").state.cluster().latest().orElseThrow();
    }

    @ParameterizedTest
    @CsvSource({"false, loses none", "true, can lose such commits"})
    void eachPageSaysWhatAFailoverCanLose(boolean weaker, String loss) {
        commit(weaker);
        cluster.run(4000);
        for (var name : List.of("n1", "n2", "n3"))
            cluster.inside(name, turn -> assertThat(Publisher.verdict(turn).rows().getFirst().get(2)).contains(loss));
    }

    @ParameterizedTest
    @CsvSource({"false, no data loss", "true, the data loss is not known: n1 allowed weaker commits"})
    void historySaysWhatACrashCanHaveLost(boolean weaker, String loss) {
        commit(weaker);
        cluster.kill("n1");
        var next = successor();
        assertThat(next.why()).endsWith(loss);
        assertThat(next.keptConfirmedWal()).as("logical readers go on").isTrue();
    }

    @Test
    void historyPromisesNothingThatAllNodesHaveForgotten() {
        commit(true);
        for (var name : List.of("n1", "n2", "n3")) cluster.kill(name);
        for (var name : List.of("n2", "n3")) cluster.start(name);
        assertThat(successor().why()).endsWith("no data loss unless n1 allowed weaker commits");
    }

    @Test
    void aSwitchoverLosesNone() {
        commit(true);
        cluster.give("n1", new Event.Requested(1, new Request.Switchover(new NodeId("n2"), false)));
        assertThat(successor().why()).endsWith("no data loss");
    }
}
