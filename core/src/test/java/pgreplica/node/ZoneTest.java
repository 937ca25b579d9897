package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** check() warns if the loss of one zone would leave no quorum. */
class ZoneTest {
    private final SmallCluster cluster = SmallCluster.founded(3);

    private Optional<List<String>> rowAfter(String... zones) {
        for (int i = 0; i < zones.length; i++) cluster.give("n" + (i + 1), new Event.ZoneConfigured(zones[i]));
        cluster.run(4000);
        return cluster.last("n2", Action.Publish.class, publish -> publish.page() == Action.Page.SETTLED).orElseThrow()
                .tables().getLast().rows().stream().filter(row -> row.getFirst().equals("pg_replica.zone")).findAny();
    }

    @Test
    void everyNodeNamesAZoneWithAMajority() {
        assertThat(rowAfter("a", "b", "a").orElseThrow()).startsWith("pg_replica.zone", "a: n1, n3; b: n2", "false",
                "n1, n3 are in one zone: if it fails, the other nodes have no quorum");
        assertThat(rowAfter("a", "b", "c").orElseThrow()).startsWith("pg_replica.zone", "a: n1; b: n2; c: n3", "true");
        assertThat(rowAfter("", "", "")).isEmpty();
    }
}
