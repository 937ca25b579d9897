package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Comparator;
import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action.Vouch;
import pgreplica.node.message.Event;
import pgreplica.node.message.Request;
import pgreplica.node.message.SyncWish;

/** Which commits standbys may show. Guards P19. */
class VouchTest {
    private static final List<String> STANDBYS = List.of("n2", "n3", "n4", "n5");

    private final SmallCluster cluster = new SmallCluster(5, _ -> 5, new SyncWish(SyncWish.Mode.QUORUM, 0));

    VouchTest() {
        cluster.run(9000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    private static Vouch told(SmallCluster cluster, String node) {
        var told = cluster.member(node).state.syncAsked().vouched();
        assertThat(cluster.last(node, Vouch.class).orElse(Vouch.NONE)).isEqualTo(told);
        return told;
    }

    @Test
    void standbysGoByTheMarksOfThePrimary() {
        assertThat(told(cluster, "n1")).isEqualTo(new Vouch(true, false, false, Lsn.ZERO));
        for (var node : STANDBYS) assertThat(told(cluster, node)).isEqualTo(new Vouch(false, false, true, Lsn.ZERO));
    }

    @Test
    void aNewPrimaryVouchesOnlyWhenItServes() {
        for (var node : STANDBYS) cluster.member(node).confirms = _ -> new Lsn(1);
        cluster.kill("n1");
        cluster.run(5000);
        var promoted = STANDBYS.stream().filter(node -> cluster.member(node).state.observed().isPrimary()).findFirst()
                .orElseThrow();
        assertThat(told(cluster, promoted).forStandbys()).isFalse();

        for (var node : STANDBYS) cluster.member(node).confirms = flushed -> flushed;
        cluster.run(5000);
        assertThat(told(cluster, cluster.open().orElseThrow().name()).forStandbys()).isTrue();
    }

    @Test
    void withoutAMajorityNobodyVouchesAndReplayMayWait() {
        List.of("n3", "n4", "n5").forEach(cluster::kill);
        cluster.run(5000);
        assertThat(cluster.member("n1").state.observed().isPrimary()).isTrue();
        assertThat(told(cluster, "n1")).isEqualTo(Vouch.NONE);
        assertThat(told(cluster, "n2")).isEqualTo(Vouch.NONE);
    }

    @Test
    void whileNobodyIsPromotedTheReportsOfTwoStandbysAndOfTheLeaderConfirm() {
        cluster.give("n1", new Event.Requested(cluster.now, new Request.Pause(true)));
        cluster.run(500);
        cluster.kill("n1");
        cluster.run(5000);
        var leaderFirst = STANDBYS.stream()
                .sorted(Comparator.comparing((String node) -> !cluster.member(node).state.raft().isLeader())).toList();
        assertThat(confirmedAfterFlushes(leaderFirst, 0, 0, 0, 0)).containsExactly(0L, 0L, 0L, 0L);
        assertThat(confirmedAfterFlushes(leaderFirst, 0, 100, 100, 0)).containsExactly(0L, 0L, 0L, 0L);
        assertThat(confirmedAfterFlushes(leaderFirst, 300, 200, 100, 0)).containsExactly(200L, 200L, 100L, 0L);
    }

    /** Counts in bytes behind the end of the primary's WAL. */
    private List<Long> confirmedAfterFlushes(List<String> nodes, long... bytes) {
        var start = cluster.member("n1").end;
        for (int i = 0; i < bytes.length; i++) cluster.member(nodes.get(i)).end = new Lsn(start.value() + bytes[i]);
        cluster.run(1000);
        return nodes.stream().map(node -> told(cluster, node).confirmed().bytesAfter(start)).toList();
    }

    @Test
    void theOnlyStandbyShowsAllItsWalWhileItHasNoPrimary() {
        var pair = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM, 0));
        pair.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        pair.run(8000);
        assertThat(told(pair, "n2").forOwnWal()).isFalse();
        pair.kill("n1");
        pair.run(4000);
        assertThat(told(pair, "n2").forOwnWal()).isTrue();
    }
}
