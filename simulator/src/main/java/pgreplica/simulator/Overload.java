package pgreplica.simulator;

import java.util.Optional;
import java.util.TreeSet;
import pgreplica.node.message.Event;

/** Load that follows the primary, and is too much for every server: it may move the primary once (P11). */
final class Overload {
    private static final long LASTS_MILLIS = 40_000;

    private final World world;
    private final Dice dice;
    private final int timeoutMillis;
    private final long noticedWithinMillis;

    Overload(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
        timeoutMillis = world.hosts.getFirst().knownTimeoutMillis;
        // The stalls here earn a patience of 12 timeouts. One of an earlier fault may have earned more.
        noticedWithinMillis = Math.max(12L * timeoutMillis, world.history.silenceBorneMillis()) + 8L * timeoutMillis;
    }

    void follow() {
        boolean ofCpu = dice.chance(0.6);
        var primaries = new TreeSet<Integer>();
        for (long end = world.nowMillis + LASTS_MILLIS; world.nowMillis < end;) {
            var primary = open();
            primary.ifPresent(host -> primaries.add(host.postgres.wal().timeline()));
            if (ofCpu) primary.ifPresent(this::starve);
            else primary.ifPresent(this::useUpProcesses);
            world.runUntil(world.nowMillis + dice.between(100, timeoutMillis));
        }
        for (var host : world.hosts) host.load.keepsSessionsOut = false;
        if (primaries.size() > 2) {
            throw new Promises.Broken("P11: load has moved the primary again and again, to the timelines " + primaries);
        }
    }

    /** Silence is then all that the others see. It has to be replaced although they are patient. */
    void loseThePrimary() {
        open().ifPresent(host -> {
            host.losePower();
            world.runUntil(world.nowMillis + noticedWithinMillis);
            boolean noticed = world.hosts.stream()
                    .allMatch(other -> other == host || other.history.sealedMillis > host.history.poweredMillis);
            if (!noticed) throw new Promises.Broken("P11: " + host.id + " is still waited for after an overload");
            host.boot();
        });
    }

    private Optional<Host> open() {
        return world.hosts.stream().filter(host -> host.postgres.isOpen()).findFirst();
    }

    private void starve(Host primary) {
        int millis = (int) dice.between(timeoutMillis / 2, timeoutMillis * 3L);
        primary.load.starve(millis);
        world.runUntil(world.nowMillis + millis);
    }

    private void useUpProcesses(Host primary) {
        for (var host : world.hosts) host.load.keepsSessionsOut = host == primary;
        primary.give(new Event.Overloaded(0));
    }
}
