package pgreplica.simulator;

import static pgreplica.simulator.History.NEVER;

import java.util.Optional;
import pgreplica.instance.Observation.Phase;

/** What has happened to one machine and its server. Each time is the last moment at which something was so. */
final class HostHistory {
    /** A node that comes back needs a moment to connect and to be heard. */
    private static final long HEARD_WITHIN_MILLIS = 400;
    /** A handover that a fault has spoilt is tried again after five election timeouts. */
    private static final long RETRIED_WITHIN_TIMEOUTS = 8;
    private static final long LONGEST_CLONE_PAUSE_MILLIS = 60_000;

    private final Host host;
    private final World world;
    private long walEnd;
    private boolean away;
    private long leftMillis = NEVER;
    private boolean restartsByItself;
    private long disturbedMillis = NEVER;
    private long erraticDiskMillis = NEVER;
    private long slowDiskMillis = NEVER;
    private long stalledMillis = NEVER;
    private long latencyMillis;
    private long noFailingCloneMillis;

    long poweredMillis = NEVER;
    long upMillis = NEVER;
    long recoveredMillis = NEVER;
    long awayMillis = NEVER;
    long cutOffMillis = NEVER;
    long unhealthyMillis = NEVER;
    long refusedLoginsMillis = NEVER;
    long failedSessionsMillis = NEVER;
    long badPromotionMillis = NEVER;
    long badStreamMillis = NEVER;
    long toldToFollowMillis = NEVER;
    long streamedMillis = NEVER;
    long receivedMillis = NEVER;
    long heardPrimaryMillis = NEVER;
    long primaryMillis = NEVER;
    /** The WAL receiver was stopped for an election. */
    long sealedMillis = NEVER;
    /** The start of the postmaster. A crash of a backend does not end it. */
    long startedMillis = NEVER;
    /** A backend of the primary here crashed, and nothing else has happened to the server since. */
    long crashedMillis = NEVER;
    /** The first start since a primary served, if nothing has happened to the server since. */
    long returnedMillis = NEVER;
    /** When a clone that fails on this disk is tried again at the latest. Its pause doubles with each attempt. */
    long cloneRetryMillis = NEVER;
    /** A directory was lost or replaced since the cluster was last complete. */
    boolean rebuilt;
    /** For how long a primary has served while this standby lacked a commit and received nothing. */
    long starvedForMillis;
    /** The same, without the time in which another standby that streamed had no more. */
    long outdatedForMillis;
    /** The standby was starved for long, and has not caught up since. */
    boolean fellBehind;
    /** The machine ran when a primary last served. */
    boolean outlivedPrimary;

    HostHistory(Host host) {
        this.host = host;
        world = host.world;
    }

    boolean answers() {
        return host.isRunning() && !host.isStuck();
    }

    /** Whether its WAL position can be believed. */
    boolean isHealthy() {
        // Failed trial sessions excuse passing over a node, but not a cluster that stays without a primary.
        boolean givesWay = host.load.keepsSessionsOut
                && world.hosts.stream().anyMatch(other -> !other.witness && !other.load.keepsSessionsOut);
        return !host.witness && !host.postgres.diskFails() && !givesWay && !host.load.blocksLog
                && !host.storage.fsyncOff;
    }

    boolean isEligible() {
        return isHealthy() && host.knownPriority > 0 && world.history.sortsAsTheData(host);
    }

    /** Whether nothing has lately kept this standby from streaming that standby's WAL. */
    boolean canFetchFrom(Host source) {
        long lately = RETRIED_WITHIN_TIMEOUTS * world.history.timeoutMillis();
        return host.postgres.wal().branch() == source.postgres.wal().branch() && !world.isRecent(stalledMillis, lately)
                && !world.isRecent(source.history.primaryMillis, lately) && !source.load.refusesLogins
                && !source.load.refusesStandbys
                && world.network.couldStream(host, source, lately);
    }

    /** Why a failover may go ahead without this node now. */
    Optional<Excuse> excuse() {
        return excuse(world.nowMillis - HEARD_WITHIN_MILLIS);
    }

    /** The same, if the node would have been heard had it been back at that time. */
    Optional<Excuse> excuse(long backMillis) {
        long retry = RETRIED_WITHIN_TIMEOUTS * world.history.timeoutMillis();
        if (rebuilt) return Optional.of(Excuse.RECONFIGURATION);
        if (!isHealthy() || world.isRecent(unhealthyMillis, retry)) return Optional.of(Excuse.INELIGIBLE_NODE);
        if (world.isRecent(badPromotionMillis, retry)) return Optional.of(Excuse.SLOW_PROMOTION);
        boolean unheard = isAway() || awayMillis > backMillis;
        return unheard || world.isRecent(leftMillis, retry) ? Optional.of(Excuse.UNREACHABLE_NODE) : Optional.empty();
    }

    /** A fault has struck the server, however briefly. */
    void disturbed() {
        restartsByItself = false;
        crashedMillis = NEVER;
        returnedMillis = NEVER;
        disturbedMillis = world.nowMillis;
        leftMillis = world.nowMillis;
        awayMillis = world.nowMillis;
    }

    void starts() {
        if (startedMillis < world.history.servedMillis && recoveredMillis < world.history.servedMillis)
            returnedMillis = world.nowMillis;
        startedMillis = world.nowMillis;
    }

    void crashed() {
        boolean served = host.postgres.isOpen() && excuse().isEmpty();
        disturbed();
        if (served) crashedMillis = world.nowMillis;
    }

    /** A node that interrupts its own promotion has no excuse for being away. */
    void restarts() {
        returnedMillis = NEVER;
        restartsByItself = !away && (host.postgres.promotion.isUnderWay()
                || host.postgres.isPrimary() && host.postgres.wal().branch() != world.history.branch);
    }

    private boolean isAway() {
        if (!world.history.reachesMajority(host)) return true;
        return !restartsByItself && (!answers() || !host.postgres.isUp() || host.postgres.receiver.isWriting());
    }

    void look() {
        long now = world.nowMillis;
        var postgres = host.postgres;
        if (postgres.isUp()) restartsByItself = false;
        if (host.powered) poweredMillis = now;
        if (postgres.isUp()) upMillis = now;
        if (postgres.phase() == Phase.STARTING) recoveredMillis = now;
        if (host.storage.isErratic()) erraticDiskMillis = now;
        if (host.storage.latencyMillis > 0) slowDiskMillis = now;
        latencyMillis = Math.max(latencyMillis, host.storage.latencyMillis);
        boolean was = away;
        away = isAway();
        if (away) awayMillis = now;
        if (away && (!was || world.network.isUnreliable())) leftMillis = now;
        if (away && !world.history.reachesMajority(host)) cutOffMillis = now;
        if (!isHealthy()) unhealthyMillis = now;
        if (host.load.refusesLogins) refusedLoginsMillis = now;
        if (host.load.keepsSessionsOut) failedSessionsMillis = now;
        if (!postgres.hasUnfinishedWork() || !postgres.diskFails()) noFailingCloneMillis = now;
        else cloneRetryMillis = now + Math.min(now - noFailingCloneMillis, LONGEST_CLONE_PAUSE_MILLIS);
        if (postgres.receiver.isStalled() || postgres.replayStopsAt != Long.MAX_VALUE) stalledMillis = now;
        if (postgres.promotion.isFaulty()) badPromotionMillis = now;
        if (postgres.phase() == Phase.PRIMARY || postgres.promotion.isUnderWay()) primaryMillis = now;
        if (postgres.isStreaming() && postgres.receiver.followsAPrimary()) streamedMillis = now;
        // A cluster that follows another one is never complete.
        if (postgres.isStreaming() && postgres.receiver.upstream().equals(OtherSite.PRIMARY.name())) rebuilt = false;
        rebuilt |= postgres.hasUnfinishedWork();
        if (postgres.wal().end() == walEnd) return;
        walEnd = postgres.wal().end();
        receivedMillis = now;
        starvedForMillis = 0;
        outdatedForMillis = 0;
    }

    /** Called while another host serves as the primary. */
    void lookAt(Host primary, long passedMillis) {
        if (answers() && world.network.passes(host, primary)) heardPrimaryMillis = world.nowMillis;
        outlivedPrimary = host.powered;
        if (host.witness) return;
        if (!streamsWell()) badStreamMillis = world.nowMillis;
        if (host.postgres.wal().compareProgress(primary.postgres.wal()) >= 0) {
            fellBehind = false;
            return;
        }
        starvedForMillis += passedMillis;
        fellBehind |= starvedForMillis > 3L * primary.knownTimeoutMillis;
        if (starvedForMillis > passedMillis && isBehindAllThatStream(primary)) outdatedForMillis += passedMillis;
    }

    boolean streamsWell() {
        return host.postgres.isStreaming() && !host.frozen && !host.postgres.receiver.isHindered();
    }

    private boolean isBehindAllThatStream(Host primary) {
        boolean leaves = primary.postgres.diskFails() || world.history.handoverMillis == world.nowMillis;
        if (leaves || world.history.hasAllCommits(host)) return false;
        for (var other : world.hosts) {
            if (other == host || other == primary || other.witness) continue;
            boolean silent = other.history.starvedForMillis >= starvedForMillis - primary.knownTimeoutMillis;
            if (!silent && Math.min(other.postgres.wal().completeEnd(), other.postgres.replayStopsAt) <= walEnd)
                return false;
        }
        return true;
    }

    /** Whether the server has streamed from the last primary since its postmaster started. */
    boolean hasFollowed() {
        return streamedMillis > startedMillis;
    }

    /** Whether the last primary took this server as its standby after its start, and was heard to its end. */
    boolean isStandbyAgain() {
        return !host.witness && toldToFollowMillis > startedMillis && heardPrimaryMillis >= world.history.servedMillis
                && heardPrimaryMillis > startedMillis;
    }

    /** Whether the last primary took this server as its standby after its start, and went on without being heard. */
    boolean wasCutOffBeforeItStreamed() {
        return !hasFollowed() && Math.min(toldToFollowMillis, heardPrimaryMillis) > startedMillis
                && Math.max(toldToFollowMillis, heardPrimaryMillis) < world.history.servedMillis;
    }

    /** Whether this node's disk may have failed to store that a standby is outdated, given so much time for it. */
    boolean mayHaveForgotten(History.Commit since, long millis) {
        if (erraticDiskMillis > since.atMillis()) return true;
        if (Math.min(slowDiskMillis, disturbedMillis) < since.atMillis() || millis >= 12 * latencyMillis) return false;
        // If all have forgotten it, none counts as a recent standby, and they wait for the last primary.
        // Among five nodes, a majority that has forgotten it can also replace the log of one that has stored it.
        return !world.failovers.awaitsLastPrimary() || world.hosts.stream()
                .anyMatch(other -> other != since.by() && other.history.hasFollowed()
                        && (world.present() >= 5 || other.history.disturbedMillis < world.history.servedMillis
                                || other.history.heardPrimaryMillis < world.history.servedMillis));
    }
}
