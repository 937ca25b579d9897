package pgreplica.http;

import java.util.ArrayList;
import java.util.List;

/**
 * Takes values out of messages, because the health port needs no password. libpq and the parser of the configuration
 * files quote what they cannot use, and that may be a part of a password.
 *
 * @param nodes the names that may stay in quotes
 */
record Redaction(List<String> nodes) {
    private static final List<String> MESSAGES = List.of("reason", "fence_reason", "takeover_obstacle", "problem",
            "fix");
    private static final String HIDDEN = "...";
    /** Behind it comes the output of an operator's command. */
    private static final String COMMAND_FAILED = "_command failed: ";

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
        int output = message.indexOf(COMMAND_FAILED);
        var text = output < 0 ? message : message.substring(0, output + COMMAND_FAILED.length()) + HIDDEN;
        var out = new StringBuilder();
        int at = 0;
        while (at < text.length()) {
            if (text.charAt(at) == '"') {
                int end = closingQuote(text, at);
                var quoted = text.substring(at + 1, end);
                out.append('"').append(nodes.contains(quoted) ? quoted : HIDDEN).append('"');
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

    /** A value may have quotes in it, so only one at the end of a word counts. A message may have been cut short. */
    private static int closingQuote(String text, int opening) {
        for (int at = text.indexOf('"', opening + 1); at >= 0; at = text.indexOf('"', at + 1)) {
            int next = at + 1;
            while (next < text.length() && ".,:;)".indexOf(text.charAt(next)) >= 0) next++;
            if (isBlank(text, next)) return at;
        }
        return text.length();
    }

    private static boolean beginsValue(String text, int at) {
        if (isBlank(text, at)) return false;
        if (text.charAt(at) == '/' && (isBlank(text, at - 1) || ":('".indexOf(text.charAt(at - 1)) >= 0)) return true;
        return !isBlank(text, at - 2) && text.charAt(at - 1) == '=';
    }

    private static boolean isBlank(String text, int at) {
        return at < 0 || at >= text.length() || text.charAt(at) <= ' ';
    }
}
