package pgreplica.warm;

import static pgreplica.warm.PageList.HOTTEST;
import static pgreplica.warm.Round.SECOND;

import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.function.IntPredicate;
import pgreplica.base.Division;
import pgreplica.base.SharedNumbers.Warm;
import pgreplica.warm.Host.Call;
import pgreplica.warm.Host.Slot;

/** One round of a standby: it brings the primary's pages into the kernel's cache, and keeps them there. */
final class Load {
    private static final long HOUR = 3600 * SECOND;
    private static final long MOST_LAG_BYTES = 16 << 20;
    /** A volume counts a read of this size as one request, like a read of one page. */
    private static final long READ_BYTES = 256 << 10;
    /** The rest after a read is so many times its duration, so a busy volume slows the load down. */
    private static final long REST_FACTOR = 7;
    private static final long LEAST_REST = 2000;
    /** The mark of a page that the next read is for. */
    private static final byte TAKEN = -1;

    private final Host host;
    private final long pageBytes;
    private final byte[] list;
    private final byte[] marks = new byte[Warm.FILE_PAGES];
    /** By heat. */
    private final long[] listed = new long[HOTTEST + 1];
    private final long[] cached = new long[HOTTEST + 1];
    private final long[] toTouch = new long[HOTTEST + 1];
    private final long[] toRead = new long[HOTTEST + 1];
    private long budget;
    private long spare;
    private long readsUntil;

    Load(Host host) {
        this.host = host;
        pageBytes = host.get(Slot.PAGE_BYTES);
        list = fetched();
        host.call(Call.KEEP, 0, 0);
    }

    private byte[] fetched() {
        var bytes = new byte[(int) host.call(Call.FETCHED, 0, 0)];
        host.call(Call.FETCHED, bytes, bytes.length, 0);
        return bytes;
    }

    /** Returns whether there is more to read at once. */
    boolean run(boolean idle) {
        if (new PageList(list).isKnown()) eachFile(this::count, () -> true);
        long kept = host.get(Slot.KEPT);
        show();
        if (sum(listed) == 0 || idle && host.get(Slot.HOUR_ENDS) != 0 || !pagesStay(kept)) return false;

        share(new Room(host, Math.max(kept, sum(cached)) * pageBytes));
        eachFile(this::touch, () -> true);
        // The next round has a newer list and budget, and touches what this one has read.
        readsUntil = host.now() + Math.min(300 * SECOND, Math.max(20 * SECOND, 50 * host.call(Call.CPU, 0, 0)));
        if (host.get(Slot.HOUR_ENDS) != 0 && host.now() >= host.get(Slot.HOUR_ENDS)) beginHour();
        for (int heat = HOTTEST; heat > 0; heat--) read(heat);
        // A list that changes faster than it is read must not make the first load last for ever.
        if (host.get(Slot.HOUR_ENDS) == 0 && (sum(toRead) == 0 || host.get(Slot.SPENT) >= budget)) beginHour();
        return host.now() >= readsUntil;
    }

    private void count(int pages) {
        for (int page = 0; page < pages; page++) {
            listed[marks[page] >> 1]++;
            cached[marks[page] >> 1] += marks[page] & 1;
        }
    }

    private void show() {
        host.set(Slot.KEPT, sum(cached));
        host.set(Slot.PERCENT, sum(listed) == 0 ? -1 : Division.quotient(100 * sum(cached), sum(listed)));
    }

    /** One loss can be an accident. After two in a row, others need the memory, or it is of no use. */
    private boolean pagesStay(long kept) {
        if (host.now() < host.get(Slot.RESTS_UNTIL)) return false;
        boolean lost = sum(cached) < Math.min(kept, sum(listed)) * 9 / 10 && cachedOfLastList() < kept * 9 / 10;
        long losses = lost ? host.get(Slot.LOSSES) + 1 : 0;
        host.set(Slot.LOSSES, losses % 2);
        if (losses == 2) host.set(Slot.RESTS_UNTIL, host.now() + HOUR);
        return losses < 2;
    }

    /** The primary's clients may have turned to other tables, and then no page was lost. */
    private long cachedOfLastList() {
        var files = new PageList(fetched());
        long found = 0;
        for (int pages = 0; pages >= 0; pages = files.next(host, marks)) {
            for (int page = 0; page < pages; page++) {
                if (marks[page] > 1) found += marks[page] & 1;
            }
        }
        return found;
    }

    /** Hotter pages go first, and then those that are here: what a backup or a scan has read only fills the rest. */
    private void share(Room room) {
        budget = Division.quotient(room.budgetBytes, pageBytes);
        spare = Division.quotient(room.spareBytes, pageBytes);
        long left = budget;
        for (int heat = HOTTEST; heat > 0; heat--) {
            long share = Math.min(listed[heat], left);
            toTouch[heat] = Math.min(cached[heat], share);
            toRead[heat] = share - toTouch[heat];
            left -= share;
        }
    }

    private void beginHour() {
        host.set(Slot.HOUR_ENDS, host.now() + HOUR);
        host.set(Slot.SPENT, 0);
    }

    /** The kernel takes those pages back first that nobody uses, and some hosts do so after a minute. */
    private void touch(int pages) {
        eachRun(Call.TOUCH, 0, pages, page -> (marks[page] & 1) == 1 && toTouch[marks[page] >> 1]-- > 0);
    }

    private void read(int heat) {
        eachFile(pages -> {
            for (int page = 0; page < pages; page++) {
                if (marks[page] != heat << 1) continue;
                if (!mayRead(heat) || !readFrom(page, pages)) return;
            }
        }, () -> mayRead(heat));
    }

    private boolean mayRead(int heat) {
        return toRead[heat] > 0 && spare > 0 && host.get(Slot.SPENT) < budget && host.now() < readsUntil
                && host.get(Slot.LAG_BYTES) <= MOST_LAG_BYTES;
    }

    /** One read takes the wanted pages nearby along. Those between them leave the cache again. */
    private boolean readFrom(int first, int pages) {
        int end = first;
        int taken = 0;
        for (int page = first; page < pages && (page - first) * pageBytes < READ_BYTES && taken < spare; page++) {
            int heat = marks[page] >> 1;
            if ((marks[page] & 1) == 1 || toRead[heat] == 0) continue;
            toRead[heat]--;
            cached[heat]++;
            marks[page] = TAKEN;
            taken++;
            end = page + 1;
        }
        spare -= taken;
        host.set(Slot.SPENT, host.get(Slot.SPENT) + (host.get(Slot.HOUR_ENDS) == 0 ? taken : end - first));
        long began = host.now();
        boolean worked = host.call(Call.READ, first, end - first) == 1;
        long rest = Math.max(LEAST_REST, REST_FACTOR * (host.now() - began));
        if (worked) {
            eachRun(Call.FORGET, first, end, page -> (marks[page] & 1) == 0);
            eachRun(Call.TOUCH, first, end, page -> marks[page] == TAKEN);
            show();
        }
        host.call(Call.SLEEP, Math.min(rest, 10 * SECOND), 0);
        return worked;
    }

    private void eachFile(IntConsumer visit, BooleanSupplier goesOn) {
        var files = new PageList(list);
        for (int pages = 0; pages >= 0 && goesOn.getAsBoolean();) {
            pages = files.next(host, marks);
            if (pages > 0) visit.accept(pages);
        }
    }

    private void eachRun(Call call, int from, int to, IntPredicate isMeant) {
        for (int first = from, end = from; first < to; first = ++end) {
            while (end < to && isMeant.test(end)) end++;
            if (end > first) host.call(call, first, end - first);
        }
    }

    /** Without the pages that are not listed. */
    private static long sum(long[] byHeat) {
        return byHeat[1] + byHeat[2] + byHeat[3];
    }
}
