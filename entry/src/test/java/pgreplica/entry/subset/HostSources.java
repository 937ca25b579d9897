package pgreplica.entry.subset;

import static java.util.stream.Collectors.toCollection;
import static java.util.stream.Collectors.toSet;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The C files of the host by their path, and who of them knows whom. */
record HostSources(Map<String, String> files) {
    private static final Pattern COMMENT_OR_STRING = Pattern.compile("/\\*.*?\\*/|\"(?:\\\\.|[^\"\\\\\n])*\"",
            Pattern.DOTALL);
    private static final Pattern INCLUDE = Pattern.compile("^#include \"(.+)\"$", Pattern.MULTILINE);
    /** As pgindent writes them: a function's name begins its line, a variable's type does. */
    private static final Pattern DEFINITION = Pattern.compile(
            "^(?:(pgr_\\w+)\\(|(?!extern|static|typedef)\\w[\\w \t*]*?\\b(pgr_\\w+)(?: PGR_HOT_DATA)?(?: =|;|\\[))",
            Pattern.MULTILINE);
    private static final Pattern NAME = Pattern.compile("\\bpgr_\\w+");

    static HostSources in(Path folder) throws IOException {
        var files = new TreeMap<String, String>();
        try (var found = Files.walk(folder)) {
            for (var file : found.filter(path -> path.toString().matches(".*\\.[ch]")).toList()) {
                files.put(folder.relativize(file).toString(), Files.readString(file));
            }
        }
        return new HostSources(files);
    }

    /** The outermost one; empty for the files beside the folders. */
    static String folderOf(String file) {
        return file.contains("/") ? file.substring(0, file.indexOf('/')) : "";
    }

    Set<String> folders() {
        return files.keySet().stream().map(HostSources::folderOf).collect(toCollection(TreeSet::new));
    }

    /** The uses of a file whose folder stands above the user's in the list, each as "user -> used". */
    List<String> thatPointUp(List<String> foldersFromTheTop) {
        return Stream.concat(includes(), calls())
                .filter(use -> foldersFromTheTop.indexOf(folderOf(use.whom)) < foldersFromTheTop
                        .indexOf(folderOf(use.who)))
                .map(Use::toString).distinct().sorted().toList();
    }

    /** Files of which each calls, or uses a variable of, all others, directly or through them. */
    Set<Set<String>> cycles() {
        var callees = new HashMap<String, Set<String>>();
        calls().forEach(use -> callees.computeIfAbsent(use.who, _ -> new TreeSet<>()).add(use.whom));
        var reached = new HashMap<String, Set<String>>();
        files.keySet().forEach(file -> reached.put(file, reachedFrom(file, callees)));
        return files.keySet().stream()
                .map(file -> reached.get(file).stream().filter(other -> reached.get(other).contains(file))
                        .collect(toCollection(TreeSet::new)))
                .filter(cycle -> !cycle.isEmpty())
                .collect(toSet());
    }

    /** External functions that have no word of their file or folder in their name, each as "file: function". */
    List<String> misnamed() {
        return files.entrySet().stream().filter(file -> file.getKey().endsWith(".c"))
                .flatMap(file -> DEFINITION.matcher(code(file.getValue())).results().map(found -> found.group(1))
                        .filter(name -> name != null && Collections.disjoint(stems(name), stems(file.getKey())))
                        .map(name -> file.getKey() + ": " + name))
                .sorted().toList();
    }

    /** Five letters of each word, without a plural's s: "history" and "histories" are one word. */
    private static Set<String> stems(String name) {
        return Stream.of(name.split("[/_.]")).map(word -> word.replaceFirst("(?<=^.{5}).*", "").replaceFirst("s$", ""))
                .collect(toSet());
    }

    private static Set<String> reachedFrom(String file, Map<String, Set<String>> callees) {
        var reached = new TreeSet<String>();
        var next = new ArrayDeque<>(List.of(file));
        while (!next.isEmpty()) {
            for (var callee : callees.getOrDefault(next.remove(), Set.of())) {
                if (reached.add(callee)) next.add(callee);
            }
        }
        return reached;
    }

    private Stream<Use> includes() {
        return files.entrySet().stream().flatMap(file -> INCLUDE.matcher(file.getValue()).results()
                .map(found -> new Use(file.getKey(), found.group(1)))
                .filter(use -> files.containsKey(use.whom)));
    }

    private Stream<Use> calls() {
        var homes = new HashMap<String, String>();
        files.forEach((file, text) -> DEFINITION.matcher(code(text)).results()
                .forEach(found -> homes.put(found.group(1) != null ? found.group(1) : found.group(2), file)));
        return files.entrySet().stream().filter(file -> file.getKey().endsWith(".c"))
                .flatMap(file -> NAME.matcher(code(file.getValue())).results()
                        .map(found -> new Use(file.getKey(), homes.getOrDefault(found.group(), file.getKey())))
                        .filter(use -> !use.whom.equals(use.who)).distinct());
    }

    private static String code(String text) {
        return COMMENT_OR_STRING.matcher(text).replaceAll(" ");
    }

    private record Use(String who, String whom) {
        @Override
        public String toString() {
            return who + " -> " + whom;
        }
    }
}
