package pgreplica.node.report;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.instance.DataCondition;
import pgreplica.node.facts.Collations;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.facts.Primary;
import pgreplica.node.facts.SwitchoverTarget;
import pgreplica.node.facts.Texts;
import pgreplica.node.message.PeerMessage.Verdict;
import pgreplica.node.state.Turn;

/** The rows of {@code check()} that the core knows: setting, value, ok, problem, fix. The host adds the others. */
@OnlyReads
public final class Checks {
    private static final String NOT_PROMOTED = "If this stays, see \"No node is promoted\" in troubleshooting.md.";
    private static final int NO_PROGRESS_SECONDS = 30;
    /** A switchover or the restart of a standby is over sooner, and is no problem for {@code check()}. */
    private static final long PROBLEM_AFTER_MILLIS = 10_000;

    private Checks() {}

    public static List<List<String>> rows(Turn turn) {
        var rows = new ArrayList<>(List.of(collations(turn), cluster(turn), primary(turn), otherCluster(turn),
                removed(turn)));
        if (Primary.servesHere(turn) && turn.server.failoverSlots() > 0) rows.add(failoverSlots(turn));
        if (Primary.servesHere(turn)) walForSlots(turn).ifPresent(rows::add);
        Zones.row(turn).ifPresent(rows::add);
        slowClones(turn).ifPresent(rows::add);
        refusedNodes(turn).ifPresent(rows::add);
        return List.copyOf(rows);
    }

    /** Why this node knows no primary, and what to do. If the leader answers, its words are the cause. */
    static String wayToPrimary(Turn turn, boolean leaderAnswers) {
        if (leaderAnswers && cluster(turn).get(3).isEmpty()) {
            var leader = turn.leaderNode().get();
            String reason = OwnStatus.of(turn, leader).reason();
            return (reason.isEmpty() ? "" : "The leader " + leader + " says: " + reason + ". ") + NOT_PROMOTED;
        }
        for (var row : List.of(cluster(turn), primary(turn))) {
            String why = row.get(3);
            if (!why.isEmpty()) return "The cause: " + why + ". " + row.get(4);
        }
        return "Wait for the election. If this stays, check the network.";
    }

    /** A cluster that was built without redundancy, as of two nodes, has the risk and is not degraded. */
    static boolean isDegraded(Verdict verdict) {
        return !verdict.risk().isEmpty() && !verdict.missing().isEmpty();
    }

    static List<String> redundancy(Turn turn, Verdict verdict) {
        boolean degraded = isDegraded(verdict);
        boolean ok = !degraded || turn.now - turn.reported.degradedSinceMillis() < PROBLEM_AFTER_MILLIS;
        String names = Texts.list(verdict.missing());
        String fix = degraded ? "Bring " + names + " back. See pg_replica.overview."
                : verdict.risk().isEmpty() ? "" : verdict.words().advice();
        return List.of("redundancy", names.isEmpty() ? "" : "missing: " + names, Boolean.toString(ok),
                degraded ? "without " + names + ", " + verdict.risk() : verdict.risk(), fix);
    }

    private static Optional<List<String>> refusedNodes(Turn turn) {
        var refusals = new ArrayList<String>();
        for (var listed : turn.settings.listed()) Membership.refusal(turn, listed.node()).ifPresent(refusals::add);
        return refusals.isEmpty() ? Optional.empty()
                : Optional.of(row("releases", turn.settings.version(), Texts.list(refusals),
                        "Stop " + Membership.upgradeOfRefused(turn)
                                + ". See \"Upgrades of pg_replica\" in upgrades.md."));
    }

    private static List<String> removed(Turn turn) {
        String names = Texts.list(new ArrayList<>(turn.cluster.removed()));
        String fix = Membership.roomForRemoval(turn).map(call -> "Call " + call + ".").orElse("");
        return row("removed nodes", names.isEmpty() ? "none" : names,
                fix.isEmpty() ? "" : "this list is full, so remove_node() refuses", fix);
    }

    /** Empty unless a rewind or clone shows no progress. Its server is down, so only the other nodes can say so. */
    private static Optional<List<String>> slowClones(Turn turn) {
        var slow = new ArrayList<String>();
        for (var node : Membership.standbys(turn)) {
            var peer = turn.peer(node);
            if (Membership.answers(turn, node) && peer.status().get().data() == DataCondition.WORKING
                    && turn.now - peer.idleSinceMillis() > NO_PROGRESS_SECONDS * 1000)
                slow.add(node + " (" + peer.status().get().reason() + ")");
        }
        return slow.isEmpty() ? Optional.empty()
                : Optional.of(row("rewind or clone", "runs",
                        "no progress was reported for " + NO_PROGRESS_SECONDS + " s by " + Texts.list(slow),
                        "See the server log there. If a restore_command or clone_command hangs, kill it: the node "
                                + "then uses pg_basebackup."));
    }

    /** Empty if each standby has the WAL that the readers of the physical slots here still need. */
    private static Optional<List<String>> walForSlots(Turn turn) {
        var lacks = new ArrayList<String>();
        for (var node : Membership.standbys(turn)) SwitchoverTarget.walAtStake(turn, node).ifPresent(lacks::add);
        return lacks.isEmpty() ? Optional.empty()
                : Optional.of(row("WAL for slots", "", Texts.list(lacks),
                        "Do not switch over to that node until the archive or the slot's reader has caught up. Drop "
                                + "a slot that nobody needs."));
    }

    private static List<String> failoverSlots(Turn turn) {
        var lacks = new ArrayList<String>();
        for (var node : Membership.standbys(turn))
            SwitchoverTarget.failoverSlotsAtStake(turn, node).ifPresent(lacks::add);
        return row("failover slots", Integer.toString(turn.server.failoverSlots()), Texts.list(lacks),
                lacks.isEmpty() ? ""
                        : "A slot is left behind if a node that lacks it becomes primary. Let the readers of "
                                + turn.slots.logical().copied()
                                + " receive a change. If that does not help, see that node's log.");
    }

    private static List<String> collations(Turn turn) {
        var collation = turn.settings.collation();
        String difference = turn.settings.witness() ? "" : Collations.difference(turn, collation).orElse("");
        boolean ok = difference.isEmpty() || collation.mismatchAllowed();
        String fix = difference.isEmpty() ? ""
                : ok ? "REINDEX the indexes on text after its promotion."
                        : "Install the same libraries on all servers; " + Collations.REMEDY + ".";
        return List.of("collations", collation.versions(), Boolean.toString(ok), difference, fix);
    }

    private static List<String> cluster(Turn turn) {
        if (turn.cluster.removed().contains(turn.self())) {
            return row("cluster", turn.clusterId(), Membership.takenOut(turn.self()),
                    "Call that, or stop this server.");
        }
        String problem = OwnStatus.foundingProblem(turn);
        return row("cluster", turn.clusterId(), problem, problem.isEmpty() ? "" : wayIntoCluster(turn));
    }

    /** A node that is not admitted has no log, so it cannot know whether its name was taken out. */
    private static String wayIntoCluster(Turn turn) {
        for (var peer : turn.peers.entrySet()) {
            if (peer.getValue().clusterId().isEmpty() || !OwnStatus.leftBehind(turn).isEmpty()) continue;
            return "The cluster runs already: pg_replica.members() on " + peer.getKey() + " says why it does not admit "
                    + "this node. A name that was taken out needs pg_replica.add_node('" + turn.self() + "') there.";
        }
        return "Correct this; the node then goes on by itself.";
    }

    private static List<String> primary(Turn turn) {
        String open = Primary.takingWrites(turn).map(NodeId::name).orElse("");
        // The row "cluster" speaks for a node that is not in one.
        boolean outside = Membership.isBlank(turn) || turn.cluster.removed().contains(turn.self());
        var unhealthy = Primary.takingWrites(turn).map(node -> OwnStatus.of(turn, node))
                .filter(said -> !said.reason().isEmpty());
        if (unhealthy.isPresent() && !outside) {
            return row("primary", open, unhealthy.get().reason(), "See pg_replica.check() on " + open + ".");
        }
        if (!open.isEmpty() || outside) return row("primary", open, "", "");
        var leader = turn.leaderNode().filter(node -> node.equals(turn.self()) || turn.peer(node).status().isPresent());
        if (leader.isEmpty()) {
            return row("primary", "", Membership.whyNoLeader(turn),
                    "This node cannot tell whether the others have a primary, so look there first. Then start the "
                            + "nodes that are down, or repair the network. If most nodes are lost for good, see "
                            + "\"Permanent loss of quorum\" in troubleshooting.md.");
        }
        if (FollowedCluster.isFollowed(turn)) return row("primary", "in another cluster", "", "");
        return row("primary", "", "no node accepts writes" + wordsOf(turn, leader.get()), NOT_PROMOTED);
    }

    private static List<String> otherCluster(Turn turn) {
        var other = turn.other.cluster();
        // A node that has just started does not know yet that those standbys stream from its own cluster's primary.
        boolean streamsFromHere = !FollowedCluster.isFollowed(turn) && other.stillStreams();
        if (other.mayHavePrimary() && !streamsFromHere) {
            return row("other cluster", "", "the other cluster " + other.words(),
                    "Repair this login. Until then this node neither follows that cluster nor notices its promotion.");
        }
        boolean follows = FollowedCluster.isFollowed(turn) && !turn.settings.witness();
        if (follows && !FollowedCluster.isReached(turn)) {
            return row("other cluster", "", FollowedCluster.obstacle(turn).orElse(""),
                    "See whether it has a primary, and that pg_replica.other_cluster lists its nodes. If that site is "
                            + "lost, see \"When the first site is lost\" in second-site.md.");
        }
        String confusion = FollowedCluster.confusion(turn).orElse("");
        if (confusion.isEmpty() && FollowedCluster.takesWrites(turn) && Primary.takingWrites(turn).isPresent()) {
            return row("other cluster", other.words(), "both sites accept writes",
                    "Stop the applications at one site. At the site that was taken over, correct "
                            + "pg_replica.other_cluster on all nodes, so that it refuses writes.");
        }
        return row("other cluster", FollowedCluster.isReached(turn) ? other.words() : "", confusion,
                confusion.isEmpty() ? ""
                        : "Name the servers of the other site only, and found that one on a fresh initdb.");
    }

    private static String wordsOf(Turn turn, NodeId leader) {
        String reason = OwnStatus.of(turn, leader).reason();
        return reason.isEmpty() ? "" : "; the leader " + leader + " says: " + reason;
    }

    private static List<String> row(String setting, String value, String problem, String fix) {
        return List.of(setting, value, Boolean.toString(problem.isEmpty()), problem, fix);
    }
}
