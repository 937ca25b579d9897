package pgreplica.simulator;

import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/** The life of one cluster. Each seed tells one of each kind. */
interface Story {
    enum Kind {
        /** {@link Run}: equal nodes, and many short faults at once. */
        STORM,
        /** {@link Site}: a layout and settings as users have them, and one lasting incident after the other. */
        SITE;

        /** @param only the faults that happen, by their numbers; empty for all of them */
        Story of(long seed, Optional<Set<Integer>> only, boolean traces, Consumer<String> trace) {
            return this == STORM ? new Run(seed, only, traces, trace) : new Site(seed, only, traces, trace);
        }

        Story of(long seed) {
            return of(seed, Optional.empty(), false, line -> {});
        }

        String command(long seed) {
            return "./dev sim " + seed + (this == STORM ? " --kind storm" : " --kind site");
        }
    }

    World world();

    /** @throws Promises.Broken when a promise does not hold */
    void go();
}
