package pgreplica.simulator;

import java.util.Locale;

/**
 * The only reasons for which a cluster may lose a commit, pass over a priority or refuse writes. The page
 * docs/internals/guarantees.md explains each under the same name, and {@code ExcuseTest} keeps both lists equal.
 */
enum Excuse {
    OPERATOR_REQUEST, RECONFIGURATION, UNREACHABLE_NODE, INELIGIBLE_NODE, SLOW_PROMOTION, CRASH_RECOVERY,
    REPLICATION_LAG, RESTARTED_STANDBYS, TOO_FEW_STANDBYS, SLOW_DISKS, OVERLOAD;

    String words() {
        return name().charAt(0) + name().substring(1).toLowerCase(Locale.ROOT).replace('_', ' ');
    }
}
