package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;

/** {@code adopt()}: data that was restored or copied becomes the cluster's (B23). */
class AdoptionTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N3 = new NodeId("n3");
    private static final Lsn TARGET = new Lsn(0x1000000);
    static final Observation.Flags RESTORED = new Observation.Flags(false, false, false, false, false, false,
            false, false, true);

    private SmallCluster cluster;

    @BeforeEach
    void found() {
        cluster = SmallCluster.founded(3);
        cluster.member("n1").end = new Lsn(0x9000000);
        cluster.run(2000);
    }

    private void restore() {
        restore("n3");
    }

    private void restore(String name) {
        var member = cluster.member(name);
        member.flags = RESTORED;
        member.identity = DataIdentity.NONE;
        member.end = TARGET;
        cluster.start(name);
        cluster.run(3000);
    }

    private Action.Reply ask(Optional<String> consent, int archived) {
        cluster.done.clear();
        cluster.give("n3", new Event.Requested(7, new Request.Adopt(consent, new Timeline(archived))));
        cluster.run(5);
        return cluster.last("n3", Action.Reply.class).orElseThrow();
    }

    private Action.Reply dryRun() {
        return ask(Optional.empty(), 2);
    }

    private Optional<String> consent() {
        return consentIn(dryRun());
    }

    private static Optional<String> consentIn(Action.Reply reply) {
        assertThat(reply.ok()).as(reply.text()).isTrue();
        return Optional.of(reply.text().replaceAll(".*adopt\\('(.*)'\\)", "$1"));
    }

    private void assertAdopted(int timeline) {
        cluster.run(8000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(N3);
        assertThat(cluster.member("n3").timeline).isEqualTo(new Timeline(timeline));
    }

    @Test
    void restoredDataHoldsStillWhileTheOthersGoOn() {
        restore();
        assertThat(dryRun().text()).startsWith("the cluster would adopt the data of n3, with WAL up to 0/1000000 on "
                + "timeline 2; clones replace the data of n1, with WAL up to 0/9000000 on timeline 2, and of n2, with");
        cluster.run(20_000);
        assertThat(cluster.open()).contains(N1);
        assertThat(cluster.member("n3").end).isEqualTo(TARGET);
        assertThat(cluster.member("n3").upstream).isEmpty();
    }

    @Test
    void theOthersFollowAndTheFormerPrimaryStopsCleanly() {
        restore();
        assertThat(ask(consent(), 2).ok()).isTrue();
        assertAdopted(14);
        assertThat(cluster.last("n1", Action.Restart.class, restart -> restart.work() == Event.Work.NONE))
                .map(Action.Restart::immediate).contains(false);
        for (var name : new String[] {"n1", "n2"}) {
            assertThat(cluster.member(name).upstream).contains(N3);
            assertThat(cluster.member(name).end).isEqualTo(TARGET);
        }
    }

    /** Right after a start the others may not have heard yet that the data is restored. */
    @Test
    void aNodeWithAnOutdatedStatusOfTheAdopterFollowsToo() {
        cluster.loses = (from, sent) -> from.equals(N3) && sent.to().equals(N1)
                && sent.envelope().message() instanceof PeerMessage.Status;
        restore();
        var consent = consent();
        cluster.loses = (from, sent) -> false;
        assertThat(ask(consent, 2).ok()).isTrue();
        assertAdopted(14);
        assertThat(cluster.member("n1").upstream).contains(N3);
    }

    /** The way out that the manual gives. */
    @Test
    void afterTwoCallsAtOnceOneNodeAdoptsAlone() {
        restore("n2");
        restore("n3");
        cluster.give("n2", new Event.Requested(8, new Request.Adopt(Optional.empty(), new Timeline(2))));
        cluster.run(5);
        var ofN2 = consentIn(cluster.last("n2", Action.Reply.class).orElseThrow());
        var ofN3 = consent();
        cluster.give("n2", new Event.Requested(9, new Request.Adopt(ofN2, new Timeline(2))));
        assertThat(ask(ofN3, 2).ok()).isTrue();
        cluster.run(8000);
        assertThat(cluster.open()).isEmpty();

        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(6000);
        assertThat(ask(consent(), 2).ok()).isTrue();
        for (var name : new String[] {"n1", "n2"}) {
            var emptied = cluster.member(name);
            emptied.flags = Observation.Flags.NONE;
            emptied.identity = DataIdentity.NONE;
            emptied.pristine = true;
            cluster.forget(name);
        }
        cluster.run(8000);
        assertThat(cluster.open()).contains(N3);
        for (var name : new String[] {"n1", "n2"}) assertThat(cluster.member(name).upstream).contains(N3);
    }

    /** A9: in an election the node has reported a position far beyond the restored data's end. */
    @Test
    void whatWasReportedOfTheFormerDataIsForgotten() {
        for (var name : new String[] {"n2", "n3"}) cluster.member(name).end = cluster.member("n1").end;
        cluster.give("n1", new Event.Requested(6, new Request.Switchover(new NodeId("n2"), false)));
        cluster.run(5000);
        assertThat(cluster.member("n3").state.instance().floor()).isEqualTo(new Lsn(0x9000000));
        restore();
        ask(consent(), 2);
        assertAdopted(15);
    }

    @Test
    void theOthersFollowAlsoWhenTheIdIsShortened() {
        for (int night = 0; night < 55; night++) {
            restore();
            assertThat(ask(consent(), 2).ok()).isTrue();
            cluster.run(4000);
            assertThat(cluster.open()).as("night " + night).contains(N3);
            assertThat(cluster.member("n1").upstream).contains(N3);
        }
        assertThat(cluster.member("n1").identity.clusterId()).contains("+..+");
    }

    @Test
    void aBackupOfANodeWithPriorityZeroIsAdoptedAfterTheNamedRemedy() {
        restore();
        cluster.give("n3", new Event.FailoverConfigured(0, 5000, -1, 0));
        assertThat(dryRun().text()).contains("raise pg_replica.priority");
        cluster.give("n3", new Event.FailoverConfigured(100, 5000, -1, 0));
        assertThat(dryRun().ok()).isTrue();
    }

    @Test
    void aBackupThatIsTooOldToBePromotedIsRefused() {
        restore();
        assertThat(ask(consent(), 4003).text()).contains("is not adopted: it is more than 4000 timelines old");
        assertThat(ask(consent(), 4002).ok()).isTrue();
    }

    @Test
    void noTimelineOfTheArchiveIsUsedAgain() {
        restore();
        ask(consent(), 30);
        assertAdopted(41);
    }

    @Test
    void nobodyIsPromotedWhileTheFormerPrimaryHasNotHeardOfIt() {
        restore();
        var consent = consent();
        cluster.loses = (from, sent) -> from.equals(N3);
        ask(consent, 2);
        cluster.run(10_000);
        assertThat(cluster.open()).contains(N1);
        cluster.loses = (from, sent) -> false;
        assertAdopted(14);
    }

    @Test
    void aConsentFitsOnePositionOnly() {
        restore();
        var consent = consent();
        cluster.member("n3").end = new Lsn(0x2000000);
        cluster.run(100);
        assertThat(ask(consent, 2).text()).contains("this consent is not for the data");
        assertThat(ask(Optional.of("true"), 2).ok()).isFalse();
        cluster.run(5000);
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void aRecoveryThatIsUnderWayIsNotAdopted() {
        cluster.member("n3").endProven = false;
        restore();
        assertThat(dryRun().text()).contains("its recovery has not reached its target");
    }

    @Test
    void theClustersOwnDataIsNotAdopted() {
        assertThat(dryRun()).isEqualTo(
                new Action.Reply(7, false, "the data of n3 is not adopted: it is the cluster's data already"));
    }

    @Test
    void allOthersAnswerOrNone() {
        restore();
        var withFollowers = consent();
        cluster.kill("n1");
        cluster.run(6000);
        assertThat(dryRun().text()).contains("n1 does not answer");
        cluster.kill("n2");
        cluster.run(6000);
        assertThat(ask(withFollowers, 2).ok()).isFalse();
        assertThat(ask(consent(), 2).text()).contains("stop those servers first", "goes on taking writes");
        assertAdopted(15);
        cluster.start("n1");
        cluster.start("n2");
        cluster.run(20_000);
        assertThat(cluster.open()).contains(N3);
        assertThat(cluster.member("n1").end).as("for whoever misses something").isEqualTo(new Lsn(0x9000000));
    }

    /** P8: as when a copy of the whole cluster has adopted a backup, and then reaches the original. */
    @Test
    void aNodeThatDidNotSeeTheRestoredDataKeepsItsOwn() {
        var n1 = cluster.member("n1").state;
        var status = n1.peers().get(N3).status().orElseThrow();
        cluster.give("n1", new Event.MessageReceived(N3, new Envelope(n1.cluster().founding().orElseThrow().clusterId()
                + "+r1", cluster.member("n3").state.raft().self(), n1.raft().self(), new PeerMessage.Status(status))));
        cluster.run(100);
        assertThat(cluster.log).anyMatch(line -> line.contains("n3 went on without this node"));
        assertThat(cluster.member("n1").identity).isEqualTo(n1.instance().identity());
    }

    @Test
    void dataThatWasCopiedOnAllNodesComesBackByOneCall() {
        for (var name : new String[] {"n1", "n2", "n3"}) {
            cluster.member(name).identity = DataIdentity.NONE;
            cluster.start(name);
        }
        cluster.run(8000);
        assertThat(cluster.open()).isEmpty();
        ask(consent(), 0);
        assertAdopted(14);
        assertThat(cluster.member("n1").upstream).contains(N3);
    }

    @Test
    void aLostClusterIsFoundedWithABackupOnlyByAnOperator() {
        cluster = new SmallCluster(3);
        cluster.member("n1").pristine = true;
        cluster.member("n3").pristine = false;
        cluster.member("n3").flags = RESTORED;
        cluster.start("n3");
        cluster.run(8000);
        assertThat(cluster.log).anyMatch(line -> line.contains("n3 holds restored data; pg_replica.adopt() there"));
        assertThat(cluster.open()).isEmpty();
        ask(consent(), 5);
        assertAdopted(16);
        assertThat(cluster.member("n1").upstream).contains(N3);
    }

    @Test
    void reinitGivesRestoredDataUp() {
        restore();
        cluster.give("n3", request(8, "reinit", "n3"));
        cluster.run(3000);
        assertThat(cluster.member("n3").end).isEqualTo(new Lsn(0x9000000));
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void othersThatWereRestoredTooAreCloned() {
        for (var name : new String[] {"n1", "n2"}) {
            cluster.member(name).flags = RESTORED;
            cluster.member(name).identity = DataIdentity.NONE;
            cluster.start(name);
        }
        restore();
        assertThat(ask(consent(), 2).text()).contains("clones replace the data of n1", "and of n2");
        assertAdopted(14);
        for (var name : new String[] {"n1", "n2"}) assertThat(cluster.member(name).upstream).contains(N3);
    }

    @Test
    void aSecondBackupInALostClusterIsNamedAndCanBeGivenUp() {
        cluster = new SmallCluster(3);
        cluster.member("n1").flags = RESTORED;
        cluster.member("n3").pristine = false;
        restore();
        cluster.run(5000);
        assertThat(ask(consent(), 5).text()).contains("clones replace the data of n2", "n1 keeps its data until");
        assertAdopted(16);
        assertThat(cluster.member("n1").upstream).isEmpty();
        cluster.give("n3", request(8, "reinit", "n1"));
        cluster.run(3000);
        assertThat(cluster.member("n1").upstream).contains(N3);
    }

    @Test
    void theAnswerSaysThatAPauseEnds() {
        cluster.give("n1", request(6, "pause"));
        restore();
        assertThat(dryRun().text()).contains("the pause ends");
        ask(consent(), 2);
        assertAdopted(14);
        assertThat(cluster.member("n3").state.cluster().paused()).isFalse();
    }

    /** In an election every node reports its position, which its data must reach from then on. */
    private void raiseFloors() {
        cluster.give("n1", request(6, "switchover", "n2"));
        cluster.run(5000);
    }

    @Test
    void aSnapshotThatKeptItsIdentityIsAdoptedAlone() {
        raiseFloors();
        cluster.member("n3").end = TARGET;
        cluster.member("n3").stalled = true;
        cluster.run(100);
        assertThat(dryRun().text()).contains("stop all other nodes first");
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(6000);
        ask(consent(), 0);
        assertAdopted(15);
    }

    private void rebuild(String writer) {
        var n3 = cluster.member("n3");
        n3.flags = new Observation.Flags(true, false, false, false, false, false, false, false, true);
        n3.identity = DataIdentity.NONE;
        n3.writer = writer;
        cluster.done.clear();
        cluster.start("n3");
        cluster.run(5000);
        assertThat(cluster.last("n3", Action.Restart.class)).isEmpty();
    }

    @Test
    void aRebuiltStandbyStreamsAsANewIncarnation() {
        var before = cluster.member("n3").identity;
        rebuild("");
        assertThat(cluster.member("n3").upstream).contains(N1);
        assertThat(cluster.member("n3").identity).isNotEqualTo(before);
    }

    @Test
    void aRebuiltStandbyWithOtherWalWaits() {
        rebuild("another server");
        assertThat(cluster.member("n3").upstream).isEmpty();
    }
}
