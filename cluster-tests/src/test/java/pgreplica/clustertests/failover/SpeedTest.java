package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P10;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.DoubleSupplier;
import java.util.function.ToDoubleFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Cluster;
import pgreplica.harness.bench.FailoverBench;
import pgreplica.harness.bench.FailoverBench.Case;
import pgreplica.harness.bench.FootprintBench;
import pgreplica.harness.bench.FootprintBench.Cost;
import pgreplica.harness.bench.Statistics;

/** Speed and idle cost cannot get lost unseen. The measurements are those of {@code ./dev bench}. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
class SpeedTest {
    /**
     * Other work on the machine only ever adds time, and a loss of speed shows in every try. So the best one counts.
     */
    private static final int TRIES = 15;
    private static final Duration IDLE = Duration.ofSeconds(3);

    @Test
    @Guards({P10, P11})
    void failoversAndAnIdleClusterKeepTheirLimits() {
        try (var cluster = Cluster.of(3).defaultSegments().untraced().cloned().start()) {
            keeps("ms from a crash to the first commit", 650, new FailoverBench(Case.crash, cluster, "")::runOnce);
            keeps("ms from a request to the first commit", 500, new FailoverBench(Case.request, cluster, "")::runOnce);
            // A node's cost as a share of its limits: 4.5 MiB of private memory, 0.8 % of a core, 12 wake-ups a second.
            keeps("of the limits of an idle node", 1, () -> worst(FootprintBench.ofEachNode(cluster, IDLE), cost -> {
                System.out.println(cost);
                return Math.max(cost.privateMemory() / 4.5, Math.max(cost.cpu() / 0.8, cost.wakes() / 12));
            }));
        }
    }

    private static void keeps(String what, double limit, DoubleSupplier measurement) {
        var values = new ArrayList<Double>();
        do
            values.add(measurement.getAsDouble());
        while (values.getLast() > limit && values.size() < TRIES);
        System.out.println(values + " " + what);
        assertThat(values.getLast()).as(what + ", the best of " + values).isLessThanOrEqualTo(limit);
    }

    private static double worst(List<Cost> nodes, ToDoubleFunction<Cost> value) {
        assertThat(nodes).hasSize(3);
        return nodes.stream().mapToDouble(value).max().orElseThrow();
    }

    /** Both clusters take turns, so that whatever else the machine does meets them alike. */
    @ParameterizedTest
    @ValueSource(strings = {"off", "quorum"})
    @Guards({P10, P11})
    void itIsNoWorseThanTheLastRelease(String mode) {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var ours = Cluster.of(3).syncMode(mode).untraced().start();
                var theirs = Cluster.of(3).syncMode(mode).untraced().build(former).start()) {
            for (var fault : List.of(Case.crash, Case.request)) {
                // On two cores one failover() can take three times as long as the next: its median needs more values.
                isNoWorse(fault + ", ms", fault == Case.request ? 21 : 9, 50,
                        new FailoverBench(fault, ours, "")::runOnce,
                        new FailoverBench(fault, theirs, " of the last release")::runOnce);
            }
            isNoWorse("private memory, MiB", 3, 0, idle(ours, Cost::privateMemory), idle(theirs, Cost::privateMemory));
            // Wake-ups come in bursts, so one span of 3 s can have twice as many as the next.
            isNoWorse("wake-ups a second", 9, 1, idle(ours, Cost::wakes), idle(theirs, Cost::wakes));
            isNoWorse("% of a core", 3, 0.1, idle(ours, Cost::cpu), idle(theirs, Cost::cpu));
        }
    }

    private static DoubleSupplier idle(Cluster cluster, ToDoubleFunction<Cost> value) {
        return () -> worst(FootprintBench.ofEachNode(cluster, IDLE), value);
    }

    /** Our median may be a quarter above theirs, and {@code slack} more. */
    private static void isNoWorse(String what, int turns, double slack, DoubleSupplier ours, DoubleSupplier theirs) {
        var now = new Statistics(what, "", new ArrayList<>());
        var before = new Statistics(what + ", last release", "", new ArrayList<>());
        for (int turn = 0; turn < turns; turn++) {
            now.values().add(ours.getAsDouble());
            before.values().add(theirs.getAsDouble());
        }
        System.out.println(now + "\n" + before);
        assertThat(now.median()).as(now + "\n" + before).isLessThanOrEqualTo(before.median() * 1.25 + slack);
    }
}
