package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Failure;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Event;

/** Two shortages that the core has to judge in a cluster that was well: room for WAL, and a setting that is too low. */
final class Shortages {
    private static final long SEGMENT_BYTES = 16 << 20;
    private static final long LEAST_BYTES = 1024 << 20;
    private static final long LOOK_MILLIS = 200;
    private static final long RESTARTED_WITHIN_MILLIS = 70_000;

    private final World world;
    private final Dice dice;
    private final Host primary;
    private final List<Host> standbys;

    Shortages(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
        primary = world.hosts.stream().filter(host -> host.postgres.isPrimary()).findFirst().orElseThrow();
        standbys = world.hosts.stream().filter(host -> host != primary && !host.witness).toList();
    }

    /** One standby falls behind while a minority of the others is down, and its WAL fills the primary's disk. */
    void fillDiskWithWal() {
        var slow = standbys.get(dice.below(standbys.size()));
        var down = standbys.stream().filter(host -> host != slow && dice.chance(0.7))
                .limit((world.hosts.size() - 1) / 2).toList();
        down.forEach(Host::losePower);
        slow.postgres.receiver.stall(true);
        int timeout = world.hosts.stream().mapToInt(host -> host.electionTimeoutMillis).max().orElseThrow();
        world.runUntil(world.nowMillis + 3L * timeout);
        takeRoom(slow, down);
        slow.postgres.receiver.stall(false);
        down.forEach(Host::boot);
    }

    private void takeRoom(Host slow, List<Host> down) {
        var slots = List.of(new Event.KeptWal("pg_replica_" + slow.id, 2 * LEAST_BYTES, dice.chance(0.5)));
        for (long left = LEAST_BYTES - 1; primary.postgres.isOpen(); left -= LEAST_BYTES / 4) {
            boolean needed = commitsNeed(slow, down);
            primary.givenUpSlot = "";
            primary.give(new Event.RoomIsShort(world.nowMillis, left, LEAST_BYTES, SEGMENT_BYTES, slots));
            world.runUntil(world.nowMillis + LOOK_MILLIS);
            boolean givenUp = primary.givenUpSlot.equals(slots.getFirst().slot());
            boolean lastReserve = left < LEAST_BYTES / 2;
            if (givenUp && needed && !lastReserve) {
                throw new Promises.Broken("P11: " + primary.id + " has room, and gives up the WAL of " + slow.id
                        + ", without which no commit is confirmed");
            }
            if (givenUp) return;
            if (lastReserve) throw new Promises.Broken("P10: the WAL for " + slow.id + " fills " + primary.id);
        }
    }

    /** Judged by the machines, not by what the core has heard. The end of an earlier fault may have booted one. */
    private boolean commitsNeed(Host slow, List<Host> down) {
        int needed = primary.postgres.sync.readers.standbys();
        if (world.isStrict() && !world.history.reconfigures)
            needed = Math.max(needed, world.history.standbysNeeded);
        return needed > standbys.stream().filter(host -> host != slow && (host.powered || !down.contains(host)))
                .count();
    }

    /** The primary has raised a setting: replay stops at that record on every standby, until its server restarts. */
    void stopReplay() {
        long began = world.nowMillis;
        var stopped = new ArrayList<>(standbys);
        for (var host : stopped) host.postgres.replayStopsAt = primary.postgres.wal().end();
        while (!stopped.isEmpty()) {
            world.runUntil(world.nowMillis + LOOK_MILLIS);
            // An operator who still brings a longer list of nodes into force waits for nobody, and ends this story.
            if (world.hosts.stream().anyMatch(host -> host.postgres.restartedByOperatorMillis >= began)) {
                for (var host : stopped) host.postgres.replayStopsAt = Long.MAX_VALUE;
                return;
            }
            stopped.removeIf(host -> host.postgres.replayStopsAt == Long.MAX_VALUE);
            for (var host : stopped) {
                if (host.postgres.wal().completeEnd() < host.postgres.replayStopsAt) continue;
                host.give(new Event.ReplayStopped(Failure.LOW_SETTING, 0, false, world.nowMillis - began, Lsn.ZERO,
                        "its primary has more max_connections"));
            }
            var away = standbys.stream().filter(host -> host.postgres.phase() != Phase.STANDBY)
                    .map(host -> host.id).toList();
            if (away.size() > 1) throw new Promises.Broken("P11: " + away + " restart at the same time");
            if (world.nowMillis - began > RESTARTED_WITHIN_MILLIS) {
                throw new Promises.Broken("P11: replay on " + stopped.getFirst().id + " stays stopped");
            }
        }
    }
}
