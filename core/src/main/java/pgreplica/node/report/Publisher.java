package pgreplica.node.report;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Problems;
import pgreplica.base.Redaction;
import pgreplica.base.Timeline;
import pgreplica.cluster.Appointment;
import pgreplica.cluster.ChangeCause;
import pgreplica.failover.Rule;
import pgreplica.instance.DataCondition;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.Candidates;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.facts.Texts;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.PeerMessage.Verdict;
import pgreplica.node.message.Settings;
import pgreplica.node.state.Peer;
import pgreplica.node.state.Reported;
import pgreplica.node.state.Turn;

/** The tables behind the SQL functions. An empty text stands for SQL's null. */
public final class Publisher {
    /** The rows of rules() while no rule has decided here. */
    private static final List<List<String>> RULES = rulesAtRest();
    /** The host has 128 kB for all settled tables. Beyond this sum, the oldest reasons of history() are "...". */
    private static final int REASON_BYTES = 64_000;

    private Publisher() {}

    public static void publish(Turn turn) {
        // A node that falls silent causes no event, so the settled tables are also looked at by the clock.
        boolean changed = turn.factsChanged() || turn.peersChanged() || turn.now >= turn.reported.publishAtMillis();
        publishMoving(turn);
        if (changed || turn.reported.settled().isEmpty()) publishSettled(turn);
    }

    /** Something has changed that only the moving tables show. */
    public static void publishNow(Turn turn) {
        turn.reported = turn.reported.withMoving(turn.reported.moving(), turn.now);
    }

    public static void heard(Turn turn, NodeId node, Verdict verdict) {
        if (verdict.equals(turn.reported.verdicts().get(node))) return;
        turn.reported = turn.reported.withVerdict(node, verdict, turn.reported.verdictSentMillis());
        publishNow(turn);
    }

    public static void found(Turn turn, String problems) {
        var nodes = new ArrayList<String>();
        for (var listed : turn.settings.listed()) nodes.add(listed.node().name());
        var verdict = Verdicts.own(turn, Problems.withoutValues(problems, new Redaction(nodes)));
        turn.reported = turn.reported.withVerdict(turn.self(), verdict, 0);
        publishNow(turn);
    }

    /** Another node has reloaded. When the settled tables are published, the host asks the other nodes again. */
    public static void renewChecks(Turn turn) {
        turn.reported = turn.reported.withSettled(Optional.empty());
    }

    /**
     * Publishes once per election timeout while positions change, otherwise rarely: it is a third of an idle node's
     * work.
     */
    private static void publishMoving(Turn turn) {
        long timeout = turn.settings.electionTimeoutMillis();
        boolean changed = turn.factsChanged() || turn.peersChanged();
        if (changed && turn.reported.publishAtMillis() > turn.now + timeout) {
            turn.reported = turn.reported.withMoving(turn.reported.moving(), turn.now + timeout);
        }
        boolean due = turn.now >= turn.reported.publishAtMillis();
        if (!due && !changed) return;
        var facts = Optional.of(new Reported.Moving(turn.reported.status(), turn.raft.isLeader(),
                turn.raft.leader().isPresent(), primary(turn), turn.fence.why(), Quorum.mode(turn),
                Quorum.state(turn), turn.cluster.paused()));
        if (!due && turn.reported.moving().equals(facts)) return;
        turn.reported = turn.reported.withMoving(facts, turn.now + timeout * 3).withBacklogs(Overview.backlogs(turn));
        var own = Verdicts.own(turn);
        if (!own.equals(turn.reported.verdicts().get(turn.self())))
            turn.reported = turn.reported.withVerdict(turn.self(), own, 0);
        turn.act(new Action.Publish(Action.Page.MOVING,
                List.of(status(turn), verdict(turn), problemsOfOthers(turn), members(turn))));
        turn.act(new Action.PrimaryIsAt(
                Primary.node(turn).map(node -> OwnStatus.of(turn, node).flushed()).orElse(Lsn.ZERO)));
    }

    private static void publishSettled(Turn turn) {
        var latest = turn.cluster.latest();
        var checks = checks(turn);
        var facts = Optional.of(new Reported.Settled(turn.raft.isLeader(), turn.leadership.rule(),
                turn.leadership.ruleText(), latest.map(Appointment::timeline).orElse(Timeline.NONE),
                latest.flatMap(Appointment::fork).isPresent(), checks));
        if (turn.reported.settled().equals(facts)) return;
        turn.reported = turn.reported.withSettled(facts);
        turn.act(new Action.Publish(Action.Page.SETTLED, List.of(history(turn), forks(turn), rules(turn), removed(turn),
                new Action.Table("checks", List.of("setting", "value", "ok", "problem", "fix"), checks))));
    }

    private static List<List<String>> checks(Turn turn) {
        var verdict = Verdicts.shown(turn);
        if (Checks.isDegraded(verdict) != (turn.reported.degradedSinceMillis() != 0))
            turn.reported = turn.reported.withDegradedSince(Checks.isDegraded(verdict) ? turn.now : 0);
        var rows = new ArrayList<>(Checks.rows(turn));
        rows.add(Checks.redundancy(turn, verdict));
        return List.copyOf(rows);
    }

    private static Action.Table status(Turn turn) {
        var observed = turn.observed;
        var obstacle = Primary.obstacleToWrites(turn);
        return new Action.Table("status",
                List.of("node", "role", "raft_role", "term", "leader", "primary", "timeline", "received_lsn",
                        "replayed_lsn", "flushed_lsn", "fenced", "fence_reason", "state", "reason", "cluster_id",
                        "system_identifier", "version", "sync_mode", "sync_state", "paused", "risk", "follows"),
                List.of(List.of(turn.self().name(), role(observed.phase()), raftRole(turn), turn.term().toString(),
                        turn.leaderNode().map(NodeId::name).orElse(""), primary(turn), number(observed.timeline()),
                        lsn(observed.flushed()), lsn(observed.replayed()), lsn(observed.flushed()),
                        Boolean.toString(obstacle != Primary.Obstacle.NONE), Primary.words(turn, obstacle, true),
                        OwnStatus.state(turn).toString(), OwnStatus.reason(turn, true), turn.clusterId(),
                        Long.toString(observed.systemIdentifier()),
                        turn.settings.version(), Quorum.mode(turn), Quorum.state(turn),
                        Boolean.toString(turn.cluster.paused()), Verdicts.shown(turn).risk(),
                        Boolean.toString(FollowedCluster.isFollowed(turn)))));
    }

    public static Action.Table verdict(Turn turn) {
        var words = Verdicts.shown(turn).words();
        return new Action.Table("verdict", List.of("headline", "outlook", "loss", "advice"),
                List.of(List.of(words.headline(), words.outlook(), words.loss(), words.advice())));
    }

    public static Action.Table problemsOfOthers(Turn turn) {
        var rows = new ArrayList<List<String>>();
        Verdicts.shown(turn).problems().forEach((node, problems) -> {
            if (!node.equals(turn.self())) rows.addAll(Problems.rows(node, problems));
        });
        return new Action.Table("others", List.of("node", "setting", "problem", "fix"), List.copyOf(rows));
    }

    public static Action.Table members(Turn turn) {
        var rows = new ArrayList<List<String>>();
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            String voter = Boolean.toString(Membership.voterOf(turn, node).isPresent());
            if (node.equals(turn.self())) {
                rows.add(member(turn, listed, OwnStatus.status(turn), voter, ownLagSeconds(turn)));
                continue;
            }
            var peer = turn.peer(node);
            if (peer.status().isEmpty() || peer.refusal().isPresent()) {
                rows.add(List.of(node.name(), "", "unreachable", listed.address(), "", "", "", "", "", "",
                        peer.refusedRelease().orElse(""), voter, "", silence(turn, node)));
            } else {
                rows.add(member(turn, listed, peer.status().get(), voter, lagSeconds(turn, peer)));
            }
        }
        for (var voter : turn.raft.configuration().voters()) {
            if (turn.settings.listedNode(voter.node()).isEmpty()) rows.add(unlisted(voter.node()));
        }
        return new Action.Table("members",
                List.of("node", "role", "state", "address", "timeline", "received_lsn", "replayed_lsn", "lag_bytes",
                        "lag_seconds", "last_heard_ms", "version", "voter", "priority", "reason",
                        "can_take_over", "takeover_obstacle", "pending_restart", "replay_lag_bytes", "attention",
                        "zone", "warm_percent"),
                judged(turn, rows));
    }

    /** The rows of members(), each with whether its standby can take over, why not, and what waits for a restart. */
    private static List<List<String>> judged(Turn turn, List<List<String>> members) {
        var verdict = Verdicts.shown(turn);
        var judged = new ArrayList<List<String>>();
        for (var member : members) {
            var row = new ArrayList<>(member);
            var node = new NodeId(member.getFirst());
            boolean primary = Primary.node(turn).equals(Optional.of(node));
            String obstacle = Overview.obstacle(turn, node);
            if (obstacle.isEmpty() && !primary) obstacle = verdict.obstacles().getOrDefault(node, "");
            row.add(primary ? "" : Boolean.toString(obstacle.isEmpty()));
            row.add(obstacle);
            row.add(Texts.list(turn.restarts.server(node).waiting()));
            row.add(replayLagBytes(turn, node));
            row.add(Overview.attention(turn, node, member.getLast(), verdict.notes().getOrDefault(node, "")));
            // Only the HTTP port shows the zone: the SQL function is released, and gets no more columns.
            row.add(Candidates.zoneOf(turn, node));
            int warmth = turn.reported.warmth().getOrDefault(node, -1);
            row.add(warmth < 0 || primary || !Membership.answers(turn, node) ? "" : Integer.toString(warmth));
            judged.add(List.copyOf(row));
        }
        return List.copyOf(judged);
    }

    private static String replayLagBytes(Turn turn, NodeId node) {
        if (!Membership.answers(turn, node)) return "";
        var status = OwnStatus.of(turn, node);
        return status.phase() != Phase.STANDBY || status.data() != DataCondition.OURS ? ""
                : Long.toString(Math.max(0, status.flushed().bytesAfter(status.replayed())));
    }

    private static List<String> unlisted(NodeId node) {
        return List.of(node.name(), "", "unlisted", "", "", "", "", "", "", "", "", "true", "",
                "every majority counts it, and nobody has said where it is: start it, or take it out with "
                        + "pg_replica.remove_node()");
    }

    private static String ownLagSeconds(Turn turn) {
        long level = turn.other.levelAtMillis();
        if (FollowedCluster.isFollowed(turn)) return level == 0 ? "" : seconds(turn.now - level);
        return turn.cluster.latest().map(primary -> lagSeconds(turn, turn.peer(primary.node()))).orElse("");
    }

    /** For how long the node has been behind; empty if it was never seen level since this node started. */
    private static String lagSeconds(Turn turn, Peer peer) {
        return peer.levelAtMillis() == 0 ? "" : seconds(turn.now - peer.levelAtMillis());
    }

    private static List<String> member(Turn turn, Settings.ListedNode listed, NodeStatus status, String voter,
            String lagSeconds) {
        var node = listed.node();
        boolean reachable = Membership.answers(turn, node);
        boolean removed = turn.cluster.removed().contains(node);
        String successor = Primary.successorOf(turn, node, status);
        boolean cutOff = FollowedCluster.isFollowed(turn) && !FollowedCluster.isReached(turn);
        var end = cutOff ? Lsn.ZERO : Primary.end(turn);
        boolean standby = status.phase() == Phase.STANDBY && status.data() != DataCondition.WITNESS;
        boolean behind = standby && end.isAfter(status.flushed());
        // A node that is silent, or does not hold the primary's WAL, is never shown as level.
        boolean level = reachable && !end.equals(Lsn.ZERO) && (standby || Primary.isLatest(turn, node));
        String lag = behind ? Long.toString(end.bytesAfter(status.flushed())) : level ? "0" : "";
        String said = node.equals(turn.self()) ? OwnStatus.reason(turn, true) : "";
        if (said.isEmpty()) said = Overview.reason(status);
        String reason = !reachable ? silence(turn, node) : removed ? Membership.takenOut(node) : said;
        return List.of(node.name(), successor.isEmpty() ? role(status.phase()) : "",
                !reachable ? "unreachable" : removed ? "removed" : status.state().toString(), listed.address(),
                number(status.timeline()), lsn(status.flushed()), lsn(status.replayed()), lag,
                behind ? lagSeconds : lag,
                Long.toString(node.equals(turn.self()) ? 0 : turn.now - turn.peer(node).heardAtMillis()),
                status.version(), voter, Integer.toString(status.priority()),
                successor.isEmpty() ? reason : reason + "; " + successor + " has replaced it as primary");
    }

    /** The reason to show for a node that does not answer. */
    private static String silence(Turn turn, NodeId node) {
        var peer = turn.peer(node);
        String unheard = Membership.whyUnheard(turn, node);
        if (!unheard.isEmpty()) return unheard;
        if (peer.status().isEmpty()) return "it was not seen since this node started";
        String last = peer.status().get().reason();
        long millis = turn.now - peer.heardAtMillis();
        return (millis == 0 ? "its connection has just ended" : "last seen " + millis + " ms ago")
                + (last.isEmpty() ? "" : "; before that: " + last);
    }

    private static Action.Table history(Turn turn) {
        var rows = new ArrayList<List<String>>();
        int excess = -REASON_BYTES;
        for (var appointment : turn.cluster.appointments()) excess += appointment.why().length();
        for (var appointment : turn.cluster.appointments()) {
            String why = excess > 0 ? "..." : appointment.why();
            excess -= appointment.why().length() - why.length();
            rows.add(List.of(Long.toString(appointment.atMillis()), appointment.term().toString(),
                    appointment.node().name(), number(appointment.timeline()),
                    appointment.fork().map(Publisher::lsn).orElse(""), why,
                    ChangeCause.of(appointment).map(ChangeCause::toString).orElse("")));
        }
        return new Action.Table("history", List.of("at", "term", "node", "timeline", "fork_lsn", "reason", "cause"),
                List.copyOf(rows));
    }

    /** For the archive's history files of timelines that were used and given up, and for logical readers. */
    private static Action.Table forks(Turn turn) {
        var rows = new ArrayList<List<String>>();
        for (var appointment : turn.cluster.appointments()) {
            if (appointment.fork().isEmpty()) continue;
            rows.add(List.of(number(appointment.timeline()), number(appointment.parent()),
                    lsn(appointment.fork().get()), Boolean.toString(appointment.keptConfirmedWal())));
        }
        return new Action.Table("forks", List.of("timeline", "parent", "fork_lsn", "kept_confirmed"),
                List.copyOf(rows));
    }

    private static Action.Table rules(Turn turn) {
        int current = turn.raft.isLeader() ? turn.leadership.rule() : 0;
        var rows = new ArrayList<List<String>>(RULES);
        for (int i = 0; i < rows.size(); i++) {
            var rule = Rule.ALL.get(i);
            if (rule.id() == current) rows.set(i, row(rule, turn.leadership.ruleText(), true));
        }
        return new Action.Table("rules", List.of("id", "condition", "decision", "why", "current"), List.copyOf(rows));
    }

    /** For {@code join()}, which refuses these names. */
    private static Action.Table removed(Turn turn) {
        var rows = new ArrayList<List<String>>();
        for (var node : turn.cluster.removed()) rows.add(List.of(node.name()));
        return new Action.Table("removed", List.of("node"), List.copyOf(rows));
    }

    private static List<List<String>> rulesAtRest() {
        var rows = new ArrayList<List<String>>();
        for (var rule : Rule.ALL) rows.add(row(rule, rule.why(), false));
        return List.copyOf(rows);
    }

    private static List<String> row(Rule rule, String why, boolean current) {
        return List.of(Integer.toString(rule.id()), rule.condition(), rule.decision().name(), why,
                Boolean.toString(current));
    }

    private static String role(Phase phase) {
        return switch (phase) {
            case PRIMARY, CRASH_RECOVERY -> "primary";
            case STANDBY, STARTING -> "standby";
            case DOWN, STOPPING -> "down";
        };
    }

    private static String raftRole(Turn turn) {
        if (Membership.isBlank(turn)) return "none";
        return switch (turn.raft.role()) {
            case pgreplica.raft.Role.Follower _ -> "follower";
            case pgreplica.raft.Role.PreCandidate _ -> "precandidate";
            case pgreplica.raft.Role.Candidate _ -> "candidate";
            case pgreplica.raft.Role.Leader _ -> "leader";
        };
    }

    private static String seconds(long millis) {
        long tenths = Division.quotient(millis, 100);
        return Division.quotient(tenths, 10) + "." + Division.remainder(tenths, 10);
    }

    private static String number(Timeline timeline) {
        return timeline.equals(Timeline.NONE) ? "" : timeline.toString();
    }

    private static String lsn(Lsn lsn) {
        return lsn.equals(Lsn.ZERO) ? "" : lsn.toString();
    }

    private static String primary(Turn turn) {
        return Primary.node(turn).map(NodeId::name).orElse("");
    }
}
