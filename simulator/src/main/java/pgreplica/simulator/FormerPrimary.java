package pgreplica.simulator;

import pgreplica.base.Timeline;
import pgreplica.instance.CloneMethod;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Event.Work;

/** A server that ended as a primary: before it replays, its node asks whether another one has taken over. */
final class FormerPrimary {
    private static final long ASKS_EVERY_MILLIS = 10;

    private final Postgres postgres;
    private final Host host;
    private final Dice dice;
    private boolean waits;
    private boolean answered;
    private boolean cannotCut;

    FormerPrimary(Postgres postgres, Host host) {
        this.postgres = postgres;
        this.host = host;
        dice = new Dice(host.world.seed, "returns of " + host.id);
    }

    void forget() {
        waits = false;
        cannotCut = false;
    }

    boolean waits() {
        return waits;
    }

    void waitToStart(Runnable replay) {
        waits = true;
        answered = false;
        host.startProcess(true);
        postgres.look();
        ask(replay, host.world.nowMillis, postgres.startNumber());
    }

    private void ask(Runnable replay, long since, int start) {
        if (answered) {
            waits = false;
            host.endProcess();
            replay.run();
            return;
        }
        var timeline = new Timeline(postgres.wal().timeline());
        host.give(new Event.WaitsToStart(timeline, host.world.nowMillis - since, cannotCut));
        postgres.after(ASKS_EVERY_MILLIS, start, () -> ask(replay, since, start));
    }

    /** Behind the fork there may be nothing, or what can be cut off; otherwise the node is told to rewind. */
    void startAfter(Action.StartAfter answer) {
        long fork = answer.fork().value();
        boolean rewinds = answer.work() != Work.NONE;
        if (!rewinds && fork > 0 && postgres.wal().completeEnd() > fork) {
            cannotCut = cannotCut || dice.chance(0.3);
            if (cannotCut) return;
            host.world.say(host, "CUTS its WAL at " + answer.fork());
            postgres.wal().cutAt(fork);
        }
        answered = true;
        if (!rewinds) return;
        waits = false;
        var ordered = new Action.Restart(true, answer.work(), answer.source(), "", answer.identity(), answer.why(),
                CloneMethod.BESIDE);
        postgres.startWith(ordered, dice.between(1, 20));
    }
}
