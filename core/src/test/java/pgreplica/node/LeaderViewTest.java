package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.leader.LeaderView;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Settings;
import pgreplica.node.state.Mandate;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Turn;

/** A leader's view of the other nodes, tested by the decisions that follow from it (P4). */
class LeaderViewTest {
    private static final int LAG = 1000;
    private final SmallCluster cluster = SmallCluster.founded(3);

    private void configure(String node, int priority, long maxFailoverLag) {
        cluster.inside(node, turn -> {
            turn.settings = SmallCluster.like(turn.settings, priority, maxFailoverLag, false, 0);
        });
    }

    private void leaveBehind(String... nodes) {
        for (var node : nodes) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + LAG);
        cluster.run(1000);
    }

    private String primaryWithoutN1() {
        cluster.kill("n1");
        cluster.run(6000);
        return cluster.open().map(NodeId::name).orElse("none");
    }

    @Test
    void asMuchAsMaxFailoverLagMayBeLost() {
        for (var node : List.of("n2", "n3")) configure(node, 100, LAG);
        leaveBehind("n2", "n3");
        assertThat(primaryWithoutN1()).as(() -> String.join("\n", cluster.log)).isNotEqualTo("none");
        assertThat(cluster.log).anyMatch(line -> line.contains("data loss: at least " + LAG + " bytes"));
    }

    @Test
    void noMoreThanMaxFailoverLagMayBeLost() {
        for (var node : List.of("n2", "n3")) configure(node, 100, LAG - 1);
        leaveBehind("n2", "n3");
        assertThat(primaryWithoutN1()).isEqualTo("none");
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 130") && line.endsWith("(" + LAG + " bytes)"));
    }

    @Test
    void aStandbyWithAllWalIsPromotedWithoutLoss() {
        for (var node : List.of("n2", "n3")) configure(node, 100, 0);
        assertThat(primaryWithoutN1()).as(() -> String.join("\n", cluster.log)).isNotEqualTo("none");
        assertThat(cluster.log).anyMatch(line -> line.endsWith("is not known: n1 may have had later commits"));
    }

    @Test
    void amongEqualsTheHigherPriorityIsPrimary() {
        configure("n3", 101, -1);
        cluster.run(1000);
        assertThat(primaryWithoutN1()).isEqualTo("n3");
    }

    @Test
    void amongFiveEqualsTheHighestPriorityIsPrimaryWhoeverIsElected() {
        for (var elected : List.of("n2", "n3", "n4", "n5")) {
            var five = SmallCluster.founded(5);
            for (int i = 1; i <= 5; i++) five.give("n" + i, new Event.FailoverConfigured(100 + i, 5000, -1, 0));
            five.run(1000);
            Elections.letWin(five, elected);
            five.kill("n1");
            five.run(6000);
            assertThat(five.open()).as("%s was elected", elected).contains(new NodeId("n5"));
        }
    }

    @Test
    void priorityCountsAlthoughACrashedPrimarySawAnotherStandbyAhead() {
        cluster.give("n1", new Event.FailoverConfigured(100, 0, -1, 0));
        configure("n3", 101, -1);
        leaveBehind("n3");
        cluster.member("n3").end = cluster.member("n1").end;
        cluster.member("n1").phase = Phase.CRASH_RECOVERY;
        cluster.run(3000);
        assertThat(cluster.log).anyMatch(line -> line.contains("node n1] handing leadership to n2"));
        assertThat(cluster.open()).contains(new NodeId("n3"));
    }

    @Test
    void moreWalGoesBeforePriority() {
        configure("n3", 101, -1);
        leaveBehind("n3");
        assertThat(primaryWithoutN1()).isEqualTo("n2");
    }

    @Test
    void priorityZeroIsNeverPrimaryWhateverItHas() {
        configure("n3", 0, -1);
        leaveBehind("n2");
        cluster.member("n2").stalled = false;
        assertThat(primaryWithoutN1()).isEqualTo("n2");
        assertThat(cluster.log).as("it is not even asked to lead")
                .noneMatch(line -> line.contains("handing leadership to n3"));
    }

    @Test
    void aPromotionThatDoesNotEndIsLeftToAnother() {
        configure("n2", 101, -1);
        cluster.run(1000);
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        assertThat(primaryWithoutN1()).isEqualTo("none");
        assertThat(cluster.last("n2", Action.Promote.class)).isPresent();
        cluster.run(23_000);
        assertThat(cluster.open()).isEmpty();
        cluster.run(10_000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n3"));
    }

    /** The node that was appointed in between was never primary, and has nothing to lose. */
    @Test
    void theLastPrimarysWalStillCountsAfterAFailedPromotion() {
        for (var node : List.of("n2", "n3")) configure(node, 100, LAG - 1);
        leaveBehind("n3");
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        cluster.kill("n1");
        cluster.run(34_000);
        assertThat(cluster.log).anyMatch(line -> line.contains("handing leadership to n3"));
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isEmpty();
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 130") && line.endsWith("(" + LAG + " bytes)"));
    }

    @Test
    void theLastPrimarysLossIsLoggedAfterAFailedPromotion() {
        leaveBehind("n3");
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        cluster.kill("n1");
        cluster.run(34_000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n3"));
        assertThat(cluster.log).anyMatch(
                line -> line.contains("replaces n2") && line.contains("data loss: at least " + LAG + " bytes"));
    }

    /** WAL that the former primary writes after its fence was closed was acknowledged to nobody. */
    @Test
    void theTargetOfAHandoverIsNotHeldBackByMaxFailoverLag() {
        for (var node : List.of("n1", "n2", "n3")) configure(node, 100, 0);
        cluster.run(1000);
        cluster.give("n1", request(1, "failover"));
        cluster.loses = (from, sent) -> {
            if (SmallCluster.isCandidacy(sent)) {
                for (var standby : List.of("n2", "n3")) cluster.member(standby).stalled = true;
                cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + LAG);
            }
            return false;
        };
        cluster.run(5000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isPresent()
                .isNotEqualTo(Optional.of(new NodeId("n1")));
    }

    /** Otherwise there would be no primary, even when this one is well again. */
    @Test
    void anAilingPrimaryGoesOnWhereTooMuchWouldBeGivenUp() {
        for (var node : List.of("n1", "n2", "n3")) configure(node, 100, LAG - 1);
        leaveBehind("n2", "n3");
        cluster.member("n1").flags = new Observation.Flags(false, false, false, false, false, true);
        cluster.run(6000);
        assertThat(cluster.log).anyMatch(line -> line.contains("still lacks " + LAG + " bytes of WAL"));
        cluster.member("n1").flags = Observation.Flags.NONE;
        cluster.run(4000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n1"));
    }

    private LeaderView outlook(String node, java.util.function.Consumer<Turn> change) {
        var turn = new Turn(cluster.member(node).state, cluster.now);
        change.accept(turn);
        return new LeaderView(turn);
    }

    /** B16. */
    @Test
    void theLastPrimaryDoesNotCountAsReturnedIfAnotherNodeHasMore() {
        assertThat(outlook("n2", _ -> {}).returned()).contains(new NodeId("n1"));
        cluster.member("n3").stalled = true;
        cluster.member("n3").end = new Lsn(cluster.member("n3").end.value() + LAG);
        cluster.run(1000);
        assertThat(outlook("n2", _ -> {}).returned()).isEmpty();
    }

    /** B8: what the primary has more was written behind its closed fence. */
    @Test
    void aNodeThatWasToldToTakeOverPassesLeadershipOnAndNotBack() {
        leaveBehind("n2");
        leaveBehind("n3");
        assertThat(outlook("n2",
                turn -> turn.leadership = turn.leadership.leading(cluster.now)
                        .with(Mandate.of(Mandate.Origin.APPROVED_HANDOVER)))
                .successor())
                .contains(new NodeId("n3"));
    }

    @Test
    void aNodeSaysWhyItCannotBePrimary() {
        cluster.run(1000);
        assertThat(outlook("n2", turn -> {}).selfObstacle()).isEmpty();
        assertThat(outlook("n2", turn -> turn.operation = PendingOperation.restart(Event.Work.NONE, turn.now))
                .selfObstacle())
                .contains("its Postgres is being restarted");
        assertThat(outlook("n2", turn -> {
            var had = turn.settings;
            turn.settings = new Settings(had.self(), had.listed(), had.electionTimeoutMillis(), had.priority(),
                    had.crashRestartGraceMillis(), had.maxFailoverLagBytes(), had.lastPrimaryWaitMillis(), had.sync(),
                    had.witness(), had.version(),
                    had.collation(), true, 0);
        }).selfObstacle()).contains("Postgres is down here for a rewind or clone");
    }

    /** The timeline that a promotion leaves is known to all, also if nobody could record it in time (P7). */
    @Test
    void aForkThatNobodyHeardOfIsRecordedBeforeTheNextPromotion() {
        cluster.run(1000);
        cluster.kill("n1");
        while (cluster.member("n2").phase != Phase.PRIMARY && cluster.member("n3").phase != Phase.PRIMARY)
            cluster.run(5);
        var promoted = cluster.member("n2").phase == Phase.PRIMARY ? "n2" : "n3";
        cluster.loses = (from, sent) -> true;
        cluster.run(3000);
        var third = cluster.member(promoted).timeline;
        assertThat(cluster.member(promoted).state.cluster().appointmentOf(third).orElseThrow().fork()).isEmpty();
        cluster.loses = (from, sent) -> false;
        cluster.start(promoted);
        cluster.run(5000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(promoted));
        assertThat(cluster.member(promoted).timeline).isNotEqualTo(third);
        assertThat(cluster.member(promoted).state.cluster().appointmentOf(third).orElseThrow().fork()).isPresent();
    }

    @Test
    void aLimitOfZeroAllowsNothingToBeLost() {
        for (var node : List.of("n2", "n3")) configure(node, 100, 0);
        leaveBehind("n2", "n3");
        assertThat(primaryWithoutN1()).isEqualTo("none");
    }
}
