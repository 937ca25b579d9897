package pgreplica.warm;

/** The C side of a round. Both lists are in {@code warm/warm.h} too, in the same order. */
@SuppressWarnings("EnumOrdinal") // NativeWarmHostTest holds the order against the header.
public interface Host {
    /** Each comment names the arguments, and behind a colon the result. */
    enum Call {
        /** Slot: its number. */
        RECALL,
        /** Slot, number. */
        NOTE,
        /** : microseconds of a clock that never goes back. */
        NOW,
        /** : microseconds of CPU time that this round has taken. */
        CPU,
        /** Microseconds. */
        SLEEP,
        /** Reads the file whose path is in the data, into the data: how many bytes. */
        TEXT,
        /** The same for a variable of the environment. */
        VARIABLE,
        /** The usage count of a buffer that is used often. Looks at shared buffers: of how many files they are. */
        SCAN,
        /** Number of such a file. Puts its name into the data. */
        NAME,
        /** Number of such a file. Sets the marks of its pages in shared buffers to their heat: the end of these. */
        BUFFERED,
        /** Length. Appends the data to the primary's list. */
        APPEND,
        /** Whether to publish that list. Then the next one begins. */
        FINISH,
        /** Copies the list that was fetched into the data, as far as it fits: its length. */
        FETCHED,
        /** Keeps that list for the next round. From now on the call before gives that of the last round. */
        KEEP,
        /** The data is a name. The next four calls are about that file. */
        OPEN,
        /** Sets the mark of each page to 1 if it is in the kernel's cache, and to 0 if not: how many pages. */
        CACHED,
        /** First page, pages. Reads them into the kernel's cache: 1 if that worked. */
        READ,
        /** First page, pages. Tells the kernel that they are in use. */
        TOUCH,
        /** First page, pages. Takes them out of the kernel's cache. */
        FORGET
    }

    /** What lasts from one round to the next. Times are in microseconds of {@link Call#NOW}, amounts in pages. */
    enum Slot {
        /** When the next round for the counters begins, and when it does if clients become active before. */
        COUNTERS_DUE, COUNTERS_SOONEST, PAGES_DUE, PAGES_SOONEST,
        /** When a client of the primary was last seen to read or write. */
        ACTIVE_AT,
        /** WAL that is received here and not replayed. */
        LAG_BYTES, PAGE_BYTES,
        /** How warm this standby is, or -1. */
        PERCENT,
        /** The end of the rest that follows when pages do not stay. */
        RESTS_UNTIL,
        /** The listed pages that were in memory after the last round, and how many rounds in a row have missed some. */
        KEPT, LOSSES,
        /** When the hour ends in which so many pages were read. It is 0 during the first load. */
        HOUR_ENDS, SPENT
    }

    byte[] NO_DATA = {};

    long call(Call call, byte[] data, long first, long second);

    default long call(Call call, long first, long second) {
        return call(call, NO_DATA, first, second);
    }

    default long now() {
        return call(Call.NOW, 0, 0);
    }

    default long get(Slot slot) {
        return call(Call.RECALL, slot.ordinal(), 0);
    }

    default void set(Slot slot, long number) {
        call(Call.NOTE, slot.ordinal(), number);
    }
}
