package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Settings;
import pgreplica.node.message.Slot;
import pgreplica.node.report.Checks;
import pgreplica.raft.Input;

/** Every data node keeps WAL for every other, so that the next primary has what they need (lesson 36). */
class SlotsTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    private List<Slot> slots(String node) {
        return cluster.last(node, Action.EnsureSlots.class).orElseThrow().slots();
    }

    @Test
    void aStandbysSlotsStandWhereTheOthersAre() {
        cluster.member("n1").end = new Lsn(0x2000000);
        cluster.run(11_000);
        assertThat(slots("n2")).containsExactly(new Slot("pg_replica_n1", new Lsn(0x2000000), true),
                new Slot("pg_replica_n3", new Lsn(0x2000000), true));
    }

    /** On a primary Postgres itself moves the slots. */
    @Test
    void aPrimaryOnlySeesThatTheyAreThere() {
        cluster.run(11_000);
        assertThat(slots("n1")).containsExactly(new Slot("pg_replica_n2", Lsn.ZERO, true),
                new Slot("pg_replica_n3", Lsn.ZERO, true));
    }

    /** Since PostgreSQL 18 nobody streams from a lost slot, and commits may be waiting for that standby. */
    @Test
    void aPrimaryAsksForTheLostSlotOfAWaitingStandbyUntilItIsThere() {
        cluster.member("n1").slots = List.of("pg_replica_n3");
        assertThat(requestsInThreeTimeouts()).as("while it streams").isLessThanOrEqualTo(1);
        cluster.member("n2").ignores = action -> action instanceof Action.Follow;
        cluster.member("n2").upstream = Optional.empty();
        assertThat(requestsInThreeTimeouts()).as("while it waits").isBetween(4L, 10L);
        cluster.member("n1").slots = List.of("pg_replica_n2", "pg_replica_n3");
        assertThat(requestsInThreeTimeouts()).as("with its slot").isLessThanOrEqualTo(1);
    }

    /** On a disk that is nearly full, each new slot is soon given up again, and that costs a checkpoint. */
    @Test
    void theLostSlotOfANodeThatIsAwayIsNotUrgent() {
        cluster.member("n1").slots = List.of("pg_replica_n2", "pg_replica_n3");
        cluster.member("n2").ignores = action -> action instanceof Action.Follow;
        cluster.member("n2").upstream = Optional.empty();
        requestsInThreeTimeouts();
        cluster.kill("n2");
        // The next routine request is then at least seven timeouts away.
        assertThat(IntStream.range(0, 4).anyMatch(_ -> requestsInThreeTimeouts() > 0)).as("a routine request").isTrue();
        cluster.member("n1").slots = List.of("pg_replica_n3");
        assertThat(requestsInThreeTimeouts()).isZero();
    }

    private long requestsInThreeTimeouts() {
        cluster.done.clear();
        cluster.run(3000);
        return cluster.done.stream()
                .filter(one -> one.node().name().equals("n1") && one.action() instanceof Action.EnsureSlots).count();
    }

    /**
     * P3: a subscriber gets nothing that a majority of the voters could elect without, whatever pg_replica.nodes says.
     */
    @Test
    void onlyVotersCountForTheMajority() {
        cluster.inside("n1", turn -> {
            var more = new ArrayList<>(turn.settings.listed());
            for (int i = 4; i < 8; i++) more.add(new Settings.ListedNode(new NodeId("n" + i), "n" + i, 5432, 5433));
            turn.settings = turn.settings.listing(more);
        });
        cluster.run(11_000);
        var ensured = cluster.last("n1", Action.EnsureSlots.class).orElseThrow();
        assertThat(ensured.slots()).extracting(Slot::votes).containsExactly(true, true, false, false, false,
                false);
        assertThat(ensured.majority()).as("of three").isEqualTo(2);
    }

    @Test
    void aNodeThatDoesNotVoteCountsForNoMajority() {
        var n3 = new NodeId("n3");
        cluster.kill("n3");
        cluster.run(3000);
        cluster.inside("n1", turn -> Consensus.feed(turn, new Input.ProposeConfiguration(
                turn.raft.configuration().without(Membership.voterOf(turn, n3).orElseThrow()))));
        cluster.run(11_000);
        assertThat(slots("n1")).extracting(Slot::votes).as("n2 and n3").containsExactly(true, false);
        cluster.member("n3").up = true;
        cluster.give("n1", new Event.PeerConnected(n3));
        cluster.run(11_000);
        assertThat(slots("n1")).extracting(Slot::votes).as("n2 and n3").containsExactly(true, true);
    }

    /**
     * A backup tool's slot, for example: its copies move to where the tool has confirmed, and are dropped with the
     * slot.
     */
    @Test
    void everyStandbyCopiesWhatOthersHaveOnThePrimary() {
        var backup = new Slot("backup", new Lsn(0x1500000), false);
        cluster.give("n1", new Event.SlotsSeen(List.of(backup)));
        cluster.run(100);
        for (var node : List.of("n1", "n2", "n3")) assertThat(copies(node)).as(node).containsExactly(backup);
        cluster.give("n1", new Event.SlotsSeen(List.of()));
        cluster.run(100);
        for (var node : List.of("n1", "n2", "n3")) assertThat(copies(node)).as(node).isEmpty();
    }

    @Test
    void aStandbyThatIsNotConsistentYetCopiesThemToo() {
        var backup = new Slot("backup", new Lsn(0x1500000), false);
        cluster.member("n2").phase = Phase.STARTING;
        cluster.run(100);
        cluster.give("n1", new Event.SlotsSeen(List.of(backup)));
        cluster.run(100);
        assertThat(copies("n2")).containsExactly(backup);
    }

    /** A standby's own slots are nobody else's affair, and a former primary's are out of date. */
    @Test
    void theSlotsOfAStandbyAreNotCopied() {
        cluster.done.clear();
        cluster.give("n2", new Event.SlotsSeen(List.of(new Slot("reports", new Lsn(0x1500000), false))));
        cluster.inside("n2", turn -> turn.send(new NodeId("n3"),
                new PeerMessage.SlotsOfOthers(List.of(new Slot("reports", new Lsn(1), false)))));
        cluster.run(100);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.CopySlots);
    }

    /** The reader of such a slot could not go on from that standby. */
    @Test
    void aStandbyThatLacksTheWalOfASlotIsNamedAndPassedOver() {
        var n2 = new NodeId("n2");
        cluster.member("n2").oldest = new Lsn(0x1000000);
        cluster.run(100);
        for (var passed : List.of(List.of(new Slot("delayed", new Lsn(0x1000000), false)), List.<Slot>of(),
                List.of(new Slot("unused", Lsn.ZERO, false)))) {
            cluster.give("n1", new Event.SlotsSeen(List.of(new Slot("delayed", new Lsn(0x800000), false))));
            cluster.run(100);
            cluster.inside("n1", turn -> {
                assertThat(SwitchoverTarget.slotsAtStake(turn, n2).orElseThrow()).contains("n2 lacks WAL", "delayed");
                assertThat(Checks.rows(turn)).anyMatch(row -> row.contains("WAL for slots") && row.contains("false"));
            });
            cluster.give("n1", new Event.SlotsSeen(passed));
            cluster.run(100);
            cluster.inside("n1", turn -> assertThat(SwitchoverTarget.slotsAtStake(turn, n2)).isEmpty());
        }
        cluster.give("n1", new Event.SlotsSeen(List.of(new Slot("delayed", new Lsn(0x800000), false))));
        cluster.run(100);
        cluster.give("n1", Calls.request(7, "failover"));
        cluster.run(5000);
        assertThat(cluster.open()).contains(new NodeId("n3"));
    }

    private List<Slot> copies(String node) {
        return cluster.last(node, Action.CopySlots.class).orElseThrow().slots();
    }

    @Test
    void aPromotedNodeLeavesTheSlotsPositionsToPostgres() {
        cluster.run(1000);
        cluster.done.clear();
        cluster.kill("n1");
        while (cluster.open().isEmpty()) cluster.run(5);
        cluster.run(1000);
        var promoted = cluster.open().map(NodeId::name).orElseThrow();
        assertThat(slots(promoted)).hasSize(2).allSatisfy(slot -> assertThat(slot.restart()).isEqualTo(Lsn.ZERO));
    }
}
