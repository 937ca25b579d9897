package pgreplica.simulator;

import static pgreplica.simulator.WalDisk.LEAST_BYTES;
import static pgreplica.simulator.WalDisk.MAX_WAL_BYTES;
import static pgreplica.simulator.WalDisk.SEGMENT_BYTES;

import java.util.List;
import java.util.Optional;
import pgreplica.node.facts.Names;
import pgreplica.node.message.Event.KeptWal;
import pgreplica.simulator.WalDisk.Use;

/**
 * A bulk load on servers with small disks. Links may be slow, a standby may restart or be away, a user's slot may be
 * forgotten, and the archive may lag or fail. No slot is given up while there is room (P11), and none fills a disk
 * (P10).
 */
final class WalBurst {
    private static final long STEP_MILLIS = 200;
    private static final long BYTES_PER_STEP = 2 * SEGMENT_BYTES;
    /** A node that is away for less has only restarted; after the other time its slot has a bound. */
    private static final long RESTART_MILLIS = 60_000;
    private static final long LONG_AWAY_MILLIS = 125_000;
    private static final String USERS = "reader";
    private static final String SPARE = "spare";

    private final World world;
    private final Dice dice;
    private final Host primary;
    private final List<Host> standbys;
    private final boolean limitIsSet;
    private Optional<Host> absent = Optional.empty();
    private long absentSinceMillis;
    private long archivedBytesPerStep = BYTES_PER_STEP;
    /** How many slots were given up. */
    int givenUp;

    WalBurst(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
        primary = world.hosts.stream().filter(host -> host.postgres.isPrimary()).findFirst().orElseThrow();
        standbys = world.hosts.stream().filter(host -> host != primary && !host.witness).toList();
        limitIsSet = dice.chance(0.15);
    }

    void happen() {
        mountDisk(primary);
        standbys.forEach(this::mountDisk);
        // What earlier stories have written goes first.
        pass(STEP_MILLIS * 5);
        if (dice.chance(0.4)) disk(primary).keep(USERS, Use.USER, end(primary), true);
        if (dice.chance(0.3)) {
            disk(primary).unarchived = end(primary);
            archivedBytesPerStep = dice.oneOf(List.of(0L, BYTES_PER_STEP / 4));
        }
        if (dice.chance(0.3)) write(dice.between(1, 4) * BYTES_PER_STEP);
        if (world.hosts.size() > 2 && dice.chance(0.5)) loseAStandby();
        boolean allAreSlow = dice.chance(0.5);
        for (var host : standbys) {
            if (allAreSlow || dice.chance(0.3)) host.postgres.receiver.linkBytesPerTick = dice.between(1000, 50_000);
        }
        write(disk(primary).capacityBytes * dice.between(5, 18) / 10);
        checkTheBound();
        recover();
    }

    private void mountDisk(Host host) {
        long capacity = dice.between(80, 140) * SEGMENT_BYTES;
        long size = capacity + dice.oneOf(List.of(0L, capacity / 2));
        host.walDisk = Optional.of(new WalDisk(host, capacity, size, limitIsSet, kept -> check(host, kept)));
        if (host == primary) standbys.forEach(node -> disk(host).keep(Names.slot(node.id), Use.NODE, end(node), true));
        disk(host).restartpoint(end(host));
    }

    private void loseAStandby() {
        absent = Optional.of(dice.oneOf(standbys));
        absentSinceMillis = world.nowMillis;
        absent.get().losePower();
        // The other standbys are then in the same segment as the absent one.
        pass(dice.chance(0.4) ? LONG_AWAY_MILLIS : 4000);
    }

    private void recover() {
        archivedBytesPerStep = 4 * BYTES_PER_STEP;
        standbys.forEach(host -> host.postgres.receiver.linkBytesPerTick = Long.MAX_VALUE);
        absent.ifPresent(Host::boot);
        // The disks stay until a standby that lacks WAL has been cloned.
        world.runUntil(Run.RECOVERY_MILLIS, () -> !primary.postgres.isPrimary() || world.promises.unwell().isEmpty());
        world.hosts.forEach(host -> host.walDisk = Optional.empty());
    }

    /** The load ends early on a disk that is full for a reason that the manual names. */
    private void write(long bytes) {
        for (long left = bytes; left > 0 && primary.postgres.isPrimary(); left -= BYTES_PER_STEP) {
            if (isFull(primary) || standbys.stream().anyMatch(this::isFull)) return;
            primary.postgres.flushBuffers();
            for (long i = 0; i < BYTES_PER_STEP; i += SEGMENT_BYTES) primary.postgres.wal().write((int) SEGMENT_BYTES);
            pass(STEP_MILLIS);
        }
    }

    private void pass(long millis) {
        for (long left = millis; left > 0 && primary.postgres.isPrimary(); left -= STEP_MILLIS) {
            tendPrimary();
            standbys.stream().filter(host -> host.powered).forEach(this::tendStandby);
            world.runUntil(world.nowMillis + STEP_MILLIS);
        }
    }

    private void tendPrimary() {
        var disk = disk(primary);
        for (var host : standbys) {
            boolean streams = host.postgres.isStreaming();
            disk.keep(Names.slot(host.id), Use.NODE, streams ? end(host) : 0, streams);
        }
        if (archives()) disk.unarchived = Math.min(end(primary), disk.unarchived + archivedBytesPerStep);
        disk.checkpoint();
        disk.look();
    }

    private void tendStandby(Host host) {
        var disk = disk(host);
        if (!host.postgres.isUp()) {
            disk.empty();
            return;
        }
        for (var other : standbys) {
            if (other != host) disk.keep(Names.slot(other.id), Use.NODE, end(other), false);
        }
        if (archives()) disk.keep(SPARE, Use.SPARE, disk(primary).unarchived, false);
        disk(primary).position(USERS).ifPresentOrElse(at -> disk.keep(USERS, Use.SPARE, at, false),
                () -> disk.drop(USERS));
        disk.restartpoint(disk(primary).redo());
        disk.look();
    }

    /**
     * Only the archive may fill a disk, and slots that a user's own limit leaves too little room for. A checkpoint may
     * come too late for WAL that the archive has kept until just now.
     */
    private boolean isFull(Host host) {
        var disk = disk(host);
        if (disk.availableBytes() >= BYTES_PER_STEP || !host.postgres.isUp()) return false;
        if (limitIsSet || disk.bytesFrom(disk.unarchived) > disk.capacityBytes - LEAST_BYTES - 2 * MAX_WAL_BYTES)
            return true;
        throw new Promises.Broken("P10: slots fill the disk of " + host.id + ": " + disk.lastLook);
    }

    /** Judges by the machines, and not by what the core has heard. */
    private void check(Host host, KeptWal kept) {
        givenUp++;
        var disk = disk(host);
        var look = disk.lastLook.orElseThrow();
        long room = disk.capacityBytes - kept.bytes();
        long reserve = LEAST_BYTES + (limitIsSet ? 0 : MAX_WAL_BYTES);
        if (limitIsSet && !kept.ours()) refuse(host, kept, "although the user's limit allows for it");
        if (host == primary && commitsNeed(kept) && room >= reserve - LEAST_BYTES / 2)
            refuse(host, kept, "without which no commit is confirmed, before its last reserve");
        if (isAwayFor(kept.slot(), RESTART_MILLIS) && kept.bytes() > disk.sizeBytes / 3 && !limitIsSet) return;
        if (room >= reserve) refuse(host, kept, "although it has room");
        if (look.archiveBytes() >= kept.bytes() || look.slots().stream().anyMatch(any -> any.bytes() > kept.bytes()))
            refuse(host, kept, "although somebody else keeps that WAL");
    }

    private static void refuse(Host host, KeptWal kept, String why) {
        throw new Promises.Broken("P11: " + host.id + " gives up slot " + kept.slot() + " " + why + ": "
                + disk(host).lastLook);
    }

    private void checkTheBound() {
        if (absent.isEmpty() || limitIsSet) return;
        var name = Names.slot(absent.get().id);
        var disk = disk(primary);
        // Commits may wait for the absent node until the others have caught up.
        if (!isAwayFor(name, LONG_AWAY_MILLIS) || standbys.size() < 2 || world.sync.standbys() > 0
                || standbys.stream().anyMatch(host -> host.postgres.receiver.isHindered()))
            return;
        pass(STEP_MILLIS * 5);
        long before = disk.position(name).map(at -> disk.redo() - at).orElse(0L);
        if (primary.postgres.isPrimary() && before > disk.sizeBytes / 3 + SEGMENT_BYTES)
            throw new Promises.Broken("P10: slot " + name + " has no bound: " + disk.lastLook);
    }

    private boolean isAwayFor(String slot, long millis) {
        return absent.filter(host -> Names.slot(host.id).equals(slot)).isPresent()
                && world.nowMillis - absentSinceMillis >= millis;
    }

    /** Whether too few of the other standbys are up and well ahead of this one. */
    private boolean commitsNeed(KeptWal kept) {
        if (!kept.connected() || !kept.forNode() || !world.isStrict() || world.history.reconfigures) return false;
        long others = standbys.stream().filter(host -> !Names.slot(host.id).equals(kept.slot()))
                .filter(host -> host.powered && end(primary) - end(host) <= kept.bytes() / 2 + BYTES_PER_STEP).count();
        return others < world.history.standbysNeeded;
    }

    private boolean archives() {
        return disk(primary).unarchived != Long.MAX_VALUE;
    }

    private static WalDisk disk(Host host) {
        return host.walDisk.orElseThrow();
    }

    private static long end(Host host) {
        return host.postgres.wal().end();
    }
}
