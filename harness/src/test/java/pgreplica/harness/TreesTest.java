package pgreplica.harness;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.io.TempDir;

class TreesTest {
    @RepeatedTest(5)
    void aDirectoryIsRemovedWhileAProcessAddsFiles(@TempDir Path home) throws IOException, InterruptedException {
        var archive = Files.createDirectory(home.resolve("archive"));
        var writer = new ProcessBuilder("sh", "-c", "for i in $(seq 3000); do : >$i; done").directory(archive.toFile())
                .start();
        Await.condition("the first files", Duration.ofSeconds(30), () -> Files.exists(archive.resolve("100")),
                writer::toString);
        Trees.deleteWhileWritten(archive);
        writer.waitFor();
        assertThat(archive).doesNotExist();
    }
}
