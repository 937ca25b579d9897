package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;

/** check() warns if the loss of one zone would leave no quorum. */
class ZoneTest {
    private SmallCluster cluster = SmallCluster.founded(3);

    private Optional<List<String>> rowAfter(String... zones) {
        for (int i = 0; i < zones.length; i++) cluster.give("n" + (i + 1), new Event.ZoneConfigured(zones[i]));
        cluster.run(4000);
        return cluster.last("n2", Action.Publish.class, publish -> publish.page() == Action.Page.SETTLED).orElseThrow()
                .tables().getLast().rows().stream().filter(row -> row.getFirst().equals("pg_replica.zone")).findAny();
    }

    private void withWitness(int nodes, SyncWish.Mode mode) {
        cluster = new SmallCluster(nodes, _ -> nodes, new SyncWish(mode, 0));
        cluster.inside("n" + nodes, turn -> turn.settings = SmallCluster.asWitness(turn.settings));
        cluster.run(8000);
    }

    @Test
    void aZoneThatCommitsCannotDoWithoutIsNamed() {
        withWitness(5, SyncWish.Mode.QUORUM);
        assertThat(rowAfter("a", "a", "b", "b", "c").orElseThrow()).contains("false",
                "n1, n2 are in one zone: if it fails, too few standbys are left to confirm a commit");
        assertThat(rowAfter("a", "b", "c", "d", "a").orElseThrow()).contains("true");
        withWitness(5, SyncWish.Mode.QUORUM_AVAILABLE);
        assertThat(rowAfter("a", "a", "b", "b", "c").orElseThrow()).contains("true");
        withWitness(3, SyncWish.Mode.QUORUM);
        assertThat(rowAfter("a", "b", "c").orElseThrow()).contains("true");
    }

    @Test
    void theStatusPageGetsTheZoneOfEachNode() {
        rowAfter("a", "b", "");
        var members = cluster.last("n2", Action.Publish.class, publish -> publish.page() == Action.Page.MOVING)
                .orElseThrow().tables().getLast();
        assertThat(members.rows()).map(row -> row.get(members.columns().indexOf("zone"))).containsExactly("a", "b", "");
    }

    @Test
    void everyNodeNamesAZoneWithAMajority() {
        assertThat(rowAfter("a", "b", "a").orElseThrow()).startsWith("pg_replica.zone", "a: n1, n3; b: n2", "false",
                "n1, n3 are in one zone: if it fails, the other nodes have no quorum");
        assertThat(rowAfter("a", "b", "c").orElseThrow()).startsWith("pg_replica.zone", "a: n1; b: n2; c: n3", "true");
        assertThat(rowAfter("East", "b", "EAST").orElseThrow()).startsWith("pg_replica.zone", "East: n1, n3; b: n2");
        assertThat(rowAfter("", "", "")).isEmpty();
    }
}
