package pgreplica.instance;

import java.util.List;

/**
 * How far the processes of a server have read {@code synchronous_standby_names}. The host looks at them in the order of
 * the components, and at what is confirmed afterwards. Decision 13 proves from that when the setting is in force.
 *
 * @param text         the setting that was asked for last
 * @param written      whether the file has it
 * @param generation   the number that went into the file with it; 0: none of ours was ever there, and none is wanted
 * @param postmaster   how often it has read this text with this number, 2 for more
 * @param overwritten  the postmaster has read this number with another text
 * @param checkpointer as {@code postmaster}
 * @param senders      the walsenders that catch up or stream, except those that do not matter for it
 */
public record SyncReading(String text, boolean written, long generation, int postmaster, boolean overwritten,
        int checkpointer, List<Sender> senders) {
    /** No setting was asked for yet, or the host's last reading was of another text. */
    public static final SyncReading NONE = new SyncReading("", false, 0, 0, false, 0, List.of());

    /** When a process begins its second reading, it has sent the signals of the first one and acted on it. */
    private static final int ENOUGH = 2;

    /**
     * A walsender.
     *
     * @param name    of its standby
     * @param streams it has caught up
     * @param counts  it and the other walsenders take its standby for a synchronous one
     * @param hasRead its last reading was of this text and generation
     */
    public record Sender(String name, boolean streams, boolean counts, boolean hasRead) {}

    /**
     * Names a process that may still act on another text; empty if none does, and the text is in force.
     *
     * @param primary            on a standby no walsender counts
     * @param checkpointerCounts the checkpointer is not known to let commits wait (for a text) or pass (for an empty
     *                           one)
     */
    public String laggard(boolean primary, boolean checkpointerCounts) {
        if (postmaster < ENOUGH) return "the postmaster";
        if (checkpointerCounts && checkpointer < ENOUGH) return "the checkpointer";
        for (var sender : senders) {
            if (!agrees(sender, primary)) return "a walsender";
        }
        return "";
    }

    /**
     * A walsender that counts as synchronous must be a member's and have read the text. One that does not count
     * releases no commit; but while a member streams from a primary and does not count yet, the text is not in force.
     */
    private boolean agrees(Sender sender, boolean primary) {
        boolean member = text.contains('"' + sender.name() + '"');
        if (!sender.counts()) return !member || !sender.streams() || !primary;
        return member && sender.hasRead();
    }

    /** Whether every process that has to read the text twice has read it once. */
    public boolean isReadOnce(boolean checkpointerCounts) {
        return postmaster > 0 && (!checkpointerCounts || checkpointer > 0);
    }
}
