package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Request;

/** history() and the successor's log say why the primary has changed, and whether the loss can be known. */
class ChangeCauseTest {
    private static final String NO_LOSS = "no data loss detected";
    private static final String NOT_KNOWN = "the data loss is not known: n1 may have had later commits";
    private static final List<String> ALL = List.of("n1", "n2", "n3");

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void expect(String cause, String loss) {
        cluster.run(9000);
        var history = cluster.last("n3", Action.Publish.class, publish -> publish.page() == Action.Page.SETTLED)
                .orElseThrow().tables().getFirst();
        assertThat(history.rows()).extracting(row -> row.get(history.columns().indexOf("cause")))
                .containsExactly("founding", cause);
        assertThat(summaries()).singleElement().asString().contains("replaces n1", "cause: " + cause).endsWith(loss);
    }

    private List<String> summaries() {
        return cluster.log.stream().filter(line -> line.contains(" is the new primary, after ")).toList();
    }

    private void ask(String node, Request request) {
        cluster.give(node, new Event.Requested(cluster.now, request));
    }

    private void cutOffThePrimary() {
        cluster.loses = (from, sent) -> from.name().equals("n1") || sent.to().name().equals("n1");
    }

    @Test
    void aSwitchover() {
        ask("n1", new Request.Switchover(new NodeId("n2"), false));
        expect("switchover", NO_LOSS);
        assertThat(loggedRules()).isEmpty();
    }

    /** On a busy volume the former primary stores its vote late, and its report comes with that vote. */
    @Test
    void aSwitchoverWithoutTheVoteOfTheFormerPrimary() {
        var term = cluster.member("n1").state.raft().term();
        cluster.loses = (from, _) -> from.name().equals("n1")
                && !cluster.member("n2").state.raft().term().equals(term);
        ask("n1", new Request.Switchover(new NodeId("n2"), false));
        expect("switchover", NO_LOSS);
    }

    @Test
    void aStop() {
        cluster.give("n1", new Event.HandoverSeen(0, true, true));
        expect("stop", NO_LOSS);
    }

    @Test
    void aRollingRestart() {
        cluster.change("n1", "shared_buffers");
        cluster.run(100);
        ask("n1", new Request.Restart(false, false));
        expect("restart", NO_LOSS);
    }

    @Test
    void aFailingHealthCheck() {
        cluster.give("n1", new Event.HealthChecked(cluster.now - 1, cluster.now, 100));
        expect("ill health", NO_LOSS);
    }

    @Test
    void aCrash() {
        cluster.kill("n1");
        expect("crash", NOT_KNOWN);
        assertThat(loggedRules()).isEmpty();
        cluster.restartWorker(cluster.open().orElseThrow().name());
        expect("crash", NOT_KNOWN);
    }

    @Test
    void aSilentHost() {
        long cutAt = cluster.now;
        cutOffThePrimary();
        expect("silent host", NOT_KNOWN);
        String line = summaries().getFirst();
        long pause = Long.parseLong(line.substring(0, line.indexOf(' '))) - cutAt;
        assertThat(Long.parseLong(line.replaceAll(".*about (\\d+) ms.*", "$1"))).isBetween(pause, pause + 400);
    }

    @Test
    void aSwitchoverThatWasGivenUpExplainsNoLaterFailover() {
        cluster.member("n2").stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 5000);
        cluster.run(100);
        ask("n1", new Request.Switchover(new NodeId("n2"), false));
        cluster.run(200);
        cluster.member("n2").end = new Lsn(cluster.member("n2").end.value() + 8);
        cluster.run(25_000);
        assertThat(cluster.log).anyMatch(line -> line.contains("writes are refused here"));
        cutOffThePrimary();
        expect("silent host", NOT_KNOWN);
    }

    @Test
    void aPrimaryThatSucceedsItselfLearnsTheCauseFromTheOthers() {
        ask("n1", new Request.Pause(true));
        cluster.run(500);
        cluster.give("n1", new Event.HandoverSeen(0, true, true));
        cluster.run(100);
        cluster.kill("n1");
        cluster.run(3000);
        assertThat(loggedRules()).as("a wait is logged").singleElement().asString().contains("rule 84");
        cluster.start("n1");
        expect("stop", NO_LOSS);
    }

    @Test
    void nobodyKnowsAfterAllNodesHaveRestarted() {
        ALL.forEach(cluster::kill);
        ALL.forEach(cluster::start);
        expect("unknown", NO_LOSS);
    }

    private List<String> loggedRules() {
        return cluster.done.stream().map(SmallCluster.Done::action)
                .filter(action -> action instanceof Action.Log(var level, var text) && level != Action.Level.DEBUG
                        && text.contains("] rule "))
                .map(Object::toString).toList();
    }
}
