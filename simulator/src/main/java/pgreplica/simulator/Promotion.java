package pgreplica.simulator;

import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Failure;
import pgreplica.node.message.Event;

/** How the promotions of one server go: they take their time, may never end, crash, or fail for want of room. */
final class Promotion {
    private static final long REPORT_MILLIS = 250;
    private static final long SLOW_MILLIS = 40_000;

    private final Postgres postgres;
    private final Host host;
    private final World world;
    private final Dice dice;
    private final Dice crashes;

    // These faults survive a restart.
    private boolean slow;
    private boolean hang;
    private boolean fail;
    private boolean crashesNext;
    private String failure = "";
    private int failures;
    private Lsn failedAt = Lsn.ZERO;

    private boolean underWay;
    private long movedMillis;
    private int refusedTimeline;
    private long refusedMillis;
    private long replayMillis;
    private boolean replayMoves;

    Promotion(Postgres postgres, Host host) {
        this.postgres = postgres;
        this.host = host;
        this.world = host.world;
        dice = new Dice(world.seed, "promotions of " + host.id);
        crashes = new Dice(world.seed, "crashes in promotions of " + host.id);
    }

    boolean isUnderWay() {
        return underWay;
    }

    /** Why the last one failed, in Postgres's words; empty if it did not, or that counts no more. */
    String failure() {
        return failure;
    }

    /** Whether promotions fail here, or this one has made no progress for nearly 30 election timeouts. */
    boolean isFaulty() {
        // After a network outage it gets a moment to finish.
        return fail || !failure.isEmpty() || underWay && !world.isRecent(movedMillis, 29L * host.knownTimeoutMillis)
                && !world.isRecent(host.history.cutOffMillis, 3L * host.knownTimeoutMillis);
    }

    /** From now on a promotion takes so much longer. If replay {@code moves} meanwhile, the node can see progress. */
    void replayFirst(long millis, boolean moves) {
        world.say(host, "NEEDS " + millis + " ms more for a promotion" + (moves ? ", to replay" : ""));
        replayMillis = millis;
        replayMoves = moves;
        postgres.replayStopsAt = moves ? postgres.wal().completeEnd() : Long.MAX_VALUE;
    }

    private void replay() {
        if (!underWay || postgres.replayStopsAt >= postgres.wal().completeEnd()) return;
        postgres.replayStopsAt++;
        movedMillis = world.nowMillis;
        postgres.later(1000, this::replay);
    }

    /** From now on a promotion that begins does not end. */
    void hang(boolean now) {
        world.say(host, now ? "WILL NOT END A PROMOTION" : "ENDS PROMOTIONS");
        hang = now;
    }

    /** From now on a promotion takes longer than a leader waits for it at first. */
    void slowDown() {
        world.say(host, "PROMOTES SLOWLY");
        slow = true;
    }

    /** The next promotion writes the first record of its timeline, and the server crashes before it opens. */
    void crashAfterNextRecord() {
        crashesNext = true;
    }

    /** Makes promotions fail. As soon as the cause is mended the server restarts, and forgets the failure. */
    void fail(boolean now) {
        world.say(host, now ? "HAS NO ROOM FOR A PROMOTION" : "HAS ROOM FOR A PROMOTION");
        fail = now;
        if (now || failure.isEmpty()) return;
        failure = "";
        failures = 0;
        postgres.crash();
    }

    /** The server ends, or starts anew. */
    void forget() {
        underWay = false;
    }

    void serverStarted(int start) {
        report(true, 0, start);
    }

    /** As the host does: until the core has the server restarted, or the failure forgotten. */
    private void report(boolean restarted, long waitedMillis, int start) {
        if (failure.isEmpty()) return;
        int reported = failures;
        postgres.after(REPORT_MILLIS, start, () -> {
            if (failure.isEmpty() || failures != reported) return;
            host.give(new Event.ReplayStopped(Failure.PROMOTION, failures - 1, restarted, waitedMillis, failedAt,
                    failure));
            report(restarted, waitedMillis + REPORT_MILLIS, start);
        });
    }

    void forgetFailure() {
        failure = "";
        postgres.later(1, postgres::look);
    }

    /** The server fails a request at once. The time until it is asked again is time without progress. */
    void refuse(int timeline) {
        if (refusedTimeline != timeline) refusedMillis = world.nowMillis;
        refusedTimeline = timeline;
    }

    void begin(int timeline, long usualMillis, int start, Runnable writeRecord, Runnable open) {
        underWay = true;
        movedMillis = refusedTimeline == timeline ? refusedMillis : world.nowMillis;
        refusedTimeline = 0;
        if (replayMoves) replay();
        long millis = dice.chance(world.slowPromotions) ? dice.between(200, SLOW_MILLIS) : usualMillis;
        postgres.after(slow ? SLOW_MILLIS : millis + replayMillis, start, () -> {
            if (hang) return;
            underWay = false;
            if (fail) {
                failure = "its promotion failed: no room for WAL";
                failures++;
                failedAt = new Lsn(postgres.wal().completeEnd());
                report(false, 0, start);
                postgres.look();
                return;
            }
            boolean crash = crashesNext || crashes.chance(world.crashingPromotions);
            // A history file without the record counts as nothing: the host leaves that timeline out of the next one.
            boolean writes = !crash || crashesNext || crashes.chance(0.5);
            crashesNext = false;
            if (writes) writeRecord.run();
            if (crash) {
                world.say(host, "CRASHES IN ITS PROMOTION, " + (writes ? "after" : "before") + " the first record");
                postgres.crash();
            } else {
                open.run();
            }
        });
    }
}
