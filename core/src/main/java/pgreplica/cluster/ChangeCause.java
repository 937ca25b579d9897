package pgreplica.cluster;

import java.util.List;
import java.util.Optional;

/**
 * Why a primary was appointed: the column {@code cause} of {@code history()}. The choice of the next primary uses it,
 * too: after a crash, candidates with equal WAL are compared again, and the further WAL of a primary that left for ill
 * health is not counted on.
 *
 * <p>It is stored as a clause of the appointment's reason.
 */
public enum ChangeCause {
    FOUNDING("founding"), PROMOTE_CLUSTER("promote_cluster"), SWITCHOVER("switchover"), STOP("stop"),
    RESTART("restart"), CRASH("crash"), SILENT_HOST("silent host"), ILL_HEALTH("ill health"),
    UNREACHABLE("unreachable"), UNKNOWN("unknown");

    private static final List<ChangeCause> ALL = List.of(values());

    private final String words;

    ChangeCause(String words) {
        this.words = words;
    }

    /** A later release may have more causes. */
    public static ChangeCause named(String words) {
        for (var cause : ALL) {
            if (cause.words.equals(words)) return cause;
        }
        return UNKNOWN;
    }

    /** Empty for a failover that a release before 1.5.0 has recorded. */
    public static Optional<ChangeCause> of(Appointment appointment) {
        String why = appointment.why();
        if (why.equals("founding primary")) return Optional.of(FOUNDING);
        if (why.startsWith("an operator called promote_cluster()")) return Optional.of(PROMOTE_CLUSTER);
        String label = ", cause: ";
        int at = why.indexOf(label);
        int end = why.indexOf(',', at + 1);
        return at < 0 || end < 0 ? Optional.empty() : Optional.of(named(why.substring(at + label.length(), end)));
    }

    /** The clause for an appointment's reason. A comma must follow it. */
    public String clause() {
        return ", cause: " + words;
    }

    @Override
    public String toString() {
        return words;
    }
}
