package pgreplica.warm;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.warm.Machine.SECOND;

import java.util.BitSet;
import java.util.function.IntUnaryOperator;
import org.junit.jupiter.api.Test;
import pgreplica.warm.Host.Slot;

/** What a standby reads of its primary's list, how fast, and when it stops. */
class LoadTest {
    private final Machine primary = new Machine();
    private final Machine standby = new Machine();

    /** The standby's copy of a file of which the primary has pages with this heat. */
    private Machine.File table(int relation, int pages, IntUnaryOperator heat) {
        var file = primary.add(relation, pages);
        file.buffered = page -> heat.applyAsInt(page) > 1 ? heat.applyAsInt(page) : 0;
        for (int page = 0; page < pages; page++) file.cached.set(page, heat.applyAsInt(page) == 1);
        return standby.add(relation, pages);
    }

    private void round() {
        primary.run(Round.LIST_PAGES);
        standby.list = primary.list;
        standby.run(Round.LOAD_PAGES);
    }

    private void idleRound() {
        standby.now += 200 * SECOND;
        Round.LOAD_PAGES.run(standby);
    }

    private long pause(Slot slot) {
        return (standby.get(slot) - standby.now) / SECOND;
    }

    @Test
    void itGetsTheListedPagesAndNoOthersInFewReads() {
        var file = table(1, 3200, page -> page % 4);
        file.cached.set(4);
        round();
        var expected = new BitSet();
        for (int page = 0; page < 3200; page++) expected.set(page, page % 4 != 0);
        assertThat(file.touched).isEqualTo(expected);
        expected.set(4);
        assertThat(file.cached).isEqualTo(expected);
        assertThat(standby.readRelations.size()).isLessThan(110);
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(100);
    }

    @Test
    void aLaterRoundTouchesThemAndReadsNothing() {
        var file = table(1, 1000, _ -> 2);
        round();
        file.touched.clear();
        round();
        assertThat(file.touched.cardinality()).isEqualTo(1000);
        assertThat(standby.readPages).isEqualTo(1000);
    }

    @Test
    void theHottestPagesGetTheBudgetAndAreReadFirst() {
        var cold = table(1, 1000, _ -> 1);
        var warm = table(2, 1000, _ -> 2);
        var hot = table(3, 1000, _ -> 3);
        standby.memory(1000, 1000, 50_000);
        round();
        assertThat(hot.cached.cardinality()).isEqualTo(1000);
        assertThat(warm.cached.cardinality()).isEqualTo(500);
        assertThat(cold.cached.cardinality()).isZero();
        assertThat(standby.readRelations.getFirst()).isEqualTo(3);
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(50);
    }

    @Test
    void aBackupOnThePrimaryOnlyFillsWhatIsLeft() {
        var scanned = table(1, 5000, _ -> 0);
        var hot = table(2, 1000, _ -> 1);
        standby.memory(2000, 0, 0);
        round();
        standby.memory(1000, 0, 1000);
        primary.files.get(1).cached.set(0, 5000);
        hot.touched.clear();
        round();
        assertThat(hot.touched.cardinality()).isEqualTo(1000);
        assertThat(scanned.cached.cardinality()).isEqualTo(500);
    }

    /** In a pod without a limit nothing pushes the former pages out. */
    @Test
    void newPagesTakeOnlyWhatIsUnusedNow() {
        table(1, 1500, _ -> 2);
        standby.memory(2000, 0, 0);
        round();
        standby.memory(500, 0, 1500);
        primary.files.clear();
        var next = table(2, 1500, _ -> 2);
        round();
        assertThat(next.cached.cardinality()).isEqualTo(375);
    }

    @Test
    void itLetsGoOfPagesWhenReadersTakeTheMemory() {
        var file = table(1, 1200, _ -> 2);
        round();
        standby.memory(0, 0, 5000);
        file.touched.clear();
        round();
        assertThat(file.touched.cardinality()).isEqualTo(900);
    }

    @Test
    void itUsesTheVolumeForAnEighthOfTheTime() {
        table(1, 3200, _ -> 2);
        standby.readMicros = 5000;
        long began = standby.now;
        round();
        assertThat(standby.now - began).isEqualTo(8 * standby.readingMicros).isEqualTo(4 * SECOND);
    }

    @Test
    void aLongLoadGoesOnAtOnceWithANewList() {
        var file = table(1, 32_000, _ -> 2);
        standby.readMicros = 5000;
        round();
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(50);
        assertThat(pause(Slot.PAGES_DUE)).isZero();
        round();
        round();
        assertThat(file.cached.cardinality()).isEqualTo(32_000);
        assertThat(pause(Slot.PAGES_DUE)).isEqualTo(20);
    }

    @Test
    void replayGoesFirst() {
        var file = table(1, 3200, _ -> 2);
        standby.atRead = () -> standby.set(Slot.LAG_BYTES, 17 << 20);
        round();
        round();
        assertThat(file.cached.cardinality()).isEqualTo(32);
        standby.atRead = () -> {};
        standby.set(Slot.LAG_BYTES, 1 << 20);
        round();
        assertThat(file.cached.cardinality()).isEqualTo(3200);
    }

    @Test
    void aFileThatCannotBeReadIsLeftAlone() {
        table(1, 3200, _ -> 2);
        standby.readsWork = false;
        round();
        assertThat(standby.readRelations).hasSize(1);
        assertThat(standby.get(Slot.PERCENT)).isZero();
    }

    /** Each round loses too few pages for a rest. The pages between the wanted ones count, too. */
    @Test
    void afterTheFirstLoadItReadsItsBudgetInAnHourAtMost() {
        var file = table(1, 6000, page -> page % 2 * 2);
        standby.memory(4000, 0, 0);
        round();
        assertThat(file.cached.cardinality()).isEqualTo(3000);
        for (int hour = 0; hour < 2; hour++) {
            standby.readPages = 0;
            for (long end = standby.now + 3000 * SECOND; standby.now < end;) {
                file.cached.clear(0, 320);
                round();
            }
            assertThat(standby.readPages).isBetween(3000L, 3032L);
            standby.now += 700 * SECOND;
        }
    }

    @Test
    void aListThatAlwaysChangesDoesNotProlongTheFirstLoad() {
        standby.memory(40_000, 0, 0);
        standby.readMicros = 20_000;
        table(1, 20_000, _ -> 2).cached.set(0, 20_000);
        for (int relation = 2; relation < 40; relation++) {
            if (relation > 2) primary.files.remove(relation - 1);
            table(relation, 9000, _ -> 2);
            standby.set(Slot.KEPT, 0);
            round();
        }
        assertThat(standby.readPages).isBetween(60_000L, 60_100L);
    }

    @Test
    void whereTwoRoundsInARowLosePagesItRestsForAnHour() {
        var file = table(1, 1000, _ -> 2);
        round();
        for (int i = 0; i < 20; i++) {
            file.cached.clear();
            round();
        }
        assertThat(standby.readPages).isEqualTo(2000);
        assertThat(standby.get(Slot.PERCENT)).isZero();
        standby.now += 3600 * SECOND;
        round();
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(100);
    }

    @Test
    void lossesNowAndThenAndAShorterListAreNoReasonToRest() {
        var file = table(1, 1000, _ -> 2);
        for (int i = 0; i < 7; i++) {
            if (i % 2 == 0) file.cached.clear();
            round();
        }
        for (int pages : new int[] {500, 200, 100}) {
            primary.files.get(1).buffered = page -> page < pages ? 2 : 0;
            round();
        }
        assertThat(standby.get(Slot.RESTS_UNTIL)).isZero();
    }

    @Test
    void clientsThatTurnFromTableToTableAreNoReasonToRest() {
        for (int relation = 1; relation <= 6; relation++) {
            primary.files.clear();
            var file = table(relation, 1000, _ -> 2);
            round();
            assertThat(file.cached.cardinality()).isEqualTo(1000);
        }
    }

    @Test
    void anIdleClusterGetsItsFirstLoadAndThenOnlyLooks() {
        var file = table(1, 1000, _ -> 2);
        primary.run(Round.LIST_PAGES);
        standby.list = primary.list;
        idleRound();
        assertThat(file.cached.cardinality()).isEqualTo(1000);
        file.touched.clear();
        for (int lost = 200; lost <= 600; lost += 200) {
            file.cached.clear(0, lost);
            idleRound();
        }
        assertThat(file.touched.cardinality()).isZero();
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(40);
        assertThat(pause(Slot.PAGES_DUE)).isEqualTo(300);
        assertThat(pause(Slot.PAGES_SOONEST)).isEqualTo(20);
        round();
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(100);
    }

    @Test
    void thePauseFollowsTheCost() {
        standby.cpu = SECOND;
        standby.run(Round.LIST_PAGES);
        standby.run(Round.LIST_COUNTERS);
        assertThat(pause(Slot.COUNTERS_DUE)).isEqualTo(400);
        standby.run(Round.LIST_PAGES);
        assertThat(pause(Slot.PAGES_DUE)).isEqualTo(200);
        idleRound();
        assertThat(pause(Slot.PAGES_DUE)).isEqualTo(5000);
    }

    @Test
    void withoutAListTheWarmthIsNotKnown() {
        table(1, 10, _ -> 2);
        round();
        standby.list = new byte[0];
        standby.run(Round.LOAD_PAGES);
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(-1);
    }
}
