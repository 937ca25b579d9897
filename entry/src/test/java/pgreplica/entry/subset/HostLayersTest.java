package pgreplica.entry.subset;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import pgreplica.rejoin.Call;

/** The layers of the C host: a file may use its own folder and those further down this list. */
class HostLayersTest {
    /** The first are the files beside the folders. */
    private static final List<String> FROM_THE_TOP = List.of("", "sql", "install", "check", "shared_settings", "http",
            "node", "warm", "sender", "receiver", "rejoin", "assistant", "remote", "peers", "restart", "fence",
            "state", "wal", "settings", "runtime", "base");

    private final HostSources host = HostSources.in(Path.of("../extension/src"));

    HostLayersTest() throws IOException {}

    @Test
    void eachFolderHasItsPlace() {
        assertThat(host.folders()).containsExactlyInAnyOrderElementsOf(FROM_THE_TOP);
    }

    @Test
    void noFileKnowsAFolderAboveItsOwn() {
        assertThat(host.thatPointUp(FROM_THE_TOP)).isEmpty();
    }

    @Test
    void noFilesCallEachOther() {
        assertThat(host.cycles()).isEmpty();
    }

    @Test
    void eachFunctionHasAWordOfItsFileOrFolder() {
        assertThat(host.misnamed()).isEmpty();
    }

    @Test
    void theHostKnowsEachCallOfTheHelper() {
        var all = String.join("\n", host.files().values());
        assertThat(Call.values()).allMatch(call -> all.contains("IS(\"" + call + "\")"));
    }

    @Test
    void aFunctionWithAStrangeNameIsNoticed() {
        var sources = new HostSources(Map.of("wal/histories.c",
                "int\npgr_history_read(void)\n{\n}\nint\npgr_wal_end(void)\n{\n}\nint\npgr_box_step(void)\n{\n}\n"));
        assertThat(sources.misnamed()).containsExactly("wal/histories.c: pgr_box_step");
    }

    /** The rules above are able to fail. */
    @Test
    void aCallIntoAHigherLayerIsNoticed() {
        var sources = new HostSources(Map.of(
                "base/files.c", "#include \"node/loop.h\"\nvoid\npgr_read(void)\n{\n\tpgr_turn();\n}\n",
                "node/loop.c", "void\npgr_turn(void)\n{\n\tpgr_read();\n}\n",
                "node/loop.h", "extern void pgr_turn(void);\n"));
        assertThat(sources.thatPointUp(FROM_THE_TOP))
                .containsExactly("base/files.c -> node/loop.c", "base/files.c -> node/loop.h");
        assertThat(sources.cycles()).containsExactly(Set.of("base/files.c", "node/loop.c"));
    }
}
