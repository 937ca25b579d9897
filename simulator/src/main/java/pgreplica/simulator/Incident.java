package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The faults of one incident of a {@link Site}, and their repair. {@link Incidents} puts them together. */
final class Incident {
    private final World world;
    final Dice dice;
    final Host primary;
    final List<Host> others;
    final List<Host> standbys;
    /** What ends the faults that weaken the cluster, and what ends all others. */
    private final List<Runnable> reliefs = new ArrayList<>();
    private final List<Runnable> repairs = new ArrayList<>();
    private long requests;

    Incident(World world, int number) {
        this.world = world;
        dice = new Dice(world.seed, "incident " + number);
        requests = number * 1000L;
        primary = world.history.primary.orElseThrow();
        others = world.hosts.stream().filter(host -> host != primary).toList();
        standbys = others.stream().filter(host -> !host.witness).toList();
    }

    enum Hindrance { STALLED, DISCONNECTED, THROTTLED, POWERED_OFF, ISOLATED }

    void hinder(Host host, Hindrance how) {
        var receiver = host.postgres.receiver;
        switch (how) {
            case STALLED -> {
                receiver.stall(true);
                reliefs.add(() -> receiver.stall(false));
            }
            case DISCONNECTED -> {
                world.say(host, "CANNOT STREAM with " + primary.id);
                world.network.cutData(host.index, primary.index, true);
                reliefs.add(() -> world.network.cutData(host.index, primary.index, false));
            }
            case THROTTLED -> {
                receiver.throttle(true);
                repairs.add(() -> receiver.throttle(false));
            }
            case POWERED_OFF -> {
                host.losePower();
                reliefs.add(host::boot);
            }
            case ISOLATED -> {
                cut(host, true);
                reliefs.add(() -> cut(host, false));
            }
        }
    }

    /** Ends what hinders standbys. A slow stream stays slow. */
    void relieve() {
        end(reliefs);
    }

    private boolean hasSuccessor() {
        return standbys.stream().anyMatch(host -> host.priority > 0);
    }

    void idle() {
        world.say(primary, "IS IDLE");
        primary.load.isIdle = true;
        repairs.add(() -> primary.load.isIdle = false);
    }

    void slowDisks() {
        for (var host : others) {
            world.say(host, "NEEDS 500 ms for each write");
            host.storage.latencyMillis = 500;
            repairs.add(() -> host.storage.latencyMillis = 0);
        }
    }

    void slowPromotion(Host host, long millis, boolean replays) {
        host.postgres.promotion.replayFirst(millis, replays);
        repairs.add(() -> host.postgres.promotion.replayFirst(0, false));
    }

    void slowRecovery(Host host, long millis) {
        world.say(host, "NEEDS " + millis + " ms more for a start");
        host.load.recoveryMillis = millis;
        repairs.add(() -> host.load.recoveryMillis = 0);
    }

    void turnFsyncOff(Host host) {
        world.say(host, "RUNS WITHOUT fsync");
        host.storage.fsyncOff = true;
        repairs.add(() -> host.storage.fsyncOff = false);
    }

    void isolatePrimary() {
        cut(primary, true);
        repairs.add(() -> cut(primary, false));
    }

    void failNetwork(long millis) {
        world.hosts.forEach(host -> cut(host, true));
        pass(millis);
        world.hosts.forEach(host -> cut(host, false));
    }

    /** The server that is being promoted, as soon as there is one. */
    Optional<Host> awaitPromotion() {
        boolean begun = world.runUntil(8000, () -> world.failovers.lastPromoted().postgres.promotion.isUnderWay());
        return begun ? Optional.of(world.failovers.lastPromoted()) : Optional.empty();
    }

    void resumeAfter(long millis) {
        if (!world.history.paused) return;
        pass(millis);
        world.hosts.forEach(host -> ask(host, "resume"));
    }

    /** In a sound cluster {@code restart()} restarts every server, and one at a time. */
    void restartAll() {
        // A call is refused while the restart() of the incident before goes on, or its failed handover is remembered.
        // The operator then calls again.
        boolean overlaps = world.history.restartGoesOn() || world.history.hasJustFailedToHandOver(standbys);
        if (!hasSuccessor() || restartsAll() || overlaps && restartsAll()) return;
        throw new Promises.Broken("P11: restart() has left a server out: " + world.answers.last);
    }

    private boolean restartsAll() {
        long began = world.nowMillis;
        ask(dice.oneOf(world.hosts), "restart", "all");
        return world.runUntil(Run.RECOVERY_MILLIS, () -> {
            var down = world.hosts.stream().filter(host -> host.postgres.isGone()).map(host -> host.id).toList();
            if (down.size() > 1) throw new Promises.Broken("P11: " + down + " restart at the same time");
            return world.hosts.stream().allMatch(host -> host.history.startedMillis > began);
        });
    }

    /** A switchover must not go to a standby that nobody could follow. */
    void switchOverInVain(Host target) {
        world.say(target, "REFUSES LOGINS");
        target.load.refusesLogins = true;
        ask(primary, "switchover", target.id.name());
        world.runUntil(20_000, () -> !world.answers.awaitsHandover());
        pass(1000);
        if (!primary.postgres.isOpen())
            throw new Promises.Broken("P11: a switchover went to a node that refuses logins");
        target.load.refusesLogins = false;
        pass(6000); // The nodes try again every 5 s.
    }

    /** The server reloads a pg_hba.conf without the other nodes. Open streams go on. */
    void refuseLogins(Host host) {
        world.say(host, "REFUSES LOGINS");
        host.load.refusesLogins = true;
        host.postgres.observer.tellStart();
        repairs.add(() -> host.load.refusesLogins = false);
    }

    /** On all nodes at once, the trial sessions fail, or the trial logins of the other nodes. */
    void failProbes(boolean sessions) {
        if (!sessions) {
            world.hosts.forEach(this::refuseLogins);
            return;
        }
        world.say(null, "ALL TRIAL SESSIONS FAIL");
        world.hosts.forEach(host -> host.load.keepsSessionsOut = true);
        repairs.add(() -> world.hosts.forEach(host -> host.load.keepsSessionsOut = false));
    }

    void closePort(Host host) {
        world.say(host, "IS UNREACHABLE on its PostgreSQL port");
        host.load.isUnreachable = true;
        repairs.add(() -> host.load.isUnreachable = false);
    }

    /** A former primary is back with WAL past the fork when its successor has been lost, too. */
    void returnPastTheFork() {
        standbys.forEach(host -> hinder(host, Hindrance.STALLED));
        pass(100);
        primary.losePower();
        relieve();
        awaitPromotion().ifPresent(successor -> {
            pass(1500);
            successor.losePower();
        });
        primary.boot();
    }

    void ail() {
        if (dice.chance(0.5)) {
            primary.postgres.failDisk(true);
            repairs.add(() -> primary.postgres.failDisk(false));
        } else {
            world.say(primary, "CANNOT WRITE its server log");
            primary.load.blocksLog = true;
            repairs.add(() -> primary.load.blocksLog = false);
        }
    }

    void stop() {
        int start = primary.postgres.startNumber();
        primary.planned.stop();
        world.runUntil(20_000, () -> primary.postgres.startNumber() > start + 1);
        primary.losePower();
    }

    void handOver() {
        var asked = dice.oneOf(world.hosts);
        switch (dice.below(4)) {
            case 0 -> ask(asked, "restart", "all");
            case 1 -> ask(asked, "switchover", dice.oneOf(standbys).id.name());
            default -> ask(asked, "failover");
        }
    }

    void blackOut() {
        world.hosts.forEach(Host::losePower);
        pass(500);
        others.forEach(Host::boot);
        if (!dice.chance(0.4) || world.history.standbysNeeded > 0 || !hasSuccessor()) return;
        world.say(primary, "STATE DIRECTORY LOST");
        primary.loseStateDirectory();
        primary.boot();
        pass(10_000);
        repairs.add(this::acceptLoss);
    }

    /** Data without its state directory is not promoted, so the operator gives up what only that data holds. */
    private void acceptLoss() {
        for (int i = 0; i < 10 && !world.runUntil(5000, () -> !world.writes.clientsWait()); i++)
            ask(standbys.getFirst(), "failover", "allow_loss");
    }

    void reboot(List<Host> hosts) {
        hosts.forEach(Host::losePower);
        pass(dice.between(50, 1000));
        hosts.forEach(Host::boot);
    }

    /** Waits until clients commit again, or cannot hope to. Some outages last for minutes all the same. */
    void leaveAlone() {
        pass(primary.history.isHealthy() ? 1000 : 5000);
        long patientUntil = world.nowMillis + (dice.chance(0.15) ? 60_000 : 7000);
        world.runUntil(120_000, () -> !world.writes.clientsWait() || world.nowMillis > patientUntil
                && world.writes.excuse().filter(excuse -> excuse != Excuse.SLOW_PROMOTION).isPresent());
        if (dice.chance(world.writes.clientsWait() ? 0.03 : 0.002)) pass(dice.between(120_000, 360_000));
    }

    void repair() {
        world.say(null, "ALL IS HEALED");
        end(reliefs);
        world.hosts.forEach(Host::boot);
        end(repairs);
        for (int i = 0; i < 30 && world.history.paused; i++) {
            ask(dice.oneOf(world.hosts), "resume");
            pass(2000);
        }
    }

    private void cut(Host host, boolean now) {
        world.say(host, now ? "IS CUT OFF" : "IS BACK ON THE NETWORK");
        for (var other : world.hosts) {
            if (other == host) continue;
            world.network.cut(host.index, other.index, now);
            world.network.cut(other.index, host.index, now);
        }
    }

    private static void end(List<Runnable> faults) {
        faults.forEach(Runnable::run);
        faults.clear();
    }

    void ask(Host host, String verb, String... arguments) {
        world.say(host, "IS ASKED for " + verb + " " + String.join(" ", arguments));
        host.ask(requests++, verb, List.of(arguments));
    }

    void pass(long millis) {
        world.runUntil(world.nowMillis + millis);
    }
}
