package pgreplica.clustertests.differential;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The differences that differences.md and rare-cases.md list for one part of ./dev differential. The resource
 * differences.txt has them as this part sees them. docs/internals/differential.md describes the lines.
 */
record ListedDifferences(List<Line> lines) {
    static final List<String> PARTS = List.of("server", "suites", "pg_ctl", "promotion", "shutdown", "reload",
            "standbys", "failover", "disk", "counters",
            "tools", "pgbackrest", "debian", "extensions", "slots", "commands", "quorum", "confirmed");

    private static final Pattern LINE = Pattern.compile("(\\w+)(?: (\\d+)-(\\d*))?(\\??): (.+)");
    private static final Pattern CHOICE = Pattern.compile("\\{([^{}]*)}");
    private static final String ABSENT = "absent";

    /** @param always false if it depends on timing whether the difference is seen */
    record Line(String text, boolean always) {
        boolean matches(String difference) {
            return difference
                    .matches(
                            Arrays.stream(text.split("\\*", -1)).map(Pattern::quote).collect(Collectors.joining(".*")));
        }
    }

    static String page() throws IOException {
        return Files.readString(Path.of(System.getProperty("user.dir"), "src/test/resources/differences.txt"));
    }

    static ListedDifferences in(String page, String part, int version) {
        var lines = new ArrayList<Line>();
        for (var text : page.lines().filter(line -> !line.isEmpty() && !line.startsWith("#")).toList()) {
            var line = LINE.matcher(text);
            if (!line.matches() || !PARTS.contains(line.group(1))) {
                throw new IllegalArgumentException("differences.txt has a line of no part: " + text);
            }
            boolean ofVersion = line.group(2) == null || (version >= Integer.parseInt(line.group(2))
                    && (line.group(3).isEmpty() || version <= Integer.parseInt(line.group(3))));
            if (!line.group(1).equals(part) || !ofVersion) continue;
            expanded(line.group(5)).forEach(one -> lines.add(new Line(one, line.group(4).isEmpty())));
        }
        return new ListedDifferences(lines);
    }

    /** Braces as in a shell. */
    private static Stream<String> expanded(String text) {
        var choice = CHOICE.matcher(text);
        if (!choice.find()) return Stream.of(text);
        return Arrays.stream(choice.group(1).split(",", -1))
                .flatMap(one -> expanded(text.substring(0, choice.start()) + one + text.substring(choice.end())));
    }

    /** Where the page is not true of what was seen on plain servers and on nodes. */
    List<String> complaints(Map<String, String> plain, Map<String, String> nodes) {
        var names = new TreeSet<>(plain.keySet());
        names.addAll(nodes.keySet());
        var differences = names.stream()
                .filter(name -> !plain.getOrDefault(name, ABSENT).equals(nodes.getOrDefault(name, ABSENT)))
                .map(name -> name + ": " + plain.getOrDefault(name, ABSENT) + " => " + nodes.getOrDefault(name, ABSENT))
                .toList();
        return Stream.concat(
                differences.stream().filter(found -> lines.stream().noneMatch(line -> line.matches(found)))
                        .map(found -> "not listed: " + found),
                lines.stream().filter(line -> line.always() && differences.stream().noneMatch(line::matches))
                        .map(line -> "listed, but not found: " + line.text()))
                .toList();
    }
}
