package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import pgreplica.cluster.RequiredWal;

/**
 * A primary that loses its data or state directory can take WAL with it that the Raft log requires. The cluster then
 * has to wait (P16) until an operator accepts the loss. The operator here accepts no other loss, so a needless wait
 * still breaks P11.
 */
final class LostWal {
    /** The operator looks so long after the last fault, when the cluster has done what it can do by itself. */
    private static final long LOOKS_AFTER_MILLIS = 20_000;

    private record Loss(Host host, Wal.Branch branch) {}

    private final World world;
    private final List<Loss> losses = new ArrayList<>();

    LostWal(World world) {
        this.world = world;
    }

    /** To be called before the host loses a directory. */
    void note(Host host) {
        losses.add(new Loss(host, host.postgres.wal().branch()));
    }

    void acceptLater(int request) {
        if (!losses.isEmpty()) world.in(LOOKS_AFTER_MILLIS, () -> accept(request));
    }

    private void accept(int request) {
        for (var host : world.hosts) {
            var required = host.state().filter(state -> state.raft().isLeader())
                    .flatMap(state -> state.cluster().required());
            if (host.postgres.isPrimary() || required.filter(this::includes).isEmpty()) continue;
            world.say(host, "IS ASKED to accept the loss");
            host.ask(request, "failover", List.of("allow_loss"));
        }
    }

    /** Whether the primary that required this WAL has lost a directory since, and no other host has the WAL. */
    boolean includes(RequiredWal required) {
        return losses.stream()
                .filter(loss -> loss.host().id.equals(required.primary())
                        && loss.branch().timeline() == required.timeline().number())
                .anyMatch(loss -> world.hosts.stream().filter(other -> other != loss.host())
                        .noneMatch(other -> other.postgres.wal().contains(loss.branch(), required.end().value())));
    }
}
