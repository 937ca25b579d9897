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
            var skips = parser.parse(new File(report)).getElementsByTagName("skipped");
            for (int i = 0; i < skips.getLength(); i++) lines.add(line((Element) skips.item(i)));
        }
        lines.forEach(System.out::println);
    }

    private static String line(Element skip) {
        var type = ((Element) skip.getParentNode()).getAttribute("classname").replaceAll(".*\\.|\\(.*", "");
        var text = skip.hasAttribute("message") ? skip.getAttribute("message") : skip.getTextContent();
        var reason = text.strip().lines().findFirst().orElse("no reason is given");
        return "NOT TESTED: " + type + ": " + reason.replaceFirst(".*Assumption failed: ", "");
    }
}
