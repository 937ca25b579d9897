package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Flags;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.ServerStart;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;

/** restart(): which servers restart, in which order, and what the operator is told. */
class RollingRestartsTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    RollingRestartsTest() {
        for (var name : List.of("n1", "n2", "n3")) cluster.change(name);
        cluster.run(2000);
    }

    @Test
    void standbysRestartFirstAndThePrimaryHandsOver() {
        for (var name : List.of("n1", "n2", "n3")) cluster.change(name, "shared_buffers");
        cluster.run(1000);
        assertThat(ask("n1", "dry_run"))
                .isEqualTo("n2, n3 restart one after the other, then n1 switches over and restarts");
        assertThat(cluster.last("n2", Action.Restart.class)).as("a plan changes nothing").isEmpty();

        var answer = ask("n1");
        assertThat(answer).startsWith("switchover accepted: ").endsWith(", and n1 restarts");
        cluster.run(5000);
        assertThat(restarted()).as(() -> String.join("\n", cluster.log)).containsExactly("n2", "n3", "n1");
        assertThat(cluster.open()).isPresent().isNotEqualTo(Optional.of(new NodeId("n1")));
        assertThat(ask("n1")).startsWith("no server has settings that wait for a restart");
    }

    @Test
    void thePrimaryStaysWhereOnlyStandbysWait() {
        cluster.change("n3", "max_connections", "wal_level");
        cluster.run(1000);
        for (var viewer : List.of("n1", "n2", "n3")) {
            assertThat(pending(viewer, "n3")).as("by " + viewer).isEqualTo("max_connections, wal_level");
            assertThat(pending(viewer, "n2")).as("by " + viewer).isEmpty();
        }
        assertThat(ask("n1")).isEqualTo("n3 has restarted");
        assertThat(restarted()).containsExactly("n3");
        assertThat(cluster.open()).contains(new NodeId("n1"));
        cluster.run(1000);
        assertThat(pending("n2", "n3")).isEmpty();
    }

    @Test
    void allServersRestartWhereThatIsWanted() {
        ask("n1", "all");
        cluster.run(5000);
        assertThat(restarted()).containsExactly("n2", "n3", "n1");
    }

    @Test
    void loadBalancersGetTimeToTakeAStandbyBack() {
        cluster.member("n2").ignores = Action.Restart.class::isInstance;
        cluster.give("n1", request(7, "restart", "all"));
        cluster.run(4000);
        cluster.member("n2").ignores = _ -> false;
        cluster.start("n2");
        cluster.done.clear();
        cluster.run(3900);
        assertThat(restarted()).isEmpty();
        cluster.run(15_000);
        assertThat(restarted()).containsExactly("n3", "n1");
    }

    @Test
    void nothingElseRestartsWhileAStandbyAcceptsNoConnections() {
        for (var name : List.of("n1", "n2", "n3")) cluster.change(name, "shared_buffers");
        cluster.run(1000);
        cluster.done.clear();
        cluster.give("n1", request(7, "restart"));
        for (int i = 0; i < 2000 && restarted().isEmpty(); i++) cluster.run(1);
        cluster.member("n2").flags = new Flags(false, false, false, false, false, false, false, false, false, false,
                false, false, true, false);
        // Its replay goes on all the time.
        for (int i = 0; i < 61; i++) {
            cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
            cluster.run(10_000);
        }
        assertThat(restarted()).containsExactly("n2");
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text()).startsWith("n2 accepts no connections");
        assertThat(ask("n1")).startsWith("n3 has to wait: n2 accepts no connections");

        cluster.member("n2").flags = Flags.NONE;
        cluster.run(1000);
        ask("n1");
        cluster.run(5000);
        assertThat(restarted()).containsExactly("n3", "n1");
    }

    /** Without n3 the restart of n2 would leave the primary alone. */
    @Test
    void aServerThatTheMajorityNeedsIsNotRestarted() {
        cluster.change("n2", "shared_buffers");
        cluster.kill("n3");
        cluster.run(3000);
        assertThat(ask("n1"))
                .isEqualTo("n2 is needed: without it no majority of the cluster answers");
        assertThat(restarted()).isEmpty();
    }

    @Test
    void settingsThatNoServerCanStartWithAreFoundBefore() {
        cluster.change("n3", "shared_buffers");
        cluster.give("n2", new Event.ServerWaits(new ServerStart(1, List.of("wal_level"), "a syntax error"), true));
        cluster.run(1000);
        assertThat(ask("n1", "dry_run")).isEqualTo("n2 would not come back as wanted: a syntax error");
        assertThat(ask("n1")).isEqualTo("n2 would not come back as wanted: a syntax error");
        assertThat(restarted()).isEmpty();
    }

    @Test
    void filesThatHaveChangedWithoutAReloadAreTriedFirst() {
        for (var node : List.of("n1", "n2", "n3")) {
            for (var options : List.of(new String[] {"all", "dry_run"}, new String[] {"all"})) {
                cluster.member(node).startObstacle = "no key";
                assertThat(ask("n1", options)).startsWith(node + " would not come back as wanted: no key");
                assertThat(restarted()).isEmpty();
                cluster.member(node).startObstacle = "";
                cluster.change(node);
                cluster.run(1000);
            }
        }
        assertThat(ask("n1", "all")).startsWith("switchover accepted");
    }

    @Test
    void whatAReloadHasFoundIsNotTakenForTheResultOfTheTrial() {
        cluster.member("n3").ignores = Action.TryStart.class::isInstance;
        cluster.give("n1", request(7, "restart", "all", "dry_run"));
        cluster.run(200);
        cluster.change("n3", "pg_replica.conninfo_options");
        cluster.run(1000);
        assertThat(cluster.last("n1", Action.Reply.class)).isEmpty();

        var tried = new ServerStart(cluster.member("n3").startedMillis, cluster.member("n3").waiting, "no login");
        cluster.give("n3", new Event.ServerWaits(tried, false));
        cluster.give("n3", new Event.TaskDone(Event.Task.START_TRIAL, true, ""));
        cluster.run(200);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text())
                .isEqualTo("n3 would not come back as wanted: no login");
    }

    @Test
    void aServerWhoseFilesBreakDuringTheRoundStays() {
        assertThat(breakDuringTheRound("n3")).startsWith("n3 would not come back as wanted: no key; restarted before");
        assertThat(restarted()).containsExactly("n2");
    }

    @Test
    void aPrimaryWhoseFilesBreakDuringTheRoundStays() {
        assertThat(breakDuringTheRound("n1")).startsWith("n1 would not come back as wanted: no key; restarted before");
        assertThat(restarted()).containsExactly("n2", "n3");
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    private String breakDuringTheRound(String node) {
        cluster.done.clear();
        cluster.member("n2").ignores = Action.Restart.class::isInstance;
        cluster.give("n1", request(7, "restart", "all"));
        cluster.run(4000);
        cluster.member(node).startObstacle = "no key";
        cluster.member("n2").ignores = _ -> false;
        cluster.start("n2");
        cluster.run(20_000);
        return cluster.last("n1", Action.Reply.class).orElseThrow().text();
    }

    @Test
    void aTrialThatDoesNotEndRestartsNothing() {
        cluster.done.clear();
        cluster.member("n3").ignores = Action.TryStart.class::isInstance;
        cluster.give("n1", request(7, "restart", "all"));
        cluster.run(62_000);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text())
                .startsWith("the trial of the next start has not ended on n3");
        assertThat(restarted()).isEmpty();
    }

    /** The round ends with the server that does not come back, and the others go on as they are. */
    @Test
    void aServerThatDoesNotComeBackEndsTheRound() {
        for (var name : List.of("n1", "n2", "n3")) cluster.change(name, "shared_buffers");
        cluster.run(1000);
        cluster.member("n2").ignores = action -> action instanceof Action.Restart;
        cluster.give("n1", request(7, "restart"));
        cluster.run(200);
        cluster.kill("n2");
        cluster.run(50_000);
        assertThat(cluster.last("n1", Action.Reply.class)).as("it is waited for").isEmpty();
        cluster.run(20_000);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().text())
                .isEqualTo("n2 was told to restart and has not come "
                        + "back; see its log; call restart() again for the rest");
        assertThat(cluster.last("n3", Action.Restart.class)).isEmpty();
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    /** Nothing of the round is known to the next primary, and nothing is half done. */
    @Test
    void aRoundEndsWithItsPrimary() {
        for (var name : List.of("n1", "n2", "n3")) cluster.change(name, "shared_buffers");
        cluster.run(1000);
        cluster.give("n1", request(7, "restart"));
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(cluster.open()).isPresent();
        cluster.start("n1");
        cluster.run(5000);
        var primary = cluster.open().orElseThrow().name();
        ask(primary);
        cluster.run(5000);
        for (var name : List.of("n1", "n2", "n3")) assertThat(pending(primary, name)).as(name).isEmpty();
    }

    /** A session on a standby does not outlast the round, so it is told early that the round has begun, or why not. */
    @Test
    void aRequestOnAStandbyIsAnsweredBeforeTheRoundEnds() {
        cluster.change("n3", "shared_buffers");
        cluster.run(1000);
        cluster.member("n3").ignores = action -> action instanceof Action.Restart;
        assertThat(ask("n2")).isEqualTo("servers are being restarted; see pg_replica.members()");
        assertThat(ask("n2")).isEqualTo("servers are being restarted already; it is the turn of n3");
    }

    @Test
    void aStandbyAnswersBeforeItsOwnRestartEndsTheSession() {
        assertThat(ask("n2", "all")).startsWith("servers are being restarted;");
        assertThat(restarted()).isEmpty();
        cluster.run(10_000);
        assertThat(restarted()).containsExactly("n2", "n3", "n1");
    }

    private String ask(String asked, String... arguments) {
        cluster.done.clear();
        cluster.give(asked, request(7, "restart", arguments));
        for (int i = 0; i < 100 && cluster.last(asked, Action.Reply.class).isEmpty(); i++) cluster.run(100);
        return cluster.last(asked, Action.Reply.class).orElseThrow().text();
    }

    /** The nodes that have restarted, in that order. */
    private List<String> restarted() {
        return cluster.done.stream().filter(one -> one.action() instanceof Action.Restart)
                .map(one -> one.node().name()).toList();
    }

    private String pending(String viewer, String of) {
        var table = Publisher.members(new Turn(cluster.member(viewer).state, cluster.now));
        var row = table.rows().stream().filter(one -> one.getFirst().equals(of)).findFirst().orElseThrow();
        return row.get(table.columns().indexOf("pending_restart"));
    }
}
