package pgreplica.codec;

import java.io.IOException;
import java.util.List;
import java.util.SplittableRandom;

/** Checks a property with many seeds. They follow from PGREPLICA_SEED, or from 1, so a failure can be repeated. */
final class Seeds {
    /** The numbers at which an encoding is most likely to go wrong, and which chance would never draw. */
    private static final List<Long> EDGES = List.of(0L, 1L, -1L, (long) Integer.MAX_VALUE, (long) Integer.MIN_VALUE,
            Long.MAX_VALUE, Long.MIN_VALUE);
    private static final long FIRST = Long.parseLong(System.getenv().getOrDefault("PGREPLICA_SEED", "1"));

    interface Property {
        void check(long seed) throws IOException;
    }

    private Seeds() {}

    /** Tries the edges and 200 seeds, or as many as -Dpgreplica.tries says. */
    static void forAll(Property property) {
        for (long edge : EDGES) check(property, edge);
        forAll(Integer.getInteger("pgreplica.tries", 200), property);
    }

    static void forAll(int tries, Property property) {
        new SplittableRandom(FIRST).longs(tries).forEach(seed -> check(property, seed));
    }

    private static void check(Property property, long seed) {
        try {
            property.check(seed);
        } catch (AssertionError | IOException | RuntimeException failure) {
            throw new AssertionError("with the seed " + seed + " of PGREPLICA_SEED=" + FIRST + ": " + failure, failure);
        }
    }
}
