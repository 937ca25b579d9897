package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;

/** A standby that has received WAL and not replayed it is shown as such, and is the second choice. */
class ReplayLagTest {
    private static final long LAG = 300L << 20;

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void lag(String node) {
        var standby = cluster.member(node);
        standby.stalled = true;
        standby.endProven = false;
        standby.halfRecordBytes = LAG;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + LAG);
        cluster.run(1000);
    }

    private String shown(int row, String column) {
        var members = Publisher.members(new Turn(cluster.member("n1").state, cluster.now));
        return members.rows().get(row).get(members.columns().indexOf(column));
    }

    @ParameterizedTest
    @CsvSource({"n2, n3", "n3, n2"})
    void withEqualWalTheStandbyThatHasReplayedItIsPromoted(String lagging, String current) {
        lag(lagging);
        cluster.kill("n1");
        cluster.run(1500);
        assertThat(cluster.open()).contains(new NodeId(current));
    }

    @Test
    void aHigherPriorityGoesBeforeReplay() {
        cluster.give("n2", new Event.FailoverConfigured(101, 5000, -1, 0));
        lag("n2");
        cluster.kill("n1");
        cluster.run(1500);
        assertThat(cluster.member("n2").state.raft().isLeader()).isTrue();
    }

    @Test
    void aSwitchoverHasConflictsCanceledOnItsTargetOnlyAndForAsLongAsItLags() {
        cluster.member("n2").halfRecordBytes = LAG;
        cluster.member("n3").halfRecordBytes = LAG;
        cluster.run(1000);
        assertThat(cluster.last("n2", Action.HurryReplay.class)).isEmpty();
        cluster.give("n1", request(1, "switchover", "n2"));
        cluster.run(5000);
        assertThat(cluster.last("n2", Action.HurryReplay.class).orElseThrow().untilMillis())
                .isBetween(cluster.now + 1000, cluster.now + 2000);
        assertThat(cluster.last("n3", Action.HurryReplay.class)).isEmpty();
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    @Test
    void membersAndTheDryRunShowIt() {
        lag("n2");
        assertThat(shown(1, "reason")).contains("replay lag", "300 MB");
        assertThat(shown(1, "replay_lag_bytes")).isEqualTo(Long.toString(LAG));
        assertThat(shown(2, "reason")).isEmpty();
        assertThat(shown(2, "replay_lag_bytes")).isEqualTo("0");
        assertThat(shown(0, "replay_lag_bytes")).isEmpty();
        cluster.give("n1", request(1, "can_take_over", "n2"));
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).contains("n2 can take over", "300 MB");
    }
}
