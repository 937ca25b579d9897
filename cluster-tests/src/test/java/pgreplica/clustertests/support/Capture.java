package pgreplica.clustertests.support;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/** An eavesdropper on {@link Links}, who looks for some words in all that passes. */
public final class Capture {
    /** The words that were found, and how many bytes were searched. */
    public record Seen(Set<String> words, long bytes) {}

    private final List<String> words;
    private final Set<String> found = new HashSet<>();
    private long bytes;

    Capture(List<String> words) {
        this.words = words;
    }

    /** Takes one direction of one connection, piece by piece. A word may lie across two pieces. */
    Consumer<byte[]> stream() {
        int longest = words.stream().mapToInt(String::length).max().orElse(0);
        var text = new StringBuilder();
        return piece -> {
            text.delete(0, Math.max(0, text.length() - longest)).append(new String(piece, ISO_8859_1));
            note(words.stream().filter(word -> text.indexOf(word) >= 0).toList(), piece.length);
        };
    }

    private synchronized void note(List<String> seen, int length) {
        found.addAll(seen);
        bytes += length;
    }

    /** What has passed since the last call. */
    public synchronized Seen take() {
        var seen = new Seen(Set.copyOf(found), bytes);
        found.clear();
        bytes = 0;
        return seen;
    }
}
