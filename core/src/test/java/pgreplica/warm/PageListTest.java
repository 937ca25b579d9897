package pgreplica.warm;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.HexFormat;
import java.util.Random;
import org.junit.jupiter.api.Test;
import pgreplica.base.SharedNumbers.Warm;
import pgreplica.warm.Host.Slot;

/** The list of pages as it passes from one node to another. */
class PageListTest {
    private final Machine primary = new Machine();
    private final Machine standby = new Machine();

    /** Nodes of later releases read it, and write it for this one. */
    @Test
    void theFormatStays() {
        var file = primary.add(16_384, 400);
        file.cached.set(2, 5);
        file.buffered = page -> page == 4 ? 2 : page >= 300 ? 3 : 0;
        primary.run(Round.LIST_PAGES);
        assertThat(HexFormat.of().formatHex(primary.list))
                .isEqualTo("01" + "0000067f" + "00000005" + "00004000" + "00000000" + "00000000" + "0809069c09930300");
    }

    @Test
    void aListOfAnotherFormatIsNotRead() {
        primary.add(1, 10).buffered = _ -> 2;
        standby.add(1, 10);
        primary.run(Round.LIST_PAGES);
        standby.list = primary.list;
        standby.list[0] = 2;
        standby.run(Round.LOAD_PAGES);
        assertThat(standby.readPages).isZero();
    }

    @Test
    void aListThatWouldBeTooLongLeavesOutTheColdestPages() {
        for (int relation = 1; relation <= 130; relation++) {
            var file = primary.add(relation, Warm.FILE_PAGES);
            for (int page = 0; page < file.pages; page += 2) file.cached.set(page);
            file.buffered = page -> page == 7 ? 2 : 0;
        }
        var last = standby.add(130, Warm.FILE_PAGES);
        primary.run(Round.LIST_PAGES);
        standby.list = primary.list;
        standby.run(Round.LOAD_PAGES);
        assertThat(last.cached.stream()).containsExactly(7);

        primary.files.values().forEach(file -> file.buffered = page -> page % 2 * 3);
        primary.run(Round.LIST_PAGES);
        assertThat(primary.list.length).isBetween(Warm.LIST_BYTES - Warm.FILE_PAGES - 21, Warm.LIST_BYTES);
    }

    @Test
    void filesAndPagesThatTheStandbyLacksDoNotCount() {
        primary.add(1, 100).buffered = _ -> 2;
        primary.add(2, 100).buffered = _ -> 2;
        var truncated = standby.add(2, 40);
        primary.run(Round.LIST_PAGES);
        standby.list = primary.list;
        standby.run(Round.LOAD_PAGES);
        assertThat(truncated.cached.cardinality()).isEqualTo(40);
        assertThat(standby.get(Slot.PERCENT)).isEqualTo(100);
    }

    /** {@link Machine} fails at a fork that no relation has, and at pages beyond a file's end. */
    @Test
    void damagedListsDoNoHarm() {
        var random = new Random(Long.getLong("pgreplica.seed", 1));
        for (int relation = 1; relation <= 3; relation++) {
            var file = primary.add(relation, 300);
            file.cached.set(100, 300);
            file.buffered = page -> page < 20 && random.nextBoolean() ? 2 + random.nextInt(2) : 0;
        }
        primary.run(Round.LIST_PAGES);
        long read = 0;
        for (int i = 0; i < 3000; i++) {
            var machine = new Machine();
            for (int relation = 1; relation <= 3; relation++) machine.add(relation, 250);
            var list = Arrays.copyOf(primary.list, i % 4 == 0 ? 1 + random.nextInt(200) : primary.list.length);
            for (int changes = random.nextInt(4); changes >= 0; changes--) {
                int at = random.nextInt(list.length);
                Arrays.fill(list, at, Math.min(list.length, at + 1 + random.nextInt(3)), (byte) random.nextInt());
            }
            machine.list = list;
            machine.run(Round.LOAD_PAGES);
            assertThat(machine.get(Slot.PERCENT)).isBetween(-1L, 100L);
            read += machine.readPages;
        }
        assertThat(read).isPositive();
    }
}
