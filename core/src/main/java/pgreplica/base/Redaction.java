package pgreplica.base;

import static pgreplica.base.Secrets.HIDDEN;
import static pgreplica.base.Secrets.isBlank;

import java.util.List;

/**
 * Takes values out of messages, because the health port needs no password. Unlike {@link Secrets} it hides paths, too,
 * and all names but those of nodes and settings.
 *
 * @param nodes the names that may stay in quotes
 */
public record Redaction(List<String> nodes) {
    /** Hides what stands in quotes, paths, the value of each name=value, and the output of commands. */
    public String of(String message) {
        var text = Secrets.readablePart(message);
        var out = new StringBuilder();
        int at = 0;
        while (at < text.length()) {
            if (text.charAt(at) == '"') {
                int end = Secrets.closingQuote(text, at);
                var quoted = text.substring(at + 1, end);
                boolean stays = nodes.contains(quoted) || quoted.equals("other cluster") || isSetting(text, at, quoted)
                        || isSectionOfManual(text, at, end);
                out.append('"').append(stays ? quoted : HIDDEN).append('"');
                at = end + 1;
            } else if (beginsValue(text, at)) {
                out.append(HIDDEN);
                while (!isBlank(text, at)) at++;
            } else {
                out.append(text.charAt(at++));
            }
        }
        return out.toString();
    }

    /** Whether these quotes hold a name, as in: invalid value for parameter "shared_buffers". */
    private static boolean isSetting(String text, int opening, String quoted) {
        for (int i = 0; i < quoted.length(); i++) {
            char c = quoted.charAt(i);
            boolean isLetter = c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z';
            if (!isLetter && (i == 0 || "_.0123456789".indexOf(c) < 0)) return false;
        }
        return text.substring(0, opening).endsWith("parameter ");
    }

    /** Whether the quotes at these positions hold a heading, as in: see "Commits hang" in troubleshooting.md. */
    private static boolean isSectionOfManual(String text, int opening, int closing) {
        var before = text.substring(0, opening);
        if (!before.endsWith("see ") && !before.endsWith("See ") || !text.startsWith("\" in ", closing)) return false;
        int page = closing + "\" in ".length();
        int dot = text.indexOf('.', page);
        return text.startsWith(".md", dot) && !text.substring(page, dot).contains(" ");
    }

    private static boolean beginsValue(String text, int at) {
        if (isBlank(text, at)) return false;
        if (text.charAt(at) == '/' && (isBlank(text, at - 1) || ":('".indexOf(text.charAt(at - 1)) >= 0)) return true;
        return !isBlank(text, at - 2) && text.charAt(at - 1) == '=';
    }
}
