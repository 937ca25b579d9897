package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.facts.Quorum;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;

/** What {@code sync_mode = auto} does in each layout. Guards P3 and P11. */
class DefaultModeTest {
    private SmallCluster cluster;

    private void create(int dataNodes, int witnesses) {
        int size = dataNodes + witnesses;
        cluster = new SmallCluster(size, _ -> size, new SyncWish(SyncWish.Mode.AUTO, 0));
        for (int i = dataNodes + 1; i <= size; i++)
            cluster.inside("n" + i, turn -> turn.settings = SmallCluster.asWitness(turn.settings));
    }

    private Turn turn(String node) {
        return new Turn(cluster.member(node).state, cluster.now);
    }

    private int standbysOfACommit() {
        return cluster.member("n1").state.cluster().sync().standbys();
    }

    private void stallAllStandbys() {
        cluster.members.values().forEach(member -> member.confirms = _ -> new Lsn(1));
        cluster.member("n1").end = new Lsn(0x9000000);
    }

    @ParameterizedTest
    @CsvSource({"3, 0, quorum, 1, 1", "5, 0, quorum, 2, 2", "3, 1, quorum, 1, 1", "2, 1, quorum_available, 1, 0",
            "2, 0, quorum_available, 1, 0", "4, 1, quorum_available, 2, 0", "1, 0, quorum_available, 0, 0"})
    void theLayoutDecidesWhetherCommitsGoOnWithoutStandbys(int data, int witnesses, String mode, int whole, int left) {
        create(data, witnesses);
        cluster.run(12_000);
        assertThat(standbysOfACommit()).isEqualTo(whole);
        for (var node : cluster.members.keySet()) assertThat(Quorum.mode(turn(node.name()))).isEqualTo(mode);
        assertThat(Quorum.shortfall(turn("n1"))).isEmpty();
        stallAllStandbys();
        cluster.run(9000);
        assertThat(standbysOfACommit()).isEqualTo(left);
    }

    @Test
    void commitsWaitForMoreStandbysAsTheseCatchUp() {
        create(5, 0);
        stallAllStandbys();
        cluster.run(12_000);
        assertThat(cluster.open()).as("writes wait for no clone").contains(new NodeId("n1"));
        assertThat(Quorum.mode(turn("n1"))).isEqualTo("quorum_available");
        assertThat(Quorum.shortfall(turn("n1"))).contains("commits wait for no standby");
        cluster.member("n2").confirms = flushed -> flushed;
        cluster.run(3000);
        assertThat(Quorum.mode(turn("n1"))).isEqualTo("quorum");
        assertThat(Quorum.shortfall(turn("n1"))).contains("commits wait for only 1 of 2 standbys");
        cluster.member("n3").confirms = flushed -> flushed;
        cluster.run(3000);
        assertThat(standbysOfACommit()).isEqualTo(2);
    }

    @Test
    void twoDataNodesGoOnAloneWhileAThirdOneIsCloned() {
        create(3, 1);
        cluster.member("n3").confirms = _ -> Lsn.ZERO;
        cluster.run(12_000);
        assertThat(standbysOfACommit()).isEqualTo(1);
        stallAllStandbys();
        cluster.run(9000);
        assertThat(standbysOfACommit()).isZero();
    }

    @Test
    void aServerThatDoesNotReloadIsNotSaidToGoOn() {
        create(2, 1);
        cluster.run(12_000);
        cluster.member("n1").keepsSyncSetting = true;
        stallAllStandbys();
        cluster.run(9000);
        assertThat(Quorum.state(turn("n1"))).isEqualTo("synchronous_standby_names has not taken effect yet");
    }

    @Test
    void aWitnessShowsThatThePrimaryIsAsynchronous() {
        create(2, 1);
        cluster.run(12_000);
        cluster.give("n1", new Event.Configured(SyncWish.OFF, false));
        cluster.run(2000);
        assertThat(Quorum.mode(turn("n3"))).isEqualTo("off");
        assertThat(Quorum.state(turn("n3"))).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void theOnlyStandbyCanBeRemoved(int witnesses) {
        create(2, witnesses);
        cluster.run(12_000);
        cluster.give("n1", request(1, "remove_node", "n2"));
        cluster.run(3000);
        assertThat(cluster.last("n1", Action.Reply.class).orElseThrow().ok()).isTrue();
        assertThat(standbysOfACommit()).isZero();
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void theOnlyStandbyCanBeCloned(int witnesses) {
        create(2, witnesses);
        cluster.run(12_000);
        cluster.done.clear();
        cluster.give("n1", request(1, "reinit", "n2"));
        cluster.run(3000);
        assertThat(cluster.last("n2", Action.Restart.class)).isPresent();
    }
}
