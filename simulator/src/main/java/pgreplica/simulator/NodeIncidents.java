package pgreplica.simulator;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import pgreplica.node.message.SyncWish;
import pgreplica.simulator.Incident.Hindrance;

/**
 * Draws an {@link Incident} in which one node differs from the others: in its logins, libraries, stream or commits. Or
 * a probe fails on all nodes. The libraries stay as they are afterwards, so this is the last incident of a
 * {@link Site}.
 */
final class NodeIncidents {
    private final World world;
    private final Incident incident;
    private final Dice dice;
    private final Host primary;
    private final List<Host> standbys;

    NodeIncidents(World world, int number) {
        this.world = world;
        incident = new Incident(world, number);
        dice = incident.dice;
        primary = incident.primary;
        standbys = incident.standbys;
    }

    void happen() {
        var possible = new ArrayList<Runnable>();
        if (world.isStrict())
            possible.add(standbys.size() > 1 ? this::failOverBesideRefusedLogins : this::restartWithUnconfirmedCommits);
        if (world.sync.mode() == SyncWish.Mode.OFF && standbys.size() > 1)
            possible.add(this::returnBesideOtherLibraries);
        possible.add(this::failOverWhileAllProbesFail);
        possible.add(this::closeThePrimarysPort);
        if (standbys.size() > 1 && new Dice(world.seed, "ill health").chance(0.15)) ailBesideAStalledStandby();
        else dice.oneOf(possible).run();
        incident.leaveAlone();
        incident.repair();
    }

    /** The standby that the primary would prefer has long received nothing. */
    private void ailBesideAStalledStandby() {
        incident.hinder(Collections.max(standbys, Comparator.comparingInt(host -> host.priority)), Hindrance.STALLED);
        incident.pass(dice.between(1000, 12_000));
        incident.ail();
        world.runUntil((IllHealthCheck.LIMIT_TIMEOUTS + 1) * world.history.timeoutMillis(),
                () -> !primary.postgres.isPrimary());
    }

    private void failOverBesideRefusedLogins() {
        incident.refuseLogins(dice.oneOf(standbys));
        if (dice.chance(0.5)) incident.idle();
        incident.pass(dice.between(2000, 4000));
        primary.losePower();
    }

    private void failOverWhileAllProbesFail() {
        incident.idle();
        incident.pass(1000);
        incident.failProbes(dice.chance(0.5));
        incident.pass(dice.between(2000, 4000));
        primary.losePower();
    }

    private void closeThePrimarysPort() {
        if (dice.chance(0.7)) incident.idle();
        incident.pass(1000);
        incident.closePort(primary);
        incident.pass(dice.between(9000, 14_000));
    }

    /** Crash recovery makes the commits visible that had waited for the only standby. */
    private void restartWithUnconfirmedCommits() {
        var standby = standbys.getFirst();
        incident.hinder(standby, Hindrance.POWERED_OFF);
        incident.pass(dice.between(200, 1000));
        incident.reboot(List.of(primary));
        if (world.runUntil(10_000,
                () -> primary.postgres.sync.allowsReads && !primary.postgres.wal().isPrefixOf(standby.postgres.wal())))
            throw new Promises.Broken("P3: " + primary.id + " shows commits that no standby has");
    }

    private void returnBesideOtherLibraries() {
        var patched = dice.oneOf(standbys);
        patched.losePower();
        patched.upgrade();
        patched.boot();
        incident.pass(3000);
        incident.returnPastTheFork();
    }
}
