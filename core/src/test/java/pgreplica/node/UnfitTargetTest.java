package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** A handover does not go to a standby that cannot serve yet, and leaves nothing behind when it is given up. */
class UnfitTargetTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    private void assertPrimary(String node) {
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(node));
    }

    private void assertRefused(String asked, String words) {
        var reply = cluster.last(asked, Action.Reply.class).orElseThrow();
        assertThat(reply.text()).contains(words);
        assertThat(reply.ok()).isFalse();
        assertPrimary("n1");
    }

    private void assertWritesNeverPaused() {
        assertThat(cluster.last("n1", Action.SetLease.class, lease -> lease.untilMillis() == 0)).isEmpty();
    }

    private void begin(String how) {
        cluster.give("n1", how.equals("stop") ? new Event.HandoverSeen(0, false, true) : request(1, how));
    }

    @ParameterizedTest
    @ValueSource(strings = {"switchover", "can_take_over"})
    void aTargetThatRefusesTheLoginIsRefusedUntilThatIsFixed(String call) {
        cluster.member("n2").refusesLogins = true;
        cluster.give("n2", request(1, call, "n2"));
        cluster.run(100);
        assertRefused("n2", "n1 could not follow it");
        assertWritesNeverPaused();
        cluster.member("n2").refusesLogins = false;
        cluster.give("n2", request(2, call, "n2"));
        cluster.run(1000);
        assertThat(cluster.last("n2", Action.Reply.class).orElseThrow().ok()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"failover", "stop"})
    void withoutANameTheNextBestTakesOver(String how) {
        cluster.give("n2", new Event.FailoverConfigured(200, 5000, -1, 0));
        cluster.member("n2").refusesLogins = true;
        cluster.run(1000);
        begin(how);
        cluster.run(1000);
        assertPrimary("n3");
    }

    @Test
    void aStopHandsOverEvenIfAllRefuseTheLogin() {
        for (var node : List.of("n2", "n3")) cluster.member(node).refusesLogins = true;
        begin("stop");
        cluster.run(1000);
        assertPrimary("n3");
    }

    @Test
    void anOperatorWhoAllowsALossCanInsist() {
        cluster.member("n2").refusesLogins = true;
        cluster.give("n1", request(1, "switchover", "n2", "allow_loss"));
        cluster.run(1000);
        assertPrimary("n2");
    }

    @Test
    void aTargetThatIsToldToStopDuringTheDrainIsDropped() {
        cluster.give("n1", new Event.HandoverSeen(2000, false, false));
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.member("n2").failure = "it is in a smart shutdown";
        cluster.run(3000);
        assertRefused("n1", "smart shutdown");
        assertWritesNeverPaused();
    }

    @ParameterizedTest
    @ValueSource(strings = {"n1", "n2", "n3"})
    void theCallWaitsAndClientsWriteForAsLongAsReplayGains(String asked) {
        cluster.member("n2").halfRecordBytes = 700 << 20;
        cluster.run(1000);
        cluster.give(asked, request(1, "switchover", "n2"));
        while (cluster.member("n2").halfRecordBytes > 0) {
            cluster.run(10_000);
            cluster.member("n2").halfRecordBytes -= 100 << 20;
        }
        assertWritesNeverPaused();
        assertThat(cluster.last(asked, Action.Reply.class)).isEmpty();
        cluster.run(1500);
        assertPrimary("n2");
        assertThat(cluster.last(asked, Action.Reply.class).orElseThrow().ok()).isTrue();
    }

    @Test
    void replayThatDoesNotGainEndsARequestButNotAStop() {
        for (var node : List.of("n2", "n3")) cluster.member(node).halfRecordBytes = 700 << 20;
        cluster.run(1000);
        begin("failover");
        cluster.run(25_000);
        assertRefused("n1", "lags by 700 MB");
        assertWritesNeverPaused();
        begin("stop");
        cluster.run(16_000);
        assertPrimary("n2");
    }

    /** The primary writes faster than these standbys receive. */
    private void lagFor(long millis, String... standbys) {
        for (long passed = 0; passed < millis; passed += 100) {
            cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
            for (var node : standbys) {
                cluster.member(node).stalled = true;
                cluster.member(node).end = new Lsn(cluster.member(node).end.value() + 10);
            }
            cluster.run(100);
        }
    }

    @Test
    void aSwitchoverThatWasGivenUpDoesNotBlockAFailover() {
        for (var node : List.of("n1", "n2")) cluster.give(node, new Event.FailoverSlotsSeen(1));
        lagFor(1000, "n2", "n3");
        cluster.give("n1", request(1, "switchover", "n2"));
        lagFor(3500, "n2", "n3");
        assertRefused("n1", "still lacks");
        assertThat(cluster.last("n1", Action.AllowDecoding.class)).as("what the failover loses").isEmpty();
        cluster.kill("n1");
        cluster.run(3000);
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void aStandbyThatWasOutdatedBeforeItStaysSo() {
        cluster.member("n3").stalled = true;
        lagFor(8000);
        lagFor(1000, "n2", "n3");
        var before = cluster.member("n1").state.cluster().required().orElseThrow();
        cluster.give("n1", request(1, "switchover", "n2"));
        lagFor(3500, "n2", "n3");
        assertRefused("n1", "still lacks");
        assertThat(cluster.member("n1").state.cluster().required()).contains(before);
    }
}
