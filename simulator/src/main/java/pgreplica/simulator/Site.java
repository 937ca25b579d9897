package pgreplica.simulator;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import pgreplica.node.message.SyncWish;

/** A layout that the manual offers, with its settings, and the incidents that it goes through. */
final class Site implements Story {
    private static final int INCIDENTS = 8;

    private final World world;
    private final Dice dice;
    private final Optional<Set<Integer>> only;

    Site(long seed, Optional<Set<Integer>> only, boolean traces, Consumer<String> trace) {
        this.only = only;
        dice = new Dice(seed, "layout");
        world = new World(seed, dice.chance(0.8) ? 3 : 5, traces, trace);
        var mode = dice.chance(0.65) ? SyncWish.Mode.OFF
                : dice.oneOf(List.of(SyncWish.Mode.QUORUM, SyncWish.Mode.QUORUM_AVAILABLE));
        boolean unset = mode != SyncWish.Mode.OFF && new Dice(seed, "default").chance(0.5);
        world.sync = new SyncWish(unset ? SyncWish.Mode.AUTO : mode, 0);
        world.tellsWrites = true;
        world.tellsStarts = true;
        world.hostsRest = dice.chance(0.5);
        world.busySeconds = dice.chance(0.15) ? 6 : 0;
        drawNodes();
        var zones = new Dice(seed, "zones");
        if (zones.chance(0.25)) world.hosts.forEach(host -> host.zone = zones.oneOf(List.of("", "a", "a", "b")));
    }

    /** The first node founds the cluster, so it holds data and may be promoted. */
    private void drawNodes() {
        var others = world.hosts.subList(1, world.hosts.size());
        for (int i = 0; i < others.size() / 2; i++) dice.oneOf(others).witness |= dice.chance(0.35);
        boolean ranked = dice.chance(0.5);
        boolean differ = dice.chance(0.2);
        var shared = dice.chance(0.3) ? Limits.SHIPPED : anyLimits();
        for (var host : world.hosts) {
            if (ranked) host.priority = dice.oneOf(List.of(50, 100, 150, 200));
            host.planned.patienceMillis = 1000;
            // A witness takes no shared setting.
            host.ownLimits = Optional.of(host.witness ? Limits.SHIPPED : differ ? anyLimits() : shared);
        }
        if (dice.chance(0.3)) dice.oneOf(others).priority = 0;
    }

    private Limits anyLimits() {
        return new Limits(dice.oneOf(List.of(0, 5000, 5000, 15_000)),
                dice.oneOf(List.of(-1L, -1L, 16_384L, 131_072L)), dice.oneOf(List.of(0, 5000, 35_000, 300_000)));
    }

    @Override
    public World world() {
        return world;
    }

    @Override
    public void go() {
        for (var host : world.hosts) {
            world.say(host, "HAS " + world.sync.mode() + (host.witness ? ", no data" : ", priority " + host.priority)
                    + (host.zone.isEmpty() ? "" : ", zone " + host.zone) + ", " + host.ownLimits.orElseThrow());
            host.boot();
        }
        world.start();
        recover(world, "after the start");
        for (int number = 1; number <= INCIDENTS; number++) {
            if (only.isPresent() && !only.get().contains(number)) continue;
            world.faults.add(number);
            world.say(null, "FAULT " + number);
            switch (number) {
                case 6 -> new Incidents(world, number).failPlainly();
                case 7 -> new RareIncidents(world, number).happen();
                case 8 -> new NodeIncidents(world, number).happen();
                default -> new Incidents(world, number).happen();
            }
            recover(world, "after incident " + number);
        }
    }

    static void recover(World world, String when) {
        long began = world.nowMillis;
        long clonePause = world.hosts.stream().mapToLong(host -> host.history.cloneRetryMillis - began).reduce(0,
                Math::max);
        long limit = clonePause + Run.RECOVERY_MILLIS + world.history.silenceBorneMillis();
        if (!world.runUntil(limit, () -> world.history.completeMillis > began + 1000
                && world.promises.unwell().isEmpty() && !world.answers.awaitsHandover()))
            throw new Promises.Broken("P11: " + limit / 1000 + " s " + when + ": " + world.promises.unwell());
    }
}
