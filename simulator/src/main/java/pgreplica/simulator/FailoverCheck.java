package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.ToLongFunction;
import pgreplica.simulator.History.Commit;

/**
 * Checks which node is promoted, and what is lost by it (P3, P4, P16). A promotion is judged when it is first asked
 * for, and a wrong one breaks the promise when a primary opens on its WAL.
 */
final class FailoverCheck {
    /** A standby is outdated after so many election timeouts without WAL. */
    private static final long STARVED_TIMEOUTS = 5;
    /** The nodes need time to note that. */
    private static final long OUTDATED_TIMEOUTS = STARVED_TIMEOUTS + 1;
    /** Clocks drift, and the nodes learn of a fault a little before or after a client does. */
    private static final long SLACK_MILLIS = 500;
    /** The nodes repeat a failed trial login after this time. */
    private static final long LOGIN_RETRY_MILLIS = 5000;

    private record Verdict(Host host, Optional<String> loss, Optional<String> priority) {}

    private final World world;
    private final History history;
    private final TreeMap<Integer, Verdict> byTimeline = new TreeMap<>();
    private final List<Host> promoted = new ArrayList<>();

    FailoverCheck(World world) {
        this.world = world;
        history = world.history;
    }

    /** The server that was last asked for a promotion. */
    Host lastPromoted() {
        return promoted.getLast();
    }

    void promotes(Host host, int timeline) {
        if (byTimeline.containsKey(timeline)) return;
        byTimeline.put(timeline, new Verdict(host, loss(host).or(() -> lossOfOtherSite(host)), priority(host)));
        promoted.add(host);
        boolean quorum = world.isStrict() && !history.reconfigures && !history.hadSlowDisks()
                && !history.stillCounts(history.lossAllowedMillis);
        long standbys = world.hosts.stream().filter(other -> other != host && !other.witness
                && (other.powered || world.isRecent(other.history.poweredMillis, 3 * history.timeoutMillis()))).count();
        // A primary without enough standbys lets another node try (B9).
        boolean relieves = world.hosts.stream()
                .anyMatch(other -> world.isRecent(other.history.primaryMillis, history.timeoutMillis()));
        if (quorum && !relieves && standbys < history.standbysNeeded)
            throw new Promises.Broken("P11: " + host.id + " is promoted, although too few nodes can confirm a commit");
        host.history.primaryMillis = world.nowMillis;
    }

    void opens(Host host) {
        var wal = host.postgres.wal();
        byTimeline.forEach((timeline, verdict) -> {
            var wrong = verdict.loss().filter(_ -> wal.hasTimeline(timeline))
                    .or(() -> verdict.priority().filter(_ -> wal.timeline() == timeline));
            if (wrong.isPresent()) throw new Promises.Broken(wrong.get() + "; " + host.id + " opens with " + wal);
        });
    }

    private Optional<String> excused(Excuse excuse) {
        history.note(excuse);
        return Optional.empty();
    }

    private Optional<String> loss(Host host) {
        // What is missing on earlier timelines was judged when this WAL forked from them. A commit that its own server
        // has lost had synchronous_commit = off.
        var lost = history.commits.stream()
                .filter(commit -> commit.branch().timeline() >= host.postgres.wal().timeline() && !commit.isOn(host)
                        && commit.by().postgres.hasWritten(commit.branch(), commit.lsn()))
                .toList();
        if (lost.isEmpty()) return Optional.empty();
        if (history.stillCounts(history.lossAllowedMillis)) return excused(Excuse.OPERATOR_REQUEST);
        if (history.reconfigures) return excused(Excuse.RECONFIGURATION);
        String without = host.id + " is promoted without " + lost.size() + " acknowledged commits, although ";
        var first = lost.getFirst();
        if (history.standbysNeeded > 0 && first.isOn(first.by()))
            return Optional.of("P3: " + without + "replication is synchronous");
        if (history.stoppedMillis >= history.servedMillis && !first.by().history.rebuilt)
            return Optional.of("P16: " + without + "the primary was shut down in order");
        return holder(host, first).or(() -> withinGrace(host, first)).or(() -> beyondLimit(host, lost))
                .or(() -> outdated(host, first)).or(() -> tooEarly(host, first))
                .map(why -> "P4: " + without + why).or(() -> excused(Excuse.REPLICATION_LAG));
    }

    /** {@code promote_cluster()} gives up only what no node here has received. */
    private Optional<String> lossOfOtherSite(Host host) {
        var wal = host.postgres.wal();
        if (world.other.filter(site -> site.data.wal.branch() == wal.branch()).isEmpty()) return Optional.empty();
        return world.hosts.stream()
                .filter(other -> other.postgres.wal().branch() == wal.branch()
                        && other.postgres.wal().compareProgress(wal) > 0 && wasAvailable(other, host))
                .findFirst().map(other -> "P4: " + host.id + " is promoted, although " + other.id
                        + " has received more from the other site");
    }

    private Optional<String> holder(Host host, Commit lost) {
        for (var other : world.hosts) {
            if (other.postgres.hasWritten(lost.branch(), lost.lsn()) && wasAvailable(other, host))
                return Optional.of(other.id + " is sound and holds some");
        }
        return Optional.empty();
    }

    private boolean wasAvailable(Host other, Host host) {
        // After an outage of the whole network, all nodes are heard at once.
        boolean together = other.history.cutOffMillis == host.history.cutOffMillis
                && world.isRecent(host.history.cutOffMillis, 2 * SLACK_MILLIS);
        var excuse = together ? other.history.excuse(host.history.cutOffMillis) : other.history.excuse();
        if (!other.history.isEligible() && !host.history.canFetchFrom(other))
            excuse = Optional.of(Excuse.INELIGIBLE_NODE);
        if (excuse.isEmpty() && history.hadSlowDisks()) excuse = Optional.of(Excuse.SLOW_DISKS);
        if (excuse.isEmpty() && !world.network.hasPassed(host, other, together ? 0 : SLACK_MILLIS))
            excuse = Optional.of(Excuse.UNREACHABLE_NODE);
        excuse.ifPresent(history::note);
        return excuse.isEmpty();
    }

    private Optional<String> withinGrace(Host host, Commit lost) {
        var primary = lost.by();
        long crashed = Math.max(primary.history.crashedMillis, primary.history.returnedMillis);
        boolean succeeded = world.hosts.stream()
                .anyMatch(any -> any.postgres.wal().timeline() > lost.branch().timeline());
        if (succeeded || crashed < history.servedMillis || primary.history.rebuilt) return Optional.empty();
        boolean again = promoted.size() > 2 && promoted.reversed().stream().limit(3).allMatch(primary::equals);
        if (again || !world.isRecent(crashed, shortest(Limits::graceMillis)))
            return excused(Excuse.CRASH_RECOVERY);
        // A primary tells of its crash. One that starts has to connect first.
        long since = crashed == primary.history.crashedMillis ? crashed - SLACK_MILLIS : crashed + 100;
        if (history.handoverMillis > history.servedMillis - SLACK_MILLIS) return excused(Excuse.OPERATOR_REQUEST);
        if (history.hadSlowDisks()) return excused(Excuse.SLOW_DISKS);
        if (primary.history.unhealthyMillis > since || !primary.history.isEligible())
            return excused(Excuse.INELIGIBLE_NODE);
        if (primary.history.badPromotionMillis > since) return excused(Excuse.SLOW_PROMOTION);
        // Any node that answers may have led the election.
        boolean heard = primary.history.cutOffMillis < since && !world.isRecent(since, SLACK_MILLIS)
                && world.hosts.stream().filter(any -> any != primary && (any == host || any.history.upMillis > since))
                        .allMatch(any -> any.history.awayMillis < since
                                && world.network.hasPassed(any, primary, world.nowMillis - since));
        return heard ? Optional.of(primary.id + " recovers, and crash_restart_grace has not passed")
                : excused(Excuse.UNREACHABLE_NODE);
    }

    /** The nodes cannot know of the commits of a primary's last moments. */
    private Optional<String> beyondLimit(Host host, List<Commit> lost) {
        if (!host.limits.limitsLag()) return Optional.empty();
        long knownUntil = history.servedMillis - 2 * history.timeoutMillis();
        long bytes = lost.stream().filter(commit -> commit.atMillis() < knownUntil)
                .mapToLong(commit -> commit.lsn() - host.postgres.wal().end()).max().orElse(0);
        if (bytes <= host.limits.lagBytes()) return Optional.empty();
        // An unhealthy primary that hands over judges the loss by its own setting.
        var primary = lost.getFirst().by();
        boolean allows = !primary.limits.limitsLag() || bytes <= primary.limits.lagBytes();
        if (allows && primary.history.unhealthyMillis >= history.servedMillis) return Optional.empty();
        if (history.unreliableMillis > knownUntil) return excused(Excuse.UNREACHABLE_NODE);
        long heardUntil = rememberedMillis(primary) - 2 * history.timeoutMillis();
        if (lost.stream().noneMatch(commit -> commit.atMillis() < heardUntil
                && commit.lsn() - host.postgres.wal().end() > host.limits.lagBytes()))
            return excused(Excuse.RESTARTED_STANDBYS);
        return Optional.of("they are " + bytes + " bytes and its max_failover_lag is " + host.limits.lagBytes());
    }

    /**
     * Until when the nodes that have not restarted since have heard the primary. One that was cut off cannot know that
     * the primary went on. Without such a node, or while they have to wait for the primary, all of its time counts.
     */
    private long rememberedMillis(Host primary) {
        var heard = world.hosts.stream().filter(host -> host != primary && host.powered).map(host -> host.history)
                .filter(its -> its.heardPrimaryMillis > its.startedMillis).toList();
        if (awaitsLastPrimary() && heard.stream().noneMatch(its -> its.toldToFollowMillis > its.startedMillis))
            return history.servedMillis;
        return heard.stream().mapToLong(its -> its.heardPrimaryMillis).max().orElse(history.servedMillis);
    }

    private Optional<String> outdated(Host host, Commit lost) {
        long beyond = host.history.outdatedForMillis - OUTDATED_TIMEOUTS * history.timeoutMillis();
        if (beyond < 0 || host.limits.limitsLag()) return Optional.empty();
        if (history.unreliableMillis > lost.atMillis())
            return excused(Excuse.UNREACHABLE_NODE);
        for (var other : world.hosts) {
            if (other.history.rebuilt) return excused(Excuse.RECONFIGURATION);
            if (other.history.mayHaveForgotten(lost, beyond)) return excused(Excuse.SLOW_DISKS);
        }
        return Optional.of("it had received nothing for " + host.history.outdatedForMillis + " ms");
    }

    /** Standbys that have all restarted know only what another node has heard of the last primary. */
    private Optional<String> tooEarly(Host host, Commit lost) {
        var primary = lost.by();
        boolean wasBack = primary.history.upMillis > history.servedMillis + SLACK_MILLIS && !primary.history.rebuilt;
        if (wasBack || lost.branch() != history.branch || lastPromoted() != primary) return Optional.empty();
        long heard = Long.MAX_VALUE;
        for (var other : world.hosts) {
            if (other == primary || !other.present) continue;
            if (other.history.hasFollowed()) return Optional.empty();
            // A standby that restarted beside the running primary lags like any other until it is outdated.
            if (other.history.isStandbyAgain()
                    && other.history.starvedForMillis < STARVED_TIMEOUTS * history.timeoutMillis())
                return Optional.empty();
            if (other.history.wasCutOffBeforeItStreamed()) return excused(Excuse.RESTARTED_STANDBYS);
            // A primary that is back without its state is waited for only if no standby has its commits.
            if (primary.history.rebuilt && history.hasAllCommits(other)) {
                if (!other.history.isEligible()) return excused(Excuse.INELIGIBLE_NODE);
                if (other.storage.latencyMillis > 0) return excused(Excuse.SLOW_DISKS);
            }
            if (other.history.outlivedPrimary && history.blackoutMillis < history.servedMillis)
                heard = Math.min(heard, other.history.heardPrimaryMillis);
        }
        // The primary tells of each commit at once while a standby is disconnected.
        long delay = host.history.streamedMillis <= lost.atMillis() ? 250 : history.timeoutMillis();
        if (lost.atMillis() > heard - delay) return Optional.empty();
        return awaitsLastPrimary()
                ? Optional.of("all standbys have restarted and last_primary_wait has not passed")
                : excused(Excuse.RESTARTED_STANDBYS);
    }

    boolean awaitsLastPrimary() {
        return world.isRecent(history.servedMillis, shortest(Limits::waitMillis));
    }

    /** Any node that may be promoted can lead the election, and then waits by its own setting. */
    private long shortest(ToLongFunction<Limits> wait) {
        return world.hosts.stream().filter(host -> !host.witness && host.knownPriority > 0).map(host -> host.limits)
                .mapToLong(wait).min().orElse(0) * 98 / 100 - SLACK_MILLIS;
    }

    private Optional<String> priority(Host host) {
        if (host.knownPriority == 0) return Optional.of("P4: " + host.id + " has priority 0");
        for (var other : world.hosts) {
            boolean preferred = other.knownPriority > host.knownPriority && other.history.isEligible()
                    && other.postgres.wal().contains(host.postgres.wal().branch(), host.postgres.wal().end());
            if (!preferred) continue;
            var excuse = excuseForPassingOver(other);
            excuse.ifPresent(history::note);
            if (excuse.isEmpty() && wasAvailable(other, host)) {
                return Optional.of("P4: " + host.id + " is promoted, although " + other.id
                        + " has as much WAL and the higher priority");
            }
        }
        return Optional.empty();
    }

    private Optional<Excuse> excuseForPassingOver(Host other) {
        if (history.reconfigures) return Optional.of(Excuse.RECONFIGURATION);
        if (history.paused || history.stillCounts(history.targetNamedMillis))
            return Optional.of(Excuse.OPERATOR_REQUEST);
        if (world.isRecent(other.history.refusedLoginsMillis, LOGIN_RETRY_MILLIS + SLACK_MILLIS))
            return Optional.of(Excuse.INELIGIBLE_NODE);
        if (world.isRecent(other.history.failedSessionsMillis, SLACK_MILLIS))
            return Optional.of(Excuse.INELIGIBLE_NODE);
        // A primary that still runs chooses among the standbys that stream, and does not choose itself.
        boolean chosen = world.hosts.stream()
                .anyMatch(host -> world.isRecent(host.history.primaryMillis, SLACK_MILLIS) && host.isRunning());
        if (other.history.primaryMillis >= history.servedMillis) return Optional.of(Excuse.INELIGIBLE_NODE);
        boolean lagged = chosen && history.stillCounts(other.history.badStreamMillis)
                || history.degradedForMillis > history.timeoutMillis();
        return lagged ? Optional.of(Excuse.REPLICATION_LAG) : Optional.empty();
    }
}
