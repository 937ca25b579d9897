package pgreplica.simulator;

import java.util.List;
import java.util.Optional;
import pgreplica.cluster.Founding;
import pgreplica.node.state.NodeState;

/**
 * All nodes but one are lost for good, and an operator lets that one go on alone (B15). Some of the others come back
 * all the same, as they were, before they are made afresh.
 */
final class LostMajority {
    /** Out of the way of the requests among the faults. */
    private static final long FIRST_REQUEST = 1_000_000;

    private final World world;
    private final Dice dice;
    private final Host survivor;

    LostMajority(World world, Dice dice, Host survivor) {
        this.world = world;
        this.dice = dice;
        this.survivor = survivor;
    }

    void strike() {
        world.say(survivor, "IS LEFT ALONE");
        for (var host : world.hosts) {
            if (host != survivor) world.in(dice.between(0, 1000), () -> lose(host));
        }
        if (dice.chance(0.4)) {
            survivor.losePower();
            world.in(dice.between(100, 3000), survivor::boot);
        }
        world.in(1000, () -> ask(0));
    }

    /** Loses the host for good: a start that a fault has scheduled does not bring it back. */
    private static void lose(Host host) {
        host.losePower();
        host.lost = true;
    }

    /** Repeats the request until the others have been silent for long enough. */
    private void ask(int times) {
        if (isAlone()) {
            for (var host : world.hosts) {
                if (host != survivor) world.in(dice.between(0, 8000), () -> comeBack(host));
            }
            return;
        }
        survivor.ask(FIRST_REQUEST + times, "force_new_cluster", List.of("carry_out"));
        world.in(500, () -> ask(times + 1));
    }

    private boolean isAlone() {
        return survivor.state().map(NodeState::raft).filter(raft -> raft.configuration().members().size() == 1)
                .isPresent();
    }

    private void comeBack(Host host) {
        host.lost = false;
        if (dice.chance(0.5)) host.boot();
        world.in(dice.between(0, 5000), () -> {
            boolean votes = hasJoined(host);
            if (votes && host.postgres.isStreaming()) return;
            host.losePower();
            host.postgres.loseData();
            // Nobody takes the state of a server that votes again: of two voters it would be one too many.
            if (!votes && dice.chance(0.5)) host.loseStateDirectory();
            // Fresh servers that name only each other would found a cluster of their own.
            if (host.listed.stream().noneMatch(node -> node.node().equals(survivor.id))) host.listed = world.listed;
            host.boot();
        });
    }

    private boolean hasJoined(Host host) {
        return clusterOf(host).isPresent() && clusterOf(host).equals(clusterOf(survivor));
    }

    private static Optional<String> clusterOf(Host host) {
        return host.state().flatMap(state -> state.cluster().founding()).map(Founding::clusterId);
    }
}
