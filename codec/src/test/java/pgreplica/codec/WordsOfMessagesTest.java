package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.NodeId;
import pgreplica.node.message.Request;

/** Words that no release sends are refused, or left out. */
class WordsOfMessagesTest {
    @Test
    void malformedEntriesOfAListAreLeftOut() {
        assertThat(NodeListText.read("n1=a:1/2,=a:1/2,n2=a:/2,n2=:1/2,n2=a:1/x,n2=a:70000/2,n2,,n3=b:65535/1"))
                .extracting(listed -> listed.node().name()).containsExactly("n1", "n3");
        assertThat(NodeListText.read("")).isEmpty();
    }

    @Test
    void aRequestWithoutItsNodeIsUnknown() {
        assertThat(RequestCodec.of("reinit", List.of())).isEqualTo(new Request.Unknown("reinit", true));
        assertThat(RequestCodec.of("reinit", List.of(""))).isEqualTo(new Request.Unknown("reinit", true));
    }

    @Test
    void aNodeMayHaveTheNameOfAnOption() {
        assertThat(RequestCodec.of("switchover", List.of("allow_loss")))
                .isEqualTo(new Request.Switchover(new NodeId("allow_loss"), false));
    }

    @ParameterizedTest
    @ValueSource(strings = {"compare_wal", "compare_wal|3 0/1 now standby", "compare_wal|3 01 now standby 6f",
            "server_waits|1", "server_waits|soon|", "restart_server|9223372036854775808", "appointments|2",
            "appointments|2|n1 5", "appointments|2147483648|n1 5 7", "slots_of_others|barman|1A"})
    void aVerbWithWrongWordsIsMalformed(String said) {
        var words = List.of(said.split("\\|", -1));
        var out = new ByteWriter();
        out.i64(-1);
        out.str(words.getFirst());
        out.list(words.subList(1, words.size()), ByteWriter::str);
        assertThatThrownBy(() -> VerbMessages.readRequest(new ByteReader(out.toBytes()))).isInstanceOf(Malformed.class);
    }
}
