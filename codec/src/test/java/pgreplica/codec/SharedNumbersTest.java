package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import pgreplica.base.SharedNumbers;

/** The host's header has the numbers of {@link SharedNumbers}. With -Dpgreplica.goldens=write it is made first. */
class SharedNumbersTest {
    private static final Path HEADER = Path.of("../extension/src/runtime/shared_numbers.h");
    /** Where the names in C do not begin with that of the type. */
    private static final Map<String, String> PREFIXES = Map.of("Phase", "POSTGRES", "WorkPhase", "PHASE", "SyncMode",
            "SYNC", "RestartMode", "RESTART");

    @Test
    void theHeaderIsMadeFromTheJavaSource() throws IOException, IllegalAccessException {
        if ("write".equals(System.getProperty("pgreplica.goldens"))) Files.writeString(HEADER, header());
        assertThat(HEADER).as("./dev goldens writes it").hasContent(header());
    }

    private static String header() throws IllegalAccessException {
        var types = new StringBuilder();
        var sets = SharedNumbers.class.getDeclaredClasses();
        Arrays.sort(sets, Comparator.comparing(Class::getSimpleName));
        for (var set : sets) types.append(enumOf(set));
        return """
                /*
                 * runtime/shared_numbers.h
                 *\t\tMade by ./dev goldens from SharedNumbers.java, which says what each number means.
                 */
                #ifndef PGR_SHARED_NUMBERS_H
                #define PGR_SHARED_NUMBERS_H

                %s#endif /* PGR_SHARED_NUMBERS_H */
                """.formatted(types);
    }

    private static String enumOf(Class<?> set) throws IllegalAccessException {
        var type = set.getSimpleName();
        var names = new TreeMap<Integer, String>();
        for (var field : set.getFields()) {
            assertThat(names.put(field.getInt(null), field.getName())).as("has the number of " + field).isNull();
        }
        var prefix = PREFIXES.getOrDefault(type, type.toUpperCase(Locale.ROOT));
        var lines = new ArrayList<String>();
        names.forEach((number, name) -> lines.add("\tPGR_" + prefix + "_" + name + " = " + number));
        return "typedef enum Pgr" + type + "\n{\n" + String.join(",\n", lines) + "\n} Pgr" + type + ";\n\n";
    }
}
