package pgreplica.clustertests.support;

import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;

/** What a page in docs/ prints as the output of a command, in a block that is fenced as "text". */
public record PrintedOutput(String text) {
    private static final Pattern BLOCK = Pattern.compile("(?s)```text\n(.*?)\n```");
    /** A time of day, a WAL position, an amount of WAL, a duration, a timeline. */
    private static final Pattern VARYING = Pattern.compile("\\d{4}-\\d\\d-\\d\\d [\\d:.+-]+|\\b[\\dA-F]+/[\\dA-F]+\\b"
            + "|\\b[\\d.]+ (bytes|kB|MB|ms|s)\\b|(?<=\\| |timeline )\\d+");

    /** The outputs below this heading, in their order. */
    public static List<PrintedOutput> in(String page, String heading) throws IOException {
        return BLOCK.matcher(Recipe.section(page, heading)).results().map(block -> new PrintedOutput(block.group(1)))
                .toList();
    }

    /**
     * Ignores what differs from run to run: the varying values, the widths and line breaks of cells that follow from
     * them, and whether n2 or n3 has won an election. Three dots on the page stand for any text.
     */
    public boolean matches(String output) {
        var swapped = Pattern.compile("\\bn[23]\\b").matcher(output)
                .replaceAll(name -> name.group().equals("n2") ? "n3" : "n2");
        var pattern = Pattern.quote(comparable(text)).replace("...", "\\E.+\\Q");
        return comparable(output).matches(pattern) || comparable(swapped).matches(pattern);
    }

    private static String comparable(String output) {
        var unwrapped = output.strip().replaceAll("\\+\n[ |]*", " ").replaceAll("[-+]{2,}", "-").replaceAll(" +", " ");
        return String.join("\n",
                VARYING.matcher(unwrapped).replaceAll("?").lines().map(String::strip).sorted().toList());
    }
}
