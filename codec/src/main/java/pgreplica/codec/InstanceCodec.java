package pgreplica.codec;

import pgreplica.base.SharedNumbers;
import pgreplica.base.SharedNumbers.Flag;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.DataRecord;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Flags;
import pgreplica.instance.Observation.Phase;
import pgreplica.instance.Observation.Receiver;
import pgreplica.instance.SyncReading;
import pgreplica.instance.SyncReading.Sender;
import pgreplica.instance.WalReport;

/** Encodes what a node knows of its own Postgres. */
final class InstanceCodec {
    private static final int IDENTITY_VERSION = 1;
    private static final int MOST_TIMELINES = 1000;
    private static final int MOST_SLOTS = 10_000;
    private static final int MOST_RECEIVERS = 10_000;

    private InstanceCodec() {}

    static void writeObservation(ByteWriter out, Observation seen) {
        out.u8(phaseNumber(seen.phase()));
        out.i64(seen.systemIdentifier());
        Words.writeTimeline(out, seen.timeline());
        Words.writeLsn(out, seen.replayed());
        Words.writeLsn(out, seen.flushed());
        out.bool(seen.endOfWalProven());
        out.bool(seen.streaming());
        out.str(seen.upstream());
        Words.writeTimeline(out, seen.parentTimeline());
        Words.writeLsn(out, seen.fork());
        out.bool(seen.checkpointOnTimeline());
        out.bool(seen.pristine());
        out.u32(flagBits(seen.flags()));
        out.bytes(identityBytes(seen.identity()));
        out.list(seen.slots(), ByteWriter::str);
        out.list(seen.receivers(), InstanceCodec::writeReceiver);
        Words.writeLsn(out, seen.oldest());
        out.str(seen.failure());
    }

    static Observation readObservation(ByteReader in) {
        return new Observation(phaseOf(in.u8()), in.i64(), Words.readTimeline(in), Words.readLsn(in),
                Words.readLsn(in), in.bool(), in.bool(), in.str(), Words.readTimeline(in), Words.readLsn(in),
                in.bool(), in.bool(), flagsOf(in.u32()), identityOf(in.bytes()),
                in.list(MOST_SLOTS, ByteReader::str), in.list(MOST_RECEIVERS, InstanceCodec::readReceiver),
                Words.readLsn(in), in.str());
    }

    static void writeSync(ByteWriter out, SyncReading seen) {
        out.str(seen.text());
        out.bool(seen.written());
        out.i64(seen.generation());
        out.u32(seen.postmaster());
        out.bool(seen.overwritten());
        out.u32(seen.checkpointer());
        out.list(seen.senders(), InstanceCodec::writeSender);
    }

    static SyncReading readSync(ByteReader in) {
        return new SyncReading(in.str(), in.bool(), in.i64(), in.u32(), in.bool(), in.u32(),
                in.list(MOST_RECEIVERS, InstanceCodec::readSender));
    }

    private static void writeSender(ByteWriter out, Sender sender) {
        out.str(sender.name());
        out.bool(sender.streams());
        out.bool(sender.counts());
        out.bool(sender.hasRead());
    }

    private static Sender readSender(ByteReader in) {
        return new Sender(in.str(), in.bool(), in.bool(), in.bool());
    }

    private static void writeReceiver(ByteWriter out, Receiver receiver) {
        out.str(receiver.applicationName());
        Words.writeLsn(out, receiver.flushed());
    }

    private static Receiver readReceiver(ByteReader in) {
        return new Receiver(in.str(), Words.readLsn(in));
    }

    static int phaseNumber(Phase phase) {
        return switch (phase) {
            case DOWN -> SharedNumbers.Phase.DOWN;
            case STARTING -> SharedNumbers.Phase.STARTING;
            case STANDBY -> SharedNumbers.Phase.STANDBY;
            case PRIMARY -> SharedNumbers.Phase.PRIMARY;
            case STOPPING -> SharedNumbers.Phase.STOPPING;
            case CRASH_RECOVERY -> SharedNumbers.Phase.CRASH_RECOVERY;
        };
    }

    static Phase phaseOf(int number) {
        return switch (number) {
            case SharedNumbers.Phase.DOWN -> Phase.DOWN;
            case SharedNumbers.Phase.STARTING -> Phase.STARTING;
            case SharedNumbers.Phase.STANDBY -> Phase.STANDBY;
            case SharedNumbers.Phase.PRIMARY -> Phase.PRIMARY;
            case SharedNumbers.Phase.STOPPING -> Phase.STOPPING;
            case SharedNumbers.Phase.CRASH_RECOVERY -> Phase.CRASH_RECOVERY;
            default -> throw new Malformed("unknown phase " + number);
        };
    }

    private static int flagBits(Flags flags) {
        return (flags.rebuiltStandby() ? Flag.REBUILT_STANDBY : 0)
                | (flags.minimumRecoveryPending() ? Flag.NOT_CONSISTENT : 0) | (flags.fsyncOff() ? Flag.FSYNC_OFF : 0)
                | (flags.workUnfinished() ? Flag.WORK_PENDING : 0) | (flags.probeFailed() ? Flag.PROBE_FAILED : 0)
                | (flags.noNewSessions() ? Flag.NO_SESSIONS : 0) | (flags.logBlocked() ? Flag.LOG_BLOCKED : 0)
                | (flags.weakerCommits() ? Flag.WEAKER_COMMITS : 0) | (flags.restored() ? Flag.RESTORED : 0)
                | (flags.upgraded() ? Flag.UPGRADED : 0) | (flags.keepsData() ? Flag.KEEPS_DATA : 0)
                | (flags.archiveEnds() ? Flag.ARCHIVE_ENDS : 0) | (flags.awaitsSnapshot() ? Flag.AWAITS_SNAPSHOT : 0)
                | (flags.onlySessionsFail() ? Flag.ONLY_SESSIONS_FAIL : 0);
    }

    private static Flags flagsOf(int bits) {
        var flags = new Flags((bits & Flag.REBUILT_STANDBY) != 0, (bits & Flag.NOT_CONSISTENT) != 0,
                (bits & Flag.FSYNC_OFF) != 0, (bits & Flag.WORK_PENDING) != 0, (bits & Flag.PROBE_FAILED) != 0,
                (bits & Flag.NO_SESSIONS) != 0, (bits & Flag.LOG_BLOCKED) != 0, (bits & Flag.WEAKER_COMMITS) != 0,
                (bits & Flag.RESTORED) != 0, (bits & Flag.UPGRADED) != 0, (bits & Flag.KEEPS_DATA) != 0,
                (bits & Flag.ARCHIVE_ENDS) != 0, (bits & Flag.AWAITS_SNAPSHOT) != 0,
                (bits & Flag.ONLY_SESSIONS_FAIL) != 0);
        if (flagBits(flags) != bits) throw new Malformed("unknown observation flags");
        return flags;
    }

    /** The content of the data directory's identity file; no bytes for a directory without an identity. */
    static byte[] identityBytes(DataIdentity identity) {
        if (identity.equals(DataIdentity.NONE)) return new byte[0];
        var out = new ByteWriter(64);
        out.u8(IDENTITY_VERSION);
        writeIdentity(out, identity);
        return out.seal().toBytes();
    }

    /** An empty or unreadable identity file gives no identity: the data is then not known to be ours. */
    static DataIdentity identityOf(byte[] content) {
        if (content.length == 0) return DataIdentity.NONE;
        try {
            var in = ByteReader.sealed(content);
            NewerRelease.check("pg_replica.identity", in.u8(), IDENTITY_VERSION);
            var identity = readIdentity(in);
            return in.remaining() == 0 ? identity : DataIdentity.NONE;
        } catch (Malformed unreadable) {
            return DataIdentity.NONE;
        }
    }

    static void writeIdentity(ByteWriter out, DataIdentity identity) {
        out.str(identity.clusterId());
        out.i64(identity.incarnation());
    }

    static DataIdentity readIdentity(ByteReader in) {
        return new DataIdentity(in.str(), in.i64());
    }

    static void writeReport(ByteWriter out, WalReport report) {
        out.str(report.voidReason());
        out.i64(report.incarnation());
        Words.writeTimeline(out, report.timeline());
        Words.writeLsn(out, report.end());
        out.bool(report.endProven());
        out.bool(report.primary());
    }

    static WalReport readReport(ByteReader in) {
        return new WalReport(in.str(), in.i64(), Words.readTimeline(in), Words.readLsn(in), in.bool(), in.bool());
    }

    static void writeRecord(ByteWriter out, InstanceRecord record) {
        writeData(out, record.data());
        out.optional(record.former(), InstanceCodec::writeData);
    }

    static InstanceRecord readRecord(ByteReader in) {
        return new InstanceRecord(readData(in), in.optional(InstanceCodec::readData));
    }

    private static void writeData(ByteWriter out, DataRecord data) {
        writeIdentity(out, data.identity());
        out.list(data.explained(), Words::writeTimeline);
        Words.writeTimeline(out, data.floorTimeline());
        Words.writeLsn(out, data.floor());
    }

    private static DataRecord readData(ByteReader in) {
        return new DataRecord(readIdentity(in), in.<Timeline>set(MOST_TIMELINES, Words::readTimeline),
                Words.readTimeline(in), Words.readLsn(in));
    }
}
