package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P20;
import static pgreplica.clustertests.support.Guarantee.P21;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P4;
import static pgreplica.clustertests.support.Guarantee.P5;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.clustertests.support.Guarantee.P8;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.harness.Layout;
import pgreplica.harness.chaos.Chaos;
import pgreplica.harness.chaos.Workload;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.LoopDisk;

/** Random faults under load, within a limit of time (lesson 1); {@code ./dev chaos} does the same for longer. */
@Tag("cluster")
class RandomFaultsTest {
    private static final String VERSION = System.getenv().getOrDefault("PGREPLICA_PG", "15");
    private static final int FAULTS = Loops.rounds(10, Integer.MAX_VALUE);

    /** Lost commits had not reached the survivors, by the positions that history() shows; all other rules hold. */
    @Test
    @Guards({P2, P4, P5, P7, P11})
    @Tag("long")
    void inAsyncModeTheLossIsWithinWhatHistoryShows(@TempDir Path directory) throws IOException {
        run(3, "off", Duration.ofSeconds(45), directory);
    }

    @Test
    @Tag("quorum")
    @Guards({P2, P3, P5, P7, P11, P20, P21})
    @Tag("long")
    void inQuorumModeNothingAcknowledgedIsLost(@TempDir Path directory) throws IOException {
        run(3, "quorum", Duration.ofSeconds(100), directory);
    }

    @Test
    @Tag("quorum")
    @Guards({P2, P3, P5, P7, P11, P20, P21})
    @Tag("long")
    void inQuorumModeOnFiveNodesNothingAcknowledgedIsLost(@TempDir Path directory) throws IOException {
        run(5, "quorum", Duration.ofSeconds(50), directory);
    }

    @Test
    @Tag("quorum")
    @Guards({P2, P3, P8})
    @Tag("turn")
    void aFewMistakesOfAnOperatorCostNothing(@TempDir Path directory) throws IOException {
        var mistakes = List.of("start_without_library", "call", "set_back");
        run(new Chaos.Options(3, "quorum", mistakes.size(), Duration.ofMinutes(3), 1, false, VERSION, directory,
                mistakes, true));
    }

    @Test
    @Tag("quorum")
    @Guards({P2, P3, P8})
    @Timeout(900)
    @Tag("long")
    void aClumsyOperatorLosesOnlyWhatHeGivesUp(@TempDir Path directory) throws IOException {
        run(new Chaos.Options(3, "quorum", FAULTS, Duration.ofMinutes(10), Loops.SEED, false,
                VERSION, directory, List.of("operator"), false));
    }

    @Test
    @Tag("quorum")
    @Guards({P2, P3, P11})
    @Tag("long")
    void noJobKeepsWritesFromResumingAfterAPowerFailure(@TempDir Path directory) throws IOException {
        assumeTrue(LoopDisk.isAvailable(), "needs disks that can lose power");
        var jobs = List.of(Workload.Kind.values());
        run(new Chaos.Options(3, "quorum", jobs.size(), Duration.ofMinutes(10), Loops.SEED, false, VERSION, directory,
                List.of("power_loss_everywhere"), false, Layout.THREE, jobs));
    }

    private static void run(int nodes, String syncMode, Duration span, Path directory) throws IOException {
        run(new Chaos.Options(nodes, syncMode, FAULTS, span, Loops.SEED, Account.isRoot(),
                VERSION, directory, List.of("machine"), false));
    }

    private static void run(Chaos.Options options) throws IOException {
        var done = Chaos.run(options);
        assertThat(done.wrong()).as("replay with: " + done.replay()).isEmpty();
    }
}
