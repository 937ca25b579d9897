package pgreplica.rejoin;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;

/** Reads a text from the left, as sscanf does. Blanks before each part are skipped. */
final class Scan {
    static final String HEX_DIGITS = "0123456789ABCDEF";

    private final String text;
    private int at;
    private boolean fits = true;

    Scan(String text) {
        this.text = text;
    }

    /** Whether all that was read so far was there. */
    boolean fits() {
        return fits;
    }

    Scan past(String expected) {
        at = span(text, at, " \t");
        if (text.startsWith(expected, at)) at += expected.length();
        else fits = false;
        return this;
    }

    long number() {
        return digits(10, Integer.MAX_VALUE);
    }

    long hex(int mostDigits) {
        return digits(16, mostDigits);
    }

    Lsn lsn() {
        long high = hex(8);
        return new Lsn(high << 32 | past("/").hex(8));
    }

    private long digits(int base, int most) {
        past("");
        int length = Math.min(span(text, at, HEX_DIGITS.substring(0, base)) - at, most);
        long value = 0;
        for (int i = 0; i < length; i++) value = value * base + HEX_DIGITS.indexOf(text.charAt(at++));
        if (length == 0) fits = false;
        return value;
    }

    /** The first place from here on that has none of these characters. */
    static int span(String text, int from, String characters) {
        int end = from;
        while (end < text.length() && characters.indexOf(text.charAt(end)) >= 0) end++;
        return end;
    }

    /** The first place from here on that has one of these characters, or the end. */
    static int until(String text, int from, String characters) {
        int end = from;
        while (end < text.length() && characters.indexOf(text.charAt(end)) < 0) end++;
        return end;
    }

    /** The parts that are not empty. */
    static List<String> words(String text, String separators) {
        var words = new ArrayList<String>();
        for (int begin = span(text, 0, separators); begin < text.length();) {
            int end = until(text, begin, separators);
            words.add(text.substring(begin, end));
            begin = span(text, end, separators);
        }
        return words;
    }

    /** The first part of a relative path. */
    static String top(String path) {
        return path.substring(0, until(path, 0, "/"));
    }
}
