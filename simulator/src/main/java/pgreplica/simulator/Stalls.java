package pgreplica.simulator;

import java.util.List;
import java.util.function.BooleanSupplier;

/** Faults of an asynchronous cluster in which waiting, or a failover, would save nothing (P11). */
final class Stalls {
    static final int KINDS = 6;
    private static final long LASTS_MILLIS = 25_000;
    /** Less than last_primary_wait, and enough for a crash recovery and an election. */
    private static final long REPLACED_WITHIN_MILLIS = 18_000;

    private final World world;
    private final Dice dice;
    private final Host primary;
    private final List<Host> others;
    private final long replacedWithinMillis;
    /** Clients had to wait for the disks of other nodes. */
    boolean fenced;

    Stalls(World world, Dice dice, Host primary) {
        this.world = world;
        this.dice = dice;
        this.primary = primary;
        others = world.hosts.stream().filter(host -> host != primary).toList();
        // Nodes that remember a stall of an earlier fault bear a silence for longer, and then need their election.
        replacedWithinMillis = Math.max(REPLACED_WITHIN_MILLIS, world.history.silenceBorneMillis() + 6000);
    }

    void strike(int kind) {
        switch (kind) {
            case 0 -> hangTheWalSenders();
            case 1 -> pauseTheStandbys();
            case 2 -> slowTheStandbysDown();
            case 3 -> pauseAllStorage();
            case 4 -> crashTheStandbysAsThePrimaryDies();
            default -> loseAnIdlePrimary();
        }
    }

    private void hangTheWalSenders() {
        primary.load.isIdle = dice.chance(0.5);
        pass(500);
        stallStreams(true);
        pass(1500);
        primary.storage.pause(LASTS_MILLIS, false);
        stallStreams(false);
        expectSuccessor("its storage hangs");
        primary.load.isIdle = false;
        within(LASTS_MILLIS, () -> !primary.storage.isPaused());
    }

    private void pauseTheStandbys() {
        for (var host : others) host.storage.pause(LASTS_MILLIS, true);
        expectWrites("pause");
    }

    private void slowTheStandbysDown() {
        for (var host : others) host.storage.latencyMillis = 2000;
        stallStreams(true);
        world.in(LASTS_MILLIS / 2, () -> stallStreams(false));
        expectWrites("are slow");
        for (var host : others) host.storage.latencyMillis = 0;
    }

    private void pauseAllStorage() {
        for (var host : world.hosts) host.storage.pause(LASTS_MILLIS + dice.between(0, 1000), true);
        expect(!within(LASTS_MILLIS + 5000, this::isReplaced), "is replaced after all storage has paused");
    }

    private void crashTheStandbysAsThePrimaryDies() {
        primary.losePower();
        for (var host : others) host.postgres.crash(dice.between(5, 100));
        expectSuccessor("the standbys streamed until they crashed");
        primary.boot();
    }

    /** The standbys miss only WAL without commits. If there is a witness, they also reboot. */
    private void loseAnIdlePrimary() {
        primary.load.isIdle = true;
        pass(3000);
        stallStreams(true);
        pass(9000);
        primary.losePower();
        stallStreams(false);
        if (others.stream().anyMatch(host -> host.witness)) {
            others.stream().filter(host -> !host.witness).forEach(Host::losePower);
            others.forEach(Host::boot);
        }
        expectSuccessor("the standbys have all of its commits");
        primary.load.isIdle = false;
        primary.boot();
    }

    /**
     * With an even number of nodes, no entry is committed without a follower that the lease needs. Clients may wait
     * while its write overlaps with that of another follower.
     */
    private void expectWrites(String trouble) {
        long writeMillis = world.present() % 2 == 0 ? others.getFirst().storage.latencyMillis : 0;
        for (long end = world.nowMillis + LASTS_MILLIS; world.nowMillis < end; pass(100)) {
            if (primary.postgres.isOpen()) continue;
            expect(world.isRecent(world.history.servedMillis, writeMillis)
                    && world.isRecent(primary.history.cutOffMillis, 200),
                    "is fenced while other disks " + trouble);
            fenced = true;
            world.history.note(Excuse.SLOW_DISKS);
        }
    }

    private void expectSuccessor(String although) {
        expect(within(replacedWithinMillis, this::isReplaced), "is not replaced although " + although);
    }

    /** The order to promote counts, because a simulated promotion fails now and then. */
    private boolean isReplaced() {
        return world.failovers.lastPromoted() != primary;
    }

    private void expect(boolean holds, String otherwise) {
        if (!holds) throw new Promises.Broken("P11: the primary " + otherwise);
    }

    private boolean within(long millis, BooleanSupplier condition) {
        long end = world.nowMillis + millis;
        while (world.nowMillis < end && !condition.getAsBoolean()) pass(100);
        return condition.getAsBoolean();
    }

    private void stallStreams(boolean stalled) {
        for (var host : others) host.postgres.receiver.stall(stalled);
    }

    private void pass(long millis) {
        world.runUntil(world.nowMillis + millis);
    }
}
