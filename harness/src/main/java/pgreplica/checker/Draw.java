package pgreplica.checker;

/** A number that a query has got from the one sequence of a run. */
public record Draw(String node, long number, long sentNanos, long endedNanos) {

    String line() {
        return "draw " + node + " " + number + " " + sentNanos + " " + endedNanos;
    }

    static Draw parse(String[] fields) {
        return new Draw(fields[1], Long.parseLong(fields[2]), Long.parseLong(fields[3]), Long.parseLong(fields[4]));
    }
}
