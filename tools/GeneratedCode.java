import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Applies our changes to the C that TeaVM has generated. A change that does not match exactly where it should ends the
 * build: TeaVM then generates something we have not looked at.
 *
 * Usage: java GeneratedCode.java DIRECTORY [without CHANGE]
 *
 * {@code without} leaves one change out, for the tests that show what happens then.
 */
final class GeneratedCode {
    /** {@code pattern} is a regular expression; {@code why} is written at the top of the file. */
    private record Change(String name, String file, String pattern, String replacement, String why) {}

    private static final List<Change> CHANGES = List.of(
            new Change("clone", "classes/java/lang/Object.c",
                    "\\(!meth_otr_RuntimeClass_isPrimitive\\((teavm_local_\\d+)\\)\\) \\? sizeof\\(void\\*\\)"
                            + " : TEAVM_FIELD\\(TEAVM_FIELD\\(\\1, TeaVM_Class, itemType\\), TeaVM_Class, size\\)",
                    "(!meth_otr_RuntimeClass_isPrimitive(TEAVM_FIELD($1, TeaVM_Class, itemType))) ? sizeof(void*)"
                            + " : TEAVM_FIELD(TEAVM_FIELD($1, TeaVM_Class, itemType), TeaVM_Class, size)",
                    "It asked whether the array type is primitive, not its items, and so copied eight bytes"
                            + " per item of a byte[] over whatever lies behind it."),
            new Change("gaps", "classes/org/teavm/runtime/GC.c",
                    "(teavm_local_\\d+) = \\((teavm_local_\\d+) \\+ \\(\\(int64_t\\) "
                            + "TEAVM_FIELD\\((teavm_local_\\d+), cls_otr_FreeChunk, fld_size\\)\\)\\);",
                    "$1 = ($2 + (TEAVM_FIELD($3, cls_otr_FreeChunk, fld_classReference) ? INT64_C(0)"
                            + " : ((int64_t) TEAVM_FIELD($3, cls_otr_FreeChunk, fld_size))));",
                    "A chunk that was allocated over since it was free has an object's identity hash where its"
                            + " size was; only a chunk that is still free has a size."),
            new Change("start", "main.c",
                    "int main\\(int argc, char\\*\\* argv\\) \\{\\n    teavm_beforeInit\\(\\);\\n"
                            + "    teavm_initHeap\\(\\d+, \\d+\\);\\n",
                    "int pgr_java_start(int64_t heap_bytes) {\n    teavm_initHeap(heap_bytes, heap_bytes);\n",
                    "teavm_beforeInit() would set the locale, seed rand(), take SIGRTMIN and make a timer, all of"
                            + " which belong to Postgres. A heap of one size is never resized."),
            new Change("constants", "main.c",
                    "(int pgr_java_start.*\\n)(    teavm_initHeap.*\\n)"
                            + "((?:    teavm_\\w+Class = .*\\n)+"
                            + "    teavm_initClasses.*\\n    teavm_initStringPool.*\\n)",
                    "void pgr_java_prepare(void) {\n    if (teavm_classClass != NULL) return;\n$3}\n\n"
                            + "$1    pgr_java_prepare();\n$2",
                    "This writes into each page that has a class or a string constant. Where the postmaster has done"
                            + " it, all its children share these pages."),
            new Change("arguments", "main.c",
                    "teavm_parseArguments\\(argc, argv\\)", "teavm_parseArguments(0, NULL)",
                    "There is no command line."),
            new Change("descriptions", "config.h",
                    "#define TEAVM_HEAP_DUMP 1\\n", "",
                    "Only a build with TEAVM_MEMORY_TRACE wants them."),
            new Change("strings", "strings.c",
                    "s = teavm_registerString\\(s\\);",
                    "s->characters->parent.header = TEAVM_PACK_CLASS(teavm_charArrayClass) | INT32_MIN;",
                    "The constants differ from each other, and nothing is interned: a hash table of them would only"
                            + " cost memory in each process."),
            new Change("collections", "heaptrace.c",
                    "void teavm_gc_gcStarted\\(int32_t full\\) \\{\\n",
                    "extern int32_t pgr_java_collections;\n\nvoid teavm_gc_gcStarted(int32_t full) {\n"
                            + "    pgr_java_collections++;\n",
                    "The host wants to know whether a step was interrupted by a collection."));

    private GeneratedCode() {}

    public static void main(String[] arguments) throws IOException {
        boolean all = arguments.length == 1;
        if (!all && !(arguments.length == 3 && arguments[1].equals("without"))) {
            throw new IllegalArgumentException("usage: GeneratedCode DIRECTORY [without CHANGE]");
        }
        var directory = Path.of(arguments[0]);
        var left = new ArrayList<>(CHANGES);
        if (!all && !left.removeIf(change -> change.name().equals(arguments[2]))) {
            throw new IllegalArgumentException("no change is called " + arguments[2]);
        }
        for (var change : left) apply(directory.resolve(change.file()), change);
    }

    private static void apply(Path file, Change change) throws IOException {
        var before = Files.readString(file);
        var matcher = Pattern.compile(change.pattern()).matcher(before);
        long count = matcher.results().count();
        if (count != 1) {
            throw new IllegalStateException(file + ": change \"" + change.name() + "\" matches " + count
                    + " times, not once. Look at what this version of TeaVM generates there.");
        }
        var comment = "/* Changed by pg_replica (" + change.name() + "): " + change.why() + " */\n";
        Files.writeString(file, comment + matcher.replaceFirst(change.replacement()));
    }
}
