package pgreplica.node.state;

import pgreplica.instance.SyncReading;

/**
 * Which {@code synchronous_standby_names} the processes here are known to use.
 *
 * @param inForce         the text that every process which acts on it uses; {@link #UNKNOWN} while they differ
 * @param writtenAtMillis since when the file is known to have the text of {@code reading}
 * @param secondOf        the generation whose second reading was asked for
 * @param askedAtMillis   when the server was last asked to read its files
 * @param patienceMillis  how long it has for that
 * @param warnedAtMillis  when the operator was last told that it does not
 */
public record SyncUse(SyncReading reading, String inForce, Checkpointer checkpointer, long writtenAtMillis,
        long secondOf, long askedAtMillis, long patienceMillis, long warnedAtMillis) {
    public static final String UNKNOWN = "?";
    private static final long PATIENCE_MILLIS = 500;
    private static final long MOST_PATIENCE_MILLIS = 60_000;

    public static final SyncUse NONE = new SyncUse(SyncReading.NONE, UNKNOWN, Checkpointer.UNKNOWN, 0, 0, 0,
            PATIENCE_MILLIS, 0);

    /** Whether the checkpointer is known to let commits wait for standbys. */
    public enum Checkpointer {
        UNKNOWN, LETS_WAIT, LETS_PASS;

        private static Checkpointer with(String text) {
            return text.isEmpty() ? LETS_PASS : LETS_WAIT;
        }
    }

    public boolean isKnown() {
        return !inForce.equals(UNKNOWN);
    }

    /**
     * Whether the checkpointer has to read the text, too, because it may be doing the opposite of what the text asks
     * for.
     */
    boolean checkpointerCounts() {
        return checkpointer != Checkpointer.with(reading.text());
    }

    /** Names the file or process that may still have another text than that of {@code reading}; empty if none does. */
    public String laggard(boolean primary) {
        if (!reading.written()) return "the file";
        return reading.generation() == 0 ? "" : reading.laggard(primary, checkpointerCounts());
    }

    /** The state after a text is asked for. Readings of another text say nothing about it. */
    public SyncUse wanting(String text) {
        boolean same = reading.text().equals(text);
        return new SyncUse(same ? reading : SyncReading.NONE, same ? inForce : UNKNOWN,
                checkpointer == Checkpointer.with(text) ? checkpointer : Checkpointer.UNKNOWN,
                writtenAtMillis, secondOf, askedAtMillis, PATIENCE_MILLIS, warnedAtMillis);
    }

    public SyncUse told(SyncReading news, boolean primary, long nowMillis) {
        boolean anew = news.written() && (!reading.written() || news.generation() != reading.generation());
        // If the postmaster has read a text that somebody else wrote, the checkpointer may have acted on it.
        var next = new SyncUse(news, UNKNOWN, news.overwritten() ? Checkpointer.UNKNOWN : checkpointer,
                anew ? nowMillis : writtenAtMillis, secondOf, askedAtMillis, patienceMillis, warnedAtMillis);
        return next.laggard(primary).isEmpty() ? next.used() : next;
    }

    private SyncUse used() {
        // Generation 0 leaves an operator's own setting in force, which says nothing about the checkpointer.
        var now = reading.generation() == 0 ? checkpointer : Checkpointer.with(reading.text());
        return new SyncUse(reading, reading.text(), now, writtenAtMillis, secondOf, askedAtMillis, PATIENCE_MILLIS,
                warnedAtMillis);
    }

    /**
     * The second reading is asked for when the first is seen to be done everywhere it counts. Signals that come
     * together merge into one, so it cannot be asked for earlier.
     */
    public boolean needsSecondReading() {
        return secondOf != reading.generation() && reading.isReadOnce(checkpointerCounts());
    }

    /** Nobody has read the files for long: a signal may have been missed. */
    public boolean isOverdue(long nowMillis) {
        return nowMillis - Math.max(askedAtMillis, writtenAtMillis) >= patienceMillis;
    }

    /**
     * The server is asked to read its files. While a mistake in them keeps it from applying them, each attempt adds
     * lines to its log, so the attempts become rare (P10).
     */
    public SyncUse asked(long nowMillis) {
        long patience = isOverdue(nowMillis) ? Math.min(2 * patienceMillis, MOST_PATIENCE_MILLIS) : patienceMillis;
        return new SyncUse(reading, inForce, checkpointer, writtenAtMillis,
                needsSecondReading() ? reading.generation() : secondOf, nowMillis, patience, warnedAtMillis);
    }

    public SyncUse warned(long nowMillis) {
        return new SyncUse(reading, inForce, checkpointer, writtenAtMillis, secondOf, askedAtMillis, patienceMillis,
                nowMillis);
    }
}
