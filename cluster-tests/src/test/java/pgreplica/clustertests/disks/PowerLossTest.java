package pgreplica.clustertests.disks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.clustertests.support.Guarantee.P9;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.chaos.Chaos;
import pgreplica.harness.run.LoopDisk;

/** Nodes under load lose all that their file systems have not written. */
@Tag("cluster")
@Tag("turn")
class PowerLossTest {
    @BeforeAll
    static void needsLoopDevices() throws IOException {
        assumeTrue(LoopDisk.isAvailable(), "no loop devices");
    }

    /** The control: a disk that lost nothing would let any server pass. */
    @Test
    @Guards(P9)
    void aDiskKeepsOnlyWhatWasSynced(@TempDir Path directory) throws IOException {
        try (var disk = LoopDisk.at(directory.resolve("disk"))) {
            var file = Files.writeString(directory.resolve("disk/file"), "old");
            disk.sync();
            Files.writeString(file, "new", StandardOpenOption.WRITE);
            disk.losePower();
            assertThat(file).hasContent("old");
        }
    }

    @Test
    @Tag("quorum")
    @Guards({P3, P9, P11})
    void inQuorumModeNothingAcknowledgedIsLost(@TempDir Path directory) throws IOException {
        var faults = List.of("power_loss", "power_loss_everywhere");
        var done = Chaos.run(new Chaos.Options(3, "quorum", faults.size(), Duration.ofMinutes(5), 1, false,
                System.getenv().getOrDefault("PGREPLICA_PG", "15"), directory, faults, true));
        assertThat(done.wrong()).as("replay with: " + done.replay()).isEmpty();
    }
}
