package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** A playbook calls found() and join() at each run, with the hosts that its inventory has by then. */
@Tag("cluster")
@Tag("turn")
class RepeatedInstallTest {
    @Test
    @Guards(P11)
    void membersTakeALongerListAndChangeNothing() throws IOException {
        try (var cluster = JoinTest.ordinaryServers(4)) {
            cluster.startAll();
            cluster.awaitWhole();
            var members = cluster.nodes().subList(0, 3);
            var founder = members.getFirst();
            var three = JoinTest.listOf(members);
            var four = JoinTest.listOf(cluster.nodes());
            var join = JoinTest.joinIn(JoinTest.install(founder, "found('" + three + "')"));
            JoinTest.install(members.get(1), join + ")");
            JoinTest.install(members.get(2), join + ", witness => true)");
            var needsRestart = Recipe.blocksIn("ansible.md", "In your own tasks").getFirst().getFirst();
            for (var node : members) assertThat(node.sql(needsRestart).single()).isEqualTo("t");
            founder.restart();
            founder.awaitAccepting(LIMIT);
            assertThatThrownBy(() -> JoinTest.install(founder, "found('" + four + "')"))
                    .as("a cluster starts only if all have the same list").hasMessageContaining("other settings");
            members.subList(1, 3).forEach(Node::restart);
            JoinTest.awaitStates(cluster, "n1 streaming, n2 streaming, n3 witness");
            for (var node : members) {
                Await.condition(node + " knows its cluster", LIMIT,
                        () -> node.sql("select cluster_id is not null from pg_replica.status()").single().equals("t"),
                        cluster::describe);
            }
            var before = lists(members);

            var longer = JoinTest.joinIn(JoinTest.install(founder, "found('" + four + "')")) + ")";
            for (var node : members) assertThat(JoinTest.install(node, longer)).contains("of the cluster already");
            JoinTest.install(cluster.node("n4"), longer);
            cluster.node("n4").restart();
            JoinTest.awaitStates(cluster, "n3 witness, n4 streaming");

            assertThat(JoinTest.install(founder, "found('" + four + "')")).contains("needs no restart");
            for (var node : members) {
                assertThat(JoinTest.install(node, longer)).contains("of the cluster already");
                assertThat(node.sql(needsRestart).single()).isEqualTo("f");
            }
            assertThatThrownBy(() -> JoinTest.install(founder, "found('" + four.replaceAll("[0-9]+$", "1") + "')"))
                    .as("another port for n4").hasMessageContaining("edit pg_replica.nodes");
            assertThat(lists(members)).isEqualTo(before);
        }
    }

    @Test
    @Guards(P11)
    void aSecretThatIsNotWrittenYetStaysTheSame() {
        try (var cluster = JoinTest.ordinaryServers(3)) {
            var founder = cluster.node("n1").start();
            founder.awaitAccepting(LIMIT);
            var found = "found('" + JoinTest.listOf(cluster.nodes()) + "'";
            var secret = JoinTest.install(founder, found + ", write => false)")
                    .replaceAll("(?s).* ([0-9]+-[0-9]+-[0-9a-f]+-[0-9a-f]+)\n.*", "$1");
            assertThat(secret).matches("[-0-9a-f]+");

            assertThat(JoinTest.install(founder, found + ", write => false)")).contains(secret);
            assertThat(JoinTest.install(founder, found + ")")).as("a trial's output may have been shown around")
                    .doesNotContain(secret);
        }
    }

    private static List<String> lists(List<Node> nodes) {
        return nodes.stream()
                .map(node -> node.sql("select setting from pg_file_settings where name = 'pg_replica.nodes'").single())
                .toList();
    }
}
