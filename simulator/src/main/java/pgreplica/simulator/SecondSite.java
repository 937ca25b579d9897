package pgreplica.simulator;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import pgreplica.cluster.Following;
import pgreplica.cluster.Founding;
import pgreplica.node.state.NodeState;

/** The cluster follows another one through troubles of its own, and takes over when that one is lost. */
final class SecondSite {
    /** Out of the way of the requests among the faults, and of those of {@link LostMajority}. */
    private static final long FIRST_REQUEST = 2_000_000;

    private final World world;
    private final Dice dice;
    private final OtherSite other;
    private int requests;
    /** Counts what operators decide: nobody asks for what another one has decided before. */
    private int decisions;

    SecondSite(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
        other = world.withOther();
    }

    /**
     * Follows the other cluster, which has data that nobody here has, or this cluster's, as after a change of sites.
     */
    void follow() {
        if (dice.chance(0.5) && switchOver()) return;
        if (dice.chance(0.5)) other
                .takeOverFrom(world.hosts.stream().filter(host -> host.postgres.isPrimary()).findFirst().orElseThrow());
        else other.answer(true);
        askUntil("follow_cluster", Following.YES, ++decisions);
    }

    /** A planned change of sites, while the other one lags for a moment. Returns whether it was carried out. */
    private boolean switchOver() {
        var primary = world.history.primary.orElseThrow();
        var received = primary.postgres.wal().copy();
        other.received = Optional.of(received);
        world.runUntil(world.nowMillis + 200);
        long lagsUntil = world.nowMillis + dice.between(0, 3000);
        primary.ask(FIRST_REQUEST + requests++, "follow_cluster", List.of());
        while (world.answers.awaits("follow_cluster")) {
            if (world.nowMillis > lagsUntil) received.receive(primary.postgres.wal(), Long.MAX_VALUE);
            world.runUntil(world.nowMillis + 20);
        }
        other.received = Optional.empty();
        if (!world.answers.last.equals("this cluster follows the other one")) {
            world.runUntil(Run.RECOVERY_MILLIS, () -> world.promises.unwell().isEmpty());
            return false;
        }
        if (!world.history.commits.stream().allMatch(commit -> received.contains(commit.branch(), commit.lsn())))
            throw new Promises.Broken("P4: follow_cluster() has returned, and the other site lacks commits");
        other.takeOverFrom(primary);
        return true;
    }

    void trouble(Optional<Set<Integer>> only) {
        var faults = new Faults(world, 3, only);
        faults.start();
        long lasts = dice.between(2000, 15_000);
        if (dice.chance(0.5)) world.in(dice.between(100, lasts), other::failOver);
        world.runUntil(world.nowMillis + lasts);
        faults.heal();
    }

    void takeOver() {
        var ahead = dice.oneOf(world.hosts.stream().filter(host -> host.postgres.isStreaming()).toList());
        if (dice.chance(0.7)) world.runUntil(world.nowMillis + 8000); // The faults are no excuse any more.
        world.hosts.forEach(host -> host.postgres.receiver.stall(host != ahead));
        world.runUntil(world.nowMillis + dice.between(60, 200));
        world.hosts.forEach(host -> host.postgres.receiver.stall(false));
        other.answer(false);
        if (dice.chance(0.3)) world.hosts.get(dice.below(world.hosts.size())).postgres.killPostmaster();
        askUntil("promote_cluster", Following.NO, ++decisions);
    }

    /** The other cluster takes over from this one, which gets the primary back without what was written there. */
    void takeBack() {
        decisions++;
        // A call with allow_loss that has not returned yet may rightly overrule the other cluster.
        world.runUntil(Run.RECOVERY_MILLIS,
                () -> !world.answers.awaits("promote_cluster") && world.promises.unwell().isEmpty());
        other.takeOverFrom(
                world.hosts.stream().filter(host -> host.postgres.isPrimary()).findFirst().orElseThrow());
        world.runUntil(world.nowMillis + dice.between(3000, 6000));
        if (dice.chance(0.5)) other.answer(false);
        world.runUntil(world.nowMillis + dice.between(100, 10_000));
        if (world.hosts.stream().anyMatch(host -> host.postgres.isOpen()))
            throw new Promises.Broken("P2: writes are accepted here after another cluster has taken over");
        askUntilOpen();
    }

    private void askUntilOpen() {
        if (world.hosts.stream().anyMatch(host -> host.postgres.isOpen())) return;
        ask("promote_cluster");
        world.in(5000, this::askUntilOpen);
    }

    private void askUntil(String verb, Following wanted, int decision) {
        if (decision != decisions || following(wanted)) return;
        ask(verb);
        world.in(1000, () -> askUntil(verb, wanted, decision));
    }

    /** Operators call again, and two of them at once. */
    private void ask(String verb) {
        for (int i = 0; i < 2; i++) {
            var host = world.hosts.get(dice.below(world.hosts.size()));
            String id = host.state().flatMap(state -> state.cluster().founding()).map(Founding::clusterId).orElse("");
            host.ask(FIRST_REQUEST + requests++, verb, List.of("allow_loss", "discard=" + id));
        }
    }

    /** A node that has just started knows nothing of the log yet, not even that the cluster was founded. */
    private boolean following(Following wanted) {
        return world.hosts.stream().allMatch(host -> !host.present || host.state().map(NodeState::cluster)
                .filter(cluster -> cluster.foundingComplete() && cluster.following() == wanted).isPresent());
    }

    /** Every node streams from the other cluster, and nobody takes writes; else what is missing. */
    String unwell() {
        if (!following(Following.YES)) return "not every node knows that the cluster follows";
        for (var host : world.hosts) {
            if (host.postgres.isOpen()) return host.id + " takes writes";
            boolean streams = host.postgres.isStreaming()
                    && host.postgres.systemIdentifier() == other.data.systemIdentifier;
            if (!host.witness && host.present && !streams) return host.id + " does not follow";
        }
        return "";
    }
}
