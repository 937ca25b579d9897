package pgreplica.simulator;

import java.util.List;

/** Checks that a primary which cannot write leaves when a healthy standby streams and has every commit (P13). */
final class IllHealthCheck {
    /** Enough to notice the ailment, and for a handover to another standby that fails first. */
    static final long LIMIT_TIMEOUTS = 20;
    /** A commit is on its way to a standby for less than this. */
    private static final long SENT_WITHIN_MILLIS = 500;

    private final World world;
    private final History history;
    private List<Host> heirs = List.of();
    /** Since when the same standbys could have taken over. */
    private long sinceMillis;

    IllHealthCheck(World world) {
        this.world = world;
        history = world.history;
    }

    void look() {
        var now = history.primary.filter(this::hasToLeave)
                .map(primary -> world.hosts.stream().filter(host -> canReplace(host, primary)).toList())
                .orElse(List.of());
        if (now.isEmpty() || !now.equals(heirs)) sinceMillis = world.nowMillis;
        heirs = now;
        if (!world.isRecent(sinceMillis, LIMIT_TIMEOUTS * history.timeoutMillis())) {
            throw new Promises.Broken("P13: " + history.primary.orElseThrow().id + " is unhealthy and stays primary, "
                    + "although " + heirs.getFirst().id + " streams and has every commit");
        }
    }

    private boolean hasToLeave(Host primary) {
        boolean ails = primary.postgres.isPrimary() && (primary.postgres.diskFails() || primary.load.blocksLog);
        return ails && !history.paused && !history.reconfigures && !history.hadSlowDisks()
                && history.silenceBorneMillis() == 0 && history.reachesMajority(primary);
    }

    private boolean canReplace(Host host, Host primary) {
        if (host == primary || !host.history.isEligible() || host.history.excuse().isPresent()) return false;
        var last = history.commits.reversed().stream()
                .filter(commit -> !world.isRecent(commit.atMillis(), SENT_WITHIN_MILLIS)).findFirst();
        return host.history.streamsWell() && world.network.passes(host, primary)
                && last.map(commit -> commit.isOn(host)).orElse(true);
    }
}
