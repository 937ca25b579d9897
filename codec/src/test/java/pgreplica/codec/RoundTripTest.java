package pgreplica.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.VoterId;
import pgreplica.instance.InstanceRecord;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.raft.Ballot;

/** Every value is read back as it was written, and bytes that are cut short anywhere are refused. */
class RoundTripTest {
    @Test
    void everyEnvelope() {
        Seeds.forAll(seed -> {
            var any = new Anything(seed);
            for (var kind : PeerMessage.class.getPermittedSubclasses()) {
                var envelope = new Envelope("cluster", any.of(VoterId.class), any.of(VoterId.class),
                        any.message(kind));
                var bytes = EnvelopeCodec.encode(envelope);
                assertThat(EnvelopeCodec.decode(bytes)).isEqualTo(envelope);
                refusedWhenCut(bytes, EnvelopeCodec::decode);
            }
        });
    }

    @Test
    void everyEvent() {
        Seeds.forAll(seed -> {
            var any = new Anything(seed);
            for (var kind : Event.class.getPermittedSubclasses()) {
                if (kind == Event.MessageReceived.class) continue;
                var timed = new HostEvent.Timed(seed >>> 1, new HostEvent.Plain((Event) any.of(kind)));
                var bytes = HostEventCodec.encode(timed);
                assertThat(HostEventCodec.decode(bytes)).isEqualTo(timed);
                refusedWhenCut(bytes, HostEventCodec::decode);
            }
        });
    }

    @Test
    void theEventsThatCarryBytes() {
        Seeds.forAll(seed -> {
            var any = new Anything(seed);
            for (var kind : List.of(HostEvent.Start.class, HostEvent.MessageReceived.class)) {
                var event = any.of(kind);
                if (event instanceof HostEvent.Start start && start.settings().listed().isEmpty()) continue;
                var bytes = HostEventCodec.encode(new HostEvent.Timed(7, event));
                var again = HostEventCodec.encode(HostEventCodec.decode(bytes));
                assertThat(again).isEqualTo(bytes);
                refusedWhenCut(bytes, HostEventCodec::decode);
            }
        });
    }

    @Test
    void everyAction() {
        Seeds.forAll(seed -> {
            var any = new Anything(seed);
            var actions = new ArrayList<HostAction>();
            for (var kind : Anything.recordsOf(Action.Plain.class)) {
                actions.add(new HostAction.Plain((Action.Plain) any.of(kind)));
            }
            var bytes = HostActionCodec.encode(actions);
            assertThat(HostActionCodec.decode(bytes)).isEqualTo(actions);
            refusedWhenCut(bytes, HostActionCodec::decode);
        });
    }

    @Test
    void theActionsThatCarryBytes() {
        Seeds.forAll(seed -> {
            var any = new Anything(seed);
            var bytes = HostActionCodec.encode(List.of(any.of(HostAction.StoreReplace.class),
                    any.of(HostAction.StoreAppend.class), any.of(HostAction.StoreLater.class),
                    any.of(HostAction.Send.class)));
            assertThat(HostActionCodec.encode(HostActionCodec.decode(bytes))).isEqualTo(bytes);
        });
    }

    @Test
    void theSmallFiles() {
        Seeds.forAll(seed -> {
            var any = new Anything(seed);
            var self = any.of(VoterId.class);
            var ballot = any.of(Ballot.class);
            var bytes = SmallFiles.ballotBytes(self, ballot);
            assertThat(SmallFiles.ballotOf(bytes)).isEqualTo(new SmallFiles.BallotFile(self, ballot));
            damagedWhenCut(bytes, SmallFiles::ballotOf);
            damagedWhenFlipped(bytes, SmallFiles::ballotOf);

            var record = any.of(InstanceRecord.class);
            bytes = SmallFiles.instanceBytes(record);
            assertThat(SmallFiles.instanceOf(bytes)).isEqualTo(record);
            damagedWhenCut(bytes, SmallFiles::instanceOf);
            damagedWhenFlipped(bytes, SmallFiles::instanceOf);

            var floor = any.of(Action.NoteFloor.class);
            bytes = SmallFiles.floorBytes(floor);
            assertThat(SmallFiles.floorOf(bytes)).isEqualTo(floor);
            damagedWhenCut(bytes, SmallFiles::floorOf);
            damagedWhenFlipped(bytes, SmallFiles::floorOf);
        });
    }

    private interface Reader {
        Object read(byte[] bytes);
    }

    private static void refusedWhenCut(byte[] bytes, Reader reader) {
        for (int length = 0; length < bytes.length; length++) {
            var cut = Arrays.copyOf(bytes, length);
            assertThatThrownBy(() -> reader.read(cut)).isInstanceOf(Malformed.class);
        }
        var longer = Arrays.copyOf(bytes, bytes.length + 1);
        assertThatThrownBy(() -> reader.read(longer)).isInstanceOf(Malformed.class);
    }

    private static void damagedWhenCut(byte[] bytes, Reader reader) {
        for (int length = 0; length < bytes.length; length++) {
            var cut = Arrays.copyOf(bytes, length);
            assertThatThrownBy(() -> reader.read(cut)).isInstanceOf(DamagedState.class);
        }
    }

    private static void damagedWhenFlipped(byte[] bytes, Reader reader) {
        for (int bit = 0; bit < bytes.length * 8; bit++) {
            var flipped = bytes.clone();
            flipped[bit / 8] ^= (byte) (1 << bit % 8);
            assertThatThrownBy(() -> reader.read(flipped)).isInstanceOf(DamagedState.class);
        }
    }
}
