package pgreplica.harness;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/** The layouts that the manual offers. Where one node differs from the others, it is the last. */
public enum Layout {
    THREE, FIVE, WITNESS, PRIORITY_0;

    /** {@code word} is one of "three", "five", "witness" and "priority-0". */
    public static Layout named(String word) {
        return Stream.of(values()).filter(layout -> layout.toString().equals(word)).findFirst().orElseThrow(
                () -> new HarnessException("there is no layout \"" + word + "\", only " + List.of(values())));
    }

    public int nodes() {
        return this == FIVE ? 5 : 3;
    }

    Map<String, String> settingsOfLastNode() {
        return switch (this) {
            case THREE, FIVE -> Map.of();
            case WITNESS -> Map.of("pg_replica.witness", "on");
            case PRIORITY_0 -> Map.of("pg_replica.priority", "0");
        };
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
