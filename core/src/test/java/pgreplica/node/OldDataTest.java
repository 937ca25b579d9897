package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.RequiredWal;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.report.Checks;
import pgreplica.node.state.Turn;
import pgreplica.raft.Message;

/** Data that is known to be old does not win by itself, and where that cannot be known the primary is waited for. */
class OldDataTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");
    private static final int WAIT_MILLIS = 60_000;

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void write(long bytes, long millis) {
        var primary = cluster.members.get(cluster.open().orElseThrow());
        primary.end = new Lsn(primary.end.value() + bytes);
        cluster.run(millis);
    }

    private void stall(boolean stalled, String... standbys) {
        for (var name : standbys) cluster.member(name).stalled = stalled;
    }

    private Optional<RequiredWal> required() {
        return cluster.member("n2").state.cluster().required();
    }

    private void loseThePrimaryLongAfterItsStreams() {
        stall(true, "n2", "n3");
        write(5000, 6000);
        cluster.kill("n1");
        stall(false, "n2", "n3");
        cluster.run(2 * WAIT_MILLIS);
    }

    private String whyNoPrimary(String node) {
        return Checks.rows(new Turn(cluster.member(node).state, cluster.now)).stream()
                .filter(row -> row.getFirst().equals("primary")).findFirst().orElseThrow().get(3);
    }

    @Test
    void standbysThatHaveReceivedNothingForLongWaitForThePrimary() {
        loseThePrimaryLongAfterItsStreams();
        assertThat(cluster.open()).isEmpty();
        assertThat(whyNoPrimary("n2")).contains("rule 95", "failover(allow_loss => true)",
                "n1 had WAL up to " + cluster.member("n1").end, "n2, n3 have less");
        cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open()).contains(N1);
        assertThat(required()).as("all standbys have it now").isEmpty();
    }

    @Test
    void aStandbyThatHadMoreThanItReportedIsExcludedByALaterEntry() {
        cluster.kill("n3");
        write(100, 7000);
        var first = required().orElseThrow().end();
        write(5000, 2000);
        assertThat(required().orElseThrow().end().isAfter(first)).isTrue();
    }

    @Test
    void anOperatorAcceptsTheLoss() {
        loseThePrimaryLongAfterItsStreams();
        cluster.give("n3", request(7, "failover", "allow_loss"));
        cluster.run(3000);
        assertThat(cluster.open()).isPresent();
        assertThat(cluster.last("n3", Action.Reply.class).orElseThrow().ok()).isTrue();
    }

    @Test
    void maxFailoverLagAcceptsALossUpToItsSize() {
        for (var name : List.of("n2", "n3")) cluster.give(name, new Event.FailoverConfigured(100, 5000, 4999, 0));
        loseThePrimaryLongAfterItsStreams();
        assertThat(cluster.open()).isEmpty();
        for (var name : List.of("n2", "n3")) cluster.give(name, new Event.FailoverConfigured(100, 5000, 5000, 0));
        cluster.run(2000);
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void aWitnessLeavesItToTheStandbyToSayWhy() {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        Elections.letWin(cluster, "n3");
        loseThePrimaryLongAfterItsStreams();
        assertThat(whyNoPrimary("n3")).contains("the leader n2 says: rule 95", "n2 has less");
    }

    @Test
    void aPrimaryThatHasLostTheEndInACrashGoesOn() {
        loseThePrimaryLongAfterItsStreams();
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() - 100);
        cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void aStandbyThatStreamsIsPromotedHoweverFarItLags() {
        stall(true, "n3");
        write(5000, 4000);
        // n2 gets a little in each second, and never all.
        stall(true, "n2");
        for (int i = 0; i < 10; i++) {
            cluster.member("n2").end = new Lsn(cluster.member("n2").end.value() + 10);
            write(1000, 1000);
        }
        assertThat(required()).as("n3 is away").isPresent();
        cluster.kill("n1");
        cluster.run(1500);
        assertThat(cluster.open()).contains(N2);
    }

    @Test
    void aStandbyThatComesBackHasToCatchUpFirst() {
        stall(true, "n2", "n3");
        write(400L << 20, 6000);
        var first = required().orElseThrow().end();
        write(100L << 20, 1000);
        assertThat(required().orElseThrow().end()).as("few entries").isEqualTo(first);
        write(200L << 20, 1000);
        assertThat(required().orElseThrow().end()).isEqualTo(cluster.member("n1").end);
    }

    @Test
    void anAilingPrimaryDoesNotHandOverToOldData() {
        stall(true, "n2", "n3");
        write(5000, 6000);
        cluster.member("n1").flags = new Observation.Flags(false, false, false, false, false, true);
        cluster.run(10_000);
        assertThat(cluster.log).noneMatch(line -> line.contains("rule 27"));
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void aHandoverThatAllowsTheLossEndsTheRequirement() {
        stall(true, "n2", "n3");
        write(5000, 6000);
        cluster.give("n1", request(7, "switchover", "n3", "allow_loss"));
        cluster.run(4000);
        assertThat(cluster.open()).contains(N3);
    }

    /** The standbys lag by a moment when the power fails, and only they boot. */
    private void bootTheStandbys() {
        for (var name : List.of("n1", "n2", "n3")) {
            cluster.give(name, new Event.FailoverConfigured(100, 5000, -1, WAIT_MILLIS));
        }
        stall(true, "n2", "n3");
        write(5000, 100);
        for (var name : List.of("n1", "n2", "n3")) cluster.kill(name);
        stall(false, "n2", "n3");
        cluster.start("n2");
        cluster.start("n3");
        cluster.run(WAIT_MILLIS - 1000);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void afterAStartOfAllServersTheLastPrimaryIsWaitedFor() {
        bootTheStandbys();
        assertThat(whyNoPrimary("n3")).contains("rule 97", "last_primary_wait",
                "(n1; it is not known whether WAL is missing)");
        cluster.start("n1");
        cluster.run(3000);
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void aLastPrimaryThatIsRefusedForItsReleaseIsWaitedForWithoutLimit() {
        bootTheStandbys();
        cluster.install("n1", "1.7.0");
        cluster.start("n1");
        cluster.run(20_000);
        assertThat(cluster.open()).isEmpty();
        assertThat(whyNoPrimary("n3")).contains("rule 97");
    }

    @Test
    void theWaitEndsAndTheHistorySaysThatTheLossIsNotKnown() {
        bootTheStandbys();
        cluster.run(5000);
        assertThat(cluster.open()).isPresent();
        assertThat(cluster.member("n2").state.cluster().latest().orElseThrow().why())
                .endsWith("the data loss is not known: n1 was not heard since this node started");
    }

    @Test
    void aLastPrimaryThatRecoversForLongIsWaitedFor() {
        for (var name : List.of("n1", "n2", "n3")) {
            cluster.give(name, new Event.FailoverConfigured(100, 5000, -1, WAIT_MILLIS));
        }
        for (var name : List.of("n1", "n2", "n3")) cluster.kill(name);
        cluster.start("n2");
        cluster.start("n3");
        cluster.crash("n1");
        cluster.run(WAIT_MILLIS / 2);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void aLastPrimaryWithoutItsDataIsNotWaitedFor() {
        bootTheStandbys();
        cluster.member("n1").identity = DataIdentity.NONE;
        cluster.member("n1").end = cluster.member("n2").end;
        cluster.start("n1");
        cluster.run(900);
        assertThat(cluster.member("n2").state.cluster().latest().orElseThrow().node()).isNotEqualTo(N1);
    }

    /** The standbys wait twice as long from now on, and the primary starts with an empty state directory. */
    private void bootThePrimaryWithoutItsState() {
        for (var name : List.of("n2", "n3")) {
            cluster.give(name, new Event.FailoverConfigured(100, 5000, -1, 2 * WAIT_MILLIS));
        }
        cluster.forget("n1");
        cluster.run(5000);
    }

    @Test
    void aLastPrimaryWithoutItsStateIsWaitedForIfItHasMoreWal() {
        bootTheStandbys();
        bootThePrimaryWithoutItsState();
        assertThat(cluster.open()).isEmpty();
        assertThat(whyNoPrimary("n3")).contains("rule 97");
        cluster.run(WAIT_MILLIS);
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void aLastPrimaryWithoutItsStateIsNotWaitedForIfItsFurtherWalHasNoCommit() {
        bootTheStandbys();
        cluster.member("n1").bytesWithoutCommit = cluster.member("n1").end.bytesAfter(cluster.member("n2").end);
        bootThePrimaryWithoutItsState();
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void aLastPrimaryThatDoesNotAnswerTheQuestionAboutItsCommitsIsWaitedFor() {
        bootTheStandbys();
        cluster.member("n1").bytesWithoutCommit = Long.MAX_VALUE;
        cluster.member("n1").comparesNothing = true;
        bootThePrimaryWithoutItsState();
        assertThat(whyNoPrimary("n3")).contains("rule 97");
    }

    @Test
    void aLastPrimaryWithoutStateAndIdentityIsWaitedForAndCanBeAdopted() {
        bootTheStandbys();
        cluster.member("n1").identity = DataIdentity.NONE;
        bootThePrimaryWithoutItsState();
        assertThat(whyNoPrimary("n3")).contains("rule 97");
        cluster.give("n1", new Event.Requested(7, new Request.Adopt(Optional.empty(), Timeline.NONE)));
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().toString()).contains("would adopt");
    }

    @Test
    void theWaitForTheLastPrimaryDoesNotCountAsPromotionTime() {
        bootTheStandbys();
        cluster.run(10_000);
        assertThat(cluster.open()).isPresent();
        assertThat(cluster.log).noneMatch(line -> line.contains("rule 50"));
    }

    @Test
    void aPauseDoesNotCountAsPromotionTime() {
        cluster.give("n1", request(7, "pause"));
        cluster.run(1000);
        cluster.kill("n1");
        cluster.run(WAIT_MILLIS);
        assertThat(cluster.open()).isEmpty();
        cluster.give("n2", request(8, "resume"));
        cluster.run(5000);
        assertThat(cluster.open()).isPresent();
        assertThat(cluster.log).noneMatch(line -> line.contains("rule 50"));
    }

    @Test
    void aRestoredLastPrimaryIsWaitedForUntilItsArchiveEnds() {
        bootTheStandbys();
        var restored = cluster.member("n1");
        restored.identity = DataIdentity.NONE;
        restored.end = cluster.member("n2").end;
        restored.endProven = false;
        restored.flags = restoring(false);
        cluster.start("n1");
        for (var name : List.of("n1", "n2", "n3")) {
            cluster.give(name, new Event.FailoverConfigured(100, 5000, -1, WAIT_MILLIS + 300_000));
        }
        cluster.run(20_000);
        assertThat(whyNoPrimary("n3")).contains("rule 97");

        restored.flags = restoring(true);
        cluster.run(5000);
        assertThat(cluster.open()).isPresent();
    }

    private static Observation.Flags restoring(boolean archiveEnds) {
        return new Observation.Flags(false, false, false, false, false, false, false, false, true, false, false,
                archiveEnds, false, false);
    }

    @Test
    void aLastPrimaryWithoutItsStateAlsoWaitsWhenItLeads() {
        bootTheStandbys();
        bootThePrimaryWithoutItsState();
        cluster.loses = (from, sent) -> !from.equals(N1) && SmallCluster.isCandidacy(sent);
        for (var name : List.of("n2", "n3")) cluster.kill(name);
        for (var name : List.of("n2", "n3")) cluster.start(name);
        cluster.run(10_000);
        assertThat(cluster.member("n1").state.raft().isLeader()).isTrue();
        assertThat(whyNoPrimary("n3")).contains("rule 97");
    }

    @Test
    void aLastPrimaryWithoutItsStateIsWaitedForUntilItIsKnownToHaveNoMoreWal() {
        bootTheStandbys();
        cluster.member("n1").end = cluster.member("n2").end;
        cluster.member("n1").endProven = false;
        bootThePrimaryWithoutItsState();
        assertThat(cluster.open()).isEmpty();
        cluster.member("n1").endProven = true;
        cluster.run(2000);
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void aLastPrimaryThatCannotBeAdmittedSaysThatItHasLostItsState() {
        bootTheStandbys();
        cluster.kill("n3");
        cluster.forget("n1");
        cluster.run(5000);
        cluster.give("n1", new Event.Requested(7, new Request.Adopt(Optional.empty(), Timeline.NONE)));
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().toString())
                .contains("its state directory is new");
    }

    @Test
    void aLastPrimaryWithTheDataOfAnotherSystemIsNotWaitedFor() {
        bootTheStandbys();
        cluster.member("n1").systemIdentifier++;
        bootThePrimaryWithoutItsState();
        assertThat(cluster.open()).isPresent();
    }

    @Test
    void oneStandbyThatHasFollowedThePrimaryIsEnough() {
        for (var name : List.of("n2", "n3")) {
            cluster.give(name, new Event.FailoverConfigured(100, 5000, -1, WAIT_MILLIS));
        }
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.loses = (from, sent) -> from.equals(N3) && SmallCluster.isCandidacy(sent);
        cluster.start("n2");
        cluster.run(4000);
        assertThat(cluster.open()).contains(N2);
    }

    /** B16: the primary has served for longer than a promotion may take, as on any real site. */
    @Test
    void aPrimaryThatStopsDuringAPauseHandsNothingOver() {
        cluster.give("n1", request(7, "pause"));
        cluster.run(40_000);
        cluster.member("n1").phase = Phase.STOPPING;
        cluster.run(200);
        cluster.kill("n1");
        cluster.run(10_000);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void aPrimaryThatStopsIsNoOverduePromotion() {
        cluster.run(40_000);
        cluster.member("n1").phase = Phase.STOPPING;
        cluster.run(200);
        assertThat(cluster.log).noneMatch(line -> line.contains("rule 50"));
    }

    /** B16: that it was told to lead is no operator's wish, since rule 82 tells the last primary so. */
    @Test
    void duringAPauseALastPrimaryThatCannotGoOnAfterAllIsNotReplaced() {
        cluster.give("n1", request(7, "pause"));
        cluster.run(100);
        cluster.kill("n1");
        cluster.run(3000);
        cluster.loses = (from, sent) -> {
            if (sent.envelope().message() instanceof PeerMessage.Raft(Message.TimeoutNow _)) {
                cluster.member("n1").failure = "it cannot replay";
            }
            return false;
        };
        cluster.start("n1");
        cluster.run(10_000);
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 82"));
        assertThat(cluster.open()).isEmpty();
    }
}
