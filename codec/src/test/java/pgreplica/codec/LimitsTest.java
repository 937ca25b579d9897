package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import pgreplica.base.LogPosition;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.ClusterState;
import pgreplica.cluster.Founding;
import pgreplica.cluster.Lineage;
import pgreplica.cluster.SyncSet;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.node.membership.Adoption;
import pgreplica.node.membership.NodeList;
import pgreplica.node.membership.SetBack;
import pgreplica.node.message.Action;
import pgreplica.node.message.OtherCluster;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.ServerStart;
import pgreplica.node.message.Slot;
import pgreplica.raft.Ballot;
import pgreplica.raft.Configuration;
import pgreplica.raft.Entry;
import pgreplica.raft.Log;
import pgreplica.raft.Message;
import pgreplica.raft.Payload;
import pgreplica.raft.SnapshotImage;

/**
 * Whatever a node can write, it can read. All that grows with a cluster's age is grown here, by the code that grows it
 * in a node, for more steps than any reader allows items. The sizes of the host's buffers come from its headers.
 */
class LimitsTest {
    private static final String FIRST_ID = "8e4fffeabb110e59";
    /** The buffer that releases before 1.4.0 have for the floor file. */
    private static final int FORMER_FLOOR_BYTES = 512;
    private static final Term TERM = new Term(7);

    @Test
    void anOldClusterIsStoredAndSent() {
        Seeds.forAll(5, seed -> {
            var random = new Random(seed);
            int failovers = random.nextInt(1001, 1501);
            var nodes = new TreeSet<NodeId>();
            var voters = new TreeSet<VoterId>();
            var sync = SyncSet.NONE;
            for (int i = 0; i < NodeList.MOST; i++) {
                nodes.add(name(i));
                voters.add(new VoterId(name(i), random.nextLong()));
                // The former and the present data of each node.
                for (int k = 0; k < 2; k++) sync = sync.with(new SyncSet.Member(name(i), random.nextLong()));
            }
            var timeline = new Timeline(1);
            var at = new LogPosition(TERM, 1);
            var state = ClusterState
                    .founded(new Founding("f".repeat(Lineage.LONGEST), 1, name(0), timeline, timeline, nodes))
                    .apply(at, new ClusterCommand.SetSync(sync));
            var record = InstanceRecord.EMPTY;
            for (int i = 0; i < failovers; i++) {
                var next = state.nextTimeline();
                state = state
                        .apply(at,
                                new ClusterCommand.Appoint(name(i), next, timeline, "c".repeat(128), i,
                                        "w".repeat(750)))
                        .apply(at, new ClusterCommand.RecordFork(next, timeline, new Lsn(random.nextLong())))
                        // As under a leader of 1.3.0, which refuses no removal.
                        .apply(at, new ClusterCommand.SetRemoved(name(i), true));
                record = record.explaining(new TreeSet<>(List.of(next)));
                timeline = next;
            }
            var image = new SnapshotImage(at, new Configuration(voters, new TreeSet<>()), state);
            isStored(new Log(image, List.of()));
            arrives(new PeerMessage.Raft(new Message.InstallSnapshot(TERM, image, 1, 1, 1)));

            var ancestry = Ancestry.of(state, timeline.next(), timeline, Lsn.ZERO);
            arrives(new PeerMessage.StandbyInstruction(TERM,
                    new PeerMessage.Directive.Follow(name(0), timeline, ancestry)));
            record = record.replacedBy(new DataIdentity(FIRST_ID, 1), ancestry.timelines());
            assertThat(SmallFiles.instanceOf(SmallFiles.instanceBytes(record))).isEqualTo(record);
        });
    }

    /** Each leader adds an entry, and only committed ones are compacted. */
    @Test
    void aLogInWhichNothingIsCommittedIsStored() throws IOException {
        var entries = new ArrayList<Entry>();
        for (int i = 1; i <= RaftCodec.MOST_ENTRIES + 1; i++) {
            entries.add(new Entry(new LogPosition(new Term(i), i), new Payload.NoOp()));
        }
        isStored(new Log(Log.blank(ClusterState.EMPTY).base(), entries));
    }

    @Test
    void theIdFitsAfterAnyNumberOfRestores() {
        Seeds.forAll(20, seed -> {
            var random = new Random(seed);
            int identityBytes = ofHost("state/identity.h", "PGR_IDENTITY_MAX");
            var id = FIRST_ID;
            for (int i = 0; i < 1000; i++) {
                var chance = Integer.toHexString(random.nextInt(Integer.MAX_VALUE));
                id = random.nextBoolean() ? Lineage.adopter(id, chance) : Lineage.successor(id, chance);
                var bytes = SmallFiles.floorBytes(floor(id));
                assertThat(bytes.length).isLessThanOrEqualTo(FORMER_FLOOR_BYTES);
                assertThat(SmallFiles.floorOf(bytes)).isEqualTo(floor(id));
                assertThat(InstanceCodec.identityBytes(floor(id).identity()).length).isLessThanOrEqualTo(identityBytes);
            }
        });
    }

    @Test
    void aNodeStartsWithAFloorThatAnOlderReleaseHasCut() {
        for (int length = Lineage.LONGEST + 1; length <= 1007; length++) startsWithAFloorWhoseIdHas(length);
    }

    private static void startsWithAFloorWhoseIdHas(int length) {
        var floor = floor("f".repeat(length));
        var record = InstanceRecord.EMPTY.withIdentity(floor.identity()).withFloor(new Timeline(2), new Lsn(5));
        var whole = SmallFiles.floorBytes(floor);
        assertThat(opened(record, Arrays.copyOf(whole, FORMER_FLOOR_BYTES))).isEqualTo(record);
        assertThat(opened(record, whole).floor()).isEqualTo(floor.position());
        assertThatThrownBy(() -> opened(record, new byte[FORMER_FLOOR_BYTES])).isInstanceOf(DamagedState.class);
    }

    @Test
    void theLongestListsOfWordsArrive() {
        Seeds.forAll(LimitsTest::theLongestListsArriveWith);
    }

    private static void theLongestListsArriveWith(long number) throws IOException {
        arrives(new PeerMessage.SlotsOfOthers(Collections.nCopies(ofHost("assistant/assistant.h", "PGR_COPIED_SLOTS"),
                new Slot("s".repeat(63), new Lsn(number), false))));
        arrives(new PeerMessage.ServerWaits(new ServerStart(number >>> 1,
                Collections.nCopies(ofHost("restart/restart.h", "PGR_WAITING_MAX"), "s".repeat(63)), "why")));
        var marks = new TreeMap<Timeline, PeerMessage.Mark>();
        for (int i = 0; i < SetBack.MOST; i++) {
            marks.put(new Timeline(Integer.MAX_VALUE - i), new PeerMessage.Mark(name(i), TERM, number));
        }
        arrives(new PeerMessage.Appointments(marks, true));
    }

    @Test
    void theHostHasRoomForEveryNode() throws IOException {
        assertThat(ofHost("settings/settings.h", "PGR_MAX_NODES")).isEqualTo(NodeList.MOST)
                .isLessThanOrEqualTo(HostEventCodec.MOST_NODES).isLessThan(ofHost("node/border.h", "PGR_NAMES_MAX"))
                .isLessThan(ofHost("assistant/assistant.h", "PGR_SLOT_WISHES"))
                .isLessThan(ofHost("fence/fence.h", "PGR_MAX_ADMITTED"));
    }

    @Test
    void theHostPromotesWhatAdoptAccepts() throws IOException {
        assertThat(Adoption.MOST_TIMELINES + OtherCluster.UNSEEN_TIMELINES)
                .isLessThan(ofHost("wal/timeline_history.h", "PGR_PLACEHOLDERS_MAX"));
    }

    private static InstanceRecord opened(InstanceRecord record, byte[] floor) {
        return StateDirectory.open(name(0), List.of(
                new HostEvent.File("ballot", SmallFiles.ballotBytes(new VoterId(name(0), 1), Ballot.START)),
                new HostEvent.File("log", LogFile.whole(Log.blank(ClusterState.EMPTY))),
                new HostEvent.File("instance", SmallFiles.instanceBytes(record)), new HostEvent.File("floor", floor)))
                .files().instance();
    }

    private static Action.NoteFloor floor(String clusterId) {
        return new Action.NoteFloor(new DataIdentity(clusterId, 1), new Timeline(3), new Lsn(9));
    }

    private static NodeId name(int number) {
        return new NodeId("n%023d".formatted(number));
    }

    private static void isStored(Log log) throws IOException {
        var bytes = LogFile.whole(log);
        assertThat(bytes.length).isLessThan(ofHost("state/state_directory.h", "PGR_STORE_FILE_MAX"))
                .isLessThan(ofHost("runtime/core.h", "PGR_CORE_MAX_EVENT") / 2);
        assertThat(LogFile.read(bytes).log()).isEqualTo(log);
    }

    private static void arrives(PeerMessage message) throws IOException {
        var envelope = Goldens100.envelope(message);
        var bytes = EnvelopeCodec.encode(envelope);
        assertThat(bytes.length).isLessThan(ofHost("peers/frame.h", "PGR_FRAME_PAYLOAD_MAX") - Lineage.LONGEST);
        assertThat(EnvelopeCodec.decode(bytes)).isEqualTo(envelope);
    }

    /** The value of a macro that is a number, or a product of two. */
    private static int ofHost(String header, String macro) throws IOException {
        var found = Pattern.compile("#define " + macro + " \\(?(\\d+)(?: \\* (\\d+))?")
                .matcher(Files.readString(Path.of("../extension/src", header)));
        assertThat(found.find()).as(macro).isTrue();
        return Integer.parseInt(found.group(1)) * Optional.ofNullable(found.group(2)).map(Integer::parseInt).orElse(1);
    }
}
