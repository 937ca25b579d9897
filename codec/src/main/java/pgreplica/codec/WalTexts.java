package pgreplica.codec;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.node.message.WalFinding;
import pgreplica.node.message.WalFinding.Summary;

/**
 * Questions and answers about WAL as lines of text: so wal/comparison.c reads and writes them, and so they travel
 * between nodes. A summary is {@code 3 0/1C006190 2026-01-31T12:00:00Z standby,kept DIGEST...}.
 */
final class WalTexts {
    private static final String KEPT = ",kept";

    private WalTexts() {}

    /** The question that has no summary is an empty line. */
    static String of(Optional<Summary> question) {
        return question.isEmpty() ? "" : words(question.get());
    }

    static Optional<Summary> question(String line) {
        return line.isEmpty() ? Optional.empty() : Optional.of(summary(line));
    }

    static boolean isYes(WalFinding finding) {
        return !(finding instanceof WalFinding.Refused);
    }

    static String words(WalFinding finding) {
        return switch (finding) {
            case Summary it -> it.timeline() + " " + it.end() + " " + it.checkpointTime() + " "
                    + (it.wasPrimary() ? "primary" : "standby") + (it.keepsData() ? KEPT : "") + " " + it.digests();
            case WalFinding.Contained() -> "";
            case WalFinding.Refused(var why) -> why;
        };
    }

    static WalFinding finding(boolean yes, String words) {
        return !yes ? new WalFinding.Refused(words) : words.isEmpty() ? new WalFinding.Contained() : summary(words);
    }

    private static Summary summary(String line) {
        var parts = Words.split(line, ' ', 5);
        var halves = Words.split(parts.size() == 5 ? parts.get(1) : "", '/', 2);
        if (halves.size() != 2) throw new Malformed("a summary of WAL that lacks a part");
        var end = new Lsn(Words.number(halves.get(0), 16) << 32 | Words.number(halves.get(1), 16));
        return new Summary(Words.timeline(parts.get(0)), end, parts.get(2), parts.get(3).startsWith("primary"),
                parts.get(3).endsWith(KEPT), parts.get(4));
    }
}
