package pgreplica.node;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import pgreplica.node.state.Stage;

class StagesTest {
    @Test
    void theArchitecturePrintsTheTableOfTheStages() throws IOException {
        var page = Path.of("ARCHITECTURE.md");
        // Maven runs this in the module's directory, and ./dev mutants in the repository's.
        if (!Files.exists(page)) page = Path.of("..").resolve(page);
        var section = Files.readString(page).split("## How a primary leaves\n")[1];
        assertThat(section.split("\n## ")[0].lines().filter(line -> line.startsWith("| `"))
                .map(line -> line.replaceFirst(" [^|]*\\|$", "")))
                .containsExactlyElementsOf(Arrays.stream(Stage.values()).map(StagesTest::row).toList());
    }

    /** Without the last column, which is prose. */
    private static String row(Stage stage) {
        var limit = new ArrayList<String>();
        if (stage.limit.millis() > 0) limit.add(stage.limit.millis() + " ms");
        if (stage.limit.timeouts() > 0) limit.add(stage.limit.timeouts() + " election timeouts");
        for (int i = 0; i < stage.limit.patiences(); i++) limit.add("`handover_patience`");
        return "| `%s` | %s | %s | %s | %s | %s |".formatted(stage, stage.leavesFenceOpen() ? "open" : "closed",
                stage.holdsWrites() ? "yes" : "no", stage.canBeGivenUp ? "yes" : "no", String.join(" + ", limit),
                stage.next().stream().map(next -> "`" + next + "`").collect(joining(", "))).replace("  ", " ");
    }
}
