package pgreplica.clustertests.busy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.differential.Comparison;
import pgreplica.harness.Layout;
import pgreplica.harness.bench.Report;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.SqlFailure;

/**
 * The parts "busy" and "busy-short" of ./dev differential: the same work, and no fault, on a cluster and on plain
 * servers. The cluster may come to no harm that the plain servers are spared.
 */
@Tag("cluster")
@Timeout(1800)
class DifferentialBusy {
    /** Longer than max_standby_streaming_delay, so that a standby which is taken for lagging has used that up. */
    private static final Duration ORDINARY_DAY = Duration.ofSeconds(45);

    private interface Day {
        void pass(Servers servers, Jobs jobs, Outsiders outsiders) throws IOException;
    }

    @BeforeAll
    static void needsRoot() {
        assumeTrue(Account.isRoot(), "network namespaces and small disks need root");
    }

    /** This runs beside other tests, which can keep a node from the processor for longer than a second. */
    @Test
    void inShort() throws Exception {
        compare(Layout.THREE, Map.of("pg_replica.election_timeout", "3000"), (servers, jobs, outsiders) -> {
            doEachJob(jobs, outsiders);
            servers.slowDownLink();
            servers.slowDownArchive();
            jobs.load("a bulk load that outruns the link and the archive");
            outsiders.catchUp();
        });
    }

    @Test
    void threeNodes() throws Exception {
        compare(Layout.THREE, Map.of(), DifferentialBusy::wholeDay);
    }

    @Test
    void fiveNodesWithUnequalDelays() throws Exception {
        compare(Layout.FIVE, Map.of(), DifferentialBusy::wholeDay);
    }

    @Test
    void twoNodesAndAWitness() throws Exception {
        compare(Layout.WITNESS, Map.of(), DifferentialBusy::wholeDay);
    }

    private static void doEachJob(Jobs jobs, Outsiders outsiders) {
        jobs.migrate();
        jobs.hostTenant();
        jobs.backUp();
        outsiders.publish();
        outsiders.catchUp();
    }

    private static void wholeDay(Servers servers, Jobs jobs, Outsiders outsiders) throws IOException {
        long end = System.nanoTime() + ORDINARY_DAY.toNanos();
        while (System.nanoTime() - end < 0) doEachJob(jobs, outsiders);
        servers.slowDownLink();
        jobs.buildIndex("an index build that outruns the link");
        outsiders.catchUp();
        servers.slowDownArchive();
        jobs.load("a bulk load that outruns the archive");
        outsiders.catchUp();
        servers.slowDownLink();
        jobs.load("a bulk load that outruns the link");
        outsiders.catchUp();
    }

    private static void compare(Layout layout, Map<String, String> settings, Day day) throws Exception {
        var plain = play(Servers.plain(layout), day);
        var nodes = play(Servers.nodes(layout, settings), day);

        var report = new Report("busy site", String.valueOf(Comparison.VERSION));
        for (var kind : plain.kinds()) {
            report.add(plain.times(kind, "plain"));
            report.add(nodes.times(kind, "nodes"));
        }
        System.out.println("The busy site with the layout " + layout + " on PostgreSQL " + Comparison.VERSION);
        report.print();
        plain.harmsBeyond(new Logbook())
                .forEach((kind, detail) -> System.out.println("plain: " + kind + ": " + detail));

        assertThat(nodes.harmsBeyond(plain).entrySet().stream().map(harm -> harm.getKey() + ": " + harm.getValue())
                .collect(Collectors.joining("\n"))).as("what has gone wrong on the cluster alone").isEmpty();
        // Otherwise both sides could agree in a mistake of this test.
        assertThat(plain.harmsBeyond(new Logbook()).keySet()).as("work that has failed on plain servers")
                .noneMatch(kind -> kind.endsWith(" fails"));
        assertThat(nodes.kinds()).isEqualTo(plain.kinds());
    }

    private static Logbook play(Servers servers, Day day) throws IOException, SqlFailure {
        var logbook = new Logbook();
        try (servers) {
            servers.start();
            var jobs = new Jobs(servers, logbook);
            try (var outsiders = new Outsiders(servers, logbook)) {
                outsiders.attach();
                servers.spreadOut();
                var marks = servers.all().stream().collect(Collectors.toMap(node -> node, node -> node.logMark()));
                var clients = new Clients(servers, logbook);
                try (clients) {
                    day.pass(servers, jobs, outsiders);
                }
                outsiders.compare(clients.acknowledgedOrders());
                marks.forEach((node, mark) -> logbook.readLog(node.name(), node.logSince(mark)));
            }
        }
        return logbook;
    }
}
