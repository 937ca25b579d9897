package pgreplica.simulator;

import java.util.ArrayList;
import java.util.Optional;
import java.util.TreeSet;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.instance.DataIdentity;
import pgreplica.node.message.Event;
import pgreplica.node.message.OtherCluster;

/**
 * The primary of another cluster, which the simulated one can follow: no more than its data, and whether it answers.
 */
final class OtherSite {
    /** Stands for the other cluster's primary where a node's name is expected, as in the core. */
    static final NodeId PRIMARY = new NodeId("other cluster");

    private final World world;
    private final Dice dice;
    final DataDirectory data;
    private boolean answers;
    private int start;
    /** What a server of the other cluster has received while it follows this one. */
    Optional<Wal> received = Optional.empty();

    OtherSite(World world) {
        this.world = world;
        dice = new Dice(world.seed, "other site");
        data = DataDirectory.fresh(world, dice);
        data.pristine = false;
    }

    boolean answers() {
        return answers;
    }

    /** How often the other cluster's primary has become another server, or another process. */
    int startNumber() {
        return start;
    }

    void answer(boolean now) {
        world.say(null, now ? "THE OTHER CLUSTER has a primary" : "THE OTHER CLUSTER is lost");
        answers = now;
        start++;
    }

    /** The other cluster takes over with this host's data, as if one of its servers had followed the host so far. */
    void takeOverFrom(Host host) {
        data.becomeCopyOf(host.postgres.data(), DataIdentity.NONE);
        promote(data.wal.timeline() + 12);
        answer(true);
    }

    void failOver() {
        promote(data.wal.timeline() + 1);
        answer(true);
    }

    private void promote(int timeline) {
        data.wal.fork(new Wal.Branch(world.nextBranch(), timeline, data.wal.timeline(), data.wal.completeEnd(),
                new TreeSet<>()));
        data.wal.write(100);
        data.checkpointBranch = data.wal.branch().id();
    }

    void tick() {
        if (answers && dice.chance(0.3)) data.wal.write((int) dice.between(40, 3000));
    }

    /** Tells each host what its assistant would find out about the other cluster. */
    void look() {
        var branch = data.wal.branch();
        var steps = new ArrayList<Ancestry.Step>();
        if (branch.parentTimeline() > 0) {
            steps.add(new Ancestry.Step(new Timeline(branch.parentTimeline()), Optional.of(new Lsn(branch.start()))));
        }
        steps.add(new Ancestry.Step(new Timeline(branch.timeline()), Optional.empty()));
        var seen = new OtherCluster(answers, answers ? "at a1:5432" : "cannot be reached", data.systemIdentifier,
                new Ancestry(steps), new Lsn(data.wal.end()), Lsn.ZERO, true, false, false, false, false, false);
        for (var host : world.hosts) {
            if (host.powered && !host.postgres.isGone()) host.give(new Event.OtherClusterSeen(seen));
        }
    }
}
