package pgreplica.harness.cli;

import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;

import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Fidelity;
import pgreplica.harness.HarnessException;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.Homes;
import pgreplica.harness.Node;
import pgreplica.harness.Outage;
import pgreplica.harness.Writer;
import pgreplica.harness.run.PgInstall;

/**
 * Three servers and clients that write: a crash, the old primary back, and a failover on request, each with its time.
 */
@Command(name = "demo", mixinStandardHelpOptions = true,
        description = "Start three servers, kill the primary while clients write, and watch.")
public final class DemoCommand implements Callable<Integer> {
    private static final Duration WATCH = Duration.ofSeconds(2);
    private static final Duration FAILOVER_LIMIT = Duration.ofSeconds(30);

    @Option(names = "--stop", description = "end the cluster that an earlier demo left running")
    private boolean stop;

    @Option(names = "--pg", paramLabel = "VERSION", defaultValue = "${env:PGREPLICA_PG:-15}",
            description = "major version of PostgreSQL (default ${DEFAULT-VALUE})")
    private String version;

    private final Display display = new Display();

    @Override
    public Integer call() {
        var home = Homes.ofName("demo");
        if (Files.exists(home.resolve(Blueprint.FILE))) {
            Cluster.open(home).close();
            System.out.println("removed the demo's cluster in " + home);
        } else if (stop) {
            System.out.println("no demo is running");
        }
        return stop ? 0 : play();
    }

    private int play() {
        System.out.println("pg_replica on three PostgreSQL " + PgInstall.find(version).fullVersion() + " servers\n");
        display.event("making three servers; only n1 has data");
        var cluster = Cluster.of(3).name("demo").home(Homes.ofName("demo")).version(version).create();
        var pages = HealthPorts.give(cluster);
        cluster.startAll();
        display.event("started all three at once; they elect a primary, and the others clone it");
        cluster.awaitWhole();
        cluster.prepareLedger();
        var primary = cluster.awaitPrimary();
        display.highlight(primary + " is the primary, " + Display.list(cluster.others(primary)) + " stream from it");

        var writer = cluster.startWriter(Writer.Options.following(cluster.nodes()).withTokens());
        display.event("two clients commit one row after the other; each commit waits for a standby");
        watchFor(cluster, writer, WATCH);
        var crash = crash(cluster, writer, primary);
        watchFor(cluster, writer, WATCH);
        double back = rejoin(cluster, writer, primary);
        watchFor(cluster, writer, WATCH);
        var handover = handOver(cluster, writer);
        watchFor(cluster, writer, WATCH);
        return conclude(cluster, writer.stop(), crash, handover, back, pages);
    }

    private Outage crash(Cluster cluster, Writer writer, Node primary) {
        display.blank();
        long killed = primary.kill();
        display.highlight("SIGKILL to every process of " + primary);
        return awaitAnother(cluster, writer, primary, killed, "kill");
    }

    /** An operator wants another primary: nothing has to be detected, and no commit is lost. */
    private Outage handOver(Cluster cluster, Writer writer) {
        var primary = cluster.awaitPrimary();
        display.blank();
        long asked = System.nanoTime();
        display.highlight("on " + primary + ": SELECT pg_replica.failover()");
        primary.sql("select pg_replica.failover()");
        return awaitAnother(cluster, writer, primary, asked, "request");
    }

    private Outage awaitAnother(Cluster cluster, Writer writer, Node former, long sinceNanos, String cause) {
        watch(cluster, writer, FAILOVER_LIMIT, "another node acknowledges a commit",
                () -> writer.acknowledged().reversed().stream().limit(1)
                        .anyMatch(row -> !row.node().equals(former.name())));
        var outage = writer.outageAfter(sinceNanos).orElseThrow();
        display.highlight(
                String.format("%s has taken over: first commit %.0f ms after the %s", outage.firstAfter().node(),
                        outage.millis(), cause));
        display.blank();
        return outage;
    }

    /** Starts the former primary, and returns the seconds until it has rejoined. */
    private double rejoin(Cluster cluster, Writer writer, Node former) {
        long started = System.nanoTime();
        former.start();
        display.highlight("started " + former + " again, as it is: its data may have gone its own way");
        watch(cluster, writer, Cluster.WHOLE_LIMIT, former + " streams from the new primary",
                () -> former.status().isStreamingStandby());
        double seconds = (System.nanoTime() - started) / 1e9;
        display.highlight(String.format("%s is a standby of the new primary, %.1f s after its start", former, seconds));
        return seconds;
    }

    private int conclude(Cluster cluster, Writer writer, Outage crash, Outage handover, double back,
            List<String> pages) {
        var primary = cluster.awaitPrimary();
        for (var standby : cluster.others(primary)) standby.awaitStreaming(Cluster.WHOLE_LIMIT);
        int lost = writer.acknowledgedButMissingFrom(primary).size();
        var different = cluster.others(primary).stream()
                .filter(standby -> !Fidelity.differences(primary, standby).isEmpty()).toList();
        var doubts = writer.inDoubt();
        var committed = doubts.stream().filter(commit -> commit.wasCommitted(primary)).toList();
        boolean right = committed.equals(doubts.stream().filter(commit -> commit.isOn(primary)).toList());
        display.blank();
        System.out.printf("  after the crash, the next commit came in   %.0f ms%n", crash.millis());
        System.out.printf("  after failover(), the next commit came in  %.0f ms%n", handover.millis());
        System.out.printf("  the crashed primary was a standby in       %.1f s%n", back);
        System.out.printf("  rows acknowledged                          %d%n", writer.count());
        System.out.printf("  acknowledged rows lost                     %d%n", lost);
        System.out.printf("  commits in doubt                           %d%n", doubts.size());
        System.out.printf("  was_committed() said                       %d committed, %d not, %s%n", committed.size(),
                doubts.size() - committed.size(), right ? "as the rows show" : "BUT THE ROWS DIFFER");
        System.out.printf("  nodes identical                            %s%n%n",
                different.isEmpty() ? "yes" : "no: " + different);
        cluster.release();
        System.out.println(
                "The cluster keeps running. A client names all servers, and finds the primary, whichever it is:\n"
                        + "  psql '" + cluster.uri() + "'\n"
                        + "A browser on this machine shows the cluster, as each node sees it:\n  "
                        + String.join("  ", pages)
                        + "\nKill the primary meanwhile, look at the nodes, and end it all:\n"
                        + "  ./dev cluster kill " + primary
                        + " --name demo\n  ./dev cluster status --name demo\n  ./dev demo --stop");
        return lost == 0 && right && different.isEmpty() ? 0 : 1;
    }

    private void watchFor(Cluster cluster, Writer writer, Duration span) {
        long end = System.nanoTime() + span.toNanos();
        Await.condition("the time to watch is over", span.plusSeconds(30), () -> {
            display.state(cluster, writer);
            return System.nanoTime() - end >= 0;
        }, () -> "");
    }

    private void watch(Cluster cluster, Writer writer, Duration limit, String what, BooleanSupplier happened) {
        boolean seen = Await.comesTrue(limit, () -> {
            if (happened.getAsBoolean()) return true;
            display.state(cluster, writer);
            return false;
        });
        if (!seen)
            throw new HarnessException("not within " + limit.toSeconds() + " s: " + what + "\n" + cluster.describe());
    }
}
