package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;

/** members() and a dry run of switchover() show which nodes could be primary now. */
class TakeoverTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    @Test
    void everyNodeKnowsWhoCouldTakeOver() {
        cluster.run(2000);
        for (var viewer : List.of("n1", "n2", "n3")) {
            assertThat(judgement(viewer, "n1")).as("of the primary, by " + viewer).containsExactly("", "");
            assertThat(judgement(viewer, "n2")).as("by " + viewer).containsExactly("true", "");
            assertThat(judgement(viewer, "n3")).as("by " + viewer).containsExactly("true", "");
        }
    }

    @Test
    void everyNodeKnowsWhyAnotherCannotTakeOver() {
        cluster.inside("n2", turn -> turn.settings = SmallCluster.like(turn.settings, 0, -1, false, 0));
        cluster.kill("n3");
        cluster.run(3000);
        for (var viewer : List.of("n1", "n2")) {
            assertThat(judgement(viewer, "n2")).containsExactly("false",
                    "its pg_replica.priority is 0: it is never primary");
            assertThat(judgement(viewer, "n3")).containsExactly("false", "it is not reachable");
        }
    }

    @Test
    void aDryRunChangesNothing() {
        cluster.run(2000);
        assertThat(dryRun("n3", "n2")).isEqualTo("n2 can take over");
        assertThat(dryRun("n2", "n1")).isEqualTo("n1 is the primary");
        cluster.kill("n3");
        cluster.run(2000);
        assertThat(dryRun("n2", "n3")).isEqualTo("n3 cannot take over: it is not reachable");
        assertThat(cluster.open()).contains(new NodeId("n1"));
        assertThat(cluster.log).noneMatch(line -> line.contains("handing") || line.contains("switching over"));
    }

    private String dryRun(String asked, String of) {
        cluster.done.clear();
        cluster.give(asked, request(7, "can_take_over", of));
        cluster.run(2000);
        return cluster.last(asked, Action.Reply.class).orElseThrow().text();
    }

    private List<String> judgement(String viewer, String of) {
        var table = Publisher.members(new Turn(cluster.member(viewer).state, cluster.now));
        var row = table.rows().stream().filter(one -> one.getFirst().equals(of)).findFirst().orElseThrow();
        int first = table.columns().indexOf("can_take_over");
        return row.subList(first, first + 2);
    }
}
