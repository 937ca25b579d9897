package pgreplica.harness.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ProcessTableTest {
    /** A server that pg_replica restarts in place executes itself anew: each look finds it, at whatever moment. */
    @Test
    void aServerThatExecutesItselfAnewIsThere(@TempDir Path home) throws IOException {
        var program = home.resolve("postgres");
        Files.copy(Path.of("/bin/bash"), program, StandardCopyOption.COPY_ATTRIBUTES);
        var data = Files.createDirectory(home.resolve("data"));
        var again = "exec \"$0\" -c \"$1\" \"$0\" \"$1\"";
        var server = new ProcessBuilder(program.toString(), "-c", again, program.toString(), again)
                .directory(data.toFile()).start();
        // Look only at this process: the others cost time and cannot be the server.
        var pids = List.of(server.pid());
        try {
            for (int look = 0; look < 3000; look++) {
                assertThat(ProcessTable.of(pids).postmasterIn(data)).as("look %d", look).isPresent();
            }
        } finally {
            server.destroyForcibly();
        }
    }

    /** The postmaster's pid is the highest if pids have wrapped around since it was started. */
    @Test
    void thePostmasterIsKilledFirst(@TempDir Path home) throws IOException {
        var program = Files.copy(Path.of("/bin/sleep"), home.resolve("postgres"), StandardCopyOption.COPY_ATTRIBUTES);
        var child = new ProcessBuilder(program.toString(), "60").start();
        var postmaster = new ProcessBuilder(program.toString(), "60").start();
        try {
            var table = ProcessTable.of(List.of(child.pid(), postmaster.pid()));
            assertThat(table.belongingTo(Optional.of(postmaster.pid()), home)).extracting(ProcessTable.Entry::pid)
                    .containsExactly(postmaster.pid(), child.pid());
        } finally {
            child.destroyForcibly();
            postmaster.destroyForcibly();
        }
    }
}
