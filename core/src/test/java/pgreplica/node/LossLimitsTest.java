package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.server.LastCommit;
import pgreplica.raft.Message;

/** The limits of the node that is promoted hold, whichever node wins the election (P4). */
class LossLimitsTest {
    private static final int LAG = 1000;

    private final SmallCluster cluster = new SmallCluster(3);

    /** n3 is a witness that sets no limit and waits for nothing. */
    private void withWitness(String elected, long maxLag) {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        start(elected, maxLag);
    }

    private void start(String elected, long maxLag) {
        cluster.give("n2", new Event.FailoverConfigured(200, 20_000, maxLag, 20_000));
        cluster.give("n3", new Event.FailoverConfigured(100, 0, -1, 0));
        cluster.run(8000);
        Elections.letWin(cluster, elected);
    }

    private void losePrimaryAfterLag(long millis) {
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + LAG);
        cluster.run(millis);
        cluster.kill("n1");
    }

    private void primaryAfter(long millis, String expected) {
        cluster.run(millis);
        assertThat(cluster.open().map(NodeId::name).orElse("none")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(expected);
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void aLossAboveTheLimitNeedsAnOperator(String elected) {
        withWitness(elected, LAG - 1);
        losePrimaryAfterLag(1000);
        primaryAfter(30_000, "none");
        cluster.give("n3", request(1, "failover", "allow_loss"));
        primaryAfter(2000, "n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void anAbsentStandbyMayLackAsMuchAsItsLimit(String elected) {
        withWitness(elected, LAG);
        losePrimaryAfterLag(8000);
        assertThat(cluster.member("n3").state.cluster().required()).isPresent();
        primaryAfter(4000, "n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void theLastPrimaryIsWaitedForOnce(String elected) {
        withWitness(elected, -1);
        cluster.kill("n1");
        cluster.start("n2");
        cluster.start("n3");
        primaryAfter(19_000, "none");
        primaryAfter(6000, "n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n2", "n3"})
    void aCrashedPrimaryHasItsGraceOnce(String elected) {
        withWitness(elected, -1);
        cluster.crash("n1");
        primaryAfter(19_000, "none");
        primaryAfter(6000, "n2");
    }

    @Test
    void theEndOfAPauseDoesNotEndTheWaitForTheLastPrimary() {
        withWitness("n3", -1);
        cluster.give("n1", request(1, "pause"));
        cluster.run(1000);
        cluster.kill("n1");
        cluster.start("n2");
        cluster.start("n3");
        primaryAfter(5000, "none");
        // The heartbeat that says that resume() is committed does not arrive before the handover.
        cluster.loses = (from, sent) -> from.name().equals("n3")
                && sent.envelope().message() instanceof PeerMessage.Raft(Message.AppendRequest append)
                && append.entries().isEmpty();
        cluster.give("n3", request(2, "resume"));
        primaryAfter(10_000, "none");
        primaryAfter(15_000, "n2");
    }

    @Test
    void commitsThatOnlyTheWitnessHasHeardOfCount() {
        withWitness("n2", LAG - 1);
        var primary = cluster.member("n1");
        var commits = new PeerMessage.CommitsEnd(primary.timeline, new Lsn(primary.end.value() + LAG));
        cluster.inside("n3", turn -> LastCommit.heard(turn, commits));
        cluster.kill("n1");
        primaryAfter(6000, "none");
    }

    @Test
    void aStandbyWithoutALimitDoesNotLiftThatOfItsSuccessor() {
        start("n3", LAG - 1);
        losePrimaryAfterLag(1000);
        primaryAfter(6000, "none");
        cluster.restartWorker("n1");
        primaryAfter(4000, "n1");
    }

    @ParameterizedTest
    @ValueSource(ints = {LAG - 1, LAG})
    void aCrashedPrimaryWithoutALimitDoesNotLiftThatOfItsSuccessor(int limit) {
        start("n1", limit);
        cluster.give("n1", new Event.FailoverConfigured(100, 0, -1, 0));
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + LAG);
        cluster.run(1000);
        cluster.crashInPlace("n1");
        primaryAfter(6000, limit < LAG ? "none" : "n2");
    }

    /** The crashed primary passes n2 over, which is not connected to it. n3 then hands over for the priority. */
    @ParameterizedTest
    @ValueSource(ints = {LAG - 1, LAG})
    void aSuccessorWithoutALimitDoesNotLiftThatOfTheNextNode(int limit) {
        start("n1", limit);
        cluster.give("n1", new Event.FailoverConfigured(100, 0, -1, 0));
        cluster.give("n2", new Event.FailoverConfigured(200, 0, limit, 0));
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + LAG);
        cluster.run(1000);
        cluster.loses = (from, sent) -> from.name().equals("n2") && sent.to().name().equals("n1");
        cluster.crashInPlace("n1");
        primaryAfter(4000, limit < LAG ? "none" : "n2");
        assertThat(String.join("\n", cluster.log)).containsSubsequence("leadership to n3", "leadership to n2");
    }

    @Test
    void anAllowedLossIsPassedOnWithLeadership() {
        start("n3", LAG - 1);
        cluster.give("n3", new Event.FailoverConfigured(100, 0, LAG - 1, 0));
        losePrimaryAfterLag(1000);
        primaryAfter(6000, "none");
        cluster.give("n3", request(1, "failover", "allow_loss"));
        primaryAfter(2000, "n2");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aStandbyThatWaitsForNothingDoesNotEndTheWaitOfItsSuccessor(boolean allRestart) {
        start("n3", -1);
        if (allRestart) {
            cluster.kill("n1");
            cluster.start("n2");
            cluster.start("n3");
        } else {
            cluster.crash("n1");
        }
        primaryAfter(19_000, "none");
        primaryAfter(6000, "n2");
    }

    @ParameterizedTest
    @ValueSource(longs = {1000, 8000})
    void theLimitOfAStandbyThatIsNotPromotedDoesNotCount(long lagMillis) {
        start("n3", LAG);
        cluster.give("n3", new Event.FailoverConfigured(100, 0, 0, 0));
        losePrimaryAfterLag(lagMillis);
        primaryAfter(4000, "n2");
    }
}
