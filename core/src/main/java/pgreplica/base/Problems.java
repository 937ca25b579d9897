package pgreplica.base;

import java.util.ArrayList;
import java.util.List;

/**
 * The problems that {@code check()} finds on a node, as one text for the status pages of the others:
 * {@code name | problem | fix || name | problem | fix}. A row may have only its name.
 */
public final class Problems {
    private static final String NEXT_ROW = " || ";
    private static final String NEXT_FIELD = " | ";

    private Problems() {}

    /** Each field is redacted by itself, because one that was cut short may have left a quote open. */
    public static String withoutValues(String problems, Redaction redaction) {
        var text = new StringBuilder();
        for (var row : split(problems, NEXT_ROW)) {
            String separator = text.isEmpty() ? "" : NEXT_ROW;
            for (var field : split(row, NEXT_FIELD)) {
                text.append(separator).append(redaction.of(field));
                separator = NEXT_FIELD;
            }
        }
        return text.toString();
    }

    /** Rows of node, setting, problem and fix. */
    public static List<List<String>> rows(NodeId node, String problems) {
        var rows = new ArrayList<List<String>>();
        for (var row : split(problems, NEXT_ROW)) {
            var fields = split(row, NEXT_FIELD);
            rows.add(fields.size() == 3 ? List.of(node.name(), fields.get(0), fields.get(1), fields.get(2))
                    : List.of(node.name(), fields.getFirst(), "check() finds a problem",
                            "Run SELECT * FROM pg_replica.check() on " + node + "."));
        }
        return rows;
    }

    private static List<String> split(String text, String separator) {
        var parts = new ArrayList<String>();
        int at = 0;
        for (int end = text.indexOf(separator); end >= 0; end = text.indexOf(separator, at)) {
            parts.add(text.substring(at, end));
            at = end + separator.length();
        }
        parts.add(text.substring(at));
        return parts;
    }
}
