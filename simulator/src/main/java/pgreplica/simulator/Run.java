package pgreplica.simulator;

import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import pgreplica.node.message.SyncWish;

/** One seed from the founding of a cluster through its troubles to its recovery. */
final class Run implements Story {
    private static final long FOUNDING_MILLIS = 60_000;
    /**
     * The time that P11 allows after the last fault: clones that fail and are tried again are the longest part of it.
     */
    static final long RECOVERY_MILLIS = 60_000;

    private final World world;
    private final Dice dice;
    private final Optional<Set<Integer>> only;

    Run(long seed, boolean traces, Consumer<String> trace) {
        this(seed, Optional.empty(), traces, trace);
    }

    /** @param only the faults that happen, by their numbers; empty for all of them */
    Run(long seed, Optional<Set<Integer>> only, boolean traces, Consumer<String> trace) {
        this.only = only;
        dice = new Dice(seed, "run");
        int nodes = switch (dice.below(20)) {
            case 0 -> 1;
            case 1, 2 -> 2;
            case 3, 4 -> 4;
            case 5, 6 -> 5;
            case 7 -> 6;
            case 8 -> 7;
            default -> 3;
        };
        world = new World(seed, nodes, traces, trace);
        var sync = new Dice(seed, "sync");
        world.sync = anySync(sync, nodes);
        for (var host : world.hosts) {
            boolean enough = host.index > 0 && nodes >= 3 && host.index % 2 == 0;
            host.witness = enough && sync.chance(0.15);
        }
        if (nodes > 1 && new Dice(seed, "members").chance(0.15)) world.leaveOutTheLast();
        world.slowPromotions = 0.05;
        world.crashingPromotions = 0.05;
        world.slowWrites = 0.001;
        world.slowReadings = new Dice(seed, "readings").chance(0.5) ? 0.04 : 0.002;
        world.busySeconds = new int[] {0, 0, 2, 6}[new Dice(seed, "commits").below(4)];
        var patience = new Dice(seed, "patience");
        if (patience.chance(0.5)) world.hosts.forEach(host -> host.planned.patienceMillis = 1000);
        world.hostsRest = seed % 2 == 0;
        world.tellsWrites = true;
        var archive = new Dice(seed, "archive");
        if (archive.chance(0.25)) world.archive = Optional.of(new WalArchive(world, archive.chance(0.7)));
        var libraries = new Dice(seed, "libraries");
        if (libraries.chance(0.3)) world.hosts.forEach(host -> host.upgradesAtBoot = 0.3);
    }

    static SyncWish anySync(Dice dice, int nodes) {
        int standbys = nodes > 2 && dice.chance(0.1) ? nodes - 2 : 0;
        return switch (dice.below(5)) {
            case 0, 1 -> SyncWish.OFF;
            case 2 -> new SyncWish(SyncWish.Mode.QUORUM_AVAILABLE, standbys);
            case 3 -> new SyncWish(SyncWish.Mode.AUTO, standbys);
            default -> new SyncWish(SyncWish.Mode.QUORUM, standbys);
        };
    }

    @Override
    public World world() {
        return world;
    }

    /** Sometimes some of the others are its standbys already, and not all of them have everything. */
    private void holdUserData(Host owner) {
        var before = new Dice(world.seed, "standbys from before the cluster");
        boolean hasStandbys = before.chance(0.3);
        owner.postgres.holdUserData();
        for (var host : world.hosts) {
            if (!hasStandbys || host == owner || before.chance(0.3)) continue;
            host.postgres.becomeStandbyOf(owner.postgres);
            if (before.chance(0.5)) owner.postgres.holdUserData();
        }
    }

    @Override
    public void go() {
        if (dice.chance(0.5)) {
            var owner = world.hosts.get(dice.below(world.hosts.size()));
            if (!owner.witness && owner.present) holdUserData(owner);
        }
        for (var host : world.hosts) {
            world.in(dice.between(0, 2000), host::boot);
        }
        world.start();
        var birth = new Dice(world.seed, "birth");
        if (world.sync.mode() != SyncWish.Mode.OFF && world.hosts.getFirst().upgradesAtBoot == 0 && birth.chance(0.5))
            new FirstCommits(world, birth).atBirth();
        recoverWithin(FOUNDING_MILLIS, "after the start");
        for (int round = 1; round <= 2; round++) {
            world.archive.ifPresent(WalArchive::takeBackup);
            var faults = new Faults(world, round, only);
            faults.start();
            long end = world.nowMillis + dice.between(2000, 20_000);
            var troubles = new Dice(world.seed, "troubles of the archive " + round);
            world.archive.ifPresent(archive -> archive.troubleUntil(end, troubles));
            world.runUntil(end);
            faults.heal();
            recoverWithin(RECOVERY_MILLIS, "after the last fault");
            world.archive.ifPresent(WalArchive::checkIsWhole);
        }
        if (world.nowMillis <= world.restartsUntilMillis) {
            world.runUntil(world.restartsUntilMillis);
            recoverWithin(RECOVERY_MILLIS, "after an operator's restarts");
        }
        new LastingFault(world, new Dice(world.seed, "lasting fault")).strike();
        recoverWithin(RECOVERY_MILLIS, "after a fault that lasted");
        runShort(new Dice(world.seed, "shortages"));
        haveAnOutage(new Dice(world.seed, "outage"));
        followAnother(new Dice(world.seed, "second site"));
        loseTheMajority(new Dice(world.seed, "majority"));
        beClumsy(new Dice(world.seed, "clumsy operator"));
        restoreABackup(new Dice(world.seed, "restore"));
        checkAndEndArchive();
        stall(new Dice(world.seed, "stalls"));
        becomeSynchronous(new Dice(world.seed, "change of the mode"));
        overload(new Dice(world.seed, "overload"));
    }

    /** The gigabytes of a burst or a large database would be too many of the archive's small segments. */
    private void checkAndEndArchive() {
        world.archive.ifPresent(WalArchive::checkIsWhole);
        world.archive = Optional.empty();
    }

    private void becomeSynchronous(Dice dice) {
        var wish = anySync(dice, world.hosts.size());
        boolean possible = world.everyHostVotes()
                && world.hosts.stream().allMatch(host -> host.powered && host.upgradesAtBoot == 0);
        if (!possible || world.sync.mode() != SyncWish.Mode.OFF || wish.mode() == SyncWish.Mode.OFF) return;
        new FirstCommits(world, dice).afterChangeTo(wish);
        recoverWithin(RECOVERY_MILLIS, "after a change of the mode");
    }

    private void stall(Dice dice) {
        boolean possible = world.hosts.size() > 2 && world.everyHostVotes() && world.other.isEmpty()
                && world.sync.mode() == SyncWish.Mode.OFF
                && world.hosts.stream().allMatch(host -> host.powered && host.upgradesAtBoot == 0);
        if (!possible) return;
        // Operators may still restart servers for the faults before.
        world.runUntil(world.nowMillis + 10_000);
        recoverWithin(RECOVERY_MILLIS, "before a stall");
        var primary = world.hosts.stream().filter(host -> host.postgres.isOpen()).findFirst().orElseThrow();
        new Stalls(world, dice, primary).strike(dice.below(Stalls.KINDS));
        recoverWithin(RECOVERY_MILLIS, "after a stall");
        if (!dice.chance(0.5)) return;
        world.runUntil(world.nowMillis + 10_000);
        recoverWithin(RECOVERY_MILLIS, "before work on a large database");
        new LargeDatabase(world).happen(dice.below(LargeDatabase.KINDS));
        recoverWithin(RECOVERY_MILLIS, "after work on a large database");
    }

    /** Where the others can go on without the restored node. */
    private void restoreABackup(Dice dice) {
        var restored = world.hosts.get(dice.below(world.hosts.size()));
        boolean possible = world.hosts.stream().allMatch(host -> host.present && host.upgradesAtBoot == 0)
                && world.hosts.stream().filter(host -> !host.witness).count() > 2 && world.other.isEmpty()
                && world.everyHostVotes() && !restored.witness && world.sync.standbys() == 0;
        if (!possible || !dice.chance(0.3)) return;
        var drill = new RestoreDrill(world, dice, restored);
        drill.goOn();
        recoverWithin(RECOVERY_MILLIS, "after a backup");
        drill.restore();
        recoverWithin(RECOVERY_MILLIS, "after a restore", drill::unwell);
    }

    /** Comes last, because the nodes remember it for longer than the other stories take. */
    private void overload(Dice dice) {
        int timeout = world.hosts.getFirst().knownTimeoutMillis;
        boolean possible = world.hosts.size() > 2 && world.everyHostVotes() && world.hosts.stream()
                .allMatch(host -> host.powered && host.upgradesAtBoot == 0 && host.knownTimeoutMillis == timeout);
        if (!possible || !dice.chance(0.4)) return;
        var overload = new Overload(world, dice);
        overload.follow();
        recoverWithin(RECOVERY_MILLIS, "after an overload");
        overload.loseThePrimary();
        recoverWithin(RECOVERY_MILLIS, "after the loss of a primary that was overloaded");
    }

    private void runShort(Dice dice) {
        boolean possible = world.hosts.stream().allMatch(host -> host.present && host.upgradesAtBoot == 0)
                && world.hosts.stream().filter(host -> !host.witness).count() > 1 && world.everyHostVotes();
        if (!possible || !dice.chance(0.3)) return;
        checkAndEndArchive();
        if (dice.chance(0.5)) new WalBurst(world, dice).happen();
        else new Shortages(world).stopReplay();
        recoverWithin(RECOVERY_MILLIS, "after a shortage");
    }

    private void haveAnOutage(Dice dice) {
        var primary = world.hosts.stream().filter(host -> host.postgres.isOpen()).findFirst();
        boolean possible = world.hosts.stream().allMatch(host -> host.present && host.upgradesAtBoot == 0)
                && world.everyHostVotes() && primary.isPresent();
        if (!possible || !dice.chance(0.5)) return;
        var outages = new Outages(world, dice, primary.get());
        if (new Dice(world.seed, "pause").chance(0.2)) outages.stopItInAPause();
        else if (world.sync.mode() != SyncWish.Mode.OFF || dice.chance(0.4)) outages.stopItWhileTheStandbysLag();
        else if (dice.chance(0.5)) outages.loseItAfterTheStreams();
        else outages.blackOut();
        recoverWithin(RECOVERY_MILLIS, "after an outage", outages::unwell);
    }

    /** Where the data of one node may be lost: there are three copies, and all could be promoted. */
    private void beClumsy(Dice dice) {
        boolean possible = world.hosts.stream().allMatch(host -> host.present && host.upgradesAtBoot == 0)
                && world.hosts.stream().filter(host -> !host.witness).count() > 2 && world.other.isEmpty();
        if (!possible || !dice.chance(0.5)) return;
        var operator = new ClumsyOperator(world, dice);
        operator.takeSnapshot();
        recoverWithin(RECOVERY_MILLIS, "after a snapshot", operator::unwell);
        operator.makeMistake();
        recoverWithin(RECOVERY_MILLIS, "after a mistake of an operator", operator::unwell);
    }

    private void followAnother(Dice dice) {
        if (!dice.chance(0.1) || world.hosts.getFirst().upgradesAtBoot > 0) return;
        var site = new SecondSite(world, dice);
        site.follow();
        recoverWithin(RECOVERY_MILLIS, "after it began to follow another cluster", site::unwell);
        site.trouble(only);
        recoverWithin(RECOVERY_MILLIS, "after troubles of a cluster that follows", site::unwell);
        site.takeOver();
        recoverWithin(RECOVERY_MILLIS, "after it took over from another cluster");
        site.takeBack();
        recoverWithin(RECOVERY_MILLIS, "after it got the primary back from another cluster");
    }

    private void loseTheMajority(Dice dice) {
        var survivor = world.hosts.get(dice.below(world.hosts.size()));
        boolean possible = world.hosts.size() > 2 && survivor.present && !survivor.witness
                && survivor.upgradesAtBoot == 0;
        if (!possible || !dice.chance(0.1)) return;
        new LostMajority(world, dice, survivor).strike();
        world.runUntil(world.nowMillis + 25_000);
        recoverWithin(RECOVERY_MILLIS, "after a survivor went on alone");
    }

    private void recoverWithin(long millis, String when) {
        recoverWithin(millis, when, world.promises::unwell);
    }

    private void recoverWithin(long millis, String when, Supplier<String> unwell) {
        long end = world.nowMillis + millis;
        // Well for a whole second: a moment between two elections is not recovery.
        long wellSince = -1;
        while (world.nowMillis < end) {
            world.runUntil(world.nowMillis + 100);
            if (!unwell.get().isEmpty()) wellSince = -1;
            else if (wellSince < 0) wellSince = world.nowMillis;
            if (wellSince >= 0 && world.nowMillis - wellSince >= 1000) return;
        }
        throw new Promises.Broken("P11: " + millis / 1000 + " s " + when + ": " + unwell.get());
    }
}
