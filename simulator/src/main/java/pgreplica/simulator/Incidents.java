package pgreplica.simulator;

import java.util.List;
import java.util.Optional;
import pgreplica.simulator.Incident.Hindrance;

/**
 * Draws the course of an {@link Incident}. Half of them combine any weakness, any fault of the primary and any
 * complication. The others follow an outline that chance alone would rarely meet, with drawn nodes and times.
 */
final class Incidents {
    private final World world;
    private final Incident incident;
    private final Dice dice;
    private final Host primary;
    private final List<Host> standbys;

    Incidents(World world, int number) {
        this.world = world;
        incident = new Incident(world, number);
        dice = incident.dice;
        primary = incident.primary;
        standbys = incident.standbys;
    }

    void happen() {
        boolean synchronous = world.history.standbysNeeded > 0;
        switch (dice.below(synchronous ? 8 : 20)) {
            case 0 -> {
                if (dice.chance(0.4)) incident.restartAll();
                else if (dice.chance(0.2)) incident.switchOverInVain(dice.oneOf(standbys));
                else patchHostsInTurn();
            }
            case 1 -> handOverUnderLag();
            case 2, 8 -> loseTheSuccessor();
            case 9 -> waitLongForAFailover();
            case 10, 11 -> promoteSlowly();
            case 12, 13, 14 -> restartStandbysThatLag();
            default -> combine();
        }
        incident.leaveAlone();
        incident.repair();
    }

    /** Common failures: both servers beside a witness lose power, a backend crashes, or an idle primary is lost. */
    void failPlainly() {
        boolean asynchronous = world.history.standbysNeeded == 0;
        if (asynchronous && standbys.size() == 1 && dice.chance(0.7)) {
            standbys.getFirst().losePower();
            incident.pass(320);
            primary.losePower();
            standbys.getFirst().boot();
        } else if (asynchronous && dice.chance(standbys.size() > 2 ? 0.1 : 0.9)) {
            incident.pass(4000); // The last incident is no excuse any more.
            standbys.forEach(host -> incident.hinder(host, Hindrance.STALLED));
            incident.pass(300);
            primary.postgres.crash(dice.oneOf(List.of(50, 2500)));
            incident.relieve();
        } else {
            incident.idle();
            incident.pass(300);
            primary.losePower();
        }
        incident.leaveAlone();
        incident.repair();
    }

    private void combine() {
        if (dice.chance(0.05)) incident.ask(primary, "pause");
        if (dice.chance(0.4)) weaken(dice.oneOf(standbys));
        if (dice.chance(0.8)) hinderStreams();
        passOneOf(400, 1500, 3500, 3500, 10_000);
        strike();
        if (dice.chance(0.6)) incident.relieve();
        if (dice.chance(0.5)) complicate();
        incident.resumeAfter(3000);
    }

    private void weaken(Host standby) {
        switch (dice.below(5)) {
            case 0 -> incident.idle();
            case 1 -> incident.slowDisks();
            case 2 -> incident.slowPromotion(standby, dice.oneOf(List.of(8000, 40_000)), dice.chance(0.5));
            case 3 -> incident.turnFsyncOff(standby);
            default -> incident.hinder(dice.oneOf(incident.others), Hindrance.ISOLATED);
        }
    }

    /** Hinders some standbys or all, one after the other, so that their WAL differs. */
    private void hinderStreams() {
        var most = dice.oneOf(List.of(Hindrance.STALLED, Hindrance.DISCONNECTED, Hindrance.THROTTLED));
        var spared = dice.chance(0.4) && standbys.size() > 1 ? Optional.of(dice.oneOf(standbys)) : Optional.empty();
        for (var host : dice.chance(0.5) ? standbys : standbys.reversed()) {
            if (spared.equals(Optional.of(host))) continue;
            incident.hinder(host, dice.chance(0.5) ? most : dice.oneOf(List.of(Hindrance.values())));
            passOneOf(0, 200);
        }
    }

    private void strike() {
        switch (dice.below(14)) {
            case 0, 1 -> primary.losePower();
            case 2, 3, 4 -> primary.postgres.crash();
            case 5 -> primary.postgres.killPostmaster();
            case 6 -> incident.isolatePrimary();
            case 7, 8 -> incident.ail();
            case 9 -> incident.stop();
            case 10, 11 -> incident.handOver();
            default -> incident.blackOut();
        }
    }

    private void complicate() {
        switch (dice.below(6)) {
            case 0 -> incident.reboot(standbys);
            case 1 -> incident.reboot(List.of(dice.oneOf(incident.others)));
            case 2 -> incident.others.forEach(host -> host.postgres.crash());
            case 3 -> {
                incident.pass(dice.between(100, 3000));
                primary.boot();
            }
            case 4 -> incident.awaitPromotion().ifPresent(Host::losePower);
            default -> incident.awaitPromotion().ifPresent(_ -> incident.failNetwork(dice.between(2000, 7000)));
        }
    }

    /** One standby has much to catch up with when the next ones go down. */
    private void patchHostsInTurn() {
        var first = dice.oneOf(standbys);
        first.losePower();
        primary.load.writeInBulk();
        incident.pass(2000);
        incident.hinder(first, Hindrance.THROTTLED);
        first.boot();
        incident.pass(2000);
        standbys.stream().filter(host -> host != first).limit(incident.others.size() / 2).forEach(Host::losePower);
    }

    private void handOverUnderLag() {
        standbys.forEach(host -> incident.hinder(host, Hindrance.THROTTLED));
        passOneOf(300, 5000, 8000);
        switch (dice.below(4)) {
            case 0 -> incident.stop();
            case 1 -> incident.ail();
            default -> incident.handOver();
        }
        passOneOf(2000, 8000, 8000);
        primary.losePower();
    }

    /** The former primary may come back, with the most WAL. */
    private void loseTheSuccessor() {
        var ahead = letOneGetAhead();
        if (dice.chance(0.5)) incident.hinder(ahead, Hindrance.STALLED);
        passOneOf(300, 3000);
        primary.losePower();
        incident.awaitPromotion().ifPresent(successor -> {
            passOneOf(0, 0, 400);
            successor.losePower();
        });
        incident.relieve();
        incident.slowRecovery(primary, dice.between(0, 4000));
        if (dice.chance(0.8)) primary.boot();
    }

    private void waitLongForAFailover() {
        incident.ask(primary, "pause");
        letOneGetAhead();
        primary.losePower();
        incident.relieve();
        incident.resumeAfter(dice.between(30_000, 40_000));
    }

    /** The network may fail until shortly before the promotion ends. */
    private void promoteSlowly() {
        long millis = dice.oneOf(List.of(15_000, 40_000));
        boolean replays = dice.chance(0.2);
        var ahead = letOneGetAhead();
        incident.slowPromotion(ahead, replays ? 40_000 : millis, replays);
        incident.slowRecovery(ahead, dice.oneOf(List.of(0, 7000)));
        incident.pass(300);
        primary.losePower();
        incident.relieve();
        if (!replays) incident.awaitPromotion().ifPresent(_ -> incident.failNetwork(millis - dice.between(2000, 4000)));
    }

    /** Whether the standbys lack commits is then known only to a disk, or to a witness. */
    private void restartStandbysThatLag() {
        boolean slow = dice.chance(0.5);
        if (slow) {
            incident.slowDisks();
            incident.hinder(dice.oneOf(standbys), dice.chance(0.5) ? Hindrance.ISOLATED : Hindrance.POWERED_OFF);
        } else if (dice.chance(0.2)) {
            incident.hinder(dice.oneOf(incident.others), Hindrance.ISOLATED);
        }
        incident.pass(300);
        standbys.forEach(host -> incident.hinder(host, Hindrance.DISCONNECTED));
        int millis = dice.oneOf(slow ? List.of(6300, 13_000) : List.of(350, 350, 4000));
        incident.pass(millis);
        primary.losePower();
        int fate = slow ? dice.below(3) : 0;
        if (!slow) incident.reboot(standbys);
        else if (fate == 0 && millis > 10_000) incident.reboot(incident.others);
        else if (fate < 2) incident.others.forEach(host -> host.postgres.crash());
        incident.relieve();
    }

    private Host letOneGetAhead() {
        var ahead = dice.oneOf(standbys);
        standbys.stream().filter(host -> host != ahead).forEach(host -> incident.hinder(host, Hindrance.STALLED));
        incident.pass(dice.between(200, 1000));
        return ahead;
    }

    private void passOneOf(int... millis) {
        incident.pass(millis[dice.below(millis.length)]);
    }
}
