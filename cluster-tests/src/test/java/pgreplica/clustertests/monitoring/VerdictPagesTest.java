package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Pages;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;

/** The page of each node gives the verdict of the primary, and says of each node what the overview says. */
@Tag("cluster")
@Tag("turn")
class VerdictPagesTest {
    private static final Duration TWO_MINUTES = Duration.ofMinutes(2);
    private static final String EXTENSION = "create extension if not exists pg_replica";
    private static final String NO_LOSS = "a failover loses none";
    private static final String OLD_AT_THE_END = """
            window.scrollTo(0, document.body.scrollHeight);
            return [window.scrollY > 0, Math.round(get("old").getBoundingClientRect().top),
                    getComputedStyle(get("cluster")).filter, get("headline").className, document.title.slice(0, 3)];
            """;

    @Test
    @Guards(P11)
    void inAPartitionAndWhenANodeFallsSilent() {
        try (var cluster = Cluster.of(3).namespaces().create(); var pages = new Pages(cluster)) {
            cluster.startAll();
            var former = cluster.awaitWhole().awaitPrimary();
            former.sql(EXTENSION);
            var others = cluster.others(former);
            pages.awaitAgreed(cluster.nodes(), former + " is the primary\n",
                    others.getFirst() + " or " + others.getLast() + " can take over.", NO_LOSS);

            cluster.cut(others.getFirst(), others.getLast());
            cluster.cut(others.getLast(), others.getFirst());
            for (var node : cluster.nodes()) {
                pages.open(node);
                pages.await(LIMIT, "Writes stop, because the other nodes are no majority", "it does not reach");
            }
            cluster.heal();
            pages.awaitAgreed(cluster.nodes(), former + " is the primary\n");

            cluster.isolate(former);
            var next = cluster.awaitPrimaryOtherThan(former);
            pages.awaitAgreed(others, next + " is the primary, but one more failure leaves no majority",
                    "Start " + former + ", or repair the network.", "Writes stop");
            pages.keepPicture("partition-majority", true);
            pages.open(former);
            pages.await(LIMIT, former + " reaches no primary", "cannot tell whether the others have a primary");
            assertThat(pages.text()).doesNotContain("has been the primary");
            pages.keepPicture("partition-minority", false);

            var browser = pages.open(next);
            pages.await(LIMIT, next + " is the primary");
            next.kill();
            pages.await(LIMIT, next + " does not answer", "Old data: " + next + " last answered at");
            assertThat(browser.text("main")).doesNotContain("If the primary fails");
            pages.keepPicture("silent", true);
            var survivor = others.stream().filter(node -> node != next).findAny().orElseThrow();
            assertThat(browser.text("#elsewhere")).contains(survivor.name()).doesNotContain(next.name());
            assertThat(browser.run("return [...document.querySelectorAll('#elsewhere a')].map(link => link.hostname)"))
                    .asString().contains(survivor.spec().host());
            assertThat(browser.run(OLD_AT_THE_END)).isEqualTo(List.of(true, 0L, "grayscale(1)", "trouble", "(!)"));
        }
    }

    @Test
    @Guards(P11)
    void withAWitnessInMaintenanceModeAndDuringAClone() throws IOException {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).create(); var pages = new Pages(cluster)) {
            var zones = List.of("Zürich-A", "東京", "1.10");
            for (int i = 0; i < 3; i++) append(cluster.voters().get(i), "pg_replica.zone", zones.get(i));
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql(EXTENSION);
            var witness = cluster.node("n3");
            var all = List.of(primary, standby, witness);
            pages.awaitAgreed(all, primary + " is the primary\n", standby + " can take over.", NO_LOSS, "zone Zürich-A",
                    "zone 東京", "zone 1.10");
            pages.keepPicture("witness", false);
            assertThat(primary.sql("select value from pg_replica.check() where setting = 'pg_replica.zone'").single())
                    .contains("Zürich-A: n1", "東京: n2", "1.10: n3");

            var mistakes = Map.of(witness, "shared_buffers", standby, "work_mem");
            var files = new HashMap<Node, String>();
            for (var node : mistakes.keySet()) {
                files.put(node, Files.readString(node.files().config()));
                append(node, mistakes.get(node), "8 gigs");
                node.signalPostmaster("HUP");
            }
            for (var node : all) {
                pages.open(node);
                for (var mistaken : mistakes.keySet()) {
                    pages.await(TWO_MINUTES, "next start on " + mistaken + "\n\ninvalid value for parameter \""
                            + mistakes.get(mistaken) + "\": \"...\"", "Fix it, or take the change back");
                }
                assertThat(pages.text()).doesNotContain("gigs", cluster.blueprint().home().toString());
            }
            pages.keepPicture("mistakes", false);
            for (var node : mistakes.keySet()) {
                Files.writeString(node.files().config(), files.get(node));
                node.signalPostmaster("HUP");
            }

            primary.sql("select pg_replica.pause()");
            pages.awaitAgreed(all, "but maintenance mode is on", "until you call pg_replica.resume()");
            primary.sql("select pg_replica.resume()");

            var goOn = standby.files().home().resolve("go-on");
            append(standby, "pg_replica.clone_command", "until test -e " + goOn + "; do sleep 0.2; done; exit 1");
            standby.sql("select pg_reload_conf()");
            primary.sql("select pg_replica.reinit('" + standby + "')");
            pages.awaitAgreed(List.of(primary, witness), "cloning", "Writes stop, because no standby can take over.",
                    "New commits are on " + primary + " only");
            pages.keepPicture("clone", true);
            Files.createFile(goOn);
            standby.awaitStreaming(LIMIT);
            pages.awaitAgreed(all, standby + " can take over.", NO_LOSS);

            primary.sql("call pg_replica.set('pg_replica.sync_mode', 'quorum')");
            pages.open(primary);
            pages.await(TWO_MINUTES, primary + " is the primary\n", "Writes stop, because too few standbys are left");
            pages.keepPicture("quorum", false);
            standby.stop();
            pages.await(LIMIT, "Writes on this node\nthey wait");
            pages.keepPicture("commits-wait", false);
        }
    }

    /** Neither the slot nor its end comes with a reload, and only the primary knows of it. */
    @Test
    @Tag("long")
    @Guards(P11)
    void aSlotThatForbidsASwitchoverReachesEachPageAndLeavesIt() {
        try (var cluster = Cluster.of(3).set("wal_level", "logical").create(); var pages = new Pages(cluster)) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql(EXTENSION);
            primary.sql("select pg_create_logical_replication_slot('reader', 'pgoutput')");
            pages.open(primary);
            pages.await(TWO_MINUTES, "switchover() and restart() refuse");
            pages.awaitAgreed(cluster.nodes(), "but check() finds a problem", "logical slots", " can take over.");

            primary.sql("select pg_drop_replication_slot('reader')");
            pages.await(TWO_MINUTES, primary + " is the primary\n");
            pages.awaitAgreed(cluster.nodes(), primary + " is the primary\n");
        }
    }

    private static void append(Node node, String setting, String value) throws IOException {
        Files.writeString(node.files().config(), setting + " = '" + value + "'\n", StandardOpenOption.APPEND);
    }

    /** The nodes ask each other after 1, 3, 7 and 15 minutes, so the change comes after the third minute. */
    @Test
    @Tag("long")
    @Guards(P11)
    void aProblemOfOneNodeReachesEachPageAndLeavesIt() {
        try (var cluster = Cluster.of(3).create(); var pages = new Pages(cluster)) {
            cluster.startAll();
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            pages.open(primary);
            pages.await(TWO_MINUTES.multipliedBy(2), "asked the other nodes 1 minute ago");
            pages.await(TWO_MINUTES, "asked the other nodes 1 second ago");

            reconfigure(standby, "7s", "nowhere");
            var begun = System.nanoTime();
            for (var node : cluster.others(standby)) {
                pages.open(node);
                pages.await(TWO_MINUTES.minusNanos(System.nanoTime() - begun), "lock_timeout",
                        "next start on " + standby);
            }
            pages.keepPicture("problems", false);

            reconfigure(standby, "0", "");
            begun = System.nanoTime();
            for (var node : cluster.nodes()) {
                pages.open(node);
                pages.await(TWO_MINUTES.minusNanos(System.nanoTime() - begun), primary + " is the primary\n");
            }
        }
    }

    private static void reconfigure(Node node, String lockTimeout, String library) {
        node.sql("alter system set lock_timeout = '" + lockTimeout + "'");
        node.sql(library.isEmpty() ? "alter system reset shared_preload_libraries"
                : "alter system set shared_preload_libraries = pg_replica, " + library);
        node.sql("select pg_reload_conf()");
    }
}
