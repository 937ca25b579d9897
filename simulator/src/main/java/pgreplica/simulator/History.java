package pgreplica.simulator;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import pgreplica.node.message.SyncWish;

/**
 * What clients, operators and faults have done so far. {@link FailoverCheck} and {@link WritesCheck} judge by this
 * alone, because a node's own state would excuse its own bugs.
 */
final class History {
    static final long NEVER = Long.MIN_VALUE / 2;
    /** A request can take effect for so long after the call. */
    private static final long REQUEST_MILLIS = 9000;
    /** A change of the configuration reaches all nodes within this time. */
    private static final long RELOAD_MILLIS = 2500;
    private static final long COMPLETE_FOR_MILLIS = 900;
    /** From docs/limits.md, as are the numbers in {@link #stalls}. */
    private static final long STALL_REMEMBERED_MILLIS = 600_000;
    /** From docs/internals/next-primary.md: for so many election timeouts, a failed successor is not tried again. */
    private static final long FAILED_HANDOVER_TIMEOUTS = 5;

    /** A commit whose client was told. */
    record Commit(Host by, Wal.Branch branch, long lsn, long atMillis) {
        boolean isOn(Host host) {
            return host.postgres.wal().contains(branch, lsn);
        }
    }

    private final World world;
    private SyncWish sync = SyncWish.OFF;
    private String sortedBy = "";
    private long reconfiguresUntilMillis;
    private long incompleteMillis;
    private long longestSilenceMillis;
    private long stalledMillis = NEVER;
    private long pausedMillis = NEVER;
    private long restartMillis = NEVER;

    /** Those that no primary has opened without. */
    final List<Commit> commits = new ArrayList<>();
    final Map<Excuse, Long> excused = new EnumMap<>(Excuse.class);
    /** The last primary that served, its WAL, and where its commits end, acknowledged or not. */
    Optional<Host> primary = Optional.empty();
    Wal.Branch branch;
    long commitsEnd;
    long servedMillis = NEVER;
    /** When every standby last streamed, in the configured mode. */
    long completeMillis = NEVER;
    /** How many standbys a commit waited for then. */
    int standbysNeeded;
    /** For how long primaries have had fewer standbys than that since. */
    long degradedForMillis;
    /** Whether a successor has served with fewer since. It need not wait for a predecessor that has failed. */
    boolean successorServedWithFewer;
    private Optional<Host> primaryWhenComplete = Optional.empty();
    boolean reconfigures = true;
    boolean paused;
    long lossAllowedMillis = NEVER;
    long targetNamedMillis = NEVER;
    long handoverMillis = NEVER;
    private long failoverAskedMillis = NEVER;
    long stoppedMillis = NEVER;
    long blackoutMillis = NEVER;
    long unreliableMillis = NEVER;
    long slowDiskMillis = NEVER;

    History(World world) {
        this.world = world;
    }

    void note(Excuse excuse) {
        excused.merge(excuse, 1L, Long::sum);
    }

    void asked(String verb, List<String> arguments) {
        if (arguments.contains("allow_loss")) lossAllowedMillis = world.nowMillis;
        switch (verb) {
            case "resume", "can_take_over" -> {}
            case "failover" -> failoverAskedMillis = world.nowMillis;
            case "restart" -> restartMillis = world.nowMillis;
            case "switchover" -> targetNamedMillis = world.nowMillis;
            case "pause" -> {
                paused = true;
                pausedMillis = world.nowMillis;
            }
            case "follow_cluster", "force_new_cluster", "adopt" -> {
                lossAllowedMillis = world.nowMillis;
                reconfigure(REQUEST_MILLIS);
            }
            default -> reconfigure(REQUEST_MILLIS);
        }
    }

    /** {@code resume()} has returned. A {@code pause()} of a moment ago may still overtake it. */
    void resumed() {
        paused &= world.isRecent(pausedMillis, RELOAD_MILLIS);
    }

    /** Nodes, their data or the mode are changed. That lasts until the cluster is complete again. */
    void reconfigure(long atLeastMillis) {
        reconfigures = true;
        reconfiguresUntilMillis = Math.max(reconfiguresUntilMillis, world.nowMillis + atLeastMillis);
    }

    /** Whether a request of that time may be behind the present change of the primary. */
    boolean stillCounts(long askedMillis) {
        return askedMillis > completeMillis - 3 * REQUEST_MILLIS && askedMillis != NEVER;
    }

    /** A primary shuts down on request. It can leave word only with a majority. */
    void stopsInOrder(Host host) {
        if (host.history.excuse().isEmpty() && !hadSlowDisks()) stoppedMillis = world.nowMillis;
    }

    private boolean remembersStall() {
        return world.isRecent(stalledMillis, STALL_REMEMBERED_MILLIS * 101 / 100);
    }

    /** How long the nodes may bear a silent primary because one has stalled; zero if none has. */
    long silenceBorneMillis() {
        return remembersStall() ? longestSilenceMillis : 0;
    }

    /** The primary on this host has stood still for so long, or may in its next write. */
    void stalls(Host host, long millis) {
        long silence = Math.clamp(4 * millis, 5L * host.knownTimeoutMillis, 30L * host.knownTimeoutMillis);
        longestSilenceMillis = Math.max(silenceBorneMillis(), silence);
        stalledMillis = world.nowMillis;
    }

    boolean hadSlowDisks() {
        return world.isRecent(slowDiskMillis, 8 * timeoutMillis());
    }

    long timeoutMillis() {
        long most = 0;
        for (var host : world.hosts) most = Math.max(most, host.knownTimeoutMillis);
        return most;
    }

    boolean sortsAsTheData(Host host) {
        return sortedBy.isEmpty() || sortedBy.equals(host.collation);
    }

    boolean hasAllCommits(Host host) {
        return host.postgres.wal().contains(branch, commitsEnd);
    }

    boolean reachesMajority(Host host) {
        int reached = 1;
        for (var other : world.hosts) {
            if (other != host && other.history.answers() && world.network.passes(host, other)) reached++;
        }
        return host.powered && !host.frozen && 2 * reached > world.present();
    }

    void opens(Host host) {
        primary = Optional.of(host);
        branch = host.postgres.wal().branch();
        commitsEnd = host.postgres.observer.commitsEnd;
        servedMillis = world.nowMillis;
        sortedBy = host.collation;
        for (var each : world.hosts) each.history.outdatedForMillis = 0;
        commits.removeIf(commit -> !host.postgres.hasWritten(commit.branch(), commit.lsn()));
    }

    void pass(long millis) {
        if (!world.sync.equals(sync) || world.other.isPresent()) reconfigure(RELOAD_MILLIS);
        sync = world.sync;
        if (world.network.isUnreliable()) unreliableMillis = world.nowMillis;
        if (world.answers.awaitsHandover() || isTurnOfThePrimary()) handoverMillis = world.nowMillis;
        boolean powered = false;
        for (var host : world.hosts) {
            host.history.look();
            powered |= host.powered;
            if (host.planned.stopWaits() || host.planned.shutsDown()) handoverMillis = world.nowMillis;
            if (host.storage.isTroubled()) slowDiskMillis = world.nowMillis;
            if (!host.postgres.isPrimary()) continue;
            if (host.storage.slowWriteMillis() > 0) stalls(host, host.storage.slowWriteMillis());
            if (goodStreams() < standbysNeeded) degradedForMillis += millis;
        }
        if (!powered) blackoutMillis = world.nowMillis;
        var serving = primary.filter(host -> host.postgres.isPrimary() && host.postgres.isOpen() && !host.frozen);
        if (serving.isPresent()) serves(serving.get(), millis);
        else incompleteMillis = world.nowMillis;
    }

    /** Whether a recent {@code restart()} has yet to restart a server. */
    boolean restartGoesOn() {
        return world.isRecent(restartMillis, Run.RECOVERY_MILLIS)
                && world.hosts.stream().anyMatch(host -> host.history.startedMillis <= restartMillis);
    }

    /** Whether a handover was asked for lately, and each of these standbys that may take over was away. */
    boolean hasJustFailedToHandOver(List<Host> standbys) {
        long lately = FAILED_HANDOVER_TIMEOUTS * timeoutMillis();
        long asked = Math.max(failoverAskedMillis, targetNamedMillis);
        return world.isRecent(Math.max(handoverMillis, asked), lately) && standbys.stream()
                .allMatch(host -> host.priority == 0 || world.isRecent(host.history.awayMillis, lately));
    }

    /** {@code restart()} goes on when its caller's server has restarted, and ends with a handover. */
    private boolean isTurnOfThePrimary() {
        return world.isRecent(restartMillis, Run.RECOVERY_MILLIS) && world.hosts.stream()
                .allMatch(host -> host.postgres.isPrimary() != (host.history.startedMillis > restartMillis));
    }

    private int goodStreams() {
        int streams = 0;
        for (var host : world.hosts) {
            if (host.history.streamsWell()) streams++;
        }
        return streams;
    }

    private void serves(Host host, long millis) {
        servedMillis = world.nowMillis;
        commitsEnd = host.postgres.observer.commitsEnd;
        int standbys = 0;
        boolean complete = world.nowMillis > reconfiguresUntilMillis && slowDiskMillis != world.nowMillis;
        for (var other : world.hosts) {
            if (other == host || !other.present) continue;
            other.history.lookAt(host, millis);
            complete &= other.history.heardPrimaryMillis == world.nowMillis;
            if (!other.witness) standbys++;
        }
        int needed = world.standbysWanted();
        if (!primaryWhenComplete.equals(Optional.of(host)) && host.postgres.sync.readers.standbys() < needed)
            successorServedWithFewer = true;
        if (!complete || goodStreams() < standbys || !host.postgres.sync.readers.waitFor(needed, standbys)) {
            incompleteMillis = world.nowMillis;
        } else if (!world.isRecent(incompleteMillis, COMPLETE_FOR_MILLIS)) {
            completeMillis = world.nowMillis;
            standbysNeeded = needed;
            degradedForMillis = 0;
            successorServedWithFewer = false;
            primaryWhenComplete = Optional.of(host);
            reconfigures = false;
            for (var each : world.hosts) each.history.rebuilt = false;
        }
    }
}
