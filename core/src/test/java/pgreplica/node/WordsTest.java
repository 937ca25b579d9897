package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** When something is wrong, members(), check() and the answers to requests say what, and what to do. Guards P11. */
class WordsTest {
    /** How n1 ends its answer to a client of its own when it hands over. */
    static final String N1_RESTARTS = " becomes the primary in a moment; n1 restarts as a standby, which ends its "
            + "sessions";
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");
    private static final String ADD_NODE = "pg_replica.add_node('n3')";

    private SmallCluster cluster = SmallCluster.founded(3);

    /** The row with this first value, of the table as the node published it last; empty if there is none. */
    private Map<String, String> row(String node, String table, String first) {
        var shown = cluster.done.reversed().stream().filter(one -> one.node().name().equals(node))
                .map(SmallCluster.Done::action).filter(Action.Publish.class::isInstance)
                .flatMap(page -> ((Action.Publish) page).tables().stream()).filter(one -> one.name().equals(table))
                .findFirst();
        var cells = new HashMap<String, String>();
        for (var row : shown.map(Action.Table::rows).orElse(List.of())) {
            if (!row.getFirst().equals(first)) continue;
            for (int i = 0; i < row.size(); i++) cells.put(shown.get().columns().get(i), row.get(i));
        }
        return cells;
    }

    private void ask(String node, String verb, String... arguments) {
        cluster.give(node, request(7, verb, arguments));
    }

    private Optional<Action.Reply> reply(String node) {
        return cluster.last(node, Action.Reply.class);
    }

    @Test
    void aNodeWithoutAMajorityNamesThoseThatAreMissing() {
        cluster.loses = (from, sent) -> true;
        cluster.run(5000);
        String ofN1 = "no majority of the cluster answers: n2, n3 are unreachable";
        assertThat(row("n1", "members", "n1")).containsEntry("reason", ofN1);
        assertThat(row("n1", "checks", "primary")).containsEntry("ok", "false").containsEntry("problem", ofN1);
        assertThat(cluster.last("n1", Action.SetLease.class).orElseThrow().why()).as("for clients").isEqualTo(ofN1);
        assertThat(row("n2", "checks", "primary").get("problem")).endsWith("n1, n3 are unreachable");
        ask("n1", "failover");
        assertThat(reply("n1").orElseThrow().text()).startsWith(ofN1);

        cluster.loses = (from, sent) -> false;
        cluster.run(8000);
        for (var node : List.of("n1", "n2", "n3")) {
            assertThat(row(node, "checks", "primary")).containsEntry("ok", "true").containsEntry("value",
                    cluster.open().orElseThrow().name());
        }
    }

    @Test
    void everyNodeSaysWhyTheLeaderPromotesNobody() {
        ask("n1", "pause");
        cluster.run(1000);
        cluster.kill("n1");
        cluster.run(5000);
        for (var node : List.of("n2", "n3")) {
            assertThat(row(node, "checks", "primary").get("problem")).startsWith("no node accepts writes")
                    .contains("pg_replica.resume()");
        }
    }

    @Test
    void aNodeThatRestartsDoesNotLogThePastElectionAgain() {
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(cluster.log).filteredOn(line -> line.contains("is elected primary on timeline 3")).hasSize(2);
        var standby = cluster.open().orElseThrow().equals(N3) ? "n2" : "n3";
        cluster.log.clear();
        cluster.restartWorker(standby);
        cluster.start("n1");
        cluster.run(8000);
        assertThat(cluster.log).isNotEmpty().noneMatch(line -> line.contains("is elected primary"));
    }

    @Test
    void aLostPrimaryIsNoPrimaryOnceItIsReplaced() {
        cluster.kill("n1");
        cluster.run(5000);
        String primary = cluster.open().orElseThrow().name();
        for (var node : List.of("n2", "n3")) {
            var lost = row(node, "members", "n1");
            assertThat(lost).containsEntry("role", "").containsEntry("lag_bytes", "");
            assertThat(lost.get("reason")).endsWith(primary + " has replaced it as primary");
            assertThat(row(node, "members", primary)).containsEntry("role", "primary");
        }
    }

    @Test
    void nobodySaysThatASilentStandbyLacksNothing() {
        cluster.kill("n3");
        cluster.run(4000);
        assertThat(row("n1", "members", "n3")).containsEntry("lag_bytes", "").containsEntry("lag_seconds", "");
    }

    @Test
    void aRemovedNodeThatRunsIsShownAlsoAfterARestartOfTheOthers() {
        ask("n1", "remove_node", "n3");
        cluster.run(3000);
        cluster.start("n2");
        cluster.run(8000);
        assertThat(row("n2", "members", "n3")).containsEntry("state", "removed").containsEntry("voter", "false");
        assertThat(row("n2", "members", "n3").get("reason")).contains(ADD_NODE);
        assertThat(row("n3", "checks", "cluster").get("problem")).contains(ADD_NODE);
    }

    @Test
    void aNewMachineWithARemovedNameIsToldOfAddNode() {
        cluster.kill("n3");
        ask("n1", "remove_node", "n3");
        cluster.run(10_000);
        cluster.forget("n3");
        cluster.run(4000);
        assertThat(row("n1", "members", "n3")).containsEntry("state", "removed").containsEntry("voter", "false");
        assertThat(row("n1", "members", "n3").get("reason")).contains(ADD_NODE);
        assertThat(row("n1", "removed", "n3")).as("for join()").isNotEmpty();
        assertThat(row("n3", "checks", "cluster").get("fix")).contains(ADD_NODE);

        ask("n1", "add_node", "n3");
        cluster.run(8000);
        assertThat(row("n1", "members", "n3")).containsEntry("state", "streaming").containsEntry("voter", "true");
    }

    /** Such a server accepts the founder's connection, and has no node yet that would speak. */
    @Test
    void aServerThatHasJoinedWaitsForItsRestart() {
        cluster = new SmallCluster(3);
        cluster.member("n2").up = false;
        cluster.run(4000);
        assertThat(row("n1", "members", "n2").get("reason")).contains("has joined and waits for its restart");
        assertThat(row("n1", "checks", "cluster").get("problem")).contains("node n2", "waits for its restart");

        cluster.give("n1", new Event.PeerLost(N2, 0));
        cluster.run(4000);
        assertThat(row("n1", "checks", "cluster").get("problem")).endsWith("not reachable");
    }

    @Test
    void aPortThatIsClosedInOneDirectionIsNamed() {
        cluster.give("n2", new Event.PeerLost(N3, 0));
        cluster.run(5000);
        assertThat(row("n2", "members", "n3")).containsEntry("reason",
                "it is heard, but n2 cannot reach its port 5533");
    }

    @Test
    void everyNodeSaysWhyAStandbyDoesNotStream() {
        String why = "this node cannot stream from node \"n1\": no pg_hba.conf entry";
        cluster.member("n2").upstream = Optional.empty();
        cluster.member("n2").ignores = Action.Follow.class::isInstance;
        cluster.give("n2", new Event.StreamFailed(why));
        cluster.run(2000);
        assertThat(row("n3", "members", "n2")).containsEntry("state", "connecting").containsEntry("reason", why);

        cluster.member("n2").upstream = Optional.of(new NodeId("n1"));
        cluster.run(2000);
        assertThat(row("n3", "members", "n2")).containsEntry("state", "streaming").containsEntry("reason", "");
    }

    @Test
    void followClusterNamesTheSettingThatItNeeds() {
        ask("n1", "follow_cluster");
        cluster.run(5000);
        assertThat(reply("n1").orElseThrow().text()).contains("pg_replica.other_cluster");
    }

    @Test
    void aStandbyAnswersASwitchoverWhenTheNewPrimaryTakesWrites() {
        ask("n3", "switchover", "n2");
        for (int i = 0; i < 1000 && reply("n3").isEmpty(); i++) cluster.run(5);
        assertThat(cluster.open()).contains(N2);
        assertThat(reply("n3")).contains(new Action.Reply(7, true, "node n2 is primary"));
    }

    @Test
    void aSwitchoverWhoseTargetNeverTakesWritesIsAnError() {
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        ask("n3", "switchover", "n2");
        cluster.run(9000);
        assertThat(reply("n3")).contains(new Action.Reply(7, false,
                "the primary has made way for n2, which accepts no writes yet; see pg_replica.members()"));
    }
}
