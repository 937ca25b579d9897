package pgreplica.codec;

import java.util.List;
import pgreplica.node.message.Action.TendArchive;
import pgreplica.node.message.Event.ArchiveSeen;
import pgreplica.node.message.Frontier;
import pgreplica.node.state.NodeState.Archived;

/** The event and the action about the WAL archive, and what a node knows of it. */
final class ArchiveCodec {
    /** The place in this list is the number at the border. */
    private static final List<TendArchive.Verdict> VERDICTS = List.of(TendArchive.Verdict.NONE,
            TendArchive.Verdict.SET_ASIDE, TendArchive.Verdict.SET_ALL_ASIDE, TendArchive.Verdict.GIVE_UP);

    private ArchiveCodec() {}

    private static void writeFrontier(ByteWriter out, Frontier frontier) {
        Words.writeTimeline(out, frontier.timeline());
        out.i64(frontier.from());
        out.i64(frontier.to());
        out.i64(frontier.ahead());
        out.i64(frontier.backup());
    }

    private static Frontier readFrontier(ByteReader in) {
        var timeline = Words.readTimeline(in);
        // As arguments, these reads would become those of one call in C, which evaluates them in any order.
        var segments = new long[4];
        for (int i = 0; i < segments.length; i++) segments[i] = in.i64();
        return new Frontier(timeline, segments[0], segments[1], segments[2], segments[3]);
    }

    static void writeSeen(ByteWriter out, ArchiveSeen look) {
        out.i64(look.segmentBytes());
        out.bool(look.always());
        Words.writeTimeline(out, look.primary());
        Words.writeTimeline(out, look.parent());
        Words.writeLsn(out, look.fork());
        writeFrontier(out, look.noted());
        out.bool(look.own());
        out.bool(look.asksForBackup());
        out.i64(look.backup());
        out.i64(look.waiting());
        out.i64(look.held());
        out.i64(look.archived());
        out.str(look.failed());
        out.i64(look.failedSegment());
        out.bool(look.commandRuns());
        out.bool(look.hasHistories());
    }

    static ArchiveSeen readSeen(ByteReader in) {
        return new ArchiveSeen(in.i64(), in.bool(), Words.readTimeline(in), Words.readTimeline(in), Words.readLsn(in),
                readFrontier(in), in.bool(), in.bool(), in.i64(), in.i64(), in.i64(), in.i64(), in.str(), in.i64(),
                in.bool(), in.bool());
    }

    static void writeOrder(ByteWriter out, TendArchive order) {
        Words.writeTimeline(out, order.primary());
        writeFrontier(out, order.note());
        out.bool(order.own());
        out.bool(order.gap());
        out.i64(order.archivedFrom());
        out.i64(order.archivedTo());
        out.i64(order.keepsFrom());
        out.i64(order.archivesBefore());
        out.u8(VERDICTS.indexOf(order.verdict()));
        out.str(order.file());
        Words.writeTimeline(out, order.sampleTimeline());
        out.i64(order.sample());
        Words.writeTimeline(out, order.historiesTo());
    }

    static TendArchive readOrder(ByteReader in) {
        return new TendArchive(Words.readTimeline(in), readFrontier(in), in.bool(), in.bool(), in.i64(), in.i64(),
                in.i64(), in.i64(), verdictOf(in.u8()), in.str(), Words.readTimeline(in), in.i64(),
                Words.readTimeline(in));
    }

    private static TendArchive.Verdict verdictOf(int number) {
        if (number >= VERDICTS.size()) throw new Malformed("unknown verdict " + number);
        return VERDICTS.get(number);
    }

    static void writeState(ByteWriter out, Archived state) {
        out.map(state.frontiers(), Words::writeTimeline, ArchiveCodec::writeFrontier);
        out.optional(state.seen(), ArchiveCodec::writeSeen);
        out.optional(state.ordered(), ArchiveCodec::writeOrder);
        writeFrontier(out, state.told());
        out.i64(state.toldMillis());
        out.i64(state.heardMillis());
        out.i64(state.sinceMillis());
        out.str(state.refusal().suspect());
        out.i64(state.refusal().archived());
        out.i64(state.refusal().atMillis());
        out.u8(VERDICTS.indexOf(state.refusal().verdict()));
        out.list(state.lacking(), Words::writeNode);
        Words.writeTimeline(out, state.histories());
    }
}
