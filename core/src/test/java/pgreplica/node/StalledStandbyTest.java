package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** The preferred standby, n2, reports a stream on which nothing arrives. */
class StalledStandbyTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    @BeforeEach
    void stallThePreferredStandby() {
        cluster.give("n2", new Event.FailoverConfigured(200, 5000, -1, 0));
        cluster.member("n2").stalled = true;
    }

    private void write(long millis) {
        for (long passed = 0; passed < millis; passed += 100) {
            cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 100);
            cluster.run(100);
        }
    }

    private void assertHandedStraightTo(String node) {
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(node));
        assertThat(cluster.log).noneMatch(line -> line.contains("abandoned") || line.contains("handing leadership"));
    }

    private void assertRefusedWhileWritesGoOn(String... words) {
        var reply = cluster.last("n1", Action.Reply.class).orElseThrow();
        assertThat(reply.text()).contains(words);
        assertThat(reply.ok()).isFalse();
        assertThat(cluster.last("n1", Action.SetLease.class, lease -> lease.untilMillis() == 0)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"failover", "stop", "ill health"})
    void theOtherStandbyTakesOver(String how) {
        write(7000);
        switch (how) {
            case "failover" -> cluster.give("n1", request(1, how));
            case "stop" -> cluster.give("n1", new Event.HandoverSeen(0, false, true));
            default -> cluster.member("n1").flags = new Observation.Flags(false, false, false, false, false, true);
        }
        cluster.run(2900);
        assertHandedStraightTo("n3");
    }

    @ParameterizedTest
    @ValueSource(strings = {"switchover", "can_take_over"})
    void aSwitchoverToItIsRefusedUntilItReceivesAgain(String call) {
        write(7000);
        cluster.give("n1", request(1, call, "n2"));
        write(5000);
        assertRefusedWhileWritesGoOn("n2 cannot take over: its stream has stalled");
        cluster.member("n2").stalled = false;
        cluster.give("n1", request(2, call, "n2"));
        cluster.run(1500);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().ok()).isTrue();
    }

    @Test
    void aStallThatHasJustBegunStopsNoWrites() {
        write(1500);
        cluster.give("n1", request(1, "switchover", "n2"));
        write(5000);
        assertRefusedWhileWritesGoOn("n2 cannot take over: its stream has stalled");
    }

    @Test
    void withoutANameSuchAStallSendsTheHandoverToTheOther() {
        write(1500);
        cluster.give("n1", request(1, "failover"));
        write(3000);
        cluster.run(2000);
        assertHandedStraightTo("n3");
    }

    @Test
    void aStandbyThatHasAllWalNeedsNoStream() {
        cluster.run(7000);
        cluster.give("n1", request(1, "failover"));
        cluster.run(500);
        assertHandedStraightTo("n2");
    }

    @Test
    void aStallThatOnlyTheLastCommitShowsStopsNoWrites() {
        cluster.run(7000);
        write(200);
        cluster.give("n1", request(1, "failover"));
        cluster.run(4000);
        assertThat(cluster.last("n1", Action.SetLease.class, lease -> lease.untilMillis() == 0)).isEmpty();
        cluster.run(3000);
        assertHandedStraightTo("n3");
    }

    @Test
    void aStopPassesOverAStallThatHasJustBegun() {
        write(2000);
        cluster.give("n1", new Event.HandoverSeen(0, false, true));
        cluster.run(900);
        assertHandedStraightTo("n3");
    }

    @Test
    void aShortHitchOnlyDelaysTheSwitchover() {
        write(1500);
        cluster.give("n1", request(1, "failover"));
        write(2000);
        assertThat(cluster.last("n1", Action.SetLease.class, lease -> lease.untilMillis() == 0)).isEmpty();
        cluster.member("n2").stalled = false;
        cluster.run(1000);
        assertHandedStraightTo("n2");
    }

    @Test
    void ifAllHaveStalledOnlyALossLetsOneTakeOver() {
        cluster.member("n3").stalled = true;
        write(7000);
        cluster.give("n1", request(1, "failover"));
        write(5000);
        assertRefusedWhileWritesGoOn("n2: its stream has stalled", "n3: its stream has stalled", "allow_loss");
        cluster.give("n1", request(2, "failover", "allow_loss"));
        cluster.run(4000);
        assertHandedStraightTo("n2");
    }

    @Test
    void aLossIsNotTakenWhileAnotherStandbyHasEverything() {
        write(7000);
        cluster.give("n1", request(1, "failover", "allow_loss"));
        cluster.run(900);
        assertHandedStraightTo("n3");
    }
}
