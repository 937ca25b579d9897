package pgreplica.clustertests.failover;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Layout;
import pgreplica.harness.bench.BusyBench;
import pgreplica.harness.bench.BusySite;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Cgroups;

/** A small form of {@code ./dev bench busy}, beside the last release. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
class BusySpeedTest {
    /** It is five times what a shutdown may take, so a pause that includes a checkpoint stands out in one run. */
    private static final Duration CHECKPOINT = Duration.ofSeconds(15);
    /** The 3 s of the shutdown, and the election and the promotion on a slow volume. */
    private static final double LONGEST_PAUSE_MILLIS = 6_000;
    /** Supervisors commonly kill a server 30 s after they have told it to stop. */
    private static final double LONGEST_STOP_MILLIS = 27_000;

    @ParameterizedTest
    @EnumSource(names = {"THREE", "WITNESS"})
    @Guards(P11)
    void clientsWaitNoLongerThanWithTheLastRelease(Layout layout) {
        assumeTrue(Account.isRoot() && Cgroups.canLimitWrites(), "needs the right to mount and to make cgroups");
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        var bench = new BusyBench("quorum", CHECKPOINT, System.getenv().getOrDefault("PGREPLICA_PG", "15"));
        var checks = new SoftAssertions();
        try (var ours = bench.site(layout, Optional.empty());
                var theirs = bench.site(layout, Optional.of(former))) {
            for (var event : BusySite.Case.values()) {
                var results = BusyBench.atOnce(List.of(ours, theirs), event);
                var now = results.getFirst();
                var run = layout + ", " + event + ": " + now + "; last release: " + results.getLast();
                System.out.println(run);
                checks.assertThat(now.lostRows()).as("lost rows, " + run).isZero();
                checks.assertThat(now.cloned()).as("a clone, " + run).isFalse();
                checks.assertThat(now.pause()).as("the pause, " + run)
                        .isLessThanOrEqualTo(results.getLast().pause() * 1.25 + 3_000);
                // With a witness, commits wait for the former primary, and so for all of its checkpoint.
                if (layout == Layout.WITNESS) continue;
                checks.assertThat(now.pause()).as("the pause, " + run).isLessThanOrEqualTo(LONGEST_PAUSE_MILLIS);
                if (event == BusySite.Case.stop) {
                    checks.assertThat(now.replaced().orElseThrow()).as("the next primary, " + run)
                            .isLessThanOrEqualTo(LONGEST_STOP_MILLIS);
                }
            }
        }
        checks.assertAll();
    }
}
