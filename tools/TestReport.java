import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Pattern;
import javax.xml.parsers.DocumentBuilderFactory;
import org.w3c.dom.Element;

/**
 * Tells which tests failed and which guarantee each of them guards, and counts. The last line is for machines.
 *
 * Usage: java TestReport.java DIRECTORY_OF_LOGS EXIT_STATUS
 */
final class TestReport {
    private static final int SHOWN_LINES = 12;
    private static final Pattern GUARDS = Pattern.compile("@Guards\\(\\{?([^)}]*)\\}?\\)");

    private int passed;
    private int failed;
    private int skipped;
    private final TreeMap<String, Optional<String>> sources = new TreeMap<>();

    public static void main(String[] arguments) throws Exception {
        var report = new TestReport();
        report.passed = find(arguments[0], ".*\\.passed").size();
        for (var file : find(arguments[0], "TEST-.*\\.xml")) report.read(file);
        // A stage without JUnit is one test; one with JUnit may fail before any test of it has run.
        if (!arguments[1].equals("0") && report.failed == 0) report.failed = 1;
        if (report.skipped > 0) System.out.println(report.skipped + " tests skipped");
        System.out.println(report.passed + " passed, " + report.failed + " failed");
    }

    private static List<Path> find(String directory, String name) throws IOException {
        try (var files = Files.walk(Path.of(directory), 8)) {
            return files.filter(file -> file.getFileName().toString().matches(name)).sorted().toList();
        }
    }

    private void read(Path file) throws Exception {
        var document = DocumentBuilderFactory.newDefaultInstance().newDocumentBuilder().parse(file.toFile());
        var cases = document.getElementsByTagName("testcase");
        for (int i = 0; i < cases.getLength(); i++) {
            var test = (Element) cases.item(i);
            var trouble = new ArrayList<Element>();
            for (var kind : List.of("failure", "error")) {
                if (test.getElementsByTagName(kind).item(0) instanceof Element element) trouble.add(element);
            }
            if (!trouble.isEmpty()) tell(test, trouble.getFirst());
            else if (test.getElementsByTagName("skipped").getLength() > 0) skipped++;
            else passed++;
        }
    }

    private void tell(Element test, Element trouble) throws IOException {
        failed++;
        var name = test.getAttribute("name");
        System.out.println("FAILED " + test.getAttribute("classname") + "." + name
                + guarantees(test.getAttribute("classname"), name).map(guarded -> " (guards " + guarded + ")")
                        .orElse(""));
        trouble.getTextContent().strip().lines().limit(SHOWN_LINES).forEach(line -> System.out.println("    " + line));
        System.out.println("    To repeat it: " + command(test.getAttribute("classname"), name));
    }

    /** In a run with --pg, the name of the class ends with the version in parentheses. */
    private static String command(String type, String name) {
        var test = type.replaceAll(".*\\.|[$(].*", "");
        // A failure outside of any test gives no name of a method.
        if (name.matches("\\w+([(\\[].*)?")) test += "#" + name.replaceFirst("\\W.*", "");
        if (!type.matches("pgreplica\\.(clustertests|harness)\\..*")) return "./dev unit " + test;
        var version = type.endsWith(")") ? "--pg " + type.replaceAll(".*\\(|\\)", "") + " " : "";
        return "./dev cluster-tests " + version + "-Dtest=" + test;
    }

    /** The guarantees that the annotation of the method, or else of its class, names in the source. */
    private Optional<String> guarantees(String type, String name) throws IOException {
        var source = source(type.substring(type.lastIndexOf('.') + 1).replaceFirst("[$(].*", ""));
        if (source.isEmpty()) return Optional.empty();
        var method = Pattern.compile("\\bvoid " + Pattern.quote(name.replaceFirst("\\W.*", "")) + "\\(")
                .matcher(source.get());
        int end = method.find() ? method.start() : 0;
        int begin = Math.max(source.get().lastIndexOf("\n    }\n", end), source.get().indexOf("class "));
        var ofMethod = begin < 0 || begin > end ? Optional.<String>empty()
                : guaranteeIn(source.get().substring(begin, end));
        return ofMethod.or(() -> guaranteeIn(source.get().substring(0, Math.max(0, source.get().indexOf("class ")))));
    }

    private static Optional<String> guaranteeIn(String text) {
        var matcher = GUARDS.matcher(text);
        return matcher.find() ? Optional.of(matcher.group(1).replace("Guarantee.", "").strip()) : Optional.empty();
    }

    private Optional<String> source(String type) throws IOException {
        if (!sources.containsKey(type)) {
            var found = find(".", Pattern.quote(type + ".java"));
            sources.put(type, found.isEmpty() ? Optional.empty() : Optional.of(Files.readString(found.getFirst())));
        }
        return sources.get(type);
    }
}
