package pgreplica.checker;

/**
 * What was_committed() said of an append whose commit was in doubt.
 *
 * @param timeline of the primary that said it, or 0 if it raised an error
 */
public record Answer(int list, int id, Said said, int timeline, long nanos) {

    public enum Said { COMMITTED, NOT_COMMITTED, CANNOT_BE_KNOWN }

    String line() {
        return "answer " + list + " " + id + " " + said + " " + timeline + " " + nanos;
    }

    static Answer parse(String[] fields) {
        return new Answer(Integer.parseInt(fields[1]), Integer.parseInt(fields[2]), Said.valueOf(fields[3]),
                Integer.parseInt(fields[4]), Long.parseLong(fields[5]));
    }
}
