package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.message.Action;
import pgreplica.node.report.Checks;
import pgreplica.node.state.Turn;

/** The list of removed nodes gets no longer than 64 names (P10). */
class RemovedNamesTest {
    private final SmallCluster cluster = SmallCluster.founded(5);

    @Test
    void aFullListIsReportedAndRefusesUntilANameIsFreed() {
        removeFormerHosts(63);
        assertThat(row()).contains("true");
        assertThat(call("remove_node", "n5").ok()).isTrue();
        assertThat(row()).contains("false", "this list is full, so remove_node() refuses");
        assertThat(call("remove_node", "n5").ok()).as("the same call again").isTrue();
        assertThat(call("remove_node", "n4").text()).contains("n4 stays in the cluster", "add_node() for 1 or more");
        assertThat(call("add_node", "h0").ok()).isTrue();
        assertThat(call("remove_node", "n4").ok()).isTrue();
        assertThat(cluster.member("n2").state.cluster().removed()).hasSize(64);
    }

    @Test
    void aLongerListOfAnOlderReleaseStaysAndCanBeShortened() {
        removeFormerHosts(70);
        assertThat(call("remove_node", "n5").text()).contains("add_node() for 7 or more");
        for (int i = 0; i < 7; i++) call("add_node", "h" + i);
        assertThat(call("remove_node", "n5").ok()).isTrue();
    }

    private void removeFormerHosts(int count) {
        for (int i = 0; i < count; i++) {
            var removal = new ClusterCommand.SetRemoved(new NodeId("h" + i), true);
            cluster.inside("n1", turn -> Consensus.propose(turn, removal));
            cluster.run(20);
        }
    }

    private Action.Reply call(String function, String node) {
        cluster.done.clear();
        cluster.give("n1", Calls.request(1, function, node));
        cluster.run(3000);
        return cluster.last("n1", Action.Reply.class).orElseThrow();
    }

    private List<String> row() {
        return Checks.rows(new Turn(cluster.member("n2").state, cluster.now)).stream()
                .filter(row -> row.getFirst().equals("removed nodes")).findFirst().orElseThrow();
    }
}
