package pgreplica.simulator;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import pgreplica.node.message.SyncWish;

/**
 * One node's promotion never ends however often it is asked for, and that node has the most WAL of those that are left
 * when the primary is lost. All other faults end before a cluster has to be well again; with this one it must do
 * without that node (P11).
 */
final class LastingFault {
    /** After thirty election timeouts a promotion is given up. */
    private static final long WRITABLE_WITHIN_MILLIS = 45_000;

    private final World world;
    private final Dice dice;

    LastingFault(World world, Dice dice) {
        this.world = world;
        this.dice = dice;
    }

    void strike() {
        var primary = primary();
        // If commits wait, that node's extra WAL may have been acknowledged, and then no other node may take over.
        boolean possible = world.present() > 2 && world.everyHostVotes() && primary.isPresent()
                && world.sync.mode() == SyncWish.Mode.OFF
                && world.hosts.stream().allMatch(host -> host.upgradesAtBoot == 0 && !host.witness);
        if (!possible || !dice.chance(0.5)) return;

        var others = world.hosts.stream().filter(host -> host.present && host != primary.get()).toList();
        var ill = others.get(dice.below(others.size()));
        boolean fails = dice.chance(0.5);
        if (fails) ill.postgres.promotion.fail(true);
        else ill.postgres.promotion.hang(true);
        for (var host : others) host.postgres.receiver.stall(host != ill);
        world.runUntil(world.nowMillis + dice.between(100, 1000));
        primary.get().losePower();
        for (var host : others) host.postgres.receiver.stall(false);
        awaitAnother(others);

        if (fails) ill.postgres.promotion.fail(false);
        else ill.postgres.promotion.hang(false);
        primary.get().boot();
    }

    private Optional<Host> primary() {
        return world.hosts.stream().filter(host -> host.postgres.isPrimary() && host.postgres.isOpen())
                .min(Comparator.comparingInt(host -> host.index));
    }

    private void awaitAnother(List<Host> others) {
        // Nodes that remember a stall of an earlier fault bear the primary's silence first.
        long limit = WRITABLE_WITHIN_MILLIS + world.history.silenceBorneMillis();
        long end = world.nowMillis + limit;
        while (primary().isEmpty()) {
            if (world.nowMillis >= end) {
                throw new Promises.Broken(
                        "P11: " + limit / 1000 + " s after the primary was lost one node that is "
                                + "never promoted keeps the other " + (others.size() - 1) + " from taking over");
            }
            world.runUntil(world.nowMillis + 100);
        }
    }
}
