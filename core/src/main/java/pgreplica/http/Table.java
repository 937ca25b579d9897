package pgreplica.http;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Redaction;

/** A table that was published in shared memory. All values are texts, and an empty one stands for SQL's null. */
public record Table(List<String> columns, List<List<String>> rows) {
    public static final Table NONE = new Table(List.of(), List.of());
    private static final List<String> MESSAGES = List.of("reason", "fence_reason", "takeover_obstacle", "problem",
            "fix", "attention", "advice");

    Table redacted(Redaction redaction) {
        var redacted = new ArrayList<List<String>>();
        for (var row : rows) {
            var values = new ArrayList<String>();
            for (int i = 0; i < row.size(); i++)
                values.add(MESSAGES.contains(columns.get(i)) ? redaction.of(row.get(i)) : row.get(i));
            redacted.add(values);
        }
        return new Table(columns, redacted);
    }

    /** Empty where the table has no such column. */
    String value(List<String> row, String column) {
        int place = columns.indexOf(column);
        return place < 0 ? "" : row.get(place);
    }

    boolean is(List<String> row, String column) {
        return value(row, column).equals("true");
    }

    /** The value in the first row; empty where there is none. */
    String first(String column) {
        return rows.isEmpty() ? "" : value(rows.get(0), column);
    }
}
