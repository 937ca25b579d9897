package pgreplica.simulator;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.instance.CloneMethod;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Event.Reached;
import pgreplica.node.message.Event.Refusal;
import pgreplica.node.message.Event.Work;

/** A rewind or clone, which goes before the start of a server and needs a source that answers. */
final class RejoinWork {
    private static final long ANSWER_WITHIN_MILLIS = 10_000;

    private final Postgres postgres;
    private final Host host;
    private final World world;
    private final Dice dice;
    /** The attempt that runs or has failed last. */
    private long attemptId;
    private int refusals;

    // The job file's fields beside the order, and the life of the data that they belong to.
    private DataIdentity identity = DataIdentity.NONE;
    private Reached reached = Reached.NOTHING;
    private int failures;

    RejoinWork(Postgres postgres, Host host, Dice dice) {
        this.postgres = postgres;
        this.host = host;
        this.world = host.world;
        this.dice = dice;
    }

    /** The core runs meanwhile, in a child of its own. */
    void run(int start) {
        host.startProcess(true);
        var renewed = postgres.data().unfinishedWork.get().identity();
        if (!renewed.equals(identity)) {
            identity = renewed;
            reached = Reached.NOTHING;
            failures = 0;
        }
        refusals = 0;
        attempt(start);
    }

    private void attempt(int start) {
        attemptId++;
        var ordered = postgres.data().unfinishedWork.get();
        if (reached == Reached.HALF_REWOUND) {
            fail(Refusal.NONE, start);
            return;
        }
        long millis = dice.between(200, 2500);
        postgres.after(millis / 2, start, () -> {
            boolean rewinds = ordered.work() == Work.REWIND && sourceOf(ordered).isPresent();
            if (rewinds) reached = Reached.HALF_REWOUND;
            host.give(new Event.WorkProgress(ordered.work(), "copying", 500, 1000));
        });
        postgres.after(millis, start, () -> finish(ordered, start));
    }

    private void finish(Action.Restart ordered, int start) {
        var data = postgres.data();
        var source = sourceOf(ordered);
        if (source.isEmpty()) {
            // The source may have been lost before pg_rewind changed anything.
            if (reached == Reached.HALF_REWOUND && dice.chance(0.5)) reached = Reached.ASIDE;
            fail(denies(ordered.source()) ? Refusal.DENIED : Refusal.LOST, start);
        } else if (postgres.diskFails()) {
            fail(Refusal.NONE, start);
        } else {
            world.say(host, "WORK DONE from " + ordered.source());
            data.becomeCopyOf(source.get(), ordered.identity());
            startServer();
        }
    }

    private void fail(Refusal refusal, int start) {
        var ordered = postgres.data().unfinishedWork.get();
        long failed = attemptId;
        world.say(host, "WORK FAILED: " + (refusal == Refusal.NONE ? "here" : "no source"));
        postgres.after(ANSWER_WITHIN_MILLIS, start, () -> {
            if (attemptId == failed) attempt(start);
        });
        host.give(new Event.AttemptFailed(failed, ordered.work(), reached, refusal, ordered.source(),
                ordered.standby(), failures, refusals));
    }

    /** As the host's helper obeys it. */
    void tryAgain(Action.TryAgain next) {
        if (next.attemptId() != attemptId) return;
        attemptId++;
        var data = postgres.data();
        if (next.work() == Work.NONE) {
            if (reached != Reached.NOTHING) throw new Promises.Broken("P8: " + host.id + " starts without its data");
            data.unfinishedWork = Optional.empty();
            postgres.later(1, this::startServer);
            return;
        }
        var ordered = data.unfinishedWork.get();
        if (next.work() != ordered.work() && reached == Reached.HALF_REWOUND) reached = Reached.ASIDE;
        data.unfinishedWork = Optional.of(new Action.Restart(true, next.work(), next.source(), "", ordered.identity(),
                ordered.why(), CloneMethod.BESIDE));
        failures = next.failures();
        refusals = next.refusals();
        postgres.later(next.afterMillis() + 1, () -> attempt(postgres.startNumber()));
    }

    private void startServer() {
        host.endProcess();
        postgres.start();
    }

    /** A primary that has just begun lets nobody copy yet. */
    private boolean denies(String name) {
        if (name.equals(OtherSite.PRIMARY.name())) return false;
        var source = world.host(new NodeId(name));
        return world.network.dataFlows(host, source) && source.postgres.phase() == Phase.PRIMARY;
    }

    private Optional<DataDirectory> sourceOf(Action.Restart ordered) {
        if (ordered.source().equals(OtherSite.PRIMARY.name())) {
            return world.other.filter(OtherSite::answers).map(other -> other.data);
        }
        return ordered.standby().isEmpty() ? dataOf(ordered.source(), Phase.PRIMARY)
                : dataOf(ordered.standby(), Phase.STANDBY);
    }

    private Optional<DataDirectory> dataOf(String name, Phase as) {
        var source = world.host(new NodeId(name));
        boolean gives = world.network.dataFlows(host, source) && source.postgres.phase() == as
                && source.postgres.admitsAnybody();
        return gives ? Optional.of(source.postgres.data()) : Optional.empty();
    }
}
