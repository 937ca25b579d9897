package pgreplica.codec;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.LogPosition;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;

/** Encodes the small value types of pgreplica.base: names, terms, timelines and positions. */
final class Words {
    /** Beyond any real log, and far enough from the end of the number range that counting on is safe. */
    private static final long HIGHEST_INDEX = 1L << 60;
    private static final int LONGEST_NAME = 200;

    private Words() {}

    static void writeNode(ByteWriter out, NodeId node) {
        out.str(node.name());
    }

    static NodeId readNode(ByteReader in) {
        var name = in.str();
        if (name.isEmpty() || name.length() > LONGEST_NAME) {
            throw new Malformed("a node name of " + name.length() + " characters");
        }
        return new NodeId(name);
    }

    static void writeVoter(ByteWriter out, VoterId voter) {
        writeNode(out, voter.node());
        out.i64(voter.number());
    }

    static VoterId readVoter(ByteReader in) {
        var node = readNode(in);
        return new VoterId(node, in.i64());
    }

    static void writeTerm(ByteWriter out, Term term) {
        out.i64(term.value());
    }

    static Term readTerm(ByteReader in) {
        return new Term(readIndex(in));
    }

    static void writeTimeline(ByteWriter out, Timeline timeline) {
        out.u32(timeline.number());
    }

    static Timeline readTimeline(ByteReader in) {
        return new Timeline(in.number());
    }

    static void writeLsn(ByteWriter out, Lsn lsn) {
        out.i64(lsn.value());
    }

    static Lsn readLsn(ByteReader in) {
        return new Lsn(in.i64());
    }

    static void writePosition(ByteWriter out, LogPosition position) {
        writeTerm(out, position.term());
        out.i64(position.index());
    }

    static LogPosition readPosition(ByteReader in) {
        var term = readTerm(in);
        return new LogPosition(term, readIndex(in));
    }

    static long readIndex(ByteReader in) {
        long index = in.notNegative();
        if (index > HIGHEST_INDEX) throw new Malformed("a term or index beyond reason: " + index);
        return index;
    }

    /** The parts of a text between separators, {@code most} at most: the last one has the rest. */
    static List<String> split(String text, char separator, int most) {
        var parts = new ArrayList<String>();
        int begin = 0;
        for (int end; parts.size() < most - 1 && (end = text.indexOf(separator, begin)) >= 0; begin = end + 1) {
            parts.add(text.substring(begin, end));
        }
        parts.add(text.substring(begin));
        return parts;
    }

    /** A number in the range of a long, which may have a minus before it. */
    static long number(String text, int radix) {
        int first = text.startsWith("-") ? 1 : 0;
        if (text.length() == first || text.length() > first + 19) throw new Malformed("no number of 1 to 19 digits");
        long number = 0;
        for (int i = first; i < text.length(); i++) {
            int digit = "0123456789ABCDEF".indexOf(text.charAt(i));
            if (digit < 0 || digit >= radix) throw new Malformed("a number with a character that is no digit");
            number = number * radix + digit;
        }
        if (first == 1) number = -number;
        if (text.length() == first + 19 && !Long.toString(number).equals(text))
            throw new Malformed("a number beyond 64 bits");
        return number;
    }

    static Timeline timeline(String text) {
        long number = number(text, 10);
        if (number != (int) number) throw new Malformed("a timeline beyond 2147483647");
        return new Timeline((int) number);
    }
}
