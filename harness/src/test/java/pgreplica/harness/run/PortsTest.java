package pgreplica.harness.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PortsTest {
    private static final int EACH = 500;

    @Test
    void portsThatAKilledRunLeftBehindGoToOneProcessEach(@TempDir Path home) throws IOException {
        var gone = home.resolve("gone");
        try {
            assertThat(reservedBy(List.of(start(gone, 3 * EACH)))).hasSize(3 * EACH);
            assertThat(reservedBy(List.of(start(home, EACH), start(home, EACH), start(home, EACH))))
                    .hasSize(3 * EACH).doesNotHaveDuplicates();
        } finally {
            Ports.release(gone);
            Ports.release(home);
        }
    }

    private static Process start(Path home, int count) throws IOException {
        var command = new ProcessBuilder(System.getProperty("java.home") + "/bin/java", "-cp",
                System.getProperty("java.class.path"), Reserver.class.getName(), home.toString(),
                String.valueOf(count));
        command.environment().put("PGREPLICA_PORTS", "12000-19999");
        var process = command.start();
        assertThat(process.inputReader().readLine()).isEqualTo("ready");
        return process;
    }

    private static List<String> reservedBy(List<Process> processes) throws IOException {
        var ports = new ArrayList<String>();
        for (var process : processes) process.getOutputStream().close();
        for (var process : processes) {
            process.inputReader().lines().forEach(ports::add);
            process.onExit().join();
        }
        return ports;
    }

    /** Reserves ports when its input ends, and prints them. */
    static final class Reserver {
        private Reserver() {}

        public static void main(String[] arguments) throws IOException {
            System.out.println("ready");
            System.in.transferTo(System.out);
            Ports.reserve(Integer.parseInt(arguments[1]), Path.of(arguments[0])).forEach(System.out::println);
        }
    }
}
