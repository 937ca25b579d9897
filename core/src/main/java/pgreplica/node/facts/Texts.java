package pgreplica.node.facts;

import java.util.List;

/** Helpers for the texts in messages. */
public final class Texts {
    private Texts() {}

    /** The items with commas between them. */
    public static String list(List<?> items) {
        var text = new StringBuilder();
        for (var item : items) {
            if (!text.isEmpty()) text.append(", ");
            text.append(item);
        }
        return text.toString();
    }
}
