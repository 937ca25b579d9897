package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.Failure;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Event;

/** A shortage that the core has to judge in a cluster that was well: a setting that is too low for replay. */
final class Shortages {
    private static final long LOOK_MILLIS = 200;
    private static final long RESTARTED_WITHIN_MILLIS = 70_000;

    private final World world;
    private final Host primary;
    private final List<Host> standbys;

    Shortages(World world) {
        this.world = world;
        primary = world.hosts.stream().filter(host -> host.postgres.isPrimary()).findFirst().orElseThrow();
        standbys = world.hosts.stream().filter(host -> host != primary && !host.witness).toList();
    }

    /** The primary has raised a setting: replay stops at that record on every standby, until its server restarts. */
    void stopReplay() {
        long began = world.nowMillis;
        var stopped = new ArrayList<>(standbys);
        for (var host : stopped) host.postgres.replayStopsAt = primary.postgres.wal().end();
        while (!stopped.isEmpty()) {
            world.runUntil(world.nowMillis + LOOK_MILLIS);
            // An operator who still brings a longer list of nodes into force waits for nobody, and ends this story.
            if (world.hosts.stream().anyMatch(host -> host.postgres.restartedByOperatorMillis >= began)) {
                for (var host : stopped) host.postgres.replayStopsAt = Long.MAX_VALUE;
                return;
            }
            stopped.removeIf(host -> host.postgres.replayStopsAt == Long.MAX_VALUE);
            for (var host : stopped) {
                if (host.postgres.wal().completeEnd() < host.postgres.replayStopsAt) continue;
                host.give(new Event.ReplayStopped(Failure.LOW_SETTING, 0, false, world.nowMillis - began, Lsn.ZERO,
                        "its primary has more max_connections"));
            }
            var away = standbys.stream().filter(host -> host.postgres.phase() != Phase.STANDBY)
                    .map(host -> host.id).toList();
            if (away.size() > 1) throw new Promises.Broken("P11: " + away + " restart at the same time");
            if (world.nowMillis - began > RESTARTED_WITHIN_MILLIS) {
                throw new Promises.Broken("P11: replay on " + stopped.getFirst().id + " stays stopped");
            }
        }
    }
}
