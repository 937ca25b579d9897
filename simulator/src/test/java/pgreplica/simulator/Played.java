package pgreplica.simulator;

import java.util.List;
import java.util.function.Consumer;

/** A cluster that is complete, for a test that plays one story on it. */
final class Played {
    final StringBuilder trace = new StringBuilder();
    final World world;
    final Host primary;
    final List<Host> standbys;

    Played(int nodes, Consumer<World> settings) {
        world = new World(1, nodes, true, trace::append);
        world.tellsWrites = true;
        settings.accept(world);
        world.hosts.forEach(Host::boot);
        world.start();
        world.runUntil(15_000);
        primary = world.history.primary.orElseThrow();
        standbys = world.hosts.stream().filter(host -> host != primary).toList();
        trace.setLength(0);
    }

    Played() {
        this(3, _ -> {});
    }

    void pass(long millis) {
        world.runUntil(world.nowMillis + millis);
    }

    void cutStreamsFor(long millis) {
        world.network.cutStreams(primary, true);
        pass(millis);
    }
}
