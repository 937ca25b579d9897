package pgreplica.node.report;

import java.util.ArrayList;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import pgreplica.base.FrozenMap;
import pgreplica.base.FrozenSet;
import pgreplica.base.NodeId;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Logins;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.Quorum;
import pgreplica.node.facts.Texts;
import pgreplica.node.message.PeerMessage.Verdict;
import pgreplica.node.state.Turn;

/**
 * The verdict on the cluster. Only the primary sees the streams, and only its settings say what commits wait for. So
 * the other nodes show the leader's verdict, and their own only when they lack that.
 */
@OnlyReads
final class Verdicts {
    private Verdicts() {}

    /** Whether the leader answers, and the cluster has a primary or follows another one. */
    static boolean isShared(Turn turn) {
        return turn.leaderNode().filter(leader -> Membership.answers(turn, leader)).isPresent()
                && (Primary.takingWrites(turn).isPresent() || FollowedCluster.isFollowed(turn));
    }

    static Verdict shown(Turn turn) {
        var told = isShared(turn) ? turn.reported.verdicts().get(turn.leaderNode().get()) : null;
        if (told == null || !told.term().equals(turn.term())) told = turn.reported.verdicts().get(turn.self());
        return told != null ? told : own(turn);
    }

    /** The problems that {@code check()} finds on a node, as that node has last told this one. */
    static String problems(Turn turn, NodeId node) {
        var told = turn.reported.verdicts().get(node);
        boolean isCurrent = told != null && (node.equals(turn.self()) || told.term().equals(turn.term()));
        return isCurrent ? told.problems().getOrDefault(node, "") : "";
    }

    static Verdict own(Turn turn) {
        return own(turn, problems(turn, turn.self()));
    }

    static Verdict own(Turn turn, String problemsHere) {
        var problems = new TreeMap<NodeId, String>();
        if (!problemsHere.isEmpty()) problems.put(turn.self(), problemsHere);
        var silent = new TreeSet<NodeId>();
        var noted = new TreeSet<NodeId>();
        var notes = new TreeMap<NodeId, String>();
        var obstacles = new TreeMap<NodeId, String>();
        var redundancy = isShared(turn) ? Redundancy.of(turn) : new Redundancy("", FrozenSet.empty(), "", false);
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (!Membership.answers(turn, node)) {
                silent.add(node);
                notes.put(node, turn.self() + " does not reach it");
                continue;
            }
            if (!node.equals(turn.self()) && !problems(turn, node).isEmpty()) problems.put(node, problems(turn, node));
            obstacles.put(node, Overview.obstacle(turn, node));
            var its = Overview.notes(turn, node, obstacles.get(node));
            if (!its.isEmpty() || !Overview.reason(OwnStatus.of(turn, node)).isEmpty()) noted.add(node);
            if (turn.leaderNode().equals(Optional.of(node))) its.addAll(Overview.ofCluster(turn, redundancy.trouble()));
            notes.put(node, Texts.list(its, "; "));
        }
        var words = isShared(turn) ? words(turn, redundancy, silent, noted) : withoutPrimary(turn);
        return new Verdict(turn.term(), words, redundancy.risk(), FrozenSet.of(redundancy.missing()),
                FrozenSet.of(silent), FrozenMap.of(notes), FrozenMap.of(obstacles), FrozenMap.of(problems));
    }

    private static Verdict.Words words(Turn turn, Redundancy redundancy, SortedSet<NodeId> silent,
            SortedSet<NodeId> unwell) {
        var primary = Primary.takingWrites(turn);
        unwell.addAll(silent);
        unwell.addAll(redundancy.missing());
        var troubles = new ArrayList<String>();
        var advice = new ArrayList<String>();
        if (!redundancy.trouble().isEmpty()) troubles.add(redundancy.trouble());
        else if (!unwell.isEmpty())
            troubles.add(Texts.list(unwell) + (unwell.size() == 1 ? " needs" : " need") + " attention");
        else Quorum.shortfall(turn).ifPresent(troubles::add);
        if (!silent.isEmpty()) advice.add("Start " + Texts.list(silent) + ", or repair the network.");
        unwell.removeAll(silent);
        if (!unwell.isEmpty()) advice.add("See what the list of nodes says of " + Texts.list(unwell) + ".");
        if (advice.isEmpty() && !troubles.isEmpty()) advice.add("Add a standby that can be promoted.");
        if (turn.cluster.paused()) {
            troubles.add("maintenance mode is on");
            advice.add("When the maintenance is over, call pg_replica.resume().");
        }
        String but = troubles.isEmpty() ? "" : ", but " + Texts.list(troubles, ", and ");
        if (primary.isEmpty()) {
            boolean receives = Logins.anyStreams(turn);
            if (!receives)
                advice.add(0, "If the other site is lost, see \"When the first site is lost\" in second-site.md.");
            return new Verdict.Words(
                    receives ? "This cluster follows another one" + but : "This standby cluster receives no WAL",
                    "No node here is promoted until you call pg_replica.promote_cluster().",
                    "Commits that have not reached this site can be lost.", Texts.list(advice, " "));
        }
        String unknown = turn.self() + " cannot tell, because " + primary.get() + " has sent no verdict yet.";
        return new Verdict.Words(primary.get() + " is the primary" + but,
                turn.raft.isLeader() ? redundancy.outlook() : unknown, loss(turn), Texts.list(advice, " "));
    }

    private static String loss(Turn turn) {
        if (!turn.cluster.sync().waits() && !turn.cluster.sync().members().isEmpty()) {
            return "New commits are on " + Primary.takingWrites(turn).get() + " only, until a standby has caught up. "
                    + "No standby is promoted without them, unless you accept their loss.";
        }
        if (!turn.cluster.sync().waits()) return "Commits wait for no standby, so a failover can lose the newest ones.";
        return Quorum.mayBeSkipped(turn)
                ? "pg_replica.allow_weaker_commit lets commits skip the standbys, so a failover can lose such commits."
                : "Commits are synchronous, so a failover loses none that was acknowledged.";
    }

    /** Only a node that reaches the leader knows that there is no primary. One may run behind a network partition. */
    private static Verdict.Words withoutPrimary(Turn turn) {
        boolean knows = turn.leaderNode().filter(leader -> Membership.answers(turn, leader)).isPresent();
        String headline = knows ? "No node accepts writes"
                : turn.self() + " reaches no " + (FollowedCluster.isFollowed(turn) ? "leader" : "primary");
        return new Verdict.Words(headline, "", "", Checks.wayToPrimary(turn, knows));
    }
}
