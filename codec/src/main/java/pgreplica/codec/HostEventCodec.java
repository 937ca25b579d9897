package pgreplica.codec;

import pgreplica.base.InvariantViolation;
import pgreplica.base.SharedNumbers.Reached;
import pgreplica.base.SharedNumbers.Refusal;
import pgreplica.base.SharedNumbers.SyncMode;
import pgreplica.base.SharedNumbers.Task;
import pgreplica.base.SharedNumbers.Work;
import pgreplica.node.message.Collation;
import pgreplica.node.message.Event;
import pgreplica.node.message.OtherCluster;
import pgreplica.node.message.ServerStart;
import pgreplica.node.message.Settings;
import pgreplica.node.message.Settings.ListedNode;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.WalFinding;

/** The events of docs/internals/border.md. */
public final class HostEventCodec {
    static final int MOST_NODES = 64;
    private static final int MOST_FILES = 1000;
    private static final int MOST_ARGUMENTS = 100;

    private HostEventCodec() {}

    public static HostEvent.Timed decode(byte[] bytes) {
        try {
            var in = ByteReader.withLenientText(bytes);
            int tag = in.u8();
            long nowMillis = in.notNegative();
            var event = readEvent(in, tag);
            in.finish();
            return new HostEvent.Timed(nowMillis, event);
        } catch (InvariantViolation impossible) {
            // The constructors of the records refuse impossible values. Here that means that the bytes are wrong.
            throw new Malformed(impossible.getMessage());
        }
    }

    private static HostEvent readEvent(ByteReader in, int tag) {
        return switch (tag) {
            case 1 -> readStart(in);
            case 3 -> new HostEvent.MessageReceived(Words.readNode(in), in.bytes());
            default -> new HostEvent.Plain(readPlain(in, tag));
        };
    }

    private static Event readPlain(ByteReader in, int tag) {
        return switch (tag) {
            case 2 -> new Event.TimePassed();
            case 4 -> new Event.PeerConnected(Words.readNode(in));
            case 5 -> new Event.PeerLost(Words.readNode(in), in.notNegative());
            case 6 -> new Event.Observed(InstanceCodec.readObservation(in), in.optional(InstanceCodec::readSync));
            case 7 -> new Event.Sealed(Words.readTerm(in), in.bool(), InstanceCodec.readObservation(in));
            case 8 -> new Event.TaskDone(taskOf(in.u8()), in.bool(), in.str());
            case 9 -> new Event.Requested(in.i64(), RequestCodec.read(in));
            case 10 -> new Event.WorkProgress(workOf(in.u8()), in.str(), in.i64(), in.i64());
            case 11 -> new Event.Configured(readSync(in), in.bool());
            case 12 -> new Event.WalCompared(in.i64(), WalTexts.finding(in.bool(), in.str()));
            case 13 -> new Event.FailoverConfigured(in.u32(), in.number(), in.i64(), in.number());
            case 14 -> new Event.WaitsToStart(Words.readTimeline(in), in.notNegative(), in.bool());
            case 15 -> new Event.HealthChecked(in.notNegative(), in.notNegative(), in.number());
            case 16 -> new Event.ServerWaits(readServer(in), in.bool());
            case 17 -> new Event.SlotsSeen(in.list(HostActionCodec.MOST_SLOTS, HostActionCodec::readSlot));
            case 18 -> new Event.OtherClusterSeen(readOther(in));
            case 19 -> new Event.StreamFailed(in.str());
            case 20 -> new Event.AttemptFailed(in.i64(), workOf(in.u8()), reachedOf(in.u8()),
                    refusalOf(in.u8()), in.str(), in.str(), in.number(), in.number());
            case 21 -> new Event.WalKept(in.i64(), readDisk(in), in.notNegative(), in.notNegative(),
                    in.list(HostActionCodec.MOST_SLOTS, HostEventCodec::readKept));
            case 22 -> new Event.ReplayStopped(in.number(), in.number(), in.bool(), in.notNegative(),
                    Words.readLsn(in), in.str());
            case 23 -> new Event.CommitsSeen();
            case 24 -> new Event.HandoverSeen(in.number(), in.bool(), in.bool());
            case 80 -> ArchiveCodec.readSeen(in);
            case 70 -> new Event.LogicalSlotsSeen(in.str(), in.str(), in.str());
            case 25 -> new Event.FailoverSlotsSeen(in.number());
            case 26 -> new Event.Overloaded(in.number());
            case 75 -> new Event.ProblemsFound(in.str());
            case 90 -> new Event.WarmthSeen(in.u32());
            case 27 -> new Event.ZoneConfigured(in.str());
            case 28 -> new Event.WallClockSet(in.i64());
            case 30 -> new Event.WritesSeen(Words.readLsn(in), in.bool(), in.number(), in.bool(), in.number());
            case 31 -> new Event.Recalled(Words.readTimeline(in), Words.readTimeline(in), Words.readLsn(in));
            case 34 -> new Event.SmartShutdownSeen();
            case 60 -> new Event.StoredSlowly(in.number());
            case 61 -> new Event.Progressed();
            case 62 -> new Event.Canceled(in.i64());
            default -> throw new Malformed("unknown event " + tag);
        };
    }

    private static HostEvent.Start readStart(ByteReader in) {
        var self = Words.readNode(in);
        long seed = in.i64();
        int process = in.u8();
        if (process != 1 && process != 2) throw new Malformed("unknown process " + process);
        var listed = in.list(MOST_NODES, HostEventCodec::readListed);
        if (listed.isEmpty()) throw new Malformed("a start without nodes");
        int electionTimeoutMillis = in.number();
        int priority = in.u32();
        int graceMillis = in.number();
        long maxLagBytes = in.i64();
        int waitMillis = in.number();
        var sync = readSync(in);
        boolean witness = in.bool();
        var version = in.str();
        var collation = readCollation(in);
        var files = in.list(MOST_FILES, HostEventCodec::readFile);
        long wallClockOffsetMillis = in.i64();
        return new HostEvent.Start(new Settings(self, listed, electionTimeoutMillis, priority, graceMillis,
                maxLagBytes, waitMillis, sync, witness, version, collation, process == 2, wallClockOffsetMillis), seed,
                files);
    }

    static void writeFinding(ByteWriter out, WalFinding finding) {
        out.bool(WalTexts.isYes(finding));
        out.str(WalTexts.words(finding));
    }

    static Collation readCollation(ByteReader in) {
        return new Collation(in.str(), in.bool());
    }

    static void writeCollation(ByteWriter out, Collation collation) {
        out.str(collation.versions());
        out.bool(collation.mismatchAllowed());
    }

    private static SyncWish readSync(ByteReader in) {
        int mode = in.u8();
        return new SyncWish(switch (mode) {
            case SyncMode.OFF -> SyncWish.Mode.OFF;
            case SyncMode.QUORUM -> SyncWish.Mode.QUORUM;
            case SyncMode.QUORUM_AVAILABLE -> SyncWish.Mode.QUORUM_AVAILABLE;
            case SyncMode.AUTO -> SyncWish.Mode.AUTO;
            default -> throw new Malformed("unknown sync mode " + mode);
        }, in.number());
    }

    static void writeSync(ByteWriter out, SyncWish sync) {
        out.u8(switch (sync.mode()) {
            case OFF -> SyncMode.OFF;
            case QUORUM -> SyncMode.QUORUM;
            case QUORUM_AVAILABLE -> SyncMode.QUORUM_AVAILABLE;
            case AUTO -> SyncMode.AUTO;
        });
        out.u32(sync.standbys());
    }

    static ListedNode readListed(ByteReader in) {
        return new ListedNode(Words.readNode(in), in.str(), in.number(), in.number());
    }

    private static ServerStart readServer(ByteReader in) {
        return new ServerStart(in.notNegative(), in.list(MOST_ARGUMENTS, ByteReader::str), in.str());
    }

    static void writeServer(ByteWriter out, ServerStart server) {
        out.i64(server.startedMillis());
        out.list(server.waiting(), ByteWriter::str);
        out.str(server.obstacle());
    }

    private static OtherCluster readOther(ByteReader in) {
        return new OtherCluster(in.bool(), in.str(), in.i64(), ClusterCodec.readAncestry(in), Words.readLsn(in),
                Words.readLsn(in), in.bool(), in.bool(), in.bool(), in.bool(), in.bool(), in.bool());
    }

    static void writeOther(ByteWriter out, OtherCluster cluster) {
        out.bool(cluster.reached());
        out.str(cluster.words());
        out.i64(cluster.systemIdentifier());
        ClusterCodec.writeAncestry(out, cluster.ancestry());
        Words.writeLsn(out, cluster.end());
        Words.writeLsn(out, cluster.oldest());
        out.bool(cluster.checkpointed());
        out.bool(cluster.hasOtherWal());
        out.bool(cluster.mayHavePrimary());
        out.bool(cluster.stillStreams());
        out.bool(cluster.follows());
        out.bool(cluster.awaited());
    }

    private static HostEvent.File readFile(ByteReader in) {
        return new HostEvent.File(in.str(), in.bytes());
    }

    private static Event.Task taskOf(int number) {
        return switch (number) {
            case Task.CHECKPOINT -> Event.Task.CHECKPOINT;
            case Task.SLOTS -> Event.Task.SLOTS;
            case Task.PROMOTE -> Event.Task.PROMOTE;
            case Task.RESTART -> Event.Task.RESTART;
            case Task.IDENTITY -> Event.Task.IDENTITY;
            case Task.SYNC -> Event.Task.SYNC;
            case Task.SHUTDOWN -> Event.Task.SHUTDOWN;
            case Task.LOGIN -> Event.Task.LOGIN;
            case Task.START_TRIAL -> Event.Task.START_TRIAL;
            default -> throw new Malformed("unknown task " + number);
        };
    }

    private static int taskNumber(Event.Task task) {
        return switch (task) {
            case CHECKPOINT -> Task.CHECKPOINT;
            case SLOTS -> Task.SLOTS;
            case PROMOTE -> Task.PROMOTE;
            case RESTART -> Task.RESTART;
            case IDENTITY -> Task.IDENTITY;
            case SYNC -> Task.SYNC;
            case SHUTDOWN -> Task.SHUTDOWN;
            case LOGIN -> Task.LOGIN;
            case START_TRIAL -> Task.START_TRIAL;
        };
    }

    private static Event.Reached reachedOf(int number) {
        return switch (number) {
            case Reached.NOTHING -> Event.Reached.NOTHING;
            case Reached.ASIDE -> Event.Reached.ASIDE;
            case Reached.HALF_REWOUND -> Event.Reached.HALF_REWOUND;
            case Reached.COPIED -> Event.Reached.COPIED;
            default -> throw new Malformed("unknown value " + number);
        };
    }

    private static Event.Refusal refusalOf(int number) {
        return switch (number) {
            case Refusal.NONE -> Event.Refusal.NONE;
            case Refusal.LOST -> Event.Refusal.LOST;
            case Refusal.DENIED -> Event.Refusal.DENIED;
            default -> throw new Malformed("unknown value " + number);
        };
    }

    private static Event.WalDisk readDisk(ByteReader in) {
        return new Event.WalDisk(in.notNegative(), in.notNegative(), in.notNegative(), in.notNegative(),
                in.notNegative(), in.notNegative(), in.notNegative(), in.bool());
    }

    private static Event.KeptWal readKept(ByteReader in) {
        return new Event.KeptWal(in.str(), in.notNegative(), in.bool(), in.bool(), in.bool(), in.notNegative());
    }

    private static void writeKept(ByteWriter out, Event.WalKept look) {
        var disk = look.disk();
        out.i64(look.lookId());
        out.i64(disk.sizeBytes());
        out.i64(disk.availableBytes());
        out.i64(disk.walBytes());
        out.i64(disk.leastBytes());
        out.i64(disk.segmentBytes());
        out.i64(disk.maxWalBytes());
        out.i64(disk.keepSizeBytes());
        out.bool(disk.limitIsSet());
        out.i64(look.archiveBytes());
        out.i64(look.sinceCheckpointBytes());
        out.list(look.slots(), (to, kept) -> {
            to.str(kept.slot());
            to.i64(kept.bytes());
            to.bool(kept.ours());
            to.bool(kept.forNode());
            to.bool(kept.connected());
            to.i64(kept.unreadMillis());
        });
    }

    private static void writeFailed(ByteWriter out, Event.AttemptFailed failed) {
        out.i64(failed.attemptId());
        out.u8(workNumber(failed.work()));
        out.u8(switch (failed.reached()) {
            case NOTHING -> Reached.NOTHING;
            case ASIDE -> Reached.ASIDE;
            case HALF_REWOUND -> Reached.HALF_REWOUND;
            case COPIED -> Reached.COPIED;
        });
        out.u8(switch (failed.refusal()) {
            case NONE -> Refusal.NONE;
            case LOST -> Refusal.LOST;
            case DENIED -> Refusal.DENIED;
        });
        out.str(failed.source());
        out.str(failed.standby());
        out.u32(failed.failures());
        out.u32(failed.refusals());
    }

    static Event.Work workOf(int number) {
        return switch (number) {
            case Work.NONE -> Event.Work.NONE;
            case Work.REWIND -> Event.Work.REWIND;
            case Work.CLONE -> Event.Work.CLONE;
            default -> throw new Malformed("unknown work " + number);
        };
    }

    static int workNumber(Event.Work work) {
        return switch (work) {
            case NONE -> Work.NONE;
            case REWIND -> Work.REWIND;
            case CLONE -> Work.CLONE;
        };
    }

    /** Encodes an event as the host does, for the simulator and the tests. */
    public static byte[] encode(HostEvent.Timed timed) {
        var out = new ByteWriter();
        long now = timed.nowMillis();
        switch (timed.event()) {
            case HostEvent.Start start -> {
                begin(out, 1, now);
                writeStart(out, start);
            }
            case HostEvent.MessageReceived(var from, var payload) -> {
                begin(out, 3, now);
                Words.writeNode(out, from);
                out.bytes(payload);
            }
            case HostEvent.Plain(var event) -> writePlain(out, now, event);
        }
        return out.toBytes();
    }

    private static void begin(ByteWriter out, int tag, long nowMillis) {
        out.u8(tag);
        out.i64(nowMillis);
    }

    private static void writeStart(ByteWriter out, HostEvent.Start start) {
        var settings = start.settings();
        Words.writeNode(out, settings.self());
        out.i64(start.seed());
        out.u8(settings.beforeStart() ? 2 : 1);
        out.list(settings.listed(), HostEventCodec::writeListed);
        out.u32(settings.electionTimeoutMillis());
        out.u32(settings.priority());
        out.u32(settings.crashRestartGraceMillis());
        out.i64(settings.maxFailoverLagBytes());
        out.u32(settings.lastPrimaryWaitMillis());
        writeSync(out, settings.sync());
        out.bool(settings.witness());
        out.str(settings.version());
        writeCollation(out, settings.collation());
        out.list(start.files(), HostEventCodec::writeFile);
        out.i64(settings.wallClockOffsetMillis());
    }

    static void writeListed(ByteWriter out, ListedNode node) {
        Words.writeNode(out, node.node());
        out.str(node.host());
        out.u32(node.port());
        out.u32(node.raftPort());
    }

    private static void writeFile(ByteWriter out, HostEvent.File file) {
        out.str(file.name());
        out.bytes(file.content());
    }

    private static void writePlain(ByteWriter out, long now, Event event) {
        switch (event) {
            case Event.TimePassed _ -> begin(out, 2, now);
            case Event.MessageReceived _ -> throw new IllegalArgumentException("a message crosses the border as bytes");
            case Event.PeerConnected(var node) -> {
                begin(out, 4, now);
                Words.writeNode(out, node);
            }
            case Event.PeerLost(var node, var refusedMillis) -> {
                begin(out, 5, now);
                Words.writeNode(out, node);
                out.i64(refusedMillis);
            }
            case Event.Observed(var observation, var sync) -> {
                begin(out, 6, now);
                InstanceCodec.writeObservation(out, observation);
                out.optional(sync, InstanceCodec::writeSync);
            }
            case Event.Sealed(var term, var closed, var observation) -> {
                begin(out, 7, now);
                Words.writeTerm(out, term);
                out.bool(closed);
                InstanceCodec.writeObservation(out, observation);
            }
            case Event.TaskDone(var task, var ok, var detail) -> {
                begin(out, 8, now);
                out.u8(taskNumber(task));
                out.bool(ok);
                out.str(detail);
            }
            case Event.Requested(var id, var request) -> {
                begin(out, 9, now);
                out.i64(id);
                RequestCodec.write(out, request);
            }
            case Event.WorkProgress(var work, var phase, var doneBytes, var totalBytes) -> {
                begin(out, 10, now);
                out.u8(workNumber(work));
                out.str(phase);
                out.i64(doneBytes);
                out.i64(totalBytes);
            }
            case Event.WalCompared(var questionId, var finding) -> {
                begin(out, 12, now);
                out.i64(questionId);
                writeFinding(out, finding);
            }
            case Event.Configured(var sync, var mismatchAllowed) -> {
                begin(out, 11, now);
                writeSync(out, sync);
                out.bool(mismatchAllowed);
            }
            case Event.HealthChecked(var passedAt, var failingSince, var graceMillis) -> {
                begin(out, 15, now);
                out.i64(passedAt);
                out.i64(failingSince);
                out.u32(graceMillis);
            }
            case Event.FailoverConfigured(var priority, var graceMillis, var maxLagBytes, var waitMillis) -> {
                begin(out, 13, now);
                out.u32(priority);
                out.u32(graceMillis);
                out.i64(maxLagBytes);
                out.u32(waitMillis);
            }
            case Event.SlotsSeen(var slots) -> {
                begin(out, 17, now);
                out.list(slots, HostActionCodec::writeSlot);
            }
            case Event.ServerWaits(var server, var wouldNotStart) -> {
                begin(out, 16, now);
                writeServer(out, server);
                out.bool(wouldNotStart);
            }
            case Event.OtherClusterSeen(var cluster) -> {
                begin(out, 18, now);
                writeOther(out, cluster);
            }
            case Event.CommitsSeen() -> begin(out, 23, now);
            case Event.ProblemsFound(var rows) -> {
                begin(out, 75, now);
                out.str(rows);
            }
            case Event.WarmthSeen(var percent) -> {
                begin(out, 90, now);
                out.u32(percent);
            }
            case Event.ZoneConfigured(var zone) -> {
                begin(out, 27, now);
                out.str(zone);
            }
            case Event.WallClockSet(var offsetMillis) -> {
                begin(out, 28, now);
                out.i64(offsetMillis);
            }
            case Event.ArchiveSeen look -> {
                begin(out, 80, now);
                ArchiveCodec.writeSeen(out, look);
            }
            case Event.LogicalSlotsSeen(var list, var copied, var uncopied) -> {
                begin(out, 70, now);
                out.str(list);
                out.str(copied);
                out.str(uncopied);
            }
            case Event.FailoverSlotsSeen(var count) -> {
                begin(out, 25, now);
                out.u32(count);
            }
            case Event.StreamFailed(var why) -> {
                begin(out, 19, now);
                out.str(why);
            }
            case Event.WalKept look -> {
                begin(out, 21, now);
                writeKept(out, look);
            }
            case Event.WritesSeen(var commitsEnd, var diskWaits, var slowWriteMillis, var diskLoaded, var replay) -> {
                begin(out, 30, now);
                Words.writeLsn(out, commitsEnd);
                out.bool(diskWaits);
                out.u32(slowWriteMillis);
                out.bool(diskLoaded);
                out.u32(replay);
            }
            case Event.Recalled(var followed, var timeline, var commitsEnd) -> {
                begin(out, 31, now);
                Words.writeTimeline(out, followed);
                Words.writeTimeline(out, timeline);
                Words.writeLsn(out, commitsEnd);
            }
            case Event.Overloaded(var stalledMillis) -> {
                begin(out, 26, now);
                out.u32(stalledMillis);
            }
            case Event.ReplayStopped(var kind, var failures, var restarted, var waited, var position, var why) -> {
                begin(out, 22, now);
                out.u32(kind);
                out.u32(failures);
                out.bool(restarted);
                out.i64(waited);
                Words.writeLsn(out, position);
                out.str(why);
            }
            case Event.SmartShutdownSeen() -> begin(out, 34, now);
            case Event.StoredSlowly(var millis) -> {
                begin(out, 60, now);
                out.u32(millis);
            }
            case Event.Progressed() -> begin(out, 61, now);
            case Event.Canceled(var requestId) -> {
                begin(out, 62, now);
                out.i64(requestId);
            }
            case Event.HandoverSeen(var patienceMillis, var drained, var stopWaits) -> {
                begin(out, 24, now);
                out.u32(patienceMillis);
                out.bool(drained);
                out.bool(stopWaits);
            }
            case Event.AttemptFailed failed -> {
                begin(out, 20, now);
                writeFailed(out, failed);
            }
            case Event.WaitsToStart(var timeline, var waitedMillis, var cannotCut) -> {
                begin(out, 14, now);
                Words.writeTimeline(out, timeline);
                out.i64(waitedMillis);
                out.bool(cannotCut);
            }
        }
    }
}
