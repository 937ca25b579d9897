package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.node.message.Event;

/** history() follows a wall clock that is set while the node runs. */
class WallClockTest {
    @Test
    void aPromotionHasTheCorrectedTime() {
        long offset = 4_000_000_000_000L;
        var cluster = SmallCluster.founded(3);
        for (var node : List.of("n2", "n3")) cluster.give(node, new Event.WallClockSet(offset));
        cluster.kill("n1");
        cluster.run(5000);
        cluster.inside("n2", turn -> assertThat(turn.cluster.latest().orElseThrow().atMillis() - offset)
                .isBetween(turn.now - 5000, turn.now));
    }
}
