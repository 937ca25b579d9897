package pgreplica.codec;

import java.util.List;
import java.util.Optional;
import pgreplica.base.InvariantViolation;
import pgreplica.base.NodeId;
import pgreplica.base.SharedNumbers.RestartMode;
import pgreplica.instance.CloneMethod;
import pgreplica.node.message.Action;
import pgreplica.node.message.Action.Level;
import pgreplica.node.message.Action.Table;
import pgreplica.node.message.Slot;

/** The actions of docs/internals/border.md. */
public final class HostActionCodec {
    private static final int MOST_ACTIONS = 100_000;
    static final int MOST_SLOTS = 1000;
    private static final int MOST_CELLS = 100_000;

    private HostActionCodec() {}

    public static byte[] encode(List<HostAction> actions) {
        var out = new ByteWriter(1024);
        out.list(actions, HostActionCodec::write);
        return out.toBytes();
    }

    private static void write(ByteWriter out, HostAction action) {
        switch (action) {
            case HostAction.StoreReplace(var name, var content) -> {
                out.u8(1);
                out.str(name);
                out.bytes(content);
            }
            case HostAction.StoreAppend(var name, var offset, var content) -> {
                out.u8(2);
                out.str(name);
                out.i64(offset);
                out.bytes(content);
            }
            case HostAction.StoreLater(var name, var content) -> {
                out.u8(7);
                out.str(name);
                out.bytes(content);
            }
            case HostAction.Send(var to, var payload) -> {
                out.u8(3);
                Words.writeNode(out, to);
                out.bytes(payload);
            }
            case HostAction.Plain(var plain) -> writePlain(out, plain);
        }
    }

    private static void writePlain(ByteWriter out, Action.Plain action) {
        switch (action) {
            case Action.SetLease lease -> {
                out.u8(4);
                out.i64(lease.untilMillis());
                Words.writeTerm(out, lease.term());
                out.str(lease.why());
                out.bool(lease.quorum());
            }
            case Action.Seal(var term) -> {
                out.u8(5);
                Words.writeTerm(out, term);
            }
            case Action.Follow follow -> writeFollow(out, follow);
            case Action.Promote(var timeline) -> {
                out.u8(8);
                Words.writeTimeline(out, timeline);
            }
            case Action.Restart restart -> writeRestart(out, restart);
            case Action.Checkpoint() -> out.u8(10);
            case Action.EnsureSlots(var slots, var majority) -> {
                out.u8(11);
                out.list(slots, HostActionCodec::writeSlot);
                out.u32(majority);
            }
            case Action.AllowDecoding(var end) -> {
                out.u8(41);
                Words.writeLsn(out, end);
            }
            case Action.Publish(var page, var tables) -> {
                out.u8(12);
                out.u8(page == Action.Page.MOVING ? 1 : 2);
                out.list(tables, HostActionCodec::writeTable);
            }
            case Action.Reply reply -> {
                out.u8(13);
                out.i64(reply.requestId());
                out.bool(reply.ok());
                out.str(reply.text());
            }
            case Action.Log(var level, var text) -> {
                out.u8(14);
                out.u8(levelNumber(level));
                out.str(text);
            }
            case Action.WakeAt wake -> {
                out.u8(15);
                out.i64(wake.atMillis());
                out.i64(wake.restsUntilMillis());
                out.str(wake.leader().map(NodeId::name).orElse(""));
                out.bool(wake.routine());
            }
            case Action.AllowReplication(var names) -> {
                out.u8(16);
                out.list(names, ByteWriter::str);
            }
            case Action.WriteIdentity(var identity) -> {
                out.u8(17);
                out.bytes(InstanceCodec.identityBytes(identity));
            }
            case Action.SetSync(var setting, var again) -> {
                out.u8(18);
                out.str(setting);
                out.bool(again);
            }
            case Action.AllowReads(var allowed) -> {
                out.u8(19);
                out.bool(allowed);
            }
            case Action.FlushWal() -> out.u8(20);
            case Action.Vouch vouch -> {
                out.u8(56);
                writeVouch(out, vouch);
            }
            case Action.CompareWal(var questionId, var summary) -> {
                out.u8(21);
                out.i64(questionId);
                out.str(WalTexts.of(summary));
            }
            case Action.StartAfter start -> writeStartAfter(out, start);
            case Action.MakeRoom(var lookId, var slots, var atOnce, var warning) -> {
                out.u8(30);
                out.i64(lookId);
                out.list(slots, ByteWriter::str);
                out.bool(atOnce);
                out.str(warning);
            }
            case Action.TryAgain next -> writeTryAgain(out, next);
            case Action.ListNodes(var nodes) -> {
                out.u8(23);
                out.list(nodes, HostEventCodec::writeListed);
            }
            case Action.TendArchive order -> {
                out.u8(80);
                ArchiveCodec.writeOrder(out, order);
            }
            case Action.NoteLogicalSlots(var list) -> {
                out.u8(54);
                out.str(list);
            }
            case Action.CopySlots(var slots) -> {
                out.u8(25);
                out.list(slots, HostActionCodec::writeSlot);
            }
            case Action.ReadFiles() -> out.u8(26);
            case Action.BypassMistakenFiles() -> out.u8(61);
            case Action.WarnOfSync(var laggard) -> {
                out.u8(27);
                out.str(laggard);
            }
            case Action.HoldWrites(var untilMillis) -> {
                out.u8(31);
                out.i64(untilMillis);
            }
            case Action.TryLogin(var node, var portOnly, var afterRestart) -> {
                out.u8(45);
                Words.writeNode(out, node);
                out.bool(portOnly);
                out.bool(afterRestart);
            }
            case Action.TryStart(var primary) -> {
                out.u8(46);
                Words.writeNode(out, primary);
            }
            case Action.HurryReplay(var untilMillis) -> {
                out.u8(34);
                out.i64(untilMillis);
            }
            case Action.Remember(var followed, var timeline, var commitsEnd) -> {
                out.u8(38);
                Words.writeTimeline(out, followed);
                Words.writeTimeline(out, timeline);
                Words.writeLsn(out, commitsEnd);
            }
            case Action.HoldLogins() -> out.u8(55);
            case Action.Notice(var requestId, var text) -> {
                out.u8(60);
                out.i64(requestId);
                out.str(text);
            }
            case Action.KeepReaders(var untilMillis, var end) -> {
                out.u8(50);
                out.i64(untilMillis);
                Words.writeLsn(out, end);
            }
            case Action.PrimaryIsAt(var position) -> {
                out.u8(35);
                Words.writeLsn(out, position);
            }
            case Action.GoOnStopping() -> out.u8(32);
            case Action.ForgetFailure() -> out.u8(36);
            case Action.ShutDown(var receiver, var whole) -> {
                out.u8(33);
                out.str(receiver);
                out.bool(whole);
            }
            case Action.LookOften(var untilMillis) -> {
                out.u8(28);
                out.i64(untilMillis);
            }
        }
    }

    private static void writeFollow(ByteWriter out, Action.Follow follow) {
        out.u8(6);
        Words.writeNode(out, follow.upstream());
        Words.writeTimeline(out, follow.timeline());
        Words.writeTerm(out, follow.term());
        out.str(follow.applicationName());
        out.str(follow.slot());
    }

    private static void writeRestart(ByteWriter out, Action.Restart restart) {
        out.u8(9);
        out.u8(restart.immediate() ? RestartMode.IMMEDIATE : RestartMode.FAST);
        out.u8(HostEventCodec.workNumber(restart.work()));
        out.str(restart.source());
        out.str(restart.standby());
        out.bytes(InstanceCodec.identityBytes(restart.identity()));
        out.str(restart.why());
        out.u8(restart.method().number());
    }

    private static void writeTryAgain(ByteWriter out, Action.TryAgain next) {
        out.u8(29);
        out.i64(next.attemptId());
        out.u8(HostEventCodec.workNumber(next.work()));
        out.str(next.source());
        out.u32(next.failures());
        out.u32(next.refusals());
        out.i64(next.afterMillis());
    }

    private static void writeStartAfter(ByteWriter out, Action.StartAfter start) {
        out.u8(22);
        out.u8(HostEventCodec.workNumber(start.work()));
        out.str(start.source());
        Words.writeTimeline(out, start.timeline());
        Words.writeLsn(out, start.fork());
        out.bytes(InstanceCodec.identityBytes(start.identity()));
        out.str(start.why());
    }

    static void writeSlot(ByteWriter out, Slot slot) {
        out.str(slot.name());
        Words.writeLsn(out, slot.restart());
        out.bool(slot.votes());
    }

    private static void writeTable(ByteWriter out, Table table) {
        out.str(table.name());
        out.list(table.columns(), ByteWriter::str);
        out.list(table.rows(), HostActionCodec::writeRow);
    }

    static void writeRow(ByteWriter out, List<String> row) {
        out.list(row, ByteWriter::str);
    }

    static void writeVouch(ByteWriter out, Action.Vouch vouch) {
        out.bool(vouch.forStandbys());
        out.bool(vouch.forOwnWal());
        out.bool(vouch.hasPrimary());
        Words.writeLsn(out, vouch.confirmed());
    }

    private static int levelNumber(Level level) {
        return switch (level) {
            case LOG -> 1;
            case WARNING -> 2;
            case DEBUG -> 3;
        };
    }

    /** Decodes actions as the host does, for the simulator and the tests. */
    public static List<HostAction> decode(byte[] bytes) {
        try {
            var in = new ByteReader(bytes);
            var actions = in.list(MOST_ACTIONS, HostActionCodec::read);
            in.finish();
            return actions;
        } catch (InvariantViolation impossible) {
            throw new Malformed(impossible.getMessage());
        }
    }

    private static HostAction read(ByteReader in) {
        int tag = in.u8();
        return switch (tag) {
            case 1 -> new HostAction.StoreReplace(in.str(), in.bytes());
            case 2 -> new HostAction.StoreAppend(in.str(), in.notNegative(), in.bytes());
            case 3 -> new HostAction.Send(Words.readNode(in), in.bytes());
            case 7 -> new HostAction.StoreLater(in.str(), in.bytes());
            default -> new HostAction.Plain(readPlain(in, tag));
        };
    }

    private static Action.Plain readPlain(ByteReader in, int tag) {
        return switch (tag) {
            case 4 -> new Action.SetLease(in.i64(), Words.readTerm(in), in.str(), in.bool());
            case 5 -> new Action.Seal(Words.readTerm(in));
            case 6 -> new Action.Follow(Words.readNode(in), Words.readTimeline(in), Words.readTerm(in), in.str(),
                    in.str());
            case 8 -> new Action.Promote(Words.readTimeline(in));
            case 9 -> new Action.Restart(readImmediate(in), HostEventCodec.workOf(in.u8()), in.str(), in.str(),
                    InstanceCodec.identityOf(in.bytes()), in.str(), CloneMethod.of(in.u8()));
            case 10 -> new Action.Checkpoint();
            case 11 -> new Action.EnsureSlots(in.list(MOST_SLOTS, HostActionCodec::readSlot), in.u32());
            case 41 -> new Action.AllowDecoding(Words.readLsn(in));
            case 12 -> new Action.Publish(pageOf(in.u8()), in.list(MOST_CELLS, HostActionCodec::readTable));
            case 13 -> new Action.Reply(in.i64(), in.bool(), in.str());
            case 14 -> new Action.Log(levelOf(in.u8()), in.str());
            case 15 -> new Action.WakeAt(in.i64(), in.i64(), readLeader(in), in.bool());
            case 16 -> new Action.AllowReplication(in.list(MOST_CELLS, ByteReader::str));
            case 17 -> new Action.WriteIdentity(InstanceCodec.identityOf(in.bytes()));
            case 18 -> new Action.SetSync(in.str(), in.bool());
            case 19 -> new Action.AllowReads(in.bool());
            case 20 -> new Action.FlushWal();
            case 21 -> new Action.CompareWal(in.i64(), WalTexts.question(in.str()));
            case 22 -> new Action.StartAfter(HostEventCodec.workOf(in.u8()), in.str(), Words.readTimeline(in),
                    Words.readLsn(in),
                    InstanceCodec.identityOf(in.bytes()), in.str());
            case 23 -> new Action.ListNodes(in.list(HostEventCodec.MOST_NODES, HostEventCodec::readListed));
            case 25 -> new Action.CopySlots(in.list(MOST_SLOTS, HostActionCodec::readSlot));
            case 26 -> new Action.ReadFiles();
            case 27 -> new Action.WarnOfSync(in.str());
            case 28 -> new Action.LookOften(in.i64());
            case 29 -> new Action.TryAgain(in.i64(), HostEventCodec.workOf(in.u8()), in.str(), in.number(), in.number(),
                    in.i64());
            case 30 -> new Action.MakeRoom(in.i64(), in.list(MOST_SLOTS, ByteReader::str), in.bool(), in.str());
            case 31 -> new Action.HoldWrites(in.i64());
            case 32 -> new Action.GoOnStopping();
            case 36 -> new Action.ForgetFailure();
            case 33 -> new Action.ShutDown(in.str(), in.bool());
            case 45 -> new Action.TryLogin(Words.readNode(in), in.bool(), in.bool());
            case 46 -> new Action.TryStart(Words.readNode(in));
            case 34 -> new Action.HurryReplay(in.i64());
            case 35 -> new Action.PrimaryIsAt(Words.readLsn(in));
            case 38 -> new Action.Remember(Words.readTimeline(in), Words.readTimeline(in), Words.readLsn(in));
            case 50 -> new Action.KeepReaders(in.i64(), Words.readLsn(in));
            case 80 -> ArchiveCodec.readOrder(in);
            case 54 -> new Action.NoteLogicalSlots(in.str());
            case 55 -> new Action.HoldLogins();
            case 56 -> new Action.Vouch(in.bool(), in.bool(), in.bool(), Words.readLsn(in));
            case 60 -> new Action.Notice(in.i64(), in.str());
            case 61 -> new Action.BypassMistakenFiles();
            default -> throw new Malformed("unknown action " + tag);
        };
    }

    private static Optional<NodeId> readLeader(ByteReader in) {
        var name = in.str();
        return name.isEmpty() ? Optional.empty() : Optional.of(new NodeId(name));
    }

    private static boolean readImmediate(ByteReader in) {
        int mode = in.u8();
        if (mode != RestartMode.FAST && mode != RestartMode.IMMEDIATE) {
            throw new Malformed("unknown restart mode " + mode);
        }
        return mode == RestartMode.IMMEDIATE;
    }

    static Slot readSlot(ByteReader in) {
        return new Slot(in.str(), Words.readLsn(in), in.bool());
    }

    private static Table readTable(ByteReader in) {
        return new Table(in.str(), in.list(MOST_CELLS, ByteReader::str),
                in.list(MOST_CELLS, HostActionCodec::readRow));
    }

    private static List<String> readRow(ByteReader in) {
        return in.list(MOST_CELLS, ByteReader::str);
    }

    private static Action.Page pageOf(int number) {
        return switch (number) {
            case 1 -> Action.Page.MOVING;
            case 2 -> Action.Page.SETTLED;
            default -> throw new Malformed("unknown page " + number);
        };
    }

    private static Level levelOf(int number) {
        return switch (number) {
            case 1 -> Level.LOG;
            case 2 -> Level.WARNING;
            case 3 -> Level.DEBUG;
            default -> throw new Malformed("unknown log level " + number);
        };
    }
}
