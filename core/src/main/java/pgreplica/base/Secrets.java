package pgreplica.base;

import java.util.List;

/**
 * Takes what may be a password out of a message that leaves the host unencrypted. libpq and the parser of the
 * configuration files quote what they cannot use, and an operator's command can print anything.
 */
public final class Secrets {
    public static final String HIDDEN = "...";
    private static final String COMMAND_FAILED = "_command failed: ";
    /** The words after which messages quote a name and not a value. */
    private static final List<String> BEFORE_NAMES = List.of("node", "user", "role", "TO", "database", "slot", "file",
            "directory", "library", "parameter", "host", "name", "at", "on", "in", "lacks", "request", "connection",
            "increase");
    /** How guillemets, the quotes of some translations, begin: in the core, in UTF-8, and in Latin-1. */
    private static final String GUILLEMETS = "?\u00c2\u00ab\u00bb";

    private Secrets() {}

    /** Names and paths stay, because the operator reads this message on another node and has to find the cause. */
    public static String removedFrom(String message) {
        if (message.isEmpty()) return message;
        var text = readablePart(message);
        var out = new StringBuilder();
        int at = 0;
        for (int opening = text.indexOf('"'); opening >= 0; opening = text.indexOf('"', at)) {
            int closing = closingQuote(text, opening);
            var quoted = text.substring(opening + 1, closing);
            var before = text.substring(at, opening);
            out.append(before).append('"').append(isName(before.trim(), quoted) ? quoted : HIDDEN).append('"');
            at = Math.min(closing + 1, text.length());
        }
        return out.append(text.substring(at)).toString();
    }

    private static boolean isName(String before, String quoted) {
        // After a wrong separator, libpq takes the rest of a connection string for a part of the name.
        if (quoted.indexOf('=') >= 0 || quoted.indexOf('@') >= 0) return false;
        var word = before.substring(before.lastIndexOf(' ') + 1);
        return BEFORE_NAMES.contains(word) || quoted.startsWith("/") && !word.equals("after");
    }

    /** The message up to the output of a command, or up to quotes whose end cannot be told. */
    public static String readablePart(String message) {
        int failed = message.indexOf(COMMAND_FAILED);
        int end = failed < 0 ? message.length() : failed + COMMAND_FAILED.length();
        for (int at = 0; at < end; at++) {
            if (isBlank(message, at - 1) && GUILLEMETS.indexOf(message.charAt(at)) >= 0) end = at;
        }
        return end == message.length() ? message : message.substring(0, end) + HIDDEN;
    }

    /** A value may have quotes in it, so only one at the end of a word counts. A message may have been cut short. */
    public static int closingQuote(String text, int opening) {
        for (int at = text.indexOf('"', opening + 1); at >= 0; at = text.indexOf('"', at + 1)) {
            int next = at + 1;
            while (next < text.length() && ".,:;)".indexOf(text.charAt(next)) >= 0) next++;
            if (isBlank(text, next)) return at;
        }
        return text.length();
    }

    public static boolean isBlank(String text, int at) {
        return at < 0 || at >= text.length() || text.charAt(at) <= ' ';
    }
}
