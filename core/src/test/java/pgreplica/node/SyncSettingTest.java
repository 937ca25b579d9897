package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import pgreplica.instance.SyncReading;
import pgreplica.instance.SyncReading.Sender;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.state.SyncUse;

/** When a synchronous_standby_names is in force, and what is done until it is (A13, decision 13). */
class SyncSettingTest {
    private static final String ONE = "ANY 1 (\"n2_i5_t3\", \"n3_i7_t3\")";
    private static final Sender N2 = new Sender("n2_i5_t3", true, true, true);

    private SyncUse use = SyncUse.NONE;

    private String told(SyncReading reading) {
        use = use.told(reading, true, 0);
        return use.inForce();
    }

    private static SyncReading reading(String text, long generation, int postmaster, int checkpointer,
            Sender... senders) {
        return new SyncReading(text, true, generation, postmaster, false, checkpointer, List.of(senders));
    }

    @Test
    void thePostmasterAndTheCheckpointerReadTwice() {
        assertThat(told(new SyncReading(ONE, false, 0, 0, false, 0, List.of()))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 1, 2))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 1))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 2))).isEqualTo(ONE);
    }

    @Test
    void theCheckpointerCountsWhenCommitsBeginOrCeaseToWait() {
        told(reading(ONE, 1, 2, 2));
        use = use.wanting("ANY 1 (\"n2_i5_t3\")");
        assertThat(use.inForce()).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading("ANY 1 (\"n2_i5_t3\")", 2, 2, 0))).isNotEqualTo(SyncUse.UNKNOWN);
        use = use.wanting("");
        assertThat(told(reading("", 3, 2, 1))).isEqualTo(SyncUse.UNKNOWN);
        // The text before was never seen to be in force, and the checkpointer may act on it late.
        use = use.wanting(ONE);
        assertThat(told(reading(ONE, 4, 2, 1))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 4, 2, 2))).isEqualTo(ONE);
    }

    @Test
    void everyWalsenderThatCountsHasReadItAndIsInTheList() {
        assertThat(told(reading(ONE, 1, 2, 2, N2))).isEqualTo(ONE);
        assertThat(told(reading(ONE, 1, 2, 2, new Sender("n2_i5_t3", true, true, false)))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 2, new Sender("n4_i5_t3", true, true, true)))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 2, new Sender("", true, true, false)))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 2, new Sender("n4_i5_t3", true, false, false)))).isEqualTo(ONE);
    }

    /** Commits would wait for a standby that nobody counts. */
    @Test
    void aMemberThatStreamsCounts() {
        var uncounted = new Sender("n2_i5_t3", true, false, true);
        assertThat(told(reading(ONE, 1, 2, 2, uncounted))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 2, new Sender("n2_i5_t3", false, false, true)))).isEqualTo(ONE);
        assertThat(use.told(reading(ONE, 1, 2, 2, uncounted), false, 0).inForce()).as("on a standby").isEqualTo(ONE);
    }

    @Test
    void besideAnOperatorsOwnSettingNobodyIsInForce() {
        assertThat(told(reading("", 0, 0, 0))).isEmpty();
        assertThat(use.checkpointer()).isEqualTo(SyncUse.Checkpointer.UNKNOWN);
    }

    @Test
    void anotherHandsTextMayHaveBeenActedOn() {
        told(reading(ONE, 1, 2, 2));
        assertThat(told(new SyncReading(ONE, true, 1, 0, true, 0, List.of()))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 1))).isEqualTo(SyncUse.UNKNOWN);
        assertThat(told(reading(ONE, 1, 2, 2))).isEqualTo(ONE);
    }

    private SmallCluster cluster;

    @BeforeEach
    void found() {
        cluster = SmallCluster.founded(3);
        cluster.run(3000);
        cluster.done.clear();
    }

    private void see(SyncReading reading) {
        cluster.give("n1", new Event.Observed(cluster.member("n1").observation(), Optional.of(reading)));
    }

    private long asked() {
        return cluster.done.stream().filter(done -> done.toString().contains("ReadFiles")).count();
    }

    @Test
    void theSecondReadingIsAskedForOnce() {
        see(reading("", 9, 0, 0));
        assertThat(asked()).isZero();
        see(reading("", 9, 1, 0));
        assertThat(asked()).isEqualTo(1);
        see(reading("", 9, 1, 1));
        assertThat(asked()).isEqualTo(1);
    }

    @Test
    void onlyThePrimaryBypassesMistakenFiles() {
        seeNoReading("n1", "n2");
        assertThat(cluster.last("n1", Action.BypassMistakenFiles.class)).as("before the reading is late").isEmpty();
        cluster.now += 500;
        seeNoReading("n1", "n2");
        assertThat(cluster.last("n1", Action.BypassMistakenFiles.class)).isPresent();
        assertThat(cluster.last("n2", Action.ReadFiles.class)).isPresent();
        assertThat(cluster.last("n2", Action.BypassMistakenFiles.class)).isEmpty();
    }

    private void seeNoReading(String... names) {
        for (var name : names) {
            cluster.give(name,
                    new Event.Observed(cluster.member(name).observation(), Optional.of(reading("", 9, 0, 0))));
        }
    }

    /** Each attempt adds lines to the log of a server that cannot read its files (P10). */
    @Test
    void aServerThatReadsNothingIsAskedLessOftenAndTheOperatorIsTold() {
        cluster.member("n1").ignores = action -> action instanceof Action.SetSync;
        for (int second = 0; second < 120; second++) {
            see(reading("", 9, 0, 0));
            cluster.now += 1000;
        }
        assertThat(asked()).isBetween(5L, 9L);
        assertThat(cluster.last("n1", Action.WarnOfSync.class)).contains(new Action.WarnOfSync("the postmaster"));
        assertThat(cluster.done.stream().filter(done -> done.toString().contains("WarnOfSync")).count()).isBetween(3L,
                5L);
        assertThat(cluster.done.stream().filter(done -> done.toString().contains("SetSync")).count()).isBetween(1L, 8L);
    }
}
