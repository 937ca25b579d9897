package pgreplica.clustertests.failover;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Layout;
import pgreplica.harness.bench.BusyBench;
import pgreplica.harness.bench.BusySite.Case;
import pgreplica.harness.bench.Storage;

/** A part of {@code ./dev bench busy} in which each layout meets each kind of storage, beside the last release. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
class BusySpeedTest {
    /** A pause that includes such a checkpoint stands out in one run. */
    private static final Duration CHECKPOINT = Duration.ofSeconds(15);
    /** PostgreSQL's own pace would take 270 s. */
    private static final Duration LONGEST_CHECKPOINT = Duration.ofSeconds(90);
    /** With a witness, commits wait 5 s for a standby that goes away. */
    private static final double LONGEST_PAUSE_FOR_A_STANDBY_MILLIS = 9_000;
    /** It is less than those 5 s. */
    private static final double LONGEST_PAUSE_MILLIS = 4_500;

    @ParameterizedTest
    @CsvSource({"THREE, volume, crash switchover stop", "THREE, cgroup, crash switchover", "THREE, link, lost stop",
            "WITNESS, volume, lost reboot", "WITNESS, cgroup, crash stop", "WITNESS, link, lost switchover"})
    @Guards(P11)
    void eachPauseHasItsBoundAndIsNoLongerThanWithTheLastRelease(Layout layout, Storage storage, String events) {
        assumeTrue(BusyBench.canRun(), "needs the right to mount and to make cgroups");
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        var bench = new BusyBench(Optional.empty(), CHECKPOINT, LONGEST_CHECKPOINT, 0,
                System.getenv().getOrDefault("PGREPLICA_PG", "15"));
        var checks = new SoftAssertions();
        try (var ours = bench.site(layout, storage, Optional.empty());
                var theirs = bench.site(layout, storage, Optional.of(former))) {
            for (var name : events.split(" ", -1)) {
                var event = Case.valueOf(name);
                var results = BusyBench.atOnce(List.of(ours, theirs), event);
                var now = results.getFirst();
                var run = layout + ", " + storage + ", " + event + ": " + now + "; last release: " + results.getLast();
                System.out.println(run);
                checks.assertThat(now.lostRows()).as("lost rows, " + run).isZero();
                checks.assertThat(now.cloned()).as("a clone, " + run).isFalse();
                checks.assertThat(now.checkpointed()).as("the checkpoint, " + run).isPresent();
                checks.assertThat(now.pause()).as("the pause, " + run)
                        .isLessThanOrEqualTo(results.getLast().pause() * 1.25 + 3_000)
                        .isLessThanOrEqualTo(longestPause(layout, event));
                if (event != Case.crash && event != Case.lost)
                    checks.assertThat(now.rewound()).as("a rewind, " + run).isFalse();
                if (event == Case.stop) {
                    checks.assertThat(now.replaced().orElseThrow()).as("the next primary, " + run)
                            .isLessThanOrEqualTo(LONGEST_PAUSE_MILLIS);
                }
            }
        }
        checks.assertAll();
    }

    private static double longestPause(Layout layout, Case event) {
        return layout == Layout.WITNESS && event == Case.reboot ? LONGEST_PAUSE_FOR_A_STANDBY_MILLIS
                : LONGEST_PAUSE_MILLIS;
    }
}
