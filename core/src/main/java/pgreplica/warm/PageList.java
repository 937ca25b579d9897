package pgreplica.warm;

import java.util.Arrays;
import pgreplica.base.SharedNumbers.Warm;
import pgreplica.warm.Host.Call;

/**
 * The pages that a primary has in memory, as it writes them and as a standby reads them.
 *
 * <p>After one byte for the format, each file has a name of five numbers: tablespace, database, relation, fork and
 * segment. Runs of pages follow, each as its length times four plus its heat, in groups of seven bits. A 0 ends them.
 * The heat is 0 for a page that is not in memory, 1 in the kernel's cache, 2 in shared buffers, and 3 if used often.
 */
final class PageList {
    static final int HOTTEST = 3;
    private static final int FORMAT = 1;
    private static final int NAME_BYTES = 20;
    private static final int LAST_FORK = 2;
    private static final int OFTEN = 3;

    private final byte[] bytes;
    private int at = 1;

    PageList(byte[] bytes) {
        this.bytes = bytes;
    }

    /** A list that would be too long leaves out the coldest kind of pages, and at last the remaining files. */
    static void write(Host host) {
        long files = host.call(Call.SCAN, OFTEN, 0);
        int coldest = 1;
        while (!append(host, files, coldest) && coldest++ < HOTTEST) host.call(Call.FINISH, 0, 0);
        host.call(Call.FINISH, 1, 0);
    }

    /** Files without a page in shared buffers are not looked at. That leaves out much of what a backup has read. */
    private static boolean append(Host host, long files, int coldest) {
        var heats = new byte[Warm.FILE_PAGES];
        var out = new byte[NAME_BYTES + Warm.FILE_PAGES + 1];
        long total = 1;
        host.call(Call.APPEND, new byte[] {FORMAT}, 1, 0);
        for (long file = 0; file < files; file++) {
            host.call(Call.NAME, out, file, 0);
            host.call(Call.OPEN, out, 0, 0);
            long cached = coldest == 1 ? host.call(Call.CACHED, heats, 0, 0) : 0;
            int pages = (int) Math.max(cached, host.call(Call.BUFFERED, heats, file, 0));
            int length = encode(heats, pages, coldest, out);
            Arrays.fill(heats, 0, pages, (byte) 0);
            total += length;
            if (total > Warm.LIST_BYTES) return false;
            host.call(Call.APPEND, out, length, 0);
        }
        return true;
    }

    /** No run takes more bytes than it has pages. */
    private static int encode(byte[] heats, int pages, int coldest, byte[] out) {
        int length = NAME_BYTES;
        for (int page = 0; page < pages; page++) {
            if (heats[page] < coldest) heats[page] = 0;
        }
        for (int first = 0, end = 0; first < pages; first = end) {
            while (end < pages && heats[end] == heats[first]) end++;
            int run = (end - first) << 2 | heats[first];
            for (; run > 127; run >>= 7) out[length++] = (byte) (run | 128);
            out[length++] = (byte) run;
        }
        out[length] = 0;
        return length + 1;
    }

    boolean isKnown() {
        return bytes.length > 0 && bytes[0] == FORMAT;
    }

    /**
     * Opens the next file, and gives each of its pages a mark: twice its heat, plus 1 if it is in the kernel's cache
     * here. Returns the number of marks, or -1 at the end of the list and at anything that a primary does not write.
     */
    int next(Host host, byte[] marks) {
        if (bytes.length - at <= NAME_BYTES) return -1;
        var name = Arrays.copyOfRange(bytes, at, at + NAME_BYTES);
        at += NAME_BYTES;
        if ((name[12] | name[13] | name[14]) != 0 || (name[15] & 0xff) > LAST_FORK) return -1;
        host.call(Call.OPEN, name, 0, 0);
        int pages = (int) host.call(Call.CACHED, marks, 0, 0);
        int first = 0;
        for (int run = run(); run != 0; run = run()) {
            if (run < 0 || run >> 2 > Warm.FILE_PAGES - first) return -1;
            int end = first + (run >> 2);
            for (int page = first; page < Math.min(end, pages); page++) marks[page] |= (byte) ((run & 3) << 1);
            first = end;
        }
        return Math.min(first, pages);
    }

    private int run() {
        int run = 0;
        for (int shift = 0; shift < 21 && at < bytes.length; shift += 7) {
            run |= (bytes[at] & 127) << shift;
            if (bytes[at++] >= 0) return run;
        }
        return -1;
    }
}
