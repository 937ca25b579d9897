package pgreplica.simulator.explore;

import java.util.function.Predicate;
import pgreplica.node.message.SyncWish;

/** How a search begins: with a cluster that founded itself without a fault, as far as its property wants. */
final class Prologue {
    private static final int MOST_CHOICES = 100_000;

    /** A promise that does not hold even while a cluster is founded. */
    static final class Broken extends RuntimeException {
        private static final long serialVersionUID = 1L;

        Broken(String what) {
            super(what);
        }
    }

    private Prologue() {}

    static Cluster of(Machine machine) {
        var cluster = machine.unfounded();
        for (int i = 0; i < machine.nodes(); i++) cluster = take(machine, cluster, Choice.of(Choice.Kind.BOOT, i));
        if (machine.property == Property.BIRTH) return until(machine, cluster, Prologue::hasPrimary);
        cluster = until(machine, cluster, Prologue::isWell);
        if (machine.property != Property.TURNING_ON) return cluster;
        var off = new Choice(Choice.Kind.CONFIGURE, 0, Machine.WISHES.indexOf(SyncWish.OFF));
        return until(machine, take(machine, cluster, off), Prologue::isWell);
    }

    private static Cluster until(Machine machine, Cluster first, Predicate<Cluster> reached) {
        var cluster = first;
        int turn = 0;
        for (int choices = 0; !reached.test(cluster); choices++) {
            if (choices > MOST_CHOICES) throw new Broken("P11: the cluster does not get well");
            cluster = take(machine, cluster, !cluster.isQuiet() ? Choice.of(Choice.Kind.NEXT)
                    : machine.clock == Clock.SHARED ? Choice.of(Choice.Kind.TIME)
                            : Choice.of(Choice.Kind.TICK, turn++ % machine.nodes()));
        }
        return cluster;
    }

    private static Cluster take(Machine machine, Cluster cluster, Choice choice) {
        var draft = machine.draft(cluster).take(choice);
        if (!draft.broken.isEmpty()) throw new Broken(draft.broken);
        return draft.done();
    }

    private static boolean hasPrimary(Cluster cluster) {
        return cluster.members().stream().anyMatch(member -> member.postgres().isPrimary());
    }

    /** One node is open, every other one streams from it and has all it has, and nothing is under way. */
    static boolean isWell(Cluster cluster) {
        if (!cluster.isQuiet()) return false;
        Member primary = null;
        for (var member : cluster.members()) {
            if (member.postgres().isOpen()) primary = member;
        }
        if (primary == null || !primary.state().cluster().foundingComplete()) return false;
        for (var member : cluster.members()) {
            if (!member.isRunning()) return false;
            boolean follows = member == primary || member.postgres().streaming()
                    && member.postgres().wal().equals(primary.postgres().wal());
            boolean knows = member.state().applied().equals(primary.state().raft().lastPosition());
            if (!follows || !knows) return false;
        }
        return true;
    }
}
