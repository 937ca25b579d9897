package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * A primary that loses its data or state directory can take WAL with it that the Raft log requires. The cluster then
 * has to wait (P16) until an operator accepts the loss. The operator here accepts no other loss, so a needless wait
 * still breaks P11.
 */
final class LostWal {
    /** The operator looks so long after the last fault, when the cluster has done what it can do by itself. */
    private static final long LOOKS_AFTER_MILLIS = 20_000;

    private record Loss(Host host, Wal.Branch branch, long end) {}

    private final World world;
    private final List<Loss> losses = new ArrayList<>();

    LostWal(World world) {
        this.world = world;
    }

    /** To be called before the host loses a directory. */
    void note(Host host) {
        var wal = host.postgres.wal();
        boolean wroteIt = world.history.primary.equals(Optional.of(host)) && wal.branch() == world.history.branch;
        long end = Math.max(wal.completeEnd(), wroteIt ? host.postgres.observer.commitsEnd : 0);
        losses.add(new Loss(host, wal.branch(), end));
    }

    void acceptLater(int request) {
        if (!losses.isEmpty()) world.in(LOOKS_AFTER_MILLIS, () -> accept(request));
    }

    private void accept(int request) {
        if (!isMissed() || world.hosts.stream().anyMatch(host -> host.postgres.isPrimary())) return;
        for (var host : world.hosts) {
            world.say(host, "IS ASKED to accept the loss");
            host.ask(request, "failover", List.of("allow_loss"));
        }
    }

    /** Whether a host that lost a directory had WAL that no other one has, and no primary has served without it. */
    boolean isMissed() {
        return losses.stream().filter(loss -> loss.branch().timeline() >= world.history.branch.timeline())
                .anyMatch(loss -> world.hosts.stream().filter(other -> other != loss.host())
                        .noneMatch(other -> other.postgres.wal().contains(loss.branch(), loss.end())));
    }
}
