package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;

/** The host looks at a server often while a change that was asked for should show soon, but never for ever. */
class ExpectationTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    /** Until when the host of this node looks often; 0 if it does not. */
    private long until(String node) {
        return cluster.last(node, Action.LookOften.class).map(Action.LookOften::untilMillis).orElse(0L);
    }

    private void runUntilAsked(String node, Class<? extends Action> what) {
        long latest = cluster.now + 10_000;
        while (cluster.last(node, what).isEmpty() && cluster.now < latest) cluster.run(5);
        assertThat(cluster.last(node, what)).as("%s is asked of %s", what.getSimpleName(), node).isPresent();
    }

    @Test
    void inCalmNothingIsAwaited() {
        cluster.run(60_000);
        assertThat(cluster.done.stream().map(SmallCluster.Done::action)).noneMatch(Action.LookOften.class::isInstance);
    }

    @Test
    void aPromotionIsAwaitedUntilItIsSeen() {
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        cluster.kill("n1");
        runUntilAsked("n2", Action.Promote.class);
        assertThat(until("n2")).isEqualTo(cluster.now + 30_000);

        var promoted = cluster.member("n2");
        promoted.parent = promoted.timeline;
        promoted.fork = promoted.end;
        promoted.timeline = cluster.last("n2", Action.Promote.class).orElseThrow().timeline();
        promoted.phase = Phase.PRIMARY;
        cluster.run(5);
        assertThat(until("n2")).isZero();
    }

    /** The promotion is asked for again and again meanwhile. */
    @Test
    void aPromotionThatNeverComesIsNotAwaitedForEver() {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.like(turn.settings, 0, -1, false, 0));
        cluster.run(1000);
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        cluster.kill("n1");
        runUntilAsked("n2", Action.Promote.class);
        long first = until("n2");
        cluster.run(60_000);
        assertThat(cluster.done.stream().filter(one -> one.action() instanceof Action.Promote)).hasSizeGreaterThan(5);
        assertThat(until("n2")).isEqualTo(first);
    }

    @Test
    void aStandbyIsAwaitedUntilItStreams() {
        cluster.member("n3").ignores = Action.Follow.class::isInstance;
        cluster.kill("n1");
        runUntilAsked("n3", Action.Follow.class);
        assertThat(until("n3")).isEqualTo(cluster.now + 3000);

        cluster.member("n3").upstream = cluster.open();
        cluster.run(5);
        assertThat(until("n3")).isZero();
    }
}
