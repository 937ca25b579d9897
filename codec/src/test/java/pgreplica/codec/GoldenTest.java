package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.MethodSource;
import pgreplica.base.NodeId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.message.WalFinding;
import pgreplica.raft.Log;
import pgreplica.raft.Message;
import pgreplica.raft.Payload;

/**
 * The formats of a release are read for ever: its files by a node that was upgraded, its messages by nodes that are
 * upgraded before it. CONTRIBUTING.md says what to do when a format changes.
 */
class GoldenTest {
    private static final Set<String> FILES = Set.of("file-ballot", "file-instance", "file-floor", "file-identity",
            "file-log");
    static final List<Golden> OF_1_0_0 = Goldens100.all();
    static final List<Golden> OF_1_1_0 = Goldens110.all();
    static final List<Golden> OF_1_2_0 = Goldens120.all();
    static final List<Golden> OF_1_3_0 = Goldens130.all();
    static final List<Golden> OF_1_4_0 = Goldens140.all();
    static final List<Golden> OF_1_5_0 = Goldens150.all();
    static final List<Golden> OF_1_6_0 = Goldens160.all();

    @ParameterizedTest
    @FieldSource("OF_1_0_0")
    void isReadAsItWasMeant(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.0.0"))).isEqualTo(golden.meaning());
    }

    /** Applies to formats that are still the current ones. A change of format takes its goldens out of here. */
    @ParameterizedTest
    @FieldSource("OF_1_0_0")
    void isWrittenAsItWas(Golden golden) throws IOException {
        assertThat(golden.written()).isEqualTo(golden.kept("1.0.0"));
    }

    @ParameterizedTest
    @FieldSource("OF_1_1_0")
    void goldensOfALaterReleaseAreReadAndWrittenUnchanged(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.1.0"))).isEqualTo(golden.meaning());
        assertThat(golden.written()).isEqualTo(golden.kept("1.1.0"));
    }

    @ParameterizedTest
    @FieldSource("OF_1_2_0")
    void verbsAndWordsAreReadAndWrittenUnchanged(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.2.0"))).isEqualTo(golden.meaning());
        assertThat(golden.written()).isEqualTo(golden.kept("1.2.0"));
    }

    @ParameterizedTest
    @FieldSource("OF_1_3_0")
    void format2IsReadAndWrittenUnchanged(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.3.0"))).isEqualTo(golden.meaning());
        assertThat(golden.written()).isEqualTo(golden.kept("1.3.0"));
    }

    @ParameterizedTest
    @FieldSource("OF_1_4_0")
    void laterVerbsAreReadAndWrittenUnchanged(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.4.0"))).isEqualTo(golden.meaning());
        assertThat(golden.written()).isEqualTo(golden.kept("1.4.0"));
    }

    @ParameterizedTest
    @FieldSource("OF_1_5_0")
    void format3IsReadAndWrittenUnchanged(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.5.0"))).isEqualTo(golden.meaning());
        assertThat(golden.written()).isEqualTo(golden.kept("1.5.0"));
    }

    @ParameterizedTest
    @FieldSource("OF_1_6_0")
    void theMessagesOf160AreReadAndWrittenUnchanged(Golden golden) throws IOException {
        assertThat(golden.decoded(golden.kept("1.6.0"))).isEqualTo(golden.meaning());
        assertThat(golden.written()).isEqualTo(golden.kept("1.6.0"));
    }

    @Test
    void eachReleaseGetsTheFormatThatItReads() {
        assertThat(Stream.of("1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0", "1.6.0").map(Format::of))
                .containsExactly(1, 1, 1, 2, 2, 3, 4);
    }

    @Test
    void aNodeOfAnOlderReleaseGetsAStatusWithoutTheNewField() throws IOException {
        var older = OF_1_0_0.stream().filter(one -> one.name().equals("message-status")).findFirst().orElseThrow();
        assertThat(EnvelopeCodec.encode(Goldens130.status(), Format.of("1.2.0"))).isEqualTo(older.kept("1.0.0"));
        assertThat(EnvelopeCodec.encode(Goldens100.envelope(Goldens150.status()), Format.of("1.4.0")))
                .isEqualTo(older.kept("1.3.0"));
        var doubtful = Goldens100.envelope(Goldens150.status(PeerMessage.Health.DOUBTFUL));
        assertThat(EnvelopeCodec.encode(doubtful, Format.of("1.5.0"))).isEqualTo(older.kept("1.5.0"));
    }

    /** An older release then names the format that it cannot read, and takes the file for no damaged one. */
    @Test
    void theLogFileHasFormat2OnlyWhileItNeedsIt() {
        var directory = StateDirectory.open(new NodeId("n1"), List.of()).directory();
        var plain = new Log(Goldens130.image(Optional.empty()), List.of());
        assertThat(formatOf(directory.replaceLog(plain))).isEqualTo(1);
        assertThat(formatOf(directory.storeEntries(List.of(Goldens130.ENTRY)))).isEqualTo(2);
        var compacted = new Log(Goldens130.image(Optional.of(Goldens130.REQUIRED)), List.of());
        assertThat(formatOf(directory.replaceLog(compacted))).isEqualTo(2);
        assertThat(formatOf(directory.replaceLog(plain))).isEqualTo(1);
    }

    private static int formatOf(HostAction replacement) {
        return ((HostAction.StoreReplace) replacement).content()[4];
    }

    @Test
    void thereIsOneOfEveryKind() {
        var kinds = new TreeSet<String>();
        for (var golden : OF_1_0_0) collect(golden.meaning(), kinds);
        for (var golden : OF_1_1_0) collect(golden.meaning(), kinds);
        for (var golden : OF_1_2_0) collect(golden.meaning(), kinds);
        for (var golden : OF_1_3_0) collect(golden.meaning(), kinds);
        for (var golden : OF_1_4_0) collect(golden.meaning(), kinds);
        for (var golden : OF_1_5_0) collect(golden.meaning(), kinds);
        for (var golden : OF_1_6_0) collect(golden.meaning(), kinds);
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
