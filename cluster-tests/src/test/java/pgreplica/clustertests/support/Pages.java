package pgreplica.clustertests.support;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Node;
import pgreplica.harness.run.Browser;

/** The status pages of a cluster in Chromium, on a phone. With -Dpgreplica.pictures=DIRECTORY it keeps pictures. */
public final class Pages implements AutoCloseable {
    private static final String OVERVIEW = "select node || ': ' || state || ': '"
            + " || coalesce(replace(attention, chr(10), ' '), '') from pg_replica.overview";
    private static final String NODES = """
            return [...document.querySelectorAll("#members .item")].map(item => [".name", ".state", ".attention"]
                    .map(part => item.querySelector(part).textContent).join(": ")).sort();
            """;

    private final List<String> addresses;
    private final Browser browser;

    /** For a cluster that has not started yet. */
    public Pages(Cluster cluster) {
        assumeTrue(Browser.isInstalled(), "Chromium and its ChromeDriver are not installed");
        addresses = HealthPorts.give(cluster);
        browser = Browser.start(cluster.voters().stream().map(node -> node.spec().host()).toList());
        browser.resize(360, 740);
    }

    public Browser open(Node node) {
        browser.open(addresses.get(node.spec().number() - 1) + "/");
        return browser;
    }

    /** Waits until each of these nodes' pages has the texts, and agrees with the overview on the first node. */
    public void awaitAgreed(List<Node> nodes, String... texts) {
        for (var node : nodes) {
            open(node);
            await(LIMIT, texts);
            Await.condition("the page of " + node + " agrees with the overview", LIMIT,
                    () -> plain(browser.run(NODES)).equals(plain(nodes.getFirst().sql(OVERVIEW).column(0))),
                    () -> browser.text("body") + nodes.getFirst().sql(OVERVIEW).column(0));
        }
    }

    /** Each node counts the seconds of a silence by itself, and a page hides what stands in quotes. */
    private static String plain(Object rows) {
        return rows.toString().replaceAll("\\d+ s ago", "some s ago").replaceAll("\"[^\"]*\"", "?").replaceAll(" +",
                " ");
    }

    /** Waits until the open page has all these texts. A line break stands for the end of a paragraph. */
    public void await(Duration limit, String... texts) {
        Await.condition("the page says " + List.of(texts), limit,
                () -> List.of(texts).stream().allMatch(browser.text("body")::contains), () -> browser.text("body"));
    }

    public String text() {
        return browser.text("body");
    }

    public void keepPicture(String name, boolean dark) {
        String directory = System.getProperty("pgreplica.pictures");
        if (directory == null) return;
        browser.prefer(dark);
        try {
            Files.write(Path.of(directory, name + ".png"), browser.picture());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    @Override
    public void close() {
        browser.close();
    }
}
