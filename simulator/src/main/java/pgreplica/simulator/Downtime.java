package pgreplica.simulator;

import java.util.Comparator;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.node.state.NodeState;

/** Measures needless downtime and needless failovers, from facts that only the simulator has. */
final class Downtime {
    /** In place of a rule's number, while no node leads. */
    static final int NO_LEADER = 0;
    private static final int HANDS_OVER = 25;
    /** A fault that has ended can still cause a failover for so long. */
    private static final long AFTERMATH_MILLIS = 3000;

    /** By rule: the time without writes while a node had every acknowledged commit and reached a majority. */
    final SortedMap<Integer, Long> millisByRule = new TreeMap<>();
    /** Failovers of a primary that had no fault, and that no operator had asked to leave. */
    long soundFailovers;

    private final World world;
    private Optional<Host> primary = Optional.empty();
    private Wal.Branch branch;
    private long lastCommit;
    private long troubleAtMillis;
    private long openAtMillis;

    Downtime(World world) {
        this.world = world;
    }

    void acknowledged(Host host, Wal.Branch on, long lsn) {
        boolean moved = primary.isPresent() && primary.get() != host;
        if (moved && troubleAtMillis < openAtMillis - AFTERMATH_MILLIS) soundFailovers++;
        lastCommit = on == branch ? Math.max(lastCommit, lsn) : lsn;
        branch = on;
        primary = Optional.of(host);
    }

    /** Zero if the last acknowledged commit is on another branch. */
    long lastAcknowledgedOn(Wal.Branch on) {
        return on == branch ? lastCommit : 0;
    }

    void pass(long millis) {
        if (primary.isEmpty()) return;
        var last = primary.get();
        if (takesWrites(last)) {
            openAtMillis = world.nowMillis;
            if (!isSound(last)) troubleAtMillis = world.nowMillis;
            return;
        }
        var leader = world.hosts.stream().filter(Downtime::isUp).flatMap(host -> host.state().stream())
                .filter(state -> state.raft().isLeader()).max(Comparator.comparing(state -> state.raft().term()));
        // A primary that was replaced restarts, which is no fault of its own.
        boolean replaced = leader.filter(state -> !state.settings().self().equals(last.id)).isPresent();
        if (!replaced && !isSound(last)) troubleAtMillis = world.nowMillis;
        if (world.hosts.stream().noneMatch(Downtime::takesWrites) && world.hosts.stream().anyMatch(this::couldServe)) {
            millisByRule.merge(leader.map(Downtime::rule).orElse(NO_LEADER), millis, Long::sum);
        }
    }

    private static int rule(NodeState state) {
        return state.leadership().rule();
    }

    private static boolean takesWrites(Host host) {
        return host.postgres.isPrimary() && host.postgres.isOpen() && !host.frozen && !host.storage.isPaused();
    }

    private boolean isSound(Host host) {
        return host.postgres.isPrimary() && !host.isStuck() && !host.postgres.diskFails()
                && !host.load.keepsSessionsOut && !world.network.isCut(host)
                && host.state().filter(state -> rule(state) != HANDS_OVER && state.requests().isEmpty()).isPresent();
    }

    private boolean couldServe(Host host) {
        if (!isUp(host) || host.witness || host.storage.isPaused() || host.postgres.diskFails()) return false;
        long reached = world.hosts.stream()
                .filter(other -> other == host || isUp(other) && world.network.isWhole(host, other)).count();
        return 2 * reached > world.present() && host.postgres.hasWritten(branch, lastCommit);
    }

    private static boolean isUp(Host host) {
        return host.isRunning() && !host.frozen;
    }
}
