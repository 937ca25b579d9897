package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.run.Browser;
import pgreplica.harness.run.Ports;

/** People see the cluster at /ui, as it is at this moment, and nothing that it says can do anything there. */
@Tag("cluster")
class ClusterPageTest {
    /**
     * Shows what the server says with hostile texts in place of all its own, in one go: the next answer is a true one.
     */
    private static final String POISONED = """
            const hostile = '<img src=x onerror="window.bad = 1"><b>&lt;</b>' + 'x'.repeat(200);
            const poison = value => typeof value === "string" ? hostile : value === null || typeof value !== "object"
                    ? value : Array.isArray(value) ? value.map(poison) : Object.fromEntries(Object.entries(value)
                    .map(([name, inner]) => [name, name === "at" ? inner : poison(inner)]));
            return fetch("overview").then(answer => answer.json()).then(seen => {
                show(poison(seen));
                const shown = document.querySelector("main");
                return [shown.querySelectorAll("img, b").length, shown.innerText.split(hostile).length > 12,
                        document.documentElement.scrollWidth];
            });
            """;

    private static final String WITHOUT_A_WORKER = """
            return fetch("overview").then(answer => answer.json()).then(seen => {
                show({...seen, status: null, members: []});
                return document.querySelector("main").innerText;
            });
            """;

    private static final String WITH_A_LOSS = """
            return fetch("overview").then(answer => answer.json()).then(seen => {
                seen.history.at(-1).reason = "replaces n9, %s";
                show(seen);
                return document.querySelector("#history .lost.trouble").innerText;
            });
            """;

    private static final String AFTER_A_RESTART = """
            return fetch("overview").then(answer => answer.json()).then(seen => {
                seen.history.at(-1).reason = `replaces ${seen.history.at(-1).node}, no data loss`;
                show(seen);
                return document.querySelector("#history .reason").innerText;
            });
            """;

    private static final String LINES_OF_STATES = """
            return [...document.querySelectorAll("#members .state")].map(state => state.getClientRects().length);
            """;

    @Test
    @Guards({P11, P12})
    void thePageShowsAFailoverByItselfAndTextsAsTexts() throws Exception {
        assumeTrue(Browser.isInstalled(), "Chromium and its ChromeDriver are not installed");
        SharedCluster.use(cluster -> {
            var former = cluster.awaitPrimary();
            var node = cluster.others(former).getFirst();
            int port = Ports.reserve(1, cluster.blueprint().home()).getFirst();
            try (var browser = Browser.start()) {
                listen(node, "127.0.0.1:" + port);
                browser.resize(360, 740);
                Await.condition(node + " has a page", LIMIT, () -> opens(browser, port), node::describe);
                awaitText(browser, "#headline", former + " is the primary");
                browser.run("window.loadedOnce = true");

                former.sql("select pg_replica.failover()");
                var next = cluster.awaitPrimaryOtherThan(former);
                awaitText(browser, "#headline", next + " is the primary");
                awaitText(browser, "#history li:first-child", next + " has been the primary for");
                awaitText(browser, "#history li:nth-child(2)", former + " was the primary until a switchover");
                assertThat(browser.text("#history li:first-child")).doesNotContain("switchover");
                awaitText(browser, "#members", former + "\nstreaming\n0 B\n0 B");
                awaitText(browser, "#outlook", " can take over.");
                assertThat(browser.run("return window.loadedOnce")).isEqualTo(true);
                assertThat(browser.run("return document.documentElement.scrollWidth")).isEqualTo(360L);

                assertThat(browser.run(POISONED)).isEqualTo(List.of(0L, true, 360L));
                assertThat(browser.run("return window.bad")).isNull();
                assertThat((String) browser.run(WITHOUT_A_WORKER)).doesNotContain("Raft leader");
                assertThat(browser.run(WITH_A_LOSS.formatted("data loss: at least 3145728 bytes of the WAL of n9")))
                        .isEqualTo("Its promotion lost at least 3.0 MB of WAL.");
                assertThat(browser.run(WITH_A_LOSS.formatted("the data loss is not known: n9 may have had later ones")))
                        .isEqualTo("Its promotion may have lost commits.");
                assertThat(browser.run(AFTER_A_RESTART)).isEqualTo("was elected again, no data loss");
                awaitText(browser, "#headline", next + " is the primary");

                former.stop();
                awaitText(browser, "#headline", next + " is the primary, but one more failure leaves no majority");
                awaitText(browser, "#outlook", "Writes stop, because the other nodes are no majority");
                awaitText(browser, "#members", "unreachable");
                assertThat(browser.run(LINES_OF_STATES)).isEqualTo(List.of(1L, 1L, 1L));
                former.start();

                listen(node, "");
                awaitText(browser, "#headline", node + " does not answer");
                listen(node, "127.0.0.1:" + port);
                awaitText(browser, "#headline", next + " is the primary");
                assertThat(browser.requests()).hasSizeGreaterThan(3).allSatisfy(
                        address -> assertThat(address).matches("(http://127\\.0\\.0\\.1:" + port + "/|data:).*"));
            } finally {
                listen(node, "");
            }
        });
    }

    private static void listen(Node node, String where) {
        node.reconfigure(Map.of("pg_replica.http_listen", where));
        node.sql("select pg_reload_conf()");
    }

    private static boolean opens(Browser browser, int port) {
        try {
            browser.open("http://127.0.0.1:" + port + "/ui");
            return true;
        } catch (pgreplica.harness.HarnessException refused) {
            return false;
        }
    }

    private static void awaitText(Browser browser, String selector, String text) {
        Await.condition("the page says \"" + text + "\"", LIMIT, () -> browser.text(selector).contains(text),
                () -> browser.text("main"));
    }
}
