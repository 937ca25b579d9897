package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import java.io.IOException;
import java.lang.reflect.Type;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/**
 * docs/internals/border.md, the codecs here and the host in C have the same events and actions, with the same numbers
 * and the same fields. The test names each place where a new one is missing.
 */
class BorderTest {
    private static final Path PAGE = Path.of("../docs/internals/border.md");
    private static final Path HOST = Path.of("../extension/src/node");
    private static final int SAMPLES = 100;

    /**
     * A field as the page describes it.
     *
     * @param items       of a list, or of a structure that has a section of its own and no type
     * @param conditional it is there only if the bool before it is true
     */
    private record Field(String type, List<Field> items, boolean conditional) {}

    /** A row of a table of the page. */
    private record Row(String name, List<Field> fields) {}

    @Test
    void eventsAreTheSameEverywhere() throws IOException {
        var page = rows("Events (host to core)");
        var kinds = new ArrayList<Class<?>>(List.of(HostEvent.Start.class, HostEvent.MessageReceived.class));
        kinds.addAll(Anything.recordsOf(Event.class));
        kinds.remove(Event.MessageReceived.class);
        // Each begins with its number and the time.
        same("event in the core", names(page), core(page, kinds, 1 + 8, value -> HostEventCodec.encode(
                new HostEvent.Timed(7,
                        value instanceof Event event ? new HostEvent.Plain(event) : (HostEvent) value))));

        var host = new TreeMap<Integer, String>();
        var definitions = definitions();
        var loop = source("loop.c") + source("loop_news.c") + source("loop_prepare.c") + source("loop_overload.c")
                + source("loop_writes.c") + source("loop_step.c") + source("loop_progress.c");
        definitions.forEach((name, body) -> {
            for (var begin : matches("pgr_event_begin\\(to, (\\d+)\\)", body)) {
                host.put(Integer.valueOf(begin.group(1)), bytesOf(body, definitions));
                assertThat(loop.contains(name + "(")).as("loop.c tells " + name).isTrue();
            }
        });
        same("what the host writes for event", bytesOf(page, "u8 i64 "), host);
    }

    @Test
    void actionsAreTheSameEverywhere() throws IOException {
        var page = rows("Actions (core to host)");
        var kinds = new ArrayList<>(Anything.recordsOf(HostAction.class));
        kinds.remove(HostAction.Plain.class);
        kinds.addAll(Anything.recordsOf(Action.Plain.class));
        same("action in the core", names(page), core(page, kinds, 1, value -> {
            var action = value instanceof Action.Plain plain ? new HostAction.Plain(plain) : (HostAction) value;
            var list = HostActionCodec.encode(List.of(action));
            return Arrays.copyOfRange(list, 4, list.length);
        }));

        var host = new TreeMap<Integer, String>();
        var names = new TreeMap<Integer, String>();
        var definitions = definitions();
        for (var row : matches("(?m)^\tACTION\\((\\d+), (\\w+), (.*)\\)", source("border.h"))) {
            names.put(Integer.valueOf(row.group(1)), row.group(2));
            host.put(Integer.valueOf(row.group(1)), bytesOf(row.group(3), definitions));
        }
        same("PGR_ACTIONS in border.h, action", names(page), names);
        same("what the host reads for action", bytesOf(page, ""), host);
        var carriedOut = source("actions.c");
        for (var name : names.values()) {
            assertThat(carriedOut.contains("case PGR_ACTION_" + name + ":")).as("actions.c carries out " + name)
                    .isTrue();
        }
    }

    /** Tells only the first that differs. */
    private static void same(String what, Map<Integer, String> wanted, Map<Integer, String> found) {
        var numbers = new TreeSet<>(wanted.keySet());
        numbers.addAll(found.keySet());
        for (var number : numbers) assertThat(found.get(number)).as(what + " " + number).isEqualTo(wanted.get(number));
    }

    // ---- the core ----------------------------------------------------------------------------

    /**
     * The names of these kinds by their numbers. The core's bytes for them are read as the page says.
     *
     * @param head bytes before the fields; the first is the number
     */
    private static Map<Integer, String> core(Map<Integer, Row> page, List<Class<?>> kinds, int head,
            Function<Object, byte[]> encode) {
        var any = new Anything(1);
        var names = new TreeMap<Integer, String>();
        for (var kind : kinds) {
            var name = kind.getSimpleName();
            for (int i = 0; i < SAMPLES; i++) {
                var bytes = encode.apply(any.of((Type) kind));
                var row = page.get((int) bytes[0]);
                assertThat(row).as("the row of border.md for " + name + ", number " + bytes[0]).isNotNull();
                assertThatCode(() -> {
                    var in = new ByteReader(bytes).skip(head);
                    read(in, row.fields());
                    in.finish();
                }).as("reading " + name + " as border.md says").doesNotThrowAnyException();
                names.put((int) bytes[0], name);
            }
        }
        return names;
    }

    private static void read(ByteReader in, List<Field> fields) {
        boolean condition = false;
        for (var field : fields) {
            if (field.conditional() && !condition) continue;
            switch (field.type()) {
                case "u8" -> in.u8();
                case "u32" -> in.u32();
                case "i64" -> in.i64();
                case "bool" -> condition = in.bool();
                case "bytes" -> in.bytes();
                case "str" -> in.str();
                case "list" -> {
                    for (int left = in.count(Integer.MAX_VALUE); left > 0; left--) read(in, field.items());
                }
                default -> read(in, field.items());
            }
        }
    }

    // ---- the page ----------------------------------------------------------------------------

    private static Map<Integer, Row> rows(String heading) throws IOException {
        var rows = new TreeMap<Integer, Row>();
        for (var row : matches("(?m)^\\| (\\d+) \\| (\\w+) \\|(.*)\\|$", section(heading))) {
            rows.put(Integer.valueOf(row.group(1)), new Row(row.group(2), fieldsIn(row.group(3))));
        }
        return rows;
    }

    private static String section(String heading) throws IOException {
        var text = Files.readString(PAGE);
        var section = Pattern.compile("(?ims)^##+ " + Pattern.quote(heading) + "$(.*?)(?=^##|\\z)").matcher(text);
        assertThat(section.find()).as("border.md has a section " + heading).isTrue();
        return section.group(1);
    }

    /**
     * The fields that a text names, in their order: each as code that begins with a type, or by a link to its section.
     */
    private static List<Field> fieldsIn(String text) throws IOException {
        var fields = new ArrayList<Field>();
        for (var found : matches("`((?:u8|u32|i64|bool|bytes|str|list)\\b[^`]*)`|\\(#([\\w-]+)\\)( if )?", text)) {
            if (found.group(1) != null) {
                fields.add(field(found.group(1)));
            } else {
                var items = fieldsIn(section(found.group(2).replace('-', ' ')));
                fields.add(new Field("", items, found.group(3) != null));
            }
        }
        return fields;
    }

    /** Parses a field such as {@code list files {str name, bytes content}}, or {@code i64 endLsn if left}. */
    private static Field field(String text) {
        var items = new ArrayList<Field>();
        int open = text.indexOf('{');
        if (open >= 0) {
            int depth = 0;
            int start = open + 1;
            for (int i = open; i < text.length(); i++) {
                char character = text.charAt(i);
                if (character == '{') depth++;
                if (depth == 1 && (character == ',' || character == '}')) {
                    items.add(field(text.substring(start, i).strip()));
                    start = i + 1;
                }
                if (character == '}') depth--;
            }
        }
        return new Field(text.split("\\W")[0], items, open < 0 && text.contains(" if "));
    }

    private static Map<Integer, String> names(Map<Integer, Row> page) {
        var names = new TreeMap<Integer, String>();
        page.forEach((number, row) -> names.put(number, row.name()));
        return names;
    }

    // ---- the host ----------------------------------------------------------------------------

    private static String source(String file) throws IOException {
        return Files.readString(HOST.resolve(file));
    }

    /** Functions and macros of the host's side of the border, with their bodies. */
    private static Map<String, String> definitions() throws IOException {
        var definitions = new HashMap<String, String>();
        for (var file : List.of("border.h", "border.c", "border_actions.c")) {
            var source = source(file);
            for (var found : matches("(?ms)^(\\w+)\\([^;{]*\\)\n\\{\n(.*?)^}", source)) {
                definitions.put(found.group(1), found.group(2));
            }
            for (var found : matches("(?m)^#define (\\w+)(?:\\([^)]*\\))? (.*)$", source)) {
                definitions.put(found.group(1), found.group(2));
            }
        }
        return definitions;
    }

    /** The types that code of the host reads or writes, also through its calls; the items of a list count once. */
    private static String bytesOf(String code, Map<String, String> definitions) {
        var bytes = new StringBuilder();
        for (var word : matches("\\w+", code)) {
            var name = word.group();
            if (name.matches("pgr_(put|take)_(u8|u32|i64|bool|bytes|str|text|count)")) {
                bytes.append(inBytes(name.replaceFirst(".*_", ""))).append(' ');
            } else if (definitions.containsKey(name)) {
                bytes.append(bytesOf(definitions.get(name), definitions));
            }
        }
        return bytes.toString();
    }

    private static Map<Integer, String> bytesOf(Map<Integer, Row> page, String head) {
        var all = new TreeMap<Integer, String>();
        page.forEach((number, row) -> all.put(number, head + bytesOf(row.fields())));
        return all;
    }

    private static String bytesOf(List<Field> fields) {
        var bytes = new StringBuilder();
        for (var field : fields) {
            if (!field.type().isEmpty()) bytes.append(inBytes(field.type())).append(' ');
            bytes.append(bytesOf(field.items()));
        }
        return bytes.toString();
    }

    /** Types that look the same on the border have one name. */
    private static String inBytes(String type) {
        return switch (type) {
            case "bool" -> "u8";
            case "list", "count" -> "u32";
            case "str", "text" -> "bytes";
            default -> type;
        };
    }

    private static List<MatchResult> matches(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().toList();
    }
}
