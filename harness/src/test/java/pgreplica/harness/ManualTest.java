package pgreplica.harness;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import org.junit.jupiter.api.Test;

/** The manual leads where it says, leaves out no setting and no function, and quotes the messages that there are. */
class ManualTest {
    private static final Path ROOT = Path.of("").toAbsolutePath().getParent();
    private static final Pattern LINK = Pattern.compile("]\\(([^)\\s#]*)(?:#([^)\\s]+))?\\)");
    private static final Pattern ANCHOR = Pattern.compile("<a id=\"([^\"]+)\"></a>");
    private static final Pattern SETTING = Pattern
            .compile("(?:(?:define_\\w+|DefineCustom\\w+)\\(\\s*|\\{(?=\\S+, &))\"(pg_replica\\.\\w+)\"");
    private static final Pattern FUNCTION = Pattern.compile("CREATE (?:FUNCTION|PROCEDURE) pg_replica\\.(\\w+)");
    /** Finds the rows of check() in the host that are not settings. */
    private static final Pattern CHECKED = Pattern
            .compile("(?:pgr_check_report|report_judgement)\\(\\s*to, \"([^\"]+)\"");
    /** Finds the rows of check() in the core, which begin with their names. */
    private static final Pattern CHECKED_BY_CORE = Pattern.compile("(?:List\\.of|row)\\(\"([\\w ]+)\", ");
    /** The sentence with which an entry for a fault begins. */
    private static final Pattern SYMPTOM = Pattern.compile("(?m)^You see ((?:`[^`]+`|[^`.]+)+)");
    private static final Pattern LESSONS = Pattern.compile("[Ll]essons? (\\d+(?:(?:,| and) \\d+)*)");
    /** A C file, a class of tests, a planted bug. */
    private static final Pattern SOURCE = Pattern
            .compile("`([\\w/]+\\.[ch]|[A-Z]\\w+Test|[abp]\\d\\d_\\w+)(?:#\\w+)?`");
    private static final String EDIT = "edit a file";
    /** Written by the extension for itself. */
    private static final Set<String> NOT_FOR_USERS = Set.of("pg_replica.sync_generation", "pg_replica.facts",
            "pg_replica.running_nodes",
            "pg_replica.files");

    @Test
    void everyLinkLeadsSomewhere() throws IOException {
        var dead = new ArrayList<String>();
        for (var page : files("", ".md")) {
            var link = LINK.matcher(Files.readString(page));
            while (link.find()) {
                if (link.group(1).contains(":")) continue;
                var target = link.group(1).isEmpty() ? page : page.resolveSibling(link.group(1)).normalize();
                boolean leads = Files.exists(target)
                        && (link.group(2) == null || anchors(target).contains(link.group(2)));
                if (!leads) dead.add(ROOT.relativize(page) + ": " + link.group());
            }
        }
        assertThat(dead).isEmpty();
    }

    /** ProductionTest runs these commands. */
    @Test
    void atMost28CommandsLeadFromThePackageToProduction() throws IOException {
        var installation = page("../README.md").split("\n## Install\n", 2)[1].split("\n## ", 2)[0];
        var commands = commandsIn(installation);
        assertThat(commands).as("README's installation").isNotEmpty().doesNotContain(EDIT);
        commands.addAll(commandsIn(page("production-checklist.md")));
        assertThat(commands).hasSizeLessThanOrEqualTo(28);
    }

    /**
     * What a reader has to do, however many hosts get it. A block after "these lines" is one edit of a file. In any
     * other block each line counts, and each further program after {@code &&}, {@code ||} or {@code ;}. Only
     * {@code read} and {@code umask} are part of the command that they prepare.
     */
    private static List<String> commandsIn(String text) {
        var commands = new ArrayList<String>();
        var paragraphs = text.split("\n\n");
        for (int i = 1; i < paragraphs.length; i++) {
            if (!paragraphs[i].startsWith("    ")) continue;
            if (paragraphs[i - 1].matches("(?s).*these\\slines.*")) {
                commands.add(EDIT);
                continue;
            }
            Stream.of(paragraphs[i].replace("\\\n", "").split("\n|&&|\\|\\||;")).map(String::strip)
                    .filter(command -> !command.matches("\\(?(read|umask) .*")).forEach(commands::add);
        }
        return commands;
    }

    /** An operator whom an alert wakes at night must find its place in the manual. */
    @Test
    void everyAlertLeadsSomewhere() throws IOException {
        var alerts = Files.readString(ROOT.resolve("packaging/prometheus/alerts.yml"));
        var places = Pattern.compile("docs/([\\w-]+\\.md)#([\\w-]+)").matcher(alerts).results().toList();
        assertThat(places).hasSameSizeAs(Pattern.compile("- alert: ").matcher(alerts).results().toList());
        for (var place : places) {
            assertThat(anchors(ROOT.resolve("docs").resolve(place.group(1)))).contains(place.group(2));
        }
    }

    /** Messages of the server and of the scripts name a page, and some a section of it. */
    @Test
    void everyHintLeadsSomewhere() throws IOException {
        var scripts = files("extension/sql", ".sql");
        scripts.removeIf(file -> file.getFileName().toString().matches(".*--.*--.*"));
        for (var folder : List.of("ansible", "debian", "docker", "helm", "kubernetes", "upgrade")) {
            scripts.addAll(files("packaging/" + folder, ""));
        }
        var messages = messages() + text(scripts).replace("\\\"", "\"");
        var hints = Pattern.compile("\"([A-Z][\\w .-]+)\" in ([\\w-]+\\.md)").matcher(messages).results().toList();
        assertThat(hints).hasSizeGreaterThan(1);
        for (var hint : hints) assertThat(page(hint.group(2))).contains("# " + hint.group(1));
        assertThat(found(Pattern.compile("[ (]([a-z-]+\\.md)"), messages)).isNotEmpty()
                .allSatisfy(name -> assertThat(ROOT.resolve("docs").resolve(name)).exists());
    }

    @Test
    void everySettingIsDescribed() throws IOException {
        var settings = found(SETTING, text(files("extension/src", ".c")));
        assertThat(settings).hasSizeGreaterThan(20);
        settings.removeAll(NOT_FOR_USERS);
        assertThat(page("settings.md")).contains(settings);
    }

    @Test
    void everyFunctionIsDescribed() throws IOException {
        var scripts = text(files("extension/sql", ".sql"));
        var functions = found(FUNCTION, scripts);
        functions.removeIf(name -> scripts.contains("ALTER FUNCTION pg_replica." + name + "() RENAME TO"));
        assertThat(functions).hasSizeGreaterThan(10);
        var page = page("sql-functions.md");
        assertThat(functions).allSatisfy(name -> assertThat(page).contains(name + "("));
        var looks = found(CHECKED, text(files("extension/src/check", ".c")));
        var core = Files.readString(ROOT.resolve("core/src/main/java/pgreplica/node/report/Checks.java"));
        looks.addAll(found(CHECKED_BY_CORE, core));
        assertThat(looks).contains("collations", "cluster");
        assertThat(looks).hasSizeGreaterThan(8);
        var checks = page("checks.md");
        assertThat(looks).allSatisfy(name -> assertThat(checks).contains("`" + name + "`"));
    }

    @Test
    void everyLessonThatIsCitedIsTold() throws IOException {
        var sources = files("", ".txt");
        for (var ending : List.of(".java", ".c", ".h")) sources.addAll(files("", ending));
        var cited = numbers(found(LESSONS, text(sources)).stream());
        var rows = page("internals/rules.md").split("\n## Lessons\n", 2)[1].lines();
        assertThat(cited).hasSizeGreaterThan(30).isEqualTo(
                numbers(rows.filter(row -> row.matches("\\| \\d.*")).map(row -> row.split(" \\| ")[0])));
    }

    private static Set<String> numbers(Stream<String> lists) {
        return lists.flatMap(list -> Pattern.compile("\\d+").matcher(list).results()).map(MatchResult::group)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    @Test
    void everySourceThatIsNamedIsThere() throws IOException {
        var sources = files("", "").stream().map(Path::toString)
                .map(file -> file.replaceAll("(?<=Test)\\.java$|(?<=/mutants/[abp]\\d\\d_\\w{1,99})\\.txt$", ""))
                .toList();
        var named = found(SOURCE, text(files("docs", ".md")));
        assertThat(named).hasSizeGreaterThan(100);
        assertThat(named).allSatisfy(name -> assertThat(sources).anyMatch(file -> file.endsWith("/" + name)));
    }

    @Test
    void everyFileThatGoesBeyondTheHooksIsListed() throws IOException {
        var intrusion = Pattern.compile("WalReceiverFunctions->\\w+ = |PqCommMethods = |RmgrTable\\[|->message_id"
                + "|update_controlfile\\(|XLogInsert\\(|SendPostmasterSignal\\(|->(show|check|assign)_hook = ");
        var names = new ArrayList<String>();
        for (var file : files("extension/src", ".c")) {
            if (intrusion.matcher(Files.readString(file)).find()) {
                names.add("`" + ROOT.resolve("extension/src").relativize(file) + "`");
            }
        }
        assertThat(names).hasSizeGreaterThan(10);
        assertThat(page("internals/beyond-hooks.md")).contains(names);
    }

    /** People look for what they see, so a message that is worded anew is worded anew there, too. */
    @Test
    void troubleshootingQuotesTheMessagesThatThereAre() throws IOException {
        var messages = messages();
        var quotes = quotesIn(page("troubleshooting.md"));
        assertThat(quotes).hasSizeGreaterThan(10);
        var symptoms = found(SYMPTOM, page("troubleshooting.md") + page("runbooks.md"));
        assertThat(symptoms).hasSizeGreaterThan(10);
        symptoms.forEach(symptom -> quotes.addAll(quotedParts(symptom)));
        assertThat(quotes).allSatisfy(quote -> assertThat(messages.contains(quote)).as(quote).isTrue());
    }

    @Test
    void theListOfLogMessagesQuotesThoseThatThereAre() throws IOException {
        var messages = messages();
        var ours = page("log-messages.md").split("\n## A start", 2)[1].split("\n## Lines that only look", 2)[0];
        var quotes = quotesIn(ours);
        assertThat(quotes).hasSizeGreaterThan(10);
        assertThat(quotes).allSatisfy(quote -> assertThat(messages.contains(quote)).as(quote).isTrue());
    }

    /**
     * The first column of the table at the top, without what stands for a name or a number, and without PostgreSQL's
     * own.
     */
    private static List<String> quotesIn(String page) {
        var quotes = new ArrayList<String>();
        for (var row : page.split("\n### ", 2)[0].lines().filter(line -> line.startsWith("| ")).toList()) {
            var cells = row.split(" \\| ");
            if (cells[1].contains("PostgreSQL")) continue;
            quotes.addAll(quotedParts(cells[0]));
        }
        return quotes;
    }

    private static List<String> quotedParts(String text) {
        return found(Pattern.compile("`([^`]+)`"), text).stream().flatMap(quote -> Stream.of(quote.split("\\.{3}")))
                .map(String::strip).filter(part -> !part.isEmpty()).toList();
    }

    /** The anchors of a page's headings, as GitHub names them, and those that the page defines itself. */
    private static Set<String> anchors(Path page) throws IOException {
        var text = Files.readString(page);
        var headings = text.lines().filter(line -> line.matches("#+ .*"))
                .map(line -> line.replaceAll("^#+ ", "").toLowerCase(Locale.ROOT).replaceAll("[^\\w\\- ]", "")
                        .replace(' ', '-'));
        return Stream.concat(headings, found(ANCHOR, text).stream()).collect(Collectors.toSet());
    }

    private static List<String> found(Pattern pattern, String text) {
        return pattern.matcher(text).results().map(result -> result.group(1)).distinct()
                .collect(Collectors.toCollection(ArrayList::new));
    }

    /** The shipped source, with string literals that continue on the next line joined. */
    private static String messages() throws IOException {
        var sources = files("extension/src", ".c");
        sources.addAll(files("core/src/main", ".java"));
        // check() shows what this script of the image has written.
        sources.add(ROOT.resolve("packaging/docker/restore.sh"));
        return text(sources).replaceAll("(?<!\\\\)\"\\s*\\+?\\s*\"", "").replace("\\\"", "\"");
    }

    private static String page(String name) throws IOException {
        return Files.readString(ROOT.resolve("docs").resolve(name));
    }

    private static String text(List<Path> files) throws IOException {
        var text = new StringBuilder();
        for (var file : files) text.append(Files.readString(file));
        return text.toString();
    }

    /** Below a folder of the work tree, but for what is built. */
    private static List<Path> files(String folder, String ending) throws IOException {
        var found = new ArrayList<Path>();
        try (var entries = Files.newDirectoryStream(ROOT.resolve(folder))) {
            for (var entry : entries) {
                // These are not entered: files vanish there while other stages run.
                if (entry.getFileName().toString().matches("target|build|node_modules|\\.git")) continue;
                if (Files.isDirectory(entry, LinkOption.NOFOLLOW_LINKS)) found.addAll(files(entry.toString(), ending));
                else if (entry.toString().endsWith(ending)) found.add(entry);
            }
        }
        return found;
    }
}
