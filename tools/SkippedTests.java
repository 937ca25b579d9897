import java.io.File;
import java.util.TreeSet;
import javax.xml.parsers.DocumentBuilderFactory;
import org.w3c.dom.Element;

/**
 * Prints a line "NOT TESTED" for each class and reason for which JUnit has skipped tests.
 *
 * Usage: java SkippedTests.java REPORT...
 */
final class SkippedTests {
    private SkippedTests() {}

    public static void main(String[] reports) throws Exception {
        var lines = new TreeSet<String>();
        var parser = DocumentBuilderFactory.newDefaultInstance().newDocumentBuilder();
        for (var report : reports) {
            var suite = parser.parse(new File(report)).getDocumentElement();
            // Surefire reports neither tests nor a reason if an assumption fails in @BeforeAll.
            if (suite.getAttribute("tests").equals("0")) lines.add(line(suite, "the whole class"));
            var skips = suite.getElementsByTagName("skipped");
            for (int i = 0; i < skips.getLength(); i++) lines.add(line(suite, reason((Element) skips.item(i))));
        }
        lines.forEach(System.out::println);
    }

    private static String line(Element suite, String reason) {
        return "NOT TESTED: " + suite.getAttribute("name").replaceAll(".*\\.|\\(.*", "") + ": " + reason;
    }

    private static String reason(Element skip) {
        var text = skip.hasAttribute("message") ? skip.getAttribute("message") : skip.getTextContent();
        var reason = text.strip().lines().findFirst().orElse("no reason is given");
        return reason.replaceFirst(".*Assumption failed: ", "");
    }
}
