package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Event;

/** Settings of failover that an operator changes while all servers run. */
class ReloadTest {
    @Test
    void theNextPrimaryIsTheOneThatHasTheHighestPriorityNow() {
        for (var preferred : List.of("n2", "n3")) {
            var cluster = SmallCluster.founded(3);
            cluster.give(preferred, new Event.FailoverConfigured(200, 5000, -1, 0));
            cluster.run(2000);
            cluster.kill("n1");
            cluster.run(4000);
            assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(preferred));
        }
    }

    @Test
    void aLimitOfWhatMayBeLostHoldsFromNowOn() {
        var cluster = SmallCluster.founded(3);
        for (var node : List.of("n1", "n2", "n3")) cluster.give(node, new Event.FailoverConfigured(100, 5000, 0, 0));
        cluster.run(2000);
        for (var node : List.of("n2", "n3")) cluster.member(node).stalled = true;
        cluster.member("n1").end = new Lsn(0x2100000);
        cluster.run(2000);
        cluster.kill("n1");
        cluster.run(8000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isEmpty();
    }
}
