package pgreplica.codec;

import pgreplica.base.InvariantViolation;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;
import pgreplica.cluster.Lineage;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.node.message.Action;
import pgreplica.raft.Ballot;

/** The files of the state directory that are always replaced as a whole: who this node is, and its data's record. */
final class SmallFiles {
    static final String BALLOT = "ballot";
    static final String INSTANCE = "instance";
    static final String FLOOR = "floor";
    private static final int VERSION = 1;
    private static final int CUT_FLOOR_BYTES = 512;

    private SmallFiles() {}

    /** @param self this node as a voter; its number is drawn once, and is lost with the state directory */
    record BallotFile(VoterId self, Ballot ballot) {}

    static byte[] ballotBytes(VoterId self, Ballot ballot) {
        var out = new ByteWriter(128);
        out.u8(VERSION);
        Words.writeVoter(out, self);
        RaftCodec.writeBallot(out, ballot);
        return out.seal().toBytes();
    }

    static BallotFile ballotOf(byte[] content) {
        return read(BALLOT, content, in -> new BallotFile(Words.readVoter(in),
                new Ballot(Words.readTerm(in), in.optional(Words::readVoter), in.notNegative())));
    }

    static byte[] instanceBytes(InstanceRecord record) {
        var out = new ByteWriter(256);
        out.u8(VERSION);
        InstanceCodec.writeRecord(out, record);
        return out.seal().toBytes();
    }

    static InstanceRecord instanceOf(byte[] content) {
        return read(INSTANCE, content, InstanceCodec::readRecord);
    }

    static byte[] floorBytes(Action.NoteFloor floor) {
        var out = new ByteWriter(64);
        out.u8(VERSION);
        InstanceCodec.writeIdentity(out, floor.identity());
        Words.writeTimeline(out, floor.timeline());
        Words.writeLsn(out, floor.position());
        return out.seal().toBytes();
    }

    /** Releases before 1.4.0 cut this file off if the cluster's id was too long. It then applies to no data. */
    static Action.NoteFloor floorOf(byte[] content) {
        if (content.length == CUT_FLOOR_BYTES && new ByteReader(content).skip(1).u32() > Lineage.LONGEST)
            return new Action.NoteFloor(DataIdentity.NONE, Timeline.NONE, Lsn.ZERO);
        return read(FLOOR, content,
                in -> new Action.NoteFloor(InstanceCodec.readIdentity(in), Words.readTimeline(in), Words.readLsn(in)));
    }

    private static <T> T read(String name, byte[] content, ByteReader.Reading<T> fields) {
        try {
            var in = ByteReader.sealed(content);
            NewerRelease.check(name, in.u8(), VERSION);
            var value = fields.read(in);
            in.finish();
            return value;
        } catch (Malformed | InvariantViolation damaged) {
            throw new DamagedState(name, damaged.getMessage());
        }
    }
}
