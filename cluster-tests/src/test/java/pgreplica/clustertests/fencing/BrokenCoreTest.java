package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.clustertests.support.Guarantee.P14;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.file.Files;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.wire.Session;

/** The core breaks, as compiled Java can: the worker leaves and starts anew, which costs only the lease. */
@Tag("cluster")
class BrokenCoreTest {
    /** A signal is the way of most deaths. */
    @Test
    @Guards({P14, P11})
    @Tag("turn")
    void theServerAndItsClientsGoOnWhenTheCoreDiesOfASignal() throws Exception {
        die(Map.of("endless recursion", "SIGSEGV"));
    }

    @Test
    @Guards({P14, P11})
    @Tag("long")
    void theServerAndItsClientsSurviveEveryDeathOfTheCore() throws Exception {
        var ways = new LinkedHashMap<String, String>();
        ways.put("division by zero", "SIGFPE");
        ways.put("endless recursion", "SIGSEGV");
        ways.put("out of heap", "SIGABRT");
        ways.put("broken invariant", "broken invariant: it was told to");
        ways.put("changed state", "a collection changed the state");
        die(ways);
    }

    private static void die(Map<String, String> ways) throws Exception {
        try (var cluster = Cluster.of(3).breakable().start()) {
            var writer = cluster.startWriter().awaitRows(50);
            for (var way : ways.entrySet()) {
                outlives(cluster.awaitPrimary(), way.getKey(), way.getValue());
                cluster.awaitWhole();
                outlives(cluster.others(cluster.awaitPrimary()).getFirst(), way.getKey(), way.getValue());
                cluster.awaitWhole();
                writer.awaitRows(50);
            }
            writer.stop();
            assertThat(writer.acknowledgedButMissingFrom(cluster.awaitPrimary())).isEmpty();
        }
    }

    private static void outlives(Node node, String way, String words) throws Exception {
        try (var session = Session.open(node.application(), LIMIT)) {
            long worker = node.worker().orElseThrow();
            long postmaster = node.postmaster().orElseThrow();
            long mark = node.logMark();
            node.breakCore(way);
            node.awaitLog("pg_replica node worker leaves: ", mark, LIMIT);
            // A primary loses its lease with its worker, and may refuse a SELECT then.
            assertThat(session.query("show port", LIMIT).single()).as("a session of " + node + " after " + way)
                    .isEqualTo(String.valueOf(node.spec().port()));
            Await.condition(node + " has another worker after " + way, LIMIT,
                    () -> node.worker().filter(another -> another != worker).isPresent(), node::describe);
            assertThat(node.logSince(mark)).contains(words)
                    .doesNotContain("terminating any other active server processes")
                    .doesNotContain("was terminated by signal");
            assertThat(node.postmaster()).contains(postmaster);
            // A worker that left several times in a row takes its time, and until it speaks nobody knows who will be
            // primary.
            Await.condition("the new worker of " + node + " speaks after " + way, LIMIT,
                    () -> node.logSince(mark).split("worker leaves: ", 2)[1].contains("[term "), node::describe);
        }
    }

    /** A load balancer that got no answer would take a healthy primary away. */
    @Test
    @Guards({P14, P13})
    void healthChecksGoOnWhenTheJavaOfTheHealthPortDies() throws Exception {
        try (var cluster = Cluster.of(1).breakable().create()) {
            var page = URI.create(HealthPorts.give(cluster).getFirst());
            cluster.startAll();
            var node = cluster.awaitPrimary();
            awaitStatus(node, page.resolve("/primary"), 200);
            var worker = node.processesTitled("pg_replica http");

            Account.forServers()
                    .own(Files.writeString(node.files().data().resolve("answer_breaks"), "endless recursion"));
            assertThat(status(page.resolve("/health"))).as("the request at which Java dies").isEqualTo(200);
            node.awaitLog("answers only health checks from now on: the core died of a bad memory access", 0, LIMIT);
            awaitStatus(node, page.resolve("/primary"), 200);
            assertThat(status(page.resolve("/replica"))).isEqualTo(503);
            assertThat(status(page.resolve("/metrics"))).isEqualTo(503);
            assertThat(node.processesTitled("pg_replica http")).isEqualTo(worker);

            node.sql("select pg_reload_conf()");
            awaitStatus(node, page.resolve("/metrics"), 200);
            assertThat(node.logSince(0)).doesNotContain("terminating any other active server processes");
        }
    }

    private static void awaitStatus(Node node, URI address, int status) {
        Await.condition(address + " answers " + status, LIMIT, () -> status(address) == status, node::describe);
    }

    /** 0: nobody answers. */
    private static int status(URI address) {
        try {
            var connection = (HttpURLConnection) address.toURL().openConnection(Proxy.NO_PROXY);
            connection.setReadTimeout((int) LIMIT.toMillis());
            int status = connection.getResponseCode();
            connection.disconnect();
            return status;
        } catch (IOException nobody) {
            return 0;
        }
    }

    /**
     * The worker has written a job for new data, and dies before the restart. At a later restart the job's source could
     * be gone, or no primary any more.
     */
    @Test
    @Guards({P7, P11})
    @Tag("turn")
    void theNextWorkerCarriesOutAJobThatWasWrittenDown() throws Exception {
        try (var cluster = Cluster.of(3).breakable().start()) {
            var primary = cluster.awaitPrimary();
            var node = cluster.others(primary).getFirst();
            var files = Checks.dataFileIdentity(node);
            long mark = node.logMark();
            orderClone(node, primary);
            node.breakCore("broken invariant");
            node.awaitLog("pg_replica has prepared the data directory", mark, LIMIT);
            cluster.awaitWhole();
            assertThat(Checks.dataFileIdentity(node)).as("cloned").isNotEqualTo(files);
            assertThat(node.logSince(mark)).containsOnlyOnce("before the server starts");
        }
    }

    /** Writes the job of a clone as the worker does; the new data gets the identity that the node knows. */
    private static void orderClone(Node node, Node source) throws IOException {
        var identity = Files.readAllLines(node.files().data().resolve("pg_replica.identity")).stream()
                .filter(line -> line.startsWith("content ")).findFirst().orElseThrow().substring("content ".length());
        var order = Files.writeString(node.files().state().resolve("work"), """
                pg_replica work 1
                node %s
                work 2
                step 0
                source %s
                failures 0
                identity %s
                why a test wants it
                end
                """.formatted(node, source, identity));
        Account.forServers().own(order);
    }

    /** A core that hangs does not renew the lease, which then ends without anybody's help. */
    @Test
    @Guards({P14, P2})
    @Tag("long")
    void aCoreThatNeverReturnsLosesItsLease() throws Exception {
        try (var cluster = Cluster.of(3).breakable().start()) {
            var former = cluster.awaitPrimary();
            var pinned = cluster.startWriter(Writer.Options.pinnedTo(former)).awaitRows(50);
            var writer = cluster.startWriter().awaitRows(50);
            long mark = former.logMark();

            // The watchdog would bring a new worker so soon that this node keeps its place (B3).
            former.freezeTitled("watchdog");
            long broken = former.breakCore("endless loop");
            var promoted = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRowAfter(broken, node -> node.equals(promoted.name()), Cluster.PRIMARY_LIMIT);
            Checks.acknowledgedNothingAfterTheLease(pinned, former, broken);
            former.thaw();

            former.awaitStreaming(LIMIT);
            assertThat(former.logSince(mark)).doesNotContain("terminating any other active server processes");
            cluster.awaitWhole();
            Checks.nothingAcknowledgedByBoth(writer.stop(), pinned.stop(), former, promoted);
            Checks.allNodesIdentical(cluster);
        }
    }

    /**
     * A postmaster with a crash waits five seconds for its children before it kills them, and serves nobody meanwhile.
     */
    @Test
    @Guards({P14, P11})
    void aCrashDoesNotWaitForACoreThatNeverReturns() throws Exception {
        try (var cluster = Cluster.of(3).breakable().start()) {
            var node = cluster.awaitPrimary();
            var session = Session.open(node.superuser("postgres"), LIMIT);
            long mark = node.logMark();

            node.breakCore("endless loop");
            ProcessTable.signal("KILL", List.of((long) session.backendPid()));
            session.abandon();

            node.awaitLog("terminating any other active server processes", mark, LIMIT);
            node.awaitLog("starts the server again after a crash", mark, LIMIT);
            assertThat(node.logSince(mark)).doesNotContain("issuing SIGKILL");
            cluster.awaitWhole();
        }
    }
}
