package pgreplica.simulator;

/** Long checkpoints, slow links and saturated disks delay a change of the primary, and do not prevent it (P11). */
final class LargeDatabase {
    static final int KINDS = 3;
    private static final long LONGEST_MILLIS = 120_000;
    /** The other checks draw from the numbers below this one. */
    private static final int INCIDENT = 900;

    private final World world;
    private final Incident incident;
    private final Dice dice;
    private final Host primary;

    LargeDatabase(World world) {
        this.world = world;
        incident = new Incident(world, INCIDENT);
        dice = incident.dice;
        primary = incident.primary;
    }

    void happen(int kind) {
        var targets = incident.standbys.stream().filter(host -> host.priority > 0).toList();
        if (targets.isEmpty()) return;
        switch (kind) {
            case 0 -> switchOverWithDirtyPages(dice.oneOf(targets));
            case 1 -> switchOverOnASlowLink(dice.oneOf(targets));
            default -> failOverOnSaturatedDisks();
        }
    }

    private void switchOverWithDirtyPages(Host target) {
        long millis = dice.between(18_000, 40_000);
        world.say(primary, "NEEDS " + millis + " ms for a checkpoint");
        primary.planned.dirtyMillis = millis;
        incident.pass(500); // The core has to learn of the WAL that comes with them.
        switchOverAfter(millis, target);
        primary.planned.dirtyMillis = 0;
    }

    private void switchOverOnASlowLink(Host target) {
        world.say(target, "HAS A SLOW LINK");
        target.postgres.receiver.linkBytesPerTick = dice.between(100_000, 200_000);
        primary.load.writeInBulk();
        incident.pass(500);
        switchOverAfter(4000, target);
        target.postgres.receiver.linkBytesPerTick = Long.MAX_VALUE;
    }

    private void switchOverAfter(long millis, Host target) {
        incident.ask(dice.oneOf(world.hosts), "switchover", target.id.name());
        if (world.runUntil(millis, () -> !primary.postgres.isOpen()))
            throw new Promises.Broken("P11: writes pause for work that a switchover can do before");
        if (!world.runUntil(LONGEST_MILLIS, primary.planned::shutsDown))
            throw new Promises.Broken("P11: a switchover that made progress was given up: " + world.answers.last);
    }

    private void failOverOnSaturatedDisks() {
        long slowest = 2L * primary.knownTimeoutMillis;
        for (var host : incident.others) {
            host.storage.latencyMillis = dice.between(slowest / 4, slowest);
            world.say(host, "NEEDS " + host.storage.latencyMillis + " ms for each write");
        }
        primary.losePower();
        // The order to promote counts, because a simulated promotion fails now and then.
        long within = world.history.silenceBorneMillis() + 20 * slowest;
        if (!world.runUntil(within, () -> world.failovers.lastPromoted() != primary))
            throw new Promises.Broken("P11: saturated disks prevent a failover");
        for (var host : incident.others) host.storage.latencyMillis = 0;
        primary.boot();
    }
}
