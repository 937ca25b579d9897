package pgreplica.clustertests.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;

/**
 * The steps of README's installation, in their order.
 *
 * @param application creates the application's role and database, admits it, and opens the HTTP port
 */
public record Readme(String install, String found, String join, String restart, String overview,
        String application, String connect) {

    public static Readme installation() throws IOException {
        var blocks = Recipe.blocksIn("../README.md", "Install");
        assertThat(blocks).as("the steps of README").hasSize(7);
        var first = blocks.stream().map(List::getFirst).toList();
        return new Readme(first.get(0), first.get(1), first.get(2), first.get(3), first.get(4), first.get(5),
                first.get(6));
    }

    /** The settings that the steps share, as lines of postgresql.conf. */
    public List<String> settings() {
        return List.of(application.replaceAll("(?s).*set\\('(pg_replica[^']*)', ('[^']*').*", "$1 = $2"));
    }

    /** The cluster secret in an answer of found(). */
    public static String secretIn(String answer) {
        return answer.replaceAll("(?s).*asks for the cluster secret:\n\n    ([^\n]*).*", "$1");
    }

    /** A script for sh that runs the command in bash, and types the secret. */
    public static String typing(String secret, String command) {
        return "bash -c \"$(cat <<'COMMAND'\n" + command + "\nCOMMAND\n)\" <<'TYPED'\n" + secret + "\nTYPED";
    }
}
