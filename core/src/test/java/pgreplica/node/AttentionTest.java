package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;

/** How long a host may leave unread what other nodes say (decision 14). */
class AttentionTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final long TIMEOUT = 1000;
    private static final long HEARTBEAT = 333;
    private static final long SLACK = 20;

    private final SmallCluster cluster = settled();

    private static SmallCluster settled() {
        var cluster = SmallCluster.founded(3);
        cluster.run(5000);
        cluster.done.clear();
        cluster.run(400);
        return cluster;
    }

    private Action.WakeAt last(String node) {
        return cluster.last(node, Action.WakeAt.class).orElseThrow();
    }

    private List<Action.WakeAt> all(Predicate<Action.WakeAt> which) {
        return cluster.done.stream().map(SmallCluster.Done::action).filter(Action.WakeAt.class::isInstance)
                .map(Action.WakeAt.class::cast).filter(which).toList();
    }

    /** Otherwise every heartbeat would wake the leader once for each answer. */
    @Test
    void nothingGoesOnInACalmCluster() {
        for (int i = 0; i < 100; i++) {
            cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 100);
            cluster.run(200);
        }
        assertThat(all(wake -> true)).isNotEmpty();
        assertThat(all(wake -> !wake.routine())).as("though clients write").isEmpty();
    }

    @Test
    void nothingGoesOnAtAWitness() {
        var pair = new SmallCluster(3);
        pair.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        pair.run(10_000);
        assertThat(pair.open()).contains(N1);
        pair.done.clear();
        pair.run(5000);
        assertThat(pair.done).map(SmallCluster.Done::action).filteredOn(Action.WakeAt.class::isInstance).isNotEmpty()
                .allMatch(action -> ((Action.WakeAt) action).routine());
    }

    @Test
    void aPrimaryRestsWhileItsLeaseHasLongToRun() {
        var lease = cluster.member("n1").lease;
        assertThat(last("n1").restsUntilMillis()).isEqualTo(lease - TIMEOUT / 2);
        assertThat(last("n1").leader()).as("nobody has to be answered").isEmpty();
    }

    @Test
    void aFollowerHearsItsLeaderAndMissesItAfterOneHeartbeat() {
        cluster.loses = (from, sent) -> from.equals(N1);
        long heard = cluster.now;
        assertThat(last("n2").leader()).isEqualTo(Optional.of(N1));
        assertThat(last("n2").restsUntilMillis()).isBetween(heard, heard + HEARTBEAT + SLACK);
        cluster.run(HEARTBEAT + SLACK);
        assertThat(last("n2").restsUntilMillis()).as("over, long before it may vote").isLessThanOrEqualTo(cluster.now);
    }

    @Test
    void aCandidateListensToEverybody() {
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(3000);
        assertThat(last("n3").restsUntilMillis()).isZero();
    }

    @Test
    void aLostConnectionAndARequestAreNotRoutine() {
        cluster.give("n2", new Event.PeerLost(new NodeId("n3"), 0));
        assertThat(last("n2").routine()).as("a lost connection").isFalse();
        cluster.give("n1", request(7, "pause"));
        assertThat(last("n1").routine()).as("a request").isFalse();
    }

    @Test
    void aFailureOfAnotherNodeIsNotRoutine() {
        cluster.member("n2").failure = "it cannot replay";
        cluster.run(1000);
        assertThat(all(wake -> !wake.routine())).as("two nodes hear that a third is not well").hasSize(2);
    }

    /** The step is not routine although the instruction has not changed anything yet. */
    @Test
    void anInstructionOfTheLeaderIsNotRoutine() {
        var order = new PeerMessage.StandbyInstruction(cluster.member("n2").state.raft().term(),
                new PeerMessage.Directive.Hold(""));
        var from = cluster.member("n1").state.raft().self();
        var to = cluster.member("n2").state.raft().self();
        var id = cluster.member("n1").state.cluster().founding().orElseThrow().clusterId();
        cluster.give("n2", new Event.MessageReceived(N1, new Envelope(id, from, to, order)));
        assertThat(last("n2").routine()).isFalse();
    }
}
