package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.run.Exec;

/** The manual's role_change_command for PgBouncer, with shell functions in place of ssh and psql. */
@Tag("cluster")
class PoolScriptTest {
    /** pg_replica repeats only a command that has failed. */
    @Test
    @Guards(P11)
    void itFailsIfThePoolDoesNotGetTheNewAddress() throws IOException {
        var script = String.join("\n", Recipe.blocksIn("proxies.md", "PgBouncer without errors").getLast());
        assertThat(afterPromotion(script, 0).output()).containsSubsequence("RELOAD", "RESUME");

        var failed = afterPromotion(script, 255);
        assertThat(failed.ok()).isFalse();
        assertThat(failed.output()).doesNotContain("RESUME");
        assertThat(afterPromotion(script.replace("set -e", ""), 255).ok()).as("the negative control").isTrue();
    }

    private static Exec.Result afterPromotion(String script, int sshExitCode) {
        var functions = "ssh() { cat; return " + sshExitCode + "; }\npsql() { echo \"$@\"; }\n";
        return Exec.attempt(List.of("sh", "-c", functions + script), Map.of("PGREPLICA_ROLE", "primary"), "");
    }
}
