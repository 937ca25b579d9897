package pgreplica.failover;

import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import pgreplica.base.NodeId;

/**
 * One line of the failover policy. A leader tries the rules in order; the first that matches decides. {@code why} is
 * the log line, the row of {@code pg_replica.rules()} and the documentation at once; {@code detail} adds the names and
 * numbers of the moment.
 */
public record Rule(int id, Predicate<View> when, Decision decision, String condition, String why,
        Function<View, String> detail) {
    /** The numbers of the rules that other classes refer to. */
    public static final int NO_STANDBYS = 28;
    public static final int PROMOTION_RUNS = 60;
    public static final int PRIMARY_RECOVERS = 80;
    public static final int REPORTS_MISSING = 90;
    public static final int OLD_DATA = 95;
    public static final int LAST_PRIMARY = 97;
    public static final int COULD_NOT_COMMIT = 135;

    public static final List<Rule> ALL = List.of(
            new Rule(10, v -> !v.ownTermCommitted(), Decision.WAIT,
                    "no entry of this term is committed",
                    "a new leader first commits a Raft entry, to be sure that it knows all earlier decisions"),
            new Rule(20, v -> v.missingFounders().isPresent(), Decision.WAIT,
                    "a node of the new cluster has not joined",
                    "the new cluster gets a primary when all of its nodes have joined",
                    v -> "waiting for " + v.missingFounders().orElse("")),
            new Rule(22, View::followsAnotherCluster, Decision.WAIT,
                    "the cluster follows another one",
                    "nobody becomes primary here before an operator calls promote_cluster()"),
            new Rule(23, v -> v.replacedBy().isPresent(), Decision.WAIT,
                    "another cluster has taken over, or may have",
                    "no node here becomes primary, because two clusters could then accept writes",
                    v -> v.replacedBy().orElse("")),
            new Rule(24, v -> v.stillReceiving().isPresent(), Decision.WAIT,
                    "a node still receives WAL from the cluster that was followed",
                    "a node that still receives could get more WAL than the next primary has",
                    v -> text(v.stillReceiving())),
            new Rule(25, v -> v.handingOverTo().isPresent(), Decision.WAIT,
                    "leadership is on its way to another node",
                    "another node is about to take over, so this one decides nothing more",
                    v -> text(v.handingOverTo())),
            new Rule(27, v -> v.servesHere() && !v.paused() && v.ailment().isPresent() && v.heir().isPresent(),
                    Decision.LEAVE,
                    "the primary here is not healthy, a standby is",
                    "clients cannot connect or commit here, and could do both on a standby",
                    v -> v.ailment().orElse("") + "; " + text(v.heir()) + " takes over"),
            new Rule(NO_STANDBYS, v -> !v.paused() && v.needsRelief(), Decision.HAND_OVER_TO_RELIEF,
                    "commits cannot wait for enough standbys here",
                    "standbys cannot stream from here, or this server does not apply synchronous_standby_names",
                    v -> text(v.successor())),
            new Rule(30, View::servesHere, Decision.SERVE,
                    "this node is the primary",
                    "this node was elected primary, and no other node has been elected since"),
            new Rule(40, View::outdatedPrimaryHere, Decision.RESTART,
                    "an outdated primary runs here",
                    "a later timeline was reserved, so what this primary writes could be lost"),
            new Rule(50, v -> !v.paused() && v.promotionOverdue() && v.successor().isPresent(),
                    Decision.HAND_OVER_TO_SUCCESSOR,
                    "the promotion here is overdue and another node can take over",
                    "a promotion that does not end must not keep the cluster without a primary",
                    v -> "handing over to " + text(v.successor())),
            new Rule(PROMOTION_RUNS, View::promoting, Decision.WAIT,
                    "a promotion is under way here",
                    "this node was elected primary, and PostgreSQL is being promoted"),
            new Rule(70, v -> v.awaitedReports().isPresent(), Decision.WAIT,
                    "a connected node has not reported",
                    "a node that is connected may hold more WAL; its report is awaited for a moment",
                    v -> v.awaitedReports().orElse("")),
            new Rule(PRIMARY_RECOVERS, v -> v.recoveringPrimary().isPresent(), Decision.WAIT,
                    "the last primary recovers by itself",
                    "the last primary is in crash recovery and may have the only copy of the newest commits, so it is "
                            + "waited for up to crash_restart_grace",
                    v -> text(v.recoveringPrimary())),
            new Rule(82, v -> v.standsIn() && v.returned().isPresent(), Decision.HAND_OVER_TO_RETURNED,
                    "failover is paused, and the last primary is back",
                    "while an operator has paused failover, the node that was primary goes on",
                    v -> text(v.returned())),
            new Rule(84, View::standsIn, Decision.WAIT,
                    "failover is paused",
                    "automatic failover is paused, so the cluster waits for the last primary; start it, or call "
                            + "pg_replica.resume()",
                    v -> v.lossBytes() == 0 ? "" : "it had at least " + v.lossBytes() + " bytes more WAL"),
            new Rule(85, v -> v.reportsMissing() > 0 && v.successor().isPresent()
                    && (v.ahead() || v.selfObstacle().isPresent() || isFetchedByBetter(v)),
                    Decision.HAND_OVER_TO_SUCCESSOR,
                    "a synchronous standby is ahead of this node",
                    "that standby may hold acknowledged commits that this node lacks, so it takes over even if this "
                            + "node was told to",
                    v -> text(v.successor())),
            new Rule(87, v -> v.walSource().isPresent() && !v.outranked(), Decision.FETCH_WAL,
                    "a standby that must not be promoted is ahead of this node",
                    "a standby that must not be promoted has more WAL, which this node fetches first",
                    v -> text(v.walSource())),
            new Rule(88, v -> v.barredAhead().isPresent() && lacksWal(v), Decision.WAIT,
                    "the WAL of a standby that must not be promoted is needed, and cannot be fetched",
                    "a standby that must not be promoted has WAL that is needed, and cannot be fetched",
                    v -> v.barredAhead().orElse("")
                            + "; to lose none of it, start the last primary, or fix this or that node's "
                            + "takeover_obstacle in members(), such as priority 0" + v.heldBack()),
            new Rule(REPORTS_MISSING, v -> v.reportsMissing() > 0, Decision.WAIT,
                    "too few synchronous standbys have reported their WAL position",
                    "an acknowledged commit may be only on a node that has not reported its WAL position",
                    v -> v.reportsMissing() + " missing; " + v.wayToReports() + ", or accept the data loss with "
                            + "failover(allow_loss => true); " + atStake(v) + v.heldBack()),
            new Rule(OLD_DATA, v -> v.oldData().isPresent() && !hasCandidate(v), Decision.WAIT,
                    "the nodes that answer have old data",
                    "the nodes that answer lack commits, so the cluster waits for one that has them; "
                            + "failover(allow_loss => true) accepts the data loss",
                    v -> v.oldData().orElse("")),
            new Rule(LAST_PRIMARY, v -> v.awaitedPrimary().isPresent() && hasCandidate(v), Decision.WAIT,
                    "the nodes that answer have started since they followed the last primary",
                    "the last primary may have more WAL, and is waited for up to last_primary_wait; "
                            + "failover(allow_loss => true) ends the wait",
                    v -> text(v.awaitedPrimary()) + "; " + atStake(v)),
            new Rule(100, v -> v.outranked() && v.lossAllowed(), Decision.HAND_OVER_TO_BETTER,
                    "another node is better",
                    "a reachable node holds more WAL, or as much and has the higher priority or less to replay",
                    v -> text(v.successor())),
            new Rule(110, v -> v.selfObstacle().isPresent() && v.successor().isPresent() && v.lossAllowed(),
                    Decision.HAND_OVER_TO_SUCCESSOR,
                    "this node cannot be primary, another can",
                    "every voter may lead, but only a node with trustworthy data may be primary",
                    v -> v.selfObstacle().orElse("") + "; handing over to " + text(v.successor())),
            new Rule(120, v -> v.selfObstacle().isPresent() && v.successor().isEmpty(), Decision.WAIT,
                    "no node can be primary",
                    "none of the reachable nodes can be promoted",
                    v -> "this node: " + v.selfObstacle().orElse("") + v.heldBack() + "; " + atStake(v)
                            + "; start an unreachable node, or fix a takeover_obstacle in members()"),
            new Rule(130, v -> !v.lossAllowed(), Decision.WAIT,
                    "more would be lost than max_failover_lag allows",
                    "a failover could lose more WAL than max_failover_lag allows; start the last primary, or "
                            + "accept the data loss with failover(allow_loss => true)",
                    v -> v.lossBytes() == 0 ? "not known: it was not seen since this node started"
                            : v.lossBytes() + " bytes"),
            new Rule(COULD_NOT_COMMIT, v -> v.missingStandbys().isPresent(), Decision.WAIT,
                    "too few data nodes answer to confirm a commit",
                    "a new primary could not commit, so this node stays a standby",
                    v -> "start " + v.missingStandbys().orElse("")
                            + "; or go on without: use ALTER SYSTEM here to set pg_replica.share_settings = off and "
                            + "then pg_replica.sync_mode = quorum_available, and reload after each"),
            new Rule(140, v -> true, Decision.APPOINT,
                    "this node is the best one",
                    "there is no primary, and no reachable node holds more WAL than this one"));

    private Rule(int id, Predicate<View> when, Decision decision, String condition, String why) {
        this(id, when, decision, condition, why, _ -> "");
    }

    /** The text that the server log gets for this rule's decision. */
    public String text(View view) {
        String moment = detail.apply(view);
        return moment.isEmpty() ? why : why + " (" + moment + ")";
    }

    /** Whether a healthy failover passes through this rule, so that it is not logged by default. */
    public boolean isRoutine() {
        return switch (id) {
            case 10, 25, 30, PROMOTION_RUNS, 70, 100, 110, 140 -> true;
            default -> false;
        };
    }

    /** The rule that decides; the last one always matches. */
    public static Rule decide(View view) {
        for (var rule : ALL) {
            if (rule.when().test(view)) return rule;
        }
        return ALL.getLast();
    }

    private static boolean isFetchedByBetter(View view) {
        return view.walSource().isPresent() && view.outranked();
    }

    /** Whether one of the rules would decide that offer to accept a loss. */
    private static boolean lacksWal(View view) {
        return view.reportsMissing() > 0 || (hasCandidate(view) ? !view.lossAllowed() : view.oldData().isPresent());
    }

    private static boolean hasCandidate(View view) {
        return view.selfObstacle().isEmpty() || view.successor().isPresent();
    }

    private static String atStake(View view) {
        long bytes = view.lossBytes();
        return bytes == 0 ? "it is not known whether WAL is missing"
                : "at least " + bytes + " bytes of WAL are missing";
    }

    private static String text(Optional<NodeId> node) {
        return node.isPresent() ? node.get().name() : "none";
    }
}
