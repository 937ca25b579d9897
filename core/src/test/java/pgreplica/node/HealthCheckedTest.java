package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.node.message.Event;

/** How the core reacts to the operator's own check of the primary (decision 24). */
class HealthCheckedTest {
    private static final Optional<NodeId> PRIMARY = Optional.of(new NodeId("n1"));
    private static final int GRACE_MILLIS = 5000;

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void tell(long passedAtMillis, long failingSinceMillis) {
        cluster.give("n1", new Event.HealthChecked(passedAtMillis, failingSinceMillis, GRACE_MILLIS));
    }

    private long requests() {
        return cluster.log.stream().filter(line -> line.contains("asks for a failover")).count();
    }

    @Test
    void aCheckThatKeepsFailingEndsInAFailover() {
        tell(cluster.now - 1, cluster.now);
        cluster.run(GRACE_MILLIS - 100);
        assertThat(cluster.open()).isEqualTo(PRIMARY);
        assertThat(requests()).isZero();
        cluster.run(3000);
        assertThat(cluster.open()).isPresent().isNotEqualTo(PRIMARY);
        assertThat(requests()).isEqualTo(1);
        assertThat(cluster.log).anyMatch(line -> line.contains("granted its failover"));
    }

    @Test
    void aCheckThatPassesAgainInTimeEndsInNothing() {
        tell(cluster.now - 1, cluster.now);
        cluster.run(GRACE_MILLIS - 100);
        tell(cluster.now, 0);
        cluster.run(3L * GRACE_MILLIS);
        assertThat(requests()).isZero();
    }

    /** A command that passes nowhere costs one failover, and not one after the other. */
    @Test
    void aCheckThatNeverPassedHereSaysNothing() {
        tell(0, cluster.now);
        cluster.run(10L * GRACE_MILLIS);
        assertThat(requests()).isZero();
        assertThat(cluster.open()).isEqualTo(PRIMARY);
    }

    /** P10: each attempt holds up writes for a moment. */
    @Test
    void aFailoverThatIsRefusedIsAskedForLessAndLessOften() {
        // While failover is paused, the health check's requests are refused.
        cluster.give("n1", request(1, "pause"));
        cluster.run(1000);
        tell(cluster.now - 1, cluster.now);
        cluster.run(GRACE_MILLIS + 2000);
        assertThat(requests()).isEqualTo(1);
        cluster.run(2L * GRACE_MILLIS);
        assertThat(requests()).isEqualTo(2);
        cluster.run(2L * GRACE_MILLIS);
        assertThat(requests()).as("it waits four times as long now").isEqualTo(2);

        tell(cluster.now, 0);
        tell(cluster.now, cluster.now);
        cluster.run(GRACE_MILLIS + 2000);
        assertThat(requests()).as("it has passed since").isEqualTo(3);
        assertThat(cluster.open()).isEqualTo(PRIMARY);
    }
}
