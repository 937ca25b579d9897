package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.node.message.SyncWish;

/** Many courses of {@link WalBurst}, which the seeds draw only now and then. */
class WalBurstTest {
    @ParameterizedTest
    @CsvSource({"3, QUORUM", "3, OFF", "5, AUTO"})
    void slotsGoOnlyWhenTheyMustAndFillNoDisk(int nodes, SyncWish.Mode mode) {
        int givenUp = 0;
        for (int course = 0; course < 12; course++) {
            var world = new World(course, nodes, false, _ -> {});
            world.sync = new SyncWish(mode, 0);
            world.tellsWrites = true;
            world.hosts.forEach(Host::boot);
            world.start();
            Site.recover(world, "at the start");
            var burst = new WalBurst(world, new Dice(course, "burst of " + nodes + mode));
            burst.happen();
            Site.recover(world, "after course " + course);
            givenUp += burst.givenUp;
        }
        assertThat(givenUp).isPositive();
    }
}
