package pgreplica.entry;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import pgreplica.warm.Host;
import pgreplica.warm.Host.Slot;
import pgreplica.warm.Round;

/** Rounds, calls and slots cross to C as their places in a list. */
class NativeWarmHostTest {
    @Test
    void theHostHasTheSameNamesInTheSameOrder() throws IOException {
        var header = Files.readString(Path.of("../extension/src/warm/warm.h"));
        var enums = header.substring(header.indexOf("typedef enum"), header.indexOf("} PgrWarmSlot"));
        assertThat(Pattern.compile("WARM_(\\w+)").matcher(enums).results().map(found -> found.group(1)))
                .containsExactlyElementsOf(Stream.<Enum<?>[]>of(Round.values(), Host.Call.values(), Slot.values())
                        .flatMap(Arrays::stream).map(Enum::name).toList());
    }
}
