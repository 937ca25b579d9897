package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.node.facts.Membership;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.message.SyncWish;
import pgreplica.node.report.Checks;
import pgreplica.node.report.Publisher;
import pgreplica.node.server.LastCommit;
import pgreplica.node.state.Turn;
import pgreplica.raft.Message;

/**
 * A node works with releases from 2.0.0 on, and refuses older ones. Guards P11. All nodes here run today's code, so
 * only those with a new release are looked at; {@code RefusedReleaseTest} has a real older majority.
 */
class RollingUpgradeTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N3 = new NodeId("n3");

    private SmallCluster cluster = SmallCluster.founded(3);

    private void runs(String release, String... nodes) {
        for (var node : nodes) cluster.install(node, release);
        cluster.run(4000);
    }

    private Turn at(String node) {
        return new Turn(cluster.member(node).state, cluster.now);
    }

    private String shown(String observer, String node, String column) {
        var members = Publisher.members(at(observer));
        return members.rows().stream().filter(row -> row.getFirst().equals(node)).findFirst().orElseThrow()
                .get(members.columns().indexOf(column));
    }

    private Optional<List<String>> check(String node) {
        return Checks.rows(at(node)).stream().filter(row -> row.getFirst().equals("releases")).findFirst();
    }

    private Action.Reply answer(String node, Event request) {
        cluster.give(node, request);
        return cluster.last(node, Action.Reply.class).orElseThrow();
    }

    @ParameterizedTest
    @ValueSource(strings = {"2.0.0", "2.0.1", "2.1.0", "2.10.0", "10.0.0"})
    void aNodeOfTheOldestReleaseOrALaterOneStreams(String release) {
        runs(release, "n3");
        assertThat(cluster.member("n3").upstream).contains(N1);
        assertThat(shown("n1", "n3", "version")).isEqualTo(release);
        assertThat(check("n1")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"1.0.0", "1.3.0", "1.8.0", "1.10.12"})
    void anOlderNodeIsRefusedOnceAndTheOthersGoOn(String release) {
        runs(release, "n3");
        cluster.done.clear();
        runs(release, "n3");
        assertThat(cluster.open()).contains(N1);
        assertThat(cluster.last("n1", Action.Send.class, sent -> sent.to().equals(N3))).isEmpty();
        assertThat(cluster.member("n3").upstream).isEmpty();

        String refusal = "n3 runs pg_replica " + release + ", and n1 refuses releases before 2.0.0";
        assertThat(cluster.log).filteredOn(line -> line.contains(refusal)).hasSize(1);
        assertThat(shown("n1", "n3", "state")).isEqualTo("unreachable");
        assertThat(shown("n1", "n3", "version")).isEqualTo(release);
        assertThat(shown("n1", "n3", "reason")).startsWith(refusal + "; stop all such nodes, and start them with")
                .isEqualTo(shown("n1", "n3", "attention"));
        assertThat(check("n1").orElseThrow()).contains("false", refusal);
    }

    @Test
    void anOlderNodeCannotRaiseTheTerm() {
        runs("1.8.0", "n3");
        var leader = cluster.member("n1").state.raft();
        var append = new Message.AppendRequest(leader.term().next(), leader.lastPosition(), List.of(), 0, 1, 800);
        cluster.give("n1", new Event.MessageReceived(N3, new Envelope(at("n1").clusterId(),
                cluster.member("n3").state.raft().self(), leader.self(), new PeerMessage.Raft(append))));
        assertThat(cluster.member("n1").state.raft().term()).isEqualTo(leader.term());
    }

    @Test
    void anOlderWitnessMakesNoMajority() {
        cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        runs("1.8.0", "n3");
        cluster.kill("n2");
        cluster.run(4000);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void aNodeThatIsUpgradedIsToldWhatItHasMissed() {
        runs("1.8.0", "n3");
        var commits = new PeerMessage.CommitsEnd(cluster.member("n1").timeline, cluster.member("n1").end);
        cluster.inside("n2", turn -> LastCommit.heard(turn, commits));
        runs("2.0.0", "n3");
        assertThat(cluster.member("n3").upstream).contains(N1);
        assertThat(cluster.member("n3").state.server().commits()).isEqualTo(commits);
        assertThat(shown("n1", "n3", "reason")).isEmpty();
        assertThat(check("n1")).isEmpty();
    }

    @Test
    void anOlderServerThatJoinsIsShownAndNeitherAdmittedNorCloned() {
        var n4 = new NodeId("n4");
        cluster = new SmallCluster(4, node -> node.equals(n4) ? 4 : 3, SyncWish.OFF);
        cluster.member("n4").up = false;
        cluster.run(8000);
        runs("1.8.0", "n4");
        assertThat(shown("n1", "n4", "reason")).contains("n4 runs pg_replica 1.8.0");
        assertThat(Membership.isMember(at("n1"), n4)).isFalse();
        assertThat(cluster.member("n4").pristine).isTrue();
    }

    @Test
    void noClusterIsFoundedWithAnOlderNode() {
        cluster = new SmallCluster(3);
        runs("1.8.0", "n3");
        assertThat(cluster.member("n1").state.server().hold()).contains("founding waits", "n3 runs pg_replica 1.8.0");
    }

    /** The older nodes may have a primary, also if this one only hears them. */
    @Test
    void aNodeAmongOlderOnesDoesNotGoOnAlone() {
        runs("1.8.0", "n1", "n2");
        cluster.run(6000);
        for (var node : List.of("n1", "n2")) cluster.give("n3", new Event.PeerLost(new NodeId(node), 0));
        assertThat(answer("n3", request(7, "force_new_cluster", "carry_out")).text()).contains("n1 answers");
    }

    @Test
    void aNewServerAmongOlderOnesAdoptsNoData() {
        runs("1.8.0", "n1", "n2");
        cluster.member("n3").flags = AdoptionTest.RESTORED;
        cluster.member("n3").identity = DataIdentity.NONE;
        cluster.forget("n3");
        cluster.run(6000);
        var adopt = new Event.Requested(7, new Request.Adopt(Optional.empty(), new Timeline(2)));
        assertThat(answer("n3", adopt).text()).contains("n1 runs pg_replica 1.8.0");
    }

    /** An operator has restarted both standbys with this release, as in a rolling upgrade. */
    @Test
    void aRefusedPrimaryIsWaitedForAndGoesOnAfterItsUpgrade() {
        for (var node : List.of("n2", "n3")) {
            cluster.give(node, new Event.FailoverConfigured(100, 5000, -1, 300_000));
            cluster.kill(node);
        }
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 1000);
        cluster.install("n1", "1.8.0");
        runs("2.0.0", "n2", "n3");
        cluster.run(10_000);
        assertThat(cluster.open()).isEmpty();
        runs("2.0.0", "n1");
        assertThat(cluster.open()).contains(N1);
    }
}
