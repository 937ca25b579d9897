package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Frontier;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.server.Archiving;

/** With archive_mode = always a standby archives by itself, but only the WAL that it has received. Guards P4. */
class ArchiveModeAlwaysTest {
    private static final long SEGMENT_BYTES = 16;

    @ParameterizedTest
    @CsvSource({"5, 1, false", "6, 1, true", "5, 0, true"})
    void aNewPrimaryReportsWhatItLacksAndItsPredecessorsGap(long firstSegmentHere, long backup, boolean gap) {
        var cluster = SmallCluster.founded(3);
        var former = cluster.member("n1").timeline;
        var word = new PeerMessage.ArchiveIsAt(new Frontier(former, 1, 5, 5, backup), false);
        cluster.kill("n1");
        cluster.run(9000);
        var next = cluster.open().orElseThrow().name();
        cluster.inside(next, turn -> Archiving.heard(turn, new NodeId("n1"), word));

        cluster.give(next, new Event.ArchiveSeen(SEGMENT_BYTES, true, cluster.member(next).timeline, former,
                new Lsn(9 * SEGMENT_BYTES), Frontier.NONE, false, false, 0, Long.MAX_VALUE, firstSegmentHere, 0, "", 0,
                false, false));
        assertThat(cluster.last(next, Action.TendArchive.class).orElseThrow().gap()).isEqualTo(gap);
    }
}
