package pgreplica.harness.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** The benchmark of calls leaves out nothing that users can call. */
class CallsBenchTest {
    private static final String BENCH = "harness/src/main/java/pgreplica/harness/bench/";

    @Test
    void everyRoutineIsCalled() throws IOException {
        var version = found("default_version = '(.*)'", "extension/pg_replica.control").getFirst();
        var routines = found("(?m)^CREATE (?:FUNCTION|PROCEDURE|VIEW) pg_replica\\.(\\w+)",
                "extension/sql/pg_replica--" + version + ".sql");
        assertThat(routines).contains("overview", "set", "found").isSubsetOf(found("pg_replica\\.(\\w+)",
                BENCH + "SqlCalls.java", BENCH + "OperatorCalls.java", BENCH + "DisasterCalls.java"));
    }

    @Test
    void everyPathIsAsked() throws IOException {
        var paths = found("(?:\\{|case )\"(/[^\"]*)\"", "extension/src/http/verdict.c",
                "core/src/main/java/pgreplica/http/HealthPort.java");
        assertThat(paths).contains("/primary", "/ui").isSubsetOf(found("\"(/[^\"]*)\"", BENCH + "HttpCalls.java"));
    }

    private static List<String> found(String pattern, String... files) throws IOException {
        var text = new StringBuilder();
        for (var file : files) text.append(Files.readString(Path.of("..", file)));
        return Pattern.compile(pattern).matcher(text).results().map(match -> match.group(1)).toList();
    }
}
