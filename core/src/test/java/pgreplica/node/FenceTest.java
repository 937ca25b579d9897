package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.consensus.Lease;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;

/** When writes are possible, until when, and what refused clients are told. Guards P2. */
class FenceTest {
    private static final NodeId N1 = new NodeId("n1");

    private static List<Action.SetLease> leases(SmallCluster cluster, String node) {
        return cluster.done.stream().filter(one -> one.node().name().equals(node)).map(SmallCluster.Done::action)
                .filter(Action.SetLease.class::isInstance).map(Action.SetLease.class::cast).toList();
    }

    private static List<String> refusals(SmallCluster cluster, String node) {
        return leases(cluster, node).stream().filter(lease -> lease.untilMillis() == 0).map(Action.SetLease::why)
                .distinct().toList();
    }

    /** Checks each reason that the fence gives on the way to the first write, in order. */
    @Test
    void aNewPrimarySaysWhatIsStillMissing() {
        var cluster = new SmallCluster(3, node -> 3, new SyncWish(SyncWish.Mode.QUORUM, 1));
        cluster.run(8000);
        cluster.done.clear();
        cluster.members.values().forEach(member -> member.keepsSyncSetting = true);
        cluster.members.values().forEach(member -> member.syncSetting = "");
        cluster.members.values().forEach(member -> member.confirms = flushed -> new Lsn(1));
        cluster.kill("n1");
        cluster.run(4000);
        var next = cluster.members.keySet().stream().filter(id -> cluster.members.get(id).state.raft().isLeader())
                .filter(id -> !id.equals(N1)).findFirst().orElseThrow().name();
        cluster.members.values().forEach(member -> member.confirms = flushed -> flushed);
        cluster.run(1000);
        cluster.members.values().forEach(member -> member.keepsSyncSetting = false);
        cluster.run(6000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(next));
        assertThat(refusals(cluster, next)).containsSubsequence(
                "another node may become primary",
                "this node is the Raft leader, but not the elected primary",
                "fewer than 1 synchronous standbys have caught up with this new primary",
                "a majority has not recorded the new timeline yet",
                "synchronous_standby_names has not taken effect yet");
    }

    @Test
    void aPrimaryWithoutAMajorityDoesNotRenewItsLease() {
        var cluster = SmallCluster.founded(3);
        cluster.loses = (from, sent) -> true;
        long left = cluster.member("n1").lease - cluster.now;
        assertThat(left).isBetween(500L, 800L);
        cluster.run(left - 10);
        assertThat(cluster.open()).contains(N1);
        cluster.run(20);
        assertThat(cluster.open()).isEmpty();
        assertThat(refusals(cluster, "n1")).as("commits wait while it leads").isEmpty();
        cluster.run(400);
        assertThat(cluster.member("n1").lease).as("and no longer").isZero();
        cluster.run(1600);
        assertThat(cluster.open()).isEmpty();
        assertThat(refusals(cluster, "n1")).contains("no majority of the cluster answers");
        assertThat(refusals(cluster, "n1").getLast())
                .isEqualTo("no majority of the cluster answers: n2, n3 are unreachable");
        assertThat(cluster.log).filteredOn(line -> line.contains("n1] writes are refused here: ")).hasSize(1);
    }

    /** A5: the next leader is elected long before the lease ends, and its own Postgres is ready. */
    @Test
    void anEarlierLeaseIsSatOut() {
        var cluster = SmallCluster.founded(3);
        cluster.run(150);
        long lease = cluster.member("n1").lease;
        cluster.kill("n1");
        while (cluster.open().isEmpty() || cluster.open().get().equals(N1)) cluster.run(5);
        assertThat(cluster.now).isGreaterThanOrEqualTo(lease);
        var next = cluster.open().get().name();
        assertThat(refusals(cluster, next)).contains("the former primary's lease has not expired yet");
        assertThat(cluster.log)
                .anyMatch(line -> line.contains("node " + next + "] writes are accepted here on timeline 3"));
        assertThat(cluster.now - lease).as("and not much longer").isLessThan(200);
        var state = cluster.member(next).state;
        var turn = new Turn(state, state.raft().othersLeaseOverAtMillis());
        Lease.openOrClose(turn);
        assertThat(turn.fence.why()).as("to the millisecond").isEmpty();
    }

    private static void commit(SmallCluster cluster, long millis) {
        for (long passed = 0; passed < millis; passed += 250) {
            cluster.give("n1", new Event.CommitsSeen());
            cluster.run(250);
        }
    }

    @Test
    void aPrimaryWhoseClientsCommitIsReplacedSooner() {
        var cluster = SmallCluster.founded(3);
        commit(cluster, 1000);
        cluster.kill("n1");
        cluster.run(340);
        assertThat(cluster.open()).isPresent().get().isNotEqualTo(N1);
    }

    /** P14. */
    @Test
    void aShortLeaseThatIsLateIsNeverClosed() {
        var cluster = SmallCluster.founded(3);
        commit(cluster, 1000);
        cluster.loses = (from, sent) -> true;
        commit(cluster, 750);
        assertThat(cluster.open()).isEmpty();
        cluster.loses = (from, sent) -> false;
        cluster.run(60);
        assertThat(cluster.open()).contains(N1);
        assertThat(refusals(cluster, "n1")).isEmpty();
    }

    @Test
    void aLeaseIsRenewedWithEveryRound() {
        var cluster = SmallCluster.founded(3);
        cluster.run(2000);
        var untils = leases(cluster, "n1").stream().map(Action.SetLease::untilMillis).toList();
        assertThat(untils).isSorted().hasSizeBetween(5, 7);
        assertThat(untils.getLast()).isBetween(cluster.now + 500, cluster.now + 800);
        assertThat(leases(cluster, "n2")).as("nothing is said twice").isEmpty();
    }
}
