package pgreplica.simulator;

import java.util.List;
import java.util.Optional;

/** Checks that commits are acknowledged, also while faults last, unless an {@link Excuse} holds (P11). */
final class WritesCheck {
    /** Enough to detect a failure, for several elections, and for quorum_available to do without standbys. */
    static final long LIMIT_TIMEOUTS = 20;
    /** After a slow write a node bears a silent candidate for longer, and remembers that for a minute. */
    private static final long SLOW_DISK_REMEMBERED_MILLIS = 60_000;

    private final World world;
    private final History history;
    private List<Host> majority = List.of();
    /** Since when the same nodes have answered, and no commit was acknowledged. */
    private long waitsSinceMillis;
    private long excusedMillis;
    private Optional<Excuse> excuse = Optional.empty();

    WritesCheck(World world) {
        this.world = world;
        history = world.history;
    }

    boolean clientsWait() {
        if (history.primary.isEmpty()) return true;
        if (history.primary.get().load.isIdle) return !world.isRecent(history.servedMillis, 500);
        return history.commits.isEmpty() || !world.isRecent(history.commits.getLast().atMillis(), 500);
    }

    /** Why clients wait now; empty if they do not, or nothing excuses it. */
    Optional<Excuse> excuse() {
        return excuse;
    }

    void look() {
        var before = excuse;
        excuse = Optional.empty();
        var answering = !clientsWait() ? List.<Host>of()
                : world.hosts.stream().filter(host -> host.history.answers() && history.reachesMajority(host)).toList();
        if (!answering.equals(majority) || answering.isEmpty()) waitsSinceMillis = world.nowMillis;
        majority = answering;
        if (!clientsWait()) return;
        excuse = findExcuse();
        if (!excuse.equals(before)) excuse.ifPresent(history::note);
        if (excuse.isPresent()) excusedMillis = world.nowMillis;
        long millis = world.nowMillis - Math.max(excusedMillis, waitsSinceMillis);
        if (millis > LIMIT_TIMEOUTS * history.timeoutMillis()) {
            throw new Promises.Broken("P11: no commit for " + millis + " ms, although "
                    + majority.stream().map(host -> host.id).toList() + " answer and nothing excuses it");
        }
    }

    private Optional<Excuse> findExcuse() {
        if (history.reconfigures || world.hosts.stream().anyMatch(host -> host.history.rebuilt))
            return Optional.of(Excuse.RECONFIGURATION);
        if (history.paused) return Optional.of(Excuse.OPERATOR_REQUEST);
        if (majority.isEmpty() || !world.network.isClosedGroup(majority)) return Optional.of(Excuse.UNREACHABLE_NODE);
        if (world.isRecent(history.slowDiskMillis, SLOW_DISK_REMEMBERED_MILLIS)) return Optional.of(Excuse.SLOW_DISKS);
        if (world.isRecent(waitsSinceMillis, history.silenceBorneMillis())) return Optional.of(Excuse.OVERLOAD);
        // A server that refuses the other nodes has no standbys. That does not excuse a cluster without a primary.
        if (history.standbysNeeded > 0 && majority.stream()
                .anyMatch(host -> (host.load.refusesLogins || host.load.isUnreachable) && host.postgres.isPrimary()))
            return Optional.of(Excuse.TOO_FEW_STANDBYS);
        var primary = history.primary.orElseThrow();
        for (var host : majority) {
            if (host.postgres.promotion.isUnderWay() || host.postgres.promotion.isFaulty())
                return Optional.of(Excuse.SLOW_PROMOTION);
            if (world.isRecent(primary.history.recoveredMillis, host.limits.graceMillis()))
                return Optional.of(Excuse.CRASH_RECOVERY);
        }
        if (majority.stream().noneMatch(host -> host.history.isEligible())) return Optional.of(Excuse.INELIGIBLE_NODE);
        var healthy = majority.stream().filter(host -> host.history.isHealthy()).toList();
        if (!healthy.stream().allMatch(this::canBePassedOn)) return Optional.of(Excuse.INELIGIBLE_NODE);
        if (history.standbysNeeded > 0) return inSynchronousMode(primary, healthy);
        return healthy.contains(primary) && primary.history.isEligible() ? Optional.empty()
                : inAsynchronousMode(primary, healthy);
    }

    /** Whether a node that may be promoted has this node's WAL, or each of them can fetch it. */
    private boolean canBePassedOn(Host source) {
        var eligible = majority.stream().filter(host -> host.history.isEligible()).toList();
        return eligible.stream().anyMatch(host -> host.postgres.wal().compareProgress(source.postgres.wal()) >= 0)
                || eligible.stream()
                        .allMatch(host -> host.history.canFetchFrom(source) && !host.postgres.receiver.isHindered());
    }

    private Optional<Excuse> inSynchronousMode(Host primary, List<Host> healthy) {
        boolean quorum = world.isStrict();
        long copies = world.hosts.stream().filter(host -> host.present && !host.witness).count();
        boolean degraded = history.degradedForMillis >= 3L * primary.knownTimeoutMillis
                || history.successorServedWithFewer;
        boolean complete = healthy.size() + history.standbysNeeded >= copies
                && (quorum || !degraded || isPromoted(healthy));
        boolean known = complete || healthy.contains(primary) && world.failovers.lastPromoted() == primary;
        long streams = healthy.stream().filter(host -> !host.postgres.receiver.isHindered()
                && healthy.stream().allMatch(other -> world.network.dataFlows(host, other))).count();
        // While all standbys receive WAL, quorum_available waits for the slow ones, too.
        var receiving = majority.stream()
                .filter(host -> host.postgres.isPrimary() || world.isRecent(host.history.receivedMillis, 1000))
                .toList();
        boolean waits = quorum || copies == receiving.size();
        if (!quorum) streams += receiving.stream()
                .filter(host -> !healthy.contains(host) && !host.postgres.receiver.isHindered()).count();
        return known && (!waits || streams > history.standbysNeeded) ? Optional.empty()
                : Optional.of(Excuse.TOO_FEW_STANDBYS);
    }

    private boolean isPromoted(List<Host> hosts) {
        var last = world.failovers.lastPromoted();
        return hosts.contains(last) && last.postgres.isPrimary();
    }

    private Optional<Excuse> inAsynchronousMode(Host primary, List<Host> healthy) {
        var recent = healthy.stream().filter(host -> isRecentEnough(host, primary)).toList();
        if (recent.isEmpty()) return Optional.of(Excuse.REPLICATION_LAG);
        if (recent.stream().noneMatch(host -> host.history.isEligible() || history.hasAllCommits(host)))
            return Optional.of(Excuse.INELIGIBLE_NODE);
        if (healthy.stream().allMatch(host -> host.history.hasFollowed())) return Optional.empty();
        boolean waits = majority.stream().anyMatch(host -> host.limits.limitsLag())
                || healthy.stream().noneMatch(host -> host.history.hasFollowed()) && healthy.stream()
                        .anyMatch(host -> world.isRecent(waitsSinceMillis, host.limits.waitMillis()));
        return waits ? Optional.of(Excuse.RESTARTED_STANDBYS) : Optional.empty();
    }

    private boolean isRecentEnough(Host host, Host primary) {
        if (host.postgres.wal().branch() != history.branch) return false;
        long lag = primary.postgres.wal().end() - host.postgres.wal().completeEnd();
        if (majority.stream().anyMatch(any -> any.limits.limitsLag() && lag > any.limits.lagBytes())) return false;
        boolean handedOver = history.handoverMillis > history.servedMillis - 2 * history.timeoutMillis();
        return history.hasAllCommits(host) || !host.history.fellBehind && !handedOver;
    }
}
