package pgreplica.http;

import static pgreplica.base.Secrets.HIDDEN;
import static pgreplica.base.Secrets.isBlank;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Secrets;

/**
 * Takes values out of messages, because the health port needs no password. Unlike {@link Secrets} it hides names and
 * paths, too.
 *
 * @param nodes the names that may stay in quotes
 */
record Redaction(List<String> nodes) {
    private static final List<String> MESSAGES = List.of("reason", "fence_reason", "takeover_obstacle", "problem",
            "fix", "attention", "advice");

    static Redaction of(Facts facts) {
        var members = facts.table("members");
        var nodes = new ArrayList<>(List.of(facts.names().node(), "other cluster"));
        for (var row : members.rows()) nodes.add(members.value(row, "node"));
        return new Redaction(nodes);
    }

    Table of(Table table) {
        var rows = new ArrayList<List<String>>();
        for (var row : table.rows()) {
            var values = new ArrayList<String>();
            for (int i = 0; i < row.size(); i++)
                values.add(MESSAGES.contains(table.columns().get(i)) ? of(row.get(i)) : row.get(i));
            rows.add(values);
        }
        return new Table(table.columns(), rows);
    }

    /** Hides what stands in quotes, paths, the value of each name=value, and the output of commands. */
    String of(String message) {
        var text = Secrets.readablePart(message);
        var out = new StringBuilder();
        int at = 0;
        while (at < text.length()) {
            if (text.charAt(at) == '"') {
                int end = Secrets.closingQuote(text, at);
                var quoted = text.substring(at + 1, end);
                boolean stays = nodes.contains(quoted) || isSectionOfManual(text, at, end);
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
