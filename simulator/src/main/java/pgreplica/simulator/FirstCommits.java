package pgreplica.simulator;

import java.util.Optional;
import pgreplica.node.message.SyncWish;

/**
 * A primary is lost with its first commits in a synchronous mode, before any standby has caught up. {@link Promises}
 * sees whether another node serves without them (B7).
 */
final class FirstCommits {
    private final World world;
    private final Dice dice;

    FirstCommits(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
    }

    /** The hosts are about to boot. Their clones end, and their streams stall. */
    void atBirth() {
        stall(true);
        if (world.runUntil(20_000, () -> primary().isPresent())) losePrimaryAfter(dice.between(0, 5000));
        stall(false);
    }

    /** An operator turns a synchronous mode on in an asynchronous cluster whose streams have just stalled. */
    void afterChangeTo(SyncWish wish) {
        stall(true);
        world.runUntil(world.nowMillis + 1000);
        world.sync = wish;
        world.say(null, "CONFIGURED " + wish);
        world.hosts.forEach(Host::configure);
        losePrimaryAfter(dice.between(0, 4000));
        stall(false);
    }

    private void losePrimaryAfter(long millis) {
        world.runUntil(world.nowMillis + millis);
        primary().ifPresent(host -> {
            host.losePower();
            world.in(dice.between(2000, 10_000), host::boot);
        });
    }

    private Optional<Host> primary() {
        return world.hosts.stream().filter(host -> host.postgres.isOpen()).findFirst();
    }

    private void stall(boolean now) {
        for (var host : world.hosts) host.postgres.receiver.stall(now);
    }
}
