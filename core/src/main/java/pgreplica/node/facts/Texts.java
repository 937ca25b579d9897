package pgreplica.node.facts;

import java.util.Collection;

/** Helpers for the texts in messages. */
public final class Texts {
    private Texts() {}

    /** The items with commas between them. */
    public static String list(Collection<?> items) {
        return list(items, ", ");
    }

    public static String list(Collection<?> items, String between) {
        var text = new StringBuilder();
        for (var item : items) {
            if (!text.isEmpty()) text.append(between);
            text.append(item);
        }
        return text.toString();
    }
}
