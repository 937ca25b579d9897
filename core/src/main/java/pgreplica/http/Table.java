package pgreplica.http;

import java.util.List;

/** A table that was published in shared memory. All values are texts, and an empty one stands for SQL's null. */
public record Table(List<String> columns, List<List<String>> rows) {
    public static final Table NONE = new Table(List.of(), List.of());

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
