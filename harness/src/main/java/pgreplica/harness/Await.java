package pgreplica.harness;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import pgreplica.harness.wire.SqlFailure;

/** Waits for conditions. Every wait has a deadline and can explain itself when the deadline passes. */
public final class Await {
    /** The deadline for whatever has to happen at all. It ends a test that hangs, and says nothing about speed. */
    public static final Duration LIMIT = scaled(Duration.ofSeconds(90));

    private static final long POLL_MILLIS = 20;
    private static final long PATIENT_POLL_MILLIS = 100;
    private static final long PATIENT_AFTER_NANOS = 1_000_000_000L;

    private Await() {}

    /** A deadline, multiplied by PGREPLICA_TIMEOUT_SCALE for a slow machine. */
    public static Duration scaled(Duration limit) {
        var scale = System.getenv().getOrDefault("PGREPLICA_TIMEOUT_SCALE", "1");
        if (!scale.matches("[1-9][0-9]?")) {
            throw new HarnessException("PGREPLICA_TIMEOUT_SCALE must be a whole number from 1 to 99: " + scale);
        }
        return limit.multipliedBy(Integer.parseInt(scale));
    }

    /** The first value that {@code probe} finds; on a time-out the message carries what {@code explain} says. */
    public static <T> T value(String what, Duration limit, Supplier<Optional<T>> probe, Supplier<String> explain) {
        long start = System.nanoTime();
        long deadline = start + limit.toNanos();
        try (var _ = KeptSessions.keep()) {
            while (true) {
                long asked = System.nanoTime();
                HarnessException refused = null;
                try {
                    var found = probe.get();
                    if (found.isPresent()) return found.get();
                } catch (HarnessException failure) {
                    if (!isOfARestart(failure)) throw failure;
                    refused = failure;
                }
                if (System.nanoTime() - deadline >= 0) {
                    throw new HarnessException("waited " + limit.toMillis() + " ms for: " + what + "\n" + explain.get(),
                            refused);
                }
                // A long wait looks less often: asking costs the servers time as well.
                pause(System.nanoTime() - start > PATIENT_AFTER_NANOS ? PATIENT_POLL_MILLIS : pauseAfter(asked));
            }
        }
    }

    public static void condition(String what, Duration limit, BooleanSupplier holds, Supplier<String> explain) {
        value(what, limit, () -> holds.getAsBoolean() ? Optional.of(true) : Optional.empty(), explain);
    }

    /** A server restarts in place when it becomes a standby: it answers a moment later. */
    private static boolean isOfARestart(HarnessException failure) {
        return failure.getCause() instanceof IOException
                || failure.getCause() instanceof SqlFailure refusal && refusal.sqlState().startsWith("57P0");
    }

    /** Whether the condition came true in time. For conditions whose absence is an answer, too. */
    public static boolean comesTrue(Duration limit, BooleanSupplier holds) {
        long deadline = System.nanoTime() + limit.toNanos();
        try (var _ = KeptSessions.keep()) {
            while (true) {
                long asked = System.nanoTime();
                if (holds.getAsBoolean()) return true;
                if (System.nanoTime() - deadline >= 0) return false;
                pause(pauseAfter(asked));
            }
        }
    }

    /** Throws as soon as the condition stops holding, returns when it held for the whole time. */
    public static void staysTrue(String what, Duration span, BooleanSupplier holds, Supplier<String> explain) {
        long deadline = System.nanoTime() + span.toNanos();
        try (var _ = KeptSessions.keep()) {
            while (System.nanoTime() - deadline < 0) {
                long asked = System.nanoTime();
                if (!holds.getAsBoolean()) throw new HarnessException("no longer true: " + what + "\n" + explain.get());
                pause(pauseAfter(asked));
            }
        }
    }

    /** Pauses as long as the question took, so that questions alone do not keep a server busy. */
    private static long pauseAfter(long asked) {
        return Math.clamp((System.nanoTime() - asked) / 1_000_000, POLL_MILLIS, PATIENT_POLL_MILLIS);
    }

    static void pause(long millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new HarnessException("interrupted while waiting", interrupted);
        }
    }
}
