package pgreplica.simulator;

import java.util.List;
import pgreplica.instance.Observation.Phase;

/** The primary goes away with WAL that its standbys lack, and comes back. Nobody may replace it meanwhile (B22). */
final class Outages {
    /** The number of a request that no other fault has. */
    private static final long PAUSE = 9_000_000;

    private final World world;
    private final Dice dice;
    private final Host primary;
    private final List<Host> others;
    private Wal.Branch branch;
    private long end;
    private String promise = "P4";

    Outages(World world, Dice dice, Host primary) {
        this.world = world;
        this.dice = dice;
        this.primary = primary;
        others = world.hosts.stream().filter(host -> host != primary).toList();
    }

    /** The standbys have received nothing for a long time when the primary dies. */
    void loseItAfterTheStreams() {
        cutStreams(true);
        pass(dice.between(7000, 12_000));
        note();
        primary.losePower();
        cutStreams(false);
        pass(dice.between(0, 2L * world.lastPrimaryWaitMillis));
        primary.boot();
    }

    /** The power fails while the standbys lag, and the machines boot in any order. */
    void blackOut() {
        cutStreams(true);
        pass(dice.between(100, 2000));
        note();
        world.hosts.forEach(Host::losePower);
        cutStreams(false);
        for (var host : world.hosts) world.in(dice.between(0, world.lastPrimaryWaitMillis / 2), host::boot);
    }

    /** An operator stops the primary while its standbys cannot stream, and starts it much later (P16). */
    void stopItWhileTheStandbysLag() {
        cutStreams(true);
        pass(dice.between(100, 2000));
        if (primary.postgres.isOpen()) {
            note();
            // WAL behind the last acknowledged commit may be lost: it holds no commit, or one that awaits its quorum.
            end = world.downtime.lastAcknowledgedOn(branch);
            promise = "P16";
            stop();
            world.in(dice.between(0, 2L * world.lastPrimaryWaitMillis), primary::boot);
        }
        cutStreams(false);
    }

    /** An operator pauses failover, and stops a primary that has served for longer than a promotion may take (B16). */
    void stopItInAPause() {
        pass(31L * primary.electionTimeoutMillis);
        world.answers.last = "";
        primary.ask(PAUSE, "pause", List.of());
        pass(2000);
        if (primary.postgres.isOpen() && world.answers.last.equals("automatic failover is paused")) {
            stop();
            for (long until = world.nowMillis + 10_000; world.nowMillis < until; pass(10)) {
                if (others.stream().anyMatch(host -> host.postgres.isPrimary()))
                    throw new Promises.Broken("P16: a standby was promoted during a pause");
            }
            primary.boot();
            pass(10_000);
        }
        for (var host : world.hosts) host.ask(PAUSE + 1, "resume", List.of());
    }

    private void stop() {
        int start = primary.postgres.startNumber();
        primary.planned.stop();
        for (long limit = world.nowMillis + 60_000; primary.postgres.startNumber() == start; pass(1)) {
            if (world.nowMillis > limit) throw new Promises.Broken("P11: the stop of " + primary.id + " hangs");
        }
        while (primary.postgres.phase() == Phase.STOPPING) pass(1);
        primary.losePower();
    }

    private void cutStreams(boolean cut) {
        world.network.cutStreams(primary, cut);
    }

    private void pass(long millis) {
        world.runUntil(world.nowMillis + millis);
    }

    private void note() {
        branch = primary.postgres.wal().branch();
        end = primary.postgres.wal().completeEnd();
    }

    /** As {@link Promises#unwell}. */
    String unwell() {
        for (var host : world.hosts) {
            if (end > 0 && host.postgres.isOpen() && !host.postgres.wal().contains(branch, end)) {
                throw new Promises.Broken(promise + ": " + host.id + " with " + host.postgres.wal() + " serves, and "
                        + primary.id + " is known to have had WAL up to " + Long.toHexString(end));
            }
        }
        return world.promises.unwell();
    }
}
