package pgreplica.node;

import java.util.List;

/** Helpers for the texts in notices and messages. */
final class Texts {
    private Texts() {}

    /** Whether the text is a number that is not negative and fits into a long. */
    static boolean isNumber(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (text.charAt(i) < '0' || text.charAt(i) > '9') return false;
        }
        return !text.isEmpty() && text.length() <= 18;
    }

    /** The items with commas between them. */
    static String list(List<?> items) {
        var text = new StringBuilder();
        for (var item : items) {
            if (!text.isEmpty()) text.append(", ");
            text.append(item);
        }
        return text.toString();
    }
}
