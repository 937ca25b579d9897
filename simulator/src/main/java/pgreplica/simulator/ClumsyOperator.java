package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import pgreplica.cluster.ClusterState;
import pgreplica.node.state.NodeState;

/**
 * An operator who makes one mistake on a cluster that is well, and takes back only what he did. He never allows a loss,
 * so every promise holds.
 */
final class ClumsyOperator {
    /** Out of the way of the requests among the faults. */
    private static final long FIRST_REQUEST = 2_000_000;
    private static final List<String> VERBS = List.of("failover", "switchover NODE", "pause", "resume",
            "remove_node NODE", "add_node NODE", "force_new_cluster carry_out", "follow_cluster", "promote_cluster");

    private final World world;
    private final Dice dice;
    private final Host victim;
    private long requests = FIRST_REQUEST;
    private Runnable restore = () -> {};

    ClumsyOperator(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
        victim = anyHost();
    }

    /** The day goes on after the snapshot, perhaps with other primaries. */
    void takeSnapshot() {
        restore = Snapshot.take(victim);
        for (int i = dice.below(4); i > 0; i--) {
            ask(anyHost(), dice.chance(0.5) ? "failover" : anyVerb());
            pass(3000);
        }
        pass(3000);
    }

    void makeMistake() {
        switch (dice.below(5)) {
            case 0 -> callAnything();
            case 1 -> replace();
            case 2 -> listOnlyItself();
            default -> setBack();
        }
        pass(5000);
    }

    private void callAnything() {
        for (int i = 0; i < 8; i++) {
            ask(anyHost(), anyVerb());
            pass(1000);
        }
    }

    /** The steps for a machine that is replaced, in any order, and with any of its directories left. */
    private void replace() {
        var steps = new ArrayList<Runnable>(List.of(() -> ask(anyHost(), "remove_node " + victim.id),
                () -> ask(anyHost(), "add_node " + victim.id), this::startAfresh));
        while (!steps.isEmpty()) {
            steps.remove(dice.below(steps.size())).run();
            pass(2000);
        }
    }

    private void startAfresh() {
        victim.losePower();
        if (dice.chance(0.5)) victim.postgres.loseData();
        if (dice.chance(0.5)) victim.loseStateDirectory();
        victim.boot();
    }

    /** It gets the settings of a cluster of one, and perhaps a state directory of that one. */
    private void listOnlyItself() {
        var right = victim.listed;
        world.say(victim, "LISTS ONLY ITSELF");
        victim.listed = right.stream().filter(node -> node.node().equals(victim.id)).toList();
        victim.losePower();
        if (dice.chance(0.5)) victim.loseStateDirectory();
        victim.boot();
        pass(10_000);
        victim.listed = right;
        victim.losePower();
        victim.boot();
    }

    /** A standby is slow meanwhile. Only where the primary is set back may another node be silent as well. */
    private void setBack() {
        if (dice.chance(0.2)) ask(anyHost(), "pause");
        var slow = anyHost();
        slow.postgres.receiver.stall(true);
        pass(700);
        boolean wasPrimary = victim.postgres.isPrimary();
        victim.losePower();
        slow.postgres.receiver.stall(false);
        restore.run();
        if (wasPrimary && dice.chance(0.5)) anyHost().freeze(dice.between(5, 3000));
        pass(dice.chance(0.5) ? 50 : 3000);
        victim.boot();
    }

    /** As {@link Promises#unwell}, and every node has the whole log. Meanwhile he takes back what he called. */
    String unwell() {
        var leader = world.hosts.stream().filter(host -> host.state().filter(one -> one.raft().isLeader()).isPresent())
                .findFirst();
        if (leader.isEmpty()) return "nobody leads";
        var cluster = leader.get().state().map(NodeState::cluster).orElse(ClusterState.EMPTY);
        if (cluster.paused()) ask(leader.get(), "resume");
        for (var gone : cluster.removed()) ask(leader.get(), "add_node " + gone);
        if (cluster.paused() || !world.everyHostVotes()) return "a node does not vote, or failover is paused";
        for (var host : world.hosts) {
            if (host.state().filter(state -> state.cluster().equals(cluster)).isEmpty()) {
                return host.id + " does not have the log";
            }
        }
        return world.promises.unwell();
    }

    private String anyVerb() {
        return VERBS.get(dice.below(VERBS.size())).replace("NODE", anyHost().id.name());
    }

    private void ask(Host host, String call) {
        var words = List.of(call.split(" "));
        world.say(host, "IS ASKED for " + call);
        host.ask(requests++, words.getFirst(), words.subList(1, words.size()));
    }

    private Host anyHost() {
        return world.hosts.get(dice.below(world.hosts.size()));
    }

    private void pass(long atMostMillis) {
        world.runUntil(world.nowMillis + dice.between(1, atMostMillis));
    }
}
