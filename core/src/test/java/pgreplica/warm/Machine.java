package pgreplica.warm;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntUnaryOperator;
import pgreplica.base.SharedNumbers.Warm;

/** A host with files, a cache and a clock. It fails a test at a call that would harm the real one. */
final class Machine implements Host {
    static final int PAGE = 8192;
    static final long SECOND = 1_000_000;

    /** A relation's file: which of its pages the kernel has, and which were touched. */
    static final class File {
        final int pages;
        final BitSet cached = new BitSet();
        final BitSet touched = new BitSet();
        IntUnaryOperator buffered = _ -> 0;

        File(int pages) {
            this.pages = pages;
        }
    }

    final Map<Integer, File> files = new LinkedHashMap<>();
    final Map<String, String> texts = new LinkedHashMap<>();
    final List<Integer> readRelations = new ArrayList<>();
    byte[] list = {};
    long now = 1000 * SECOND;
    long cpu;
    long readMicros = 100;
    long readPages;
    long readingMicros;
    boolean readsWork = true;
    Runnable atRead = () -> {};

    private final long[] slots = new long[Slot.values().length];
    private final ByteArrayOutputStream written = new ByteArrayOutputStream();
    private boolean givesLast;
    private byte[] last = {};
    private byte[] kept = {};
    private List<Integer> scanned;
    private File open;
    private int openRelation;

    Machine() {
        set(Slot.PAGE_BYTES, PAGE);
        memory(1L << 30, 0, 0);
    }

    /** In pages. */
    void memory(long free, long inactive, long active) {
        texts.put("/proc/meminfo", "MemTotal: 1 kB\nMemFree:   " + free * 8 + " kB\nActive: 7 kB\nActive(file):  "
                + active * 8 + " kB\nInactive(file): " + inactive * 8 + " kB\n");
    }

    File add(int relation, int pages) {
        files.put(relation, new File(pages));
        return files.get(relation);
    }

    /** A round of an active cluster, at the time when it is due. */
    void run(Round round) {
        now = Math.max(now, get(Slot.PAGES_DUE));
        set(Slot.ACTIVE_AT, now);
        round.run(this);
    }

    @Override
    public long call(Call call, byte[] data, long first, long second) {
        return switch (call) {
            case RECALL -> slots[(int) first];
            case NOTE -> {
                slots[(int) first] = second;
                yield 0;
            }
            case NOW -> now;
            case CPU -> {
                givesLast = false; // Each round ends with this call.
                yield cpu;
            }
            case SLEEP -> now += first;
            case TEXT, VARIABLE ->
                copy(texts.getOrDefault(new String(data, StandardCharsets.US_ASCII).split("\0")[0], "")
                        .getBytes(StandardCharsets.US_ASCII), data);
            case SCAN -> {
                scanned = List.copyOf(files.keySet());
                yield scanned.size();
            }
            case NAME -> copy(name(scanned.get((int) first)), data);
            case BUFFERED -> buffered(files.get(scanned.get((int) first)), data);
            case APPEND -> {
                written.write(data, 0, (int) first);
                yield 0;
            }
            case FINISH -> {
                if (first == 1) list = written.toByteArray();
                written.reset();
                yield 0;
            }
            case FETCHED -> copy(givesLast ? last : list, data);
            case KEEP -> {
                givesLast = true;
                last = kept;
                kept = list;
                yield 0;
            }
            case OPEN -> {
                assertThat(ByteBuffer.wrap(data).getInt(12)).as("the fork").isBetween(0, 2);
                openRelation = ByteBuffer.wrap(data).getInt(8);
                open = files.get(openRelation);
                yield 0;
            }
            case CACHED -> cached(data);
            case READ, TOUCH, FORGET -> use(call, (int) first, (int) (first + second));
        };
    }

    static byte[] name(int relation) {
        return ByteBuffer.allocate(20).putInt(1663).putInt(5).putInt(relation).array();
    }

    private static int copy(byte[] from, byte[] to) {
        System.arraycopy(from, 0, to, 0, Math.min(from.length, to.length));
        return from.length;
    }

    private int cached(byte[] marks) {
        if (marks.length != Warm.FILE_PAGES) throw new AssertionError("the host writes beyond the marks");
        if (open == null) return 0;
        for (int page = 0; page < open.pages; page++) marks[page] = (byte) (open.cached.get(page) ? 1 : 0);
        return open.pages;
    }

    private static int buffered(File file, byte[] marks) {
        int end = 0;
        for (int page = 0; page < file.pages; page++) {
            int heat = file.buffered.applyAsInt(page);
            if (heat == 0) continue;
            marks[page] = (byte) heat;
            end = page + 1;
        }
        return end;
    }

    private long use(Call call, int first, int end) {
        if (first < 0 || end <= first || end > open.pages) throw new AssertionError(call + " " + first + " to " + end);
        if (call == Call.FORGET) {
            open.cached.clear(first, end);
        } else if (call == Call.TOUCH) {
            if (open.cached.nextClearBit(first) < end) throw new AssertionError("a touch reads without a pace");
            open.touched.set(first, end);
        } else {
            if ((end - first) * PAGE > 256 << 10) throw new AssertionError("a read of " + (end - first) + " pages");
            if (readsWork) open.cached.set(first, end);
            now += readMicros;
            readingMicros += readMicros;
            readPages += end - first;
            readRelations.add(openRelation);
            atRead.run();
        }
        return readsWork ? 1 : 0;
    }
}
