package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.MethodSource;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.message.WalFinding;
import pgreplica.raft.Message;
import pgreplica.raft.Payload;

/**
 * The formats of a release are read for ever: its files by a node that was upgraded, its messages by nodes that are
 * upgraded before it, or that refuse it. CONTRIBUTING.md says what to do when a format changes.
 */
class GoldenTest {
    private static final Set<String> FILES = Set.of("file-ballot", "file-instance", "file-floor", "file-identity",
            "file-log");
    private static final List<Golden> OF_1_0_0 = Goldens100.all();
    private static final Map<String, List<Golden>> OF_RELEASE = new TreeMap<>(Map.of("1.0.0", OF_1_0_0,
            "1.1.0", Goldens110.all(), "1.2.0", Goldens120.all(), "1.3.0", Goldens130.all(),
            "1.4.0", Goldens140.all(), "1.5.0", Goldens150.all(), "1.6.0", Goldens160.all(),
            "2.0.0", Goldens200.all(), "2.1.0", Goldens210.all()));
    /** These lack fields that a later format has added. */
    private static final Set<String> OUTGROWN = Set.of("1.0.0 message-status", "1.3.0 message-status",
            "1.5.0 message-status", "1.0.0 message-order-clone");

    static Stream<Arguments> all() {
        return OF_RELEASE.entrySet().stream()
                .flatMap(release -> release.getValue().stream().map(golden -> Arguments.of(release.getKey(), golden)));
    }

    static Stream<Arguments> current() {
        return all().filter(one -> !OUTGROWN.contains(one.get()[0] + " " + ((Golden) one.get()[1]).name()));
    }

    @ParameterizedTest
    @MethodSource("all")
    void isReadAsItWasMeant(String release, Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept(release))).isEqualTo(golden.meaning());
    }

    /** Release 2.0.0 reads what this one writes. Messages and the log name the newest format, whatever they hold. */
    @ParameterizedTest
    @MethodSource("current")
    void isWrittenAsItWasButForItsFormat(String release, Golden golden) throws IOException {
        var bytes = golden.kept(release);
        if (golden.name().startsWith("file-log")) bytes = withVersion("file-log", bytes, Format.FOURTH);
        if (golden.name().startsWith("message-")) bytes[0] = Format.FOURTH;
        assertThat(golden.written()).isEqualTo(bytes);
    }

    @Test
    void thereIsOneOfEveryKind() {
        var kinds = new TreeSet<String>();
        for (var goldens : OF_RELEASE.values()) goldens.forEach(golden -> collect(golden.meaning(), kinds));
        for (var family : List.of(PeerMessage.class, PeerMessage.Directive.class, Message.class, Payload.class,
                ClusterCommand.class, Request.class, WalFinding.class)) {
            for (var kind : Anything.recordsOf(family)) assertThat(kinds).contains(kind.getName());
        }
        assertThat(OF_1_0_0).extracting(Golden::name).containsAll(FILES);
    }

    /** A later release wrote it and somebody went back: nothing is damaged, and nothing is to be emptied. */
    @ParameterizedTest
    @FieldSource("FILES")
    void aFileOfALaterReleaseIsRefusedWithTheWayOut(String name) throws IOException {
        var golden = OF_1_0_0.stream().filter(one -> one.name().equals(name)).findFirst().orElseThrow();
        var bytes = golden.kept("1.0.0");
        int known = name.equals("file-log") ? 4 : 1;
        assertThatThrownBy(() -> golden.decoded(withVersion(name, bytes, known + 1))).isInstanceOf(NewerRelease.class)
                .hasMessageContaining("has format " + (known + 1) + ", this release of pg_replica reads " + known)
                .hasMessageContaining("install that release again");
        // A version that no release wrote is damage.
        if (!name.equals("file-identity")) {
            assertThatThrownBy(() -> golden.decoded(withVersion(name, bytes, 0))).isInstanceOf(DamagedState.class);
        }
    }

    static Stream<Golden> messages() {
        return OF_1_0_0.stream().filter(golden -> golden.meaning() instanceof pgreplica.node.message.Envelope);
    }

    @ParameterizedTest
    @MethodSource("messages")
    void aMessageOfAnotherFormatIsRefused(Golden golden) throws IOException {
        var bytes = golden.kept("1.0.0");
        bytes[0] = 5;
        assertThatThrownBy(() -> golden.decoded(bytes)).isInstanceOf(Malformed.class)
                .hasMessageContaining("it has format 5, this node reads 4");
    }

    /** The same file with another version and the checksum that belongs to it. */
    private static byte[] withVersion(String name, byte[] bytes, int version) {
        boolean log = name.equals("file-log");
        int at = log ? 4 : 0;
        var in = new ByteReader(bytes).skip(5);
        int sealed = log ? 9 + in.number() : bytes.length - 4;
        var out = new ByteWriter();
        for (int i = 0; i < sealed; i++) out.u8(i == at ? version : bytes[i] & 0xff);
        out.seal();
        for (int i = sealed + 4; i < bytes.length; i++) out.u8(bytes[i] & 0xff);
        return out.toBytes();
    }

    private static void collect(Object value, Collection<String> kinds) {
        if (value instanceof Optional<?> optional) optional.ifPresent(inner -> collect(inner, kinds));
        if (value instanceof Collection<?> items) items.forEach(item -> collect(item, kinds));
        if (!(value instanceof Record)) return;
        kinds.add(value.getClass().getName());
        for (var component : value.getClass().getRecordComponents()) collect(valueOf(component, value), kinds);
    }

    private static Object valueOf(RecordComponent component, Object value) {
        try {
            component.getAccessor().setAccessible(true);
            return component.getAccessor().invoke(value);
        } catch (ReflectiveOperationException impossible) {
            throw new LinkageError(impossible.getMessage(), impossible);
        }
    }
}
