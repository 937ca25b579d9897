package pgreplica.harness;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * {@code --pg 16} takes the server that {@code PGREPLICA_PG_BIN_16} names, if it is one. Here it is programs that say
 * so.
 */
class NamedServerTest {
    private static final Path ROOT = Path.of("").toAbsolutePath().getParent();

    @TempDir
    private Path server;

    @BeforeEach
    void programs() throws IOException {
        program("postgres", "");
        program("pg_config", "[ $1 = --version ] && echo 'PostgreSQL 16.4' || echo " + server);
        Files.createFile(server.resolve("postgres.h"));
    }

    @Test
    void theNamedServerIsTaken() throws Exception {
        assertThat(pgConfigOf16(Optional.of(server))).isEqualTo(server + "/pg_config");
    }

    @Test
    void anotherVersionIsRefused() throws Exception {
        program("pg_config", "echo 'PostgreSQL 15.20 (Debian 15.20-0+deb12u1)'");
        assertThat(pgConfigOf16(Optional.of(server))).isEqualTo("PGREPLICA_PG_BIN_16 is \"" + server
                + "\", but the server there is PostgreSQL 15.20 (Debian 15.20-0+deb12u1)");
    }

    @Test
    void aMissingFileIsNamed() throws Exception {
        Files.delete(server.resolve("postgres.h"));
        assertThat(pgConfigOf16(Optional.of(server))).contains("no headers in " + server);
        Files.delete(server.resolve("postgres"));
        assertThat(pgConfigOf16(Optional.of(server))).contains("postgres or pg_config is missing");
    }

    @Test
    void withoutAServerTheMessageNamesTheVariable() throws Exception {
        assertThat(pgConfigOf16(Optional.empty())).contains("PGREPLICA_PG_BIN_16");
    }

    private void program(String name, String does) throws IOException {
        var file = Files.writeString(server.resolve(name), "#!/bin/sh\n" + does + "\n");
        assertThat(file.toFile().setExecutable(true)).isTrue();
    }

    /** The pg_config that ./dev finds for 16, or its message, on a machine with another version. */
    private static String pgConfigOf16(Optional<Path> binaries) throws Exception {
        var find = "die() { echo \"$*\"; exit 1; }; SERVERS=none OWN=15; . tools/dev/needs.sh; pg_config_of 16";
        var shell = new ProcessBuilder("bash", "-c", find).directory(ROOT.toFile()).redirectErrorStream(true);
        shell.environment().remove("PGREPLICA_PG_BIN_16");
        // This PATH leaves out where people install micromamba, which would bring a server.
        shell.environment().put("PATH", "/usr/bin:/bin");
        binaries.ifPresent(place -> shell.environment().put("PGREPLICA_PG_BIN_16", place.toString()));
        var process = shell.start();
        var said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
        process.waitFor();
        return said;
    }
}
