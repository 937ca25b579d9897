package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.NodeId;
import pgreplica.node.message.Event;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;

/** Every node shows how warm each standby is, and among equal standbys a warm one takes over from n1. */
class WarmChoiceTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    private void warmth(int second, int third) {
        cluster.give("n2", new Event.WarmthSeen(second));
        cluster.give("n3", new Event.WarmthSeen(third));
        cluster.run(1000);
    }

    private String primaryAfter(String how) {
        cluster.give("n1", how.equals("stop") ? new Event.HandoverSeen(0, false, true) : request(1, how));
        cluster.run(4000);
        return cluster.open().map(NodeId::name).orElseGet(() -> String.join("\n", cluster.log));
    }

    private List<String> shownOn(String node) {
        var members = Publisher.members(new Turn(cluster.member(node).state, cluster.now));
        return members.rows().stream().map(row -> row.get(members.columns().indexOf("warm_percent"))).toList();
    }

    @ParameterizedTest
    @CsvSource({"failover, 10, 95, n3", "stop, 10, 95, n3", "failover, -1, 20, n3", "stop, 95, 10, n2",
            "failover, 81, 100, n2", "failover, 0, 0, n2", "stop, -1, -1, n2"})
    void aClearlyWarmerStandbyTakesOver(String how, int second, int third, String next) {
        warmth(second, third);
        assertThat(primaryAfter(how)).isEqualTo(next);
    }

    @Test
    void aHigherPriorityWins() {
        cluster.give("n2", new Event.FailoverConfigured(101, 5000, -1, 0));
        warmth(0, 100);
        assertThat(primaryAfter("failover")).isEqualTo("n2");
    }

    @Test
    void aNodeThatHasRestartedIsToldAgain() {
        warmth(40, 100);
        cluster.restartWorker("n3");
        cluster.run(2000);
        assertThat(shownOn("n3")).containsExactly("", "40", "");
    }

    @Test
    void nothingIsShownForThePrimaryForASilentNodeOrForNonsense() {
        cluster.give("n1", new Event.WarmthSeen(70));
        warmth(101, 100);
        assertThat(shownOn("n1")).containsExactly("", "", "100");
        cluster.kill("n3");
        cluster.run(5000);
        assertThat(shownOn("n1")).containsExactly("", "", "");
    }
}
