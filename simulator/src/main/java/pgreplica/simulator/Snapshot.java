package pgreplica.simulator;

/** A snapshot of a machine: its data directory and its state directory at one moment. */
final class Snapshot {
    private Snapshot() {}

    /** Returns what sets the machine back, once it is off. The node cannot tell. */
    static Runnable take(Host host) {
        host.world.say(host, "GETS A SNAPSHOT");
        var state = host.disk.snapshot();
        var data = host.postgres.data().copy();
        return () -> {
            host.world.say(host, "IS SET BACK to " + data.wal);
            host.world.history.reconfigure(0);
            state.run();
            host.postgres.data().setTo(data);
        };
    }
}
