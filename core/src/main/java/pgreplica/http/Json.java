package pgreplica.http;

import java.util.List;

/** Writes JSON. */
final class Json {
    private static final String HEX = "0123456789abcdef";
    /** The columns that hold numbers or truth values. All others are texts, whatever they look like. */
    private static final List<String> LITERALS = List.of("id", "term", "timeline", "system_identifier", "priority",
            "lag_bytes", "lag_seconds", "replay_lag_bytes", "last_heard_ms", "fenced", "paused", "follows", "voter",
            "can_take_over", "current", "warm_percent");

    private final StringBuilder out = new StringBuilder();

    /** Appends what is JSON already. */
    Json raw(String json) {
        out.append(json);
        return this;
    }

    Json number(long number) {
        out.append(number);
        return this;
    }

    /** Bytes that are no UTF-8 are taken for Latin 1: the answer must be UTF-8 whatever a server's messages are in. */
    Json text(String text) {
        out.append('"');
        int at = 0;
        while (at < text.length()) {
            char c = text.charAt(at);
            int length = utf8Length(text, at);
            if (length > 1) out.append(text, at, at + length);
            else if (c == '"' || c == '\\') out.append('\\').append(c);
            else if (c < ' ' || c > '~') out.append("\\u00").append(HEX.charAt(c >> 4)).append(HEX.charAt(c & 15));
            else out.append(c);
            at += length;
        }
        return raw("\"");
    }

    /** The length of the character of UTF-8 at this place (RFC 3629); 1 if there is none. */
    private static int utf8Length(String text, int at) {
        char first = text.charAt(at);
        if (first < 0xc2 || first > 0xf4) return 1;
        int length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
        if (at + length > text.length()) return 1;
        for (int i = 1; i < length; i++) {
            if ((text.charAt(at + i) & 0xc0) != 0x80) return 1;
        }
        char second = text.charAt(at + 1);
        boolean tooLong = (first == 0xe0 && second < 0xa0) || (first == 0xf0 && second < 0x90);
        boolean noCharacter = (first == 0xed && second >= 0xa0) || (first == 0xf4 && second >= 0x90);
        return tooLong || noCharacter ? 1 : length;
    }

    /** An array with an object for each row. */
    Json table(Table table) {
        raw("[");
        for (int i = 0; i < table.rows().size(); i++) raw(i == 0 ? "" : ",\n ").row(table, table.rows().get(i));
        return raw("]");
    }

    Json row(Table table, List<String> row) {
        raw("{");
        for (int i = 0; i < row.size(); i++) {
            var column = table.columns().get(i);
            raw(i == 0 ? "" : ", ").text(column).raw(": ").value(column, row.get(i));
        }
        // A reader whose numbers are doubles rounds these 19 digits, and other readers expect a number there.
        if (table.columns().contains("system_identifier")) {
            raw(", \"system_identifier_text\": ").value("system_identifier_text",
                    table.value(row, "system_identifier"));
        }
        return raw("}");
    }

    private Json value(String column, String value) {
        if (value.isEmpty()) return raw("null");
        if (column.equals("at")) return text(Numbers.moment(Numbers.leading(value)));
        if (column.equals("zone")) return text(unescaped(value));
        return LITERALS.contains(column) ? raw(value) : text(value);
    }

    /** The host writes a backslash, and each byte that is not printable ASCII, as \xNN. */
    private static String unescaped(String zone) {
        int at = zone.indexOf("\\x");
        if (at < 0 || at + 4 > zone.length()) return zone;
        int high = HEX.indexOf(zone.charAt(at + 2));
        int low = HEX.indexOf(zone.charAt(at + 3));
        if (high < 0 || low < 0) return zone;
        return zone.substring(0, at) + (char) (high * 16 + low) + unescaped(zone.substring(at + 4));
    }

    @Override
    public String toString() {
        return out.toString();
    }
}
