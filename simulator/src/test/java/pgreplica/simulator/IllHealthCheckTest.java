package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import pgreplica.node.message.Event;

/** An unhealthy primary leaves when a standby has every commit, and the simulator objects if it does not (P13). */
class IllHealthCheckTest {
    private final Played it = new Played();

    @Test
    void itLeavesAlthoughItsFirstChoiceHasOldData() {
        it.standbys.getFirst().give(new Event.FailoverConfigured(200, 5000, -1, 0));
        it.standbys.getFirst().postgres.receiver.stall(true);
        it.pass(12_000);
        it.primary.load.blocksLog = true;
        it.pass(25_000);
        assertThat(it.standbys.getLast().postgres.isOpen()).as(it.trace::toString).isTrue();
    }

    /** The nodes are told that the standbys must not be promoted, and the check is not. */
    @Test
    void aPrimaryThatStaysIsFound() {
        for (var standby : it.standbys) standby.give(new Event.FailoverConfigured(0, 5000, -1, 0));
        it.pass(1000);
        it.primary.load.blocksLog = true;
        assertThatThrownBy(() -> it.pass(25_000)).hasMessageContaining("is unhealthy and stays primary");
    }

    @Test
    void itMayStayIfNoStandbyHasEveryCommit() {
        it.standbys.forEach(standby -> standby.postgres.receiver.stall(true));
        it.pass(12_000);
        it.primary.load.blocksLog = true;
        it.pass(25_000);
        assertThat(it.primary.postgres.isOpen()).isTrue();
    }
}
