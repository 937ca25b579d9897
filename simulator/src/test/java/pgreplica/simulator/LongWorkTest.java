package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each story of {@link LargeDatabase}, which the seeds draw only now and then. */
class LongWorkTest {
    @ParameterizedTest
    @CsvSource({"3, 0", "3, 1", "3, 2", "5, 0", "5, 1", "5, 2"})
    void thePrimaryChanges(int nodes, int kind) {
        var it = new Played(nodes, _ -> {});
        new LargeDatabase(it.world).happen(kind);
        Site.recover(it.world, "afterwards");
        assertThat(it.world.history.primary.orElseThrow()).isNotSameAs(it.primary);
    }
}
