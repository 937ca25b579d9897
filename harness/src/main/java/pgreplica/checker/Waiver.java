package pgreplica.checker;

/**
 * A time whose commits an operator gave up, by {@code allow_loss} or by setting most machines back to snapshots. Every
 * append that ended before {@code fromNanos} was on all nodes, and must stay.
 *
 * @param forgotten the nodes also forgot which timelines they made in this time, so these numbers may be used again
 */
public record Waiver(long fromNanos, long untilNanos, boolean forgotten) {

    public boolean covers(Append append) {
        // An append that its client never finished has no end.
        boolean endedBefore = append.endedNanos() != 0 && append.endedNanos() < fromNanos;
        return !endedBefore && append.sentNanos() <= untilNanos;
    }

    boolean covers(Draw draw) {
        return draw.endedNanos() >= fromNanos && draw.sentNanos() <= untilNanos;
    }

    String line() {
        return "waiver " + fromNanos + " " + untilNanos + " " + forgotten;
    }

    static Waiver parse(String[] fields) {
        return new Waiver(Long.parseLong(fields[1]), Long.parseLong(fields[2]), Boolean.parseBoolean(fields[3]));
    }
}
