package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import pgreplica.node.message.Event;
import pgreplica.simulator.Incident.Hindrance;

/** Draws an {@link Incident} that needs a certain layout, or several faults within a fraction of a second. */
final class RareIncidents {
    private final World world;
    private final Incident incident;
    private final Dice dice;
    private final Host primary;
    private final List<Host> standbys;

    RareIncidents(World world, int number) {
        this.world = world;
        incident = new Incident(world, number);
        dice = incident.dice;
        primary = incident.primary;
        standbys = incident.standbys;
    }

    void happen() {
        if (world.history.standbysNeeded > 0) return;
        var possible = new ArrayList<Runnable>(
                List.of(this::returnBeforeTheOthersDial, this::switchOverWhileReplayStands));
        possible.add(this::dieInASwitchover);
        if (standbys.stream().allMatch(host -> host.limits.limitsLag())) possible.add(this::loseThoseWhoKnowTheLag);
        else possible.add(this::campaignWhileAnEntryIsInMemory);
        if (standbys.size() == 1) possible.addAll(List.of(this::resumeAfterABlackout, this::decodeWithoutTheStandby));
        if (standbys.size() > 1 && standbys.stream().anyMatch(host -> host.priority == 0))
            possible.add(incident::returnPastTheFork);
        dice.oneOf(possible).run();
        incident.leaveAlone();
        incident.repair();
    }

    private void returnBeforeTheOthersDial() {
        incident.pass(8000); // The last incident is no excuse any more.
        standbys.forEach(host -> incident.hinder(host, Hindrance.STALLED));
        incident.pass(300);
        world.network.callLate(primary, true);
        primary.postgres.crash(50);
        incident.relieve();
        world.runUntil(4000, primary.postgres::isUp);
        incident.pass(dice.between(20, 200));
        world.network.callLate(primary, false);
    }

    /** The followers' disks are so busy that only the election makes them store that the standbys are outdated. */
    private void campaignWhileAnEntryIsInMemory() {
        incident.slowDisks();
        incident.hinder(dice.oneOf(standbys), Hindrance.ISOLATED);
        standbys.forEach(host -> incident.hinder(host, Hindrance.DISCONNECTED));
        incident.others.forEach(host -> host.storage.isSaturated = true);
        incident.pass(dice.between(6500, 9000));
        primary.losePower();
        incident.relieve();
        incident.pass(5000);
        incident.others.forEach(host -> host.storage.isSaturated = false);
    }

    /** The only node that has heard of the primary's position since its own start was cut off before the end. */
    private void loseThoseWhoKnowTheLag() {
        var isolated = dice.oneOf(standbys);
        incident.idle();
        incident.pass(500);
        standbys.forEach(host -> incident.hinder(host, Hindrance.DISCONNECTED));
        if (dice.chance(0.8)) incident.reboot(List.of(isolated));
        incident.pass(dice.between(100, 250));
        incident.hinder(isolated, Hindrance.ISOLATED);
        primary.load.isIdle = false;
        primary.load.writeInBulk();
        incident.pass(dice.between(2200, 3000));
        primary.losePower();
        incident.reboot(incident.others.stream().filter(host -> host != isolated).toList());
        incident.relieve();
    }

    private void resumeAfterABlackout() {
        incident.ask(primary, "pause");
        standbys.forEach(host -> incident.hinder(host, Hindrance.DISCONNECTED));
        incident.pass(3000);
        primary.losePower();
        incident.reboot(standbys);
        incident.relieve();
        incident.resumeAfter(3000);
    }

    private void decodeWithoutTheStandby() {
        primary.give(new Event.FailoverSlotsSeen(1));
        incident.hinder(standbys.getFirst(), Hindrance.POWERED_OFF);
        incident.pass(dice.between(6000, 8000));
        primary.load.decodableEnd = 0;
        long end = primary.postgres.wal().end();
        if (!world.runUntil(2 * world.history.timeoutMillis(), () -> primary.load.decodableEnd >= end))
            throw new Promises.Broken("P11: change capture stops while the only standby is down");
        primary.give(new Event.FailoverSlotsSeen(0));
    }

    /** The shutdown would flush the commits that no client has waited for, but does not get that far. */
    private void dieInASwitchover() {
        primary.load.awaitsNoFlush = true;
        incident.ask(primary, "switchover", dice.oneOf(standbys).id.name());
        if (world.runUntil(5000, primary.planned::shutsDown)) primary.losePower();
        primary.load.awaitsNoFlush = false;
    }

    /** Replay on the target stands still far behind, and its promotion would have to wait for it. */
    private void switchOverWhileReplayStands() {
        var target = dice.oneOf(standbys);
        world.say(target, "REPLAYS nothing more");
        target.postgres.replayStopsAt = target.postgres.wal().completeEnd();
        primary.load.writeInBulk();
        incident.pass(1500);
        incident.ask(primary, "switchover", target.id.name());
        if (world.runUntil(17_000, () -> !primary.postgres.isOpen()))
            throw new Promises.Broken("P11: writes pause for a switchover to a standby that does not replay");
        target.postgres.replayStopsAt = Long.MAX_VALUE;
    }
}
