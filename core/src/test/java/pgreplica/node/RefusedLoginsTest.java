package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;

/** n2 has the highest priority and streams, but the other nodes cannot log in to it (P11). */
class RefusedLoginsTest {
    private SmallCluster cluster;

    private void start(int nodes, Mode mode, String elected, String... refusing) {
        cluster = new SmallCluster(nodes, _ -> nodes, new SyncWish(mode, 0));
        for (var node : cluster.members.keySet()) cluster.change(node.name());
        cluster.give("n2", new Event.FailoverConfigured(200, 5000, -1, 0));
        cluster.run(10_000);
        Elections.letWin(cluster, elected);
        for (var node : refusing) {
            cluster.member(node).refusesLogins = true;
            cluster.change(node);
        }
        cluster.run(1000);
        cluster.done.clear();
    }

    private void losePrimary(String... lagging) {
        for (var node : lagging) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
        cluster.run(500);
        cluster.kill("n1");
        for (var node : lagging) cluster.member(node).stalled = false;
    }

    private void primaryAfter(long millis, String expected) {
        cluster.run(millis);
        assertThat(cluster.open().map(NodeId::name).orElse("none")).as(() -> String.join("\n", cluster.log))
                .isEqualTo(expected);
    }

    private long trials() {
        return cluster.done.stream().filter(one -> one.action() instanceof Action.TryLogin).count();
    }

    @ParameterizedTest
    @CsvSource({"QUORUM, n2", "QUORUM, n3", "QUORUM_AVAILABLE, n2", "OFF, n2", "OFF, n3"})
    void anotherNodeWithAsMuchWalTakesOver(Mode mode, String elected) {
        start(3, mode, elected, "n2");
        losePrimary();
        primaryAfter(2000, "n3");
    }

    /** Here the refusal ends with the promotion, as that of a standby which started during a long import does. */
    @ParameterizedTest
    @CsvSource({"3, n2", "3, n3", "5, n2", "5, n3"})
    void commitsThatOnlyItMayHaveGetItPromoted(int nodes, String elected) {
        start(nodes, Mode.QUORUM, elected, "n2");
        losePrimary(nodes == 3 ? new String[] {"n3"} : new String[] {"n3", "n4", "n5"});
        primaryAfter(2000, "n2");
    }

    @ParameterizedTest
    @EnumSource(names = {"OFF", "QUORUM_AVAILABLE"})
    void itIsPreferredToALossWhereItCanCommitAlone(Mode mode) {
        start(3, mode, "n3", "n2");
        losePrimary("n3");
        primaryAfter(8000, "n2");
    }

    @ParameterizedTest
    @EnumSource
    void ifAllRefuseOneIsPromotedAllTheSame(Mode mode) {
        start(3, mode, "n3", "n2", "n3");
        losePrimary();
        primaryAfter(2000, "n2");
    }

    @Test
    void noFetchFromASmartShutdownIsWaitedFor() {
        start(3, Mode.OFF, "n3");
        cluster.member("n2").refusesLogins = true;
        cluster.member("n2").failure = "it is in a smart shutdown";
        cluster.give("n2", new Event.SmartShutdownSeen());
        losePrimary("n3");
        cluster.member("n3").stalled = true;
        primaryAfter(2000, "n3");
    }

    @Test
    void membersShowsAFaultThatCameWithoutAReload() {
        start(3, Mode.OFF, "n3");
        cluster.member("n2").refusesLogins = true;
        cluster.run(120_000);
        assertThat(Publisher.members(new Turn(cluster.member("n3").state, cluster.now)).rows().get(1))
                .contains("n1 could not follow it, because it refuses");
        assertThat(cluster.log).filteredOn(line -> line.contains("trial login")).as("once on each node").hasSize(2)
                .allMatch(line -> line.endsWith("n2 refuses"));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aRestartThatCouldNotHandOverIsRefused(boolean dryRun) {
        start(3, Mode.OFF, "n3", "n2", "n3");
        cluster.change("n1", "shared_buffers");
        cluster.run(100);
        cluster.give("n1", dryRun ? request(1, "restart", "dry_run") : request(1, "restart"));
        primaryAfter(2000, "n1");
        assertThat(cluster.last("n1", Action.Reply.class).toString()).contains("ok=false", "could not follow it");
    }

    @Test
    void aRestartThatBringsOtherOptionsForLoginsIsNotRefused() {
        start(3, Mode.OFF, "n3", "n2", "n3");
        cluster.change("n1", "pg_replica.conninfo_options");
        cluster.run(100);
        cluster.give("n1", request(1, "restart", "dry_run"));
        cluster.run(2000);
        assertThat(cluster.last("n1", Action.Reply.class).toString()).contains("ok=true", "n1 switches over");
    }

    @Test
    void aStandbyWithPriorityZeroIsNotTried() {
        start(3, Mode.OFF, "n3", "n2");
        cluster.give("n2", new Event.FailoverConfigured(0, 5000, -1, 0));
        cluster.run(61_000);
        assertThat(trials()).as("those of n3").isEqualTo(2);
    }

    @Test
    void aHealthyClusterTriesOnceAMinuteAndNotDuringAFailover() {
        start(3, Mode.QUORUM, "n2");
        cluster.run(61_000);
        assertThat(trials()).isEqualTo(4);
        losePrimary();
        primaryAfter(2000, "n2");
        assertThat(trials()).isEqualTo(4);
    }
}
