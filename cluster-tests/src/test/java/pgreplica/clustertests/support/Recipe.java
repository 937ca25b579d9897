package pgreplica.clustertests.support;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Commands of a section of a page in docs/, in the words that operators find there. */
public record Recipe(List<Step> steps) {
    private static final String UNTIL = "# until it says: ";

    /** @param until the output that the command must give in the end; it is repeated until then */
    public record Step(String command, Optional<String> until) {}

    /** The blocks of commands below this heading, in their order. */
    public static List<Recipe> in(String page, String heading) throws IOException {
        return blocksIn(page, heading).stream().map(lines -> new Recipe(lines.stream().map(Recipe::step).toList()))
                .toList();
    }

    /**
     * The indented blocks below this heading: commands, SQL, settings. A line that ends with a backslash is continued.
     */
    public static List<List<String>> blocksIn(String page, String heading) throws IOException {
        return blocksOf(section(page, heading));
    }

    /** The indented blocks of a whole page. */
    public static List<List<String>> blocksOn(String page) throws IOException {
        return blocksOf(page(page));
    }

    private static List<List<String>> blocksOf(String text) {
        var blocks = new ArrayList<List<String>>();
        for (var block : text.split("\n\n")) {
            var lines = block.lines().toList();
            if (!lines.stream().allMatch(line -> line.startsWith("    "))) continue;
            blocks.add(block.replaceAll("\\\\\n *", "").lines().map(String::strip).toList());
        }
        return blocks;
    }

    public static String page(String name) throws IOException {
        return Files.readString(Path.of(System.getProperty("user.dir")).resolveSibling("docs").resolve(name));
    }

    /** The text of a section with its subsections, or of a subsection. The heading is a regular expression. */
    public static String section(String page, String heading) throws IOException {
        var text = page(page);
        var start = Pattern.compile("\n(###?) " + heading + "\n\n").matcher(text);
        assertThat(start.find()).as("%s has the heading %s", page, heading).isTrue();
        return text.substring(start.end()).split("\n(##|" + start.group(1) + ") ", 2)[0];
    }

    /** Gives fresh data to a stopped server, as operations.md says. */
    public static void freshData(Cluster cluster, Node node) throws IOException {
        in("operations.md", "Reinitialize a node").getFirst()
                .with("/var/lib/postgresql/15/main", node.files().data().toString()).followOn(cluster, node);
    }

    /** Gives fresh data to a stopped server whose data directory or pg_wal is a symbolic link or a mount point. */
    public static void freshDataInPlace(Cluster cluster, Node node) throws IOException {
        in("runbooks.md", "Reinitialize behind a link or a mount point").getFirst()
                .with("/var/tmp/fresh", node.files().home().resolve("fresh").toString()).followOn(cluster, node);
    }

    /** This recipe with an operator's own value in place of an example, which must occur in it. */
    public Recipe with(String example, String own) {
        assertThat(steps).as("an example of " + own).anyMatch(step -> step.command().contains(example));
        return new Recipe(
                steps.stream().map(step -> new Step(step.command().replace(example, own), step.until())).toList());
    }

    /** A recipe for Debian's instance "15 main", for a server of the harness, which Debian's tools do not know. */
    public Recipe withoutDebian() {
        return new Recipe(steps.stream()
                .map(step -> new Step(step.command().replace("pg_ctlcluster 15 main ", "pg_ctl ")
                        .replace("runuser -u postgres -- ", "").replace("/var/lib/postgresql/15/main/", "$PGDATA/"),
                        step.until()))
                .toList());
    }

    private static Step step(String line) {
        var parts = line.split(UNTIL, 2);
        return new Step(parts[0].strip(), parts.length == 2 ? Optional.of(parts[1].strip()) : Optional.empty());
    }

    /** Runs the steps as the server's user, with an environment that names the node's server and its programs. */
    public void followOn(Cluster cluster, Node node) {
        for (var step : steps) {
            if (step.until().isEmpty()) {
                assertThat(run(cluster, node, step.command())).as(() -> step.command() + "\n" + node.describe())
                        .matches(Exec.Result::ok, "succeeds");
            } else {
                Await.condition(step.command() + " says " + step.until().get() + " on " + node, LIMIT,
                        () -> run(cluster, node, step.command()).output().strip().equals(step.until().get()),
                        node::describe);
            }
        }
    }

    /** Runs each step once, and returns all that they print. */
    public String outputOn(Cluster cluster, Node node) {
        return steps.stream().map(step -> run(cluster, node, step.command()).output()).collect(Collectors.joining());
    }

    private static Exec.Result run(Cluster cluster, Node node, String command) {
        var psql = Path.of(node.program("psql"));
        var surroundings = Map.of("PATH", psql.getParent() + ":" + System.getenv("PATH"), "PGDATA",
                node.files().data().toString(),
                "PGHOST", node.files().socket().toString(), "PGPORT", String.valueOf(node.spec().port()),
                "PGUSER", node.superuser("postgres").user(), "PGDATABASE", "postgres");
        // The server's own output belongs into its log.
        var logged = command.startsWith("pg_ctl") ? command + " >>" + node.files().log() + " 2>&1" : command;
        var asServer = Account.forServers().command(List.of("sh", "-c", logged));
        return Exec.attempt(cluster.blueprint().install().inItsSystem(asServer), surroundings, "");
    }
}
