package pgreplica.node;

import java.util.ArrayList;
import java.util.List;
import pgreplica.base.Division;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.instance.DataCondition;
import pgreplica.instance.WalReport;
import pgreplica.node.PeerMessage.Directive;
import pgreplica.node.PeerMessage.NodeStatus;

/** A leader whose node is primary judges the data of each other node, and instructs it to follow, rewind or clone. */
final class Standbys {
    private Standbys() {}

    static void instruct(Turn turn) {
        if (!Primary.servesHere(turn) || turn.observed.parentTimeline().equals(Timeline.NONE)) {
            dismiss(turn);
            return;
        }
        boolean due = turn.now - turn.lastSent.instructedAtMillis >= turn.settings.statusMillis();
        if (!due && !turn.factsChanged() && !turn.peersChanged()) return;
        checkpoint(turn);
        var admitted = new ArrayList<String>();
        // The primary itself is on the list, so that it is never empty while others may rewind or clone from here.
        admitted.add(Names.replication(turn.self(), turn.instance.identity().incarnation(), turn.observed.timeline()));
        var instructions = new ArrayList<PeerMessage.StandbyInstruction>();
        var targets = new ArrayList<NodeId>();
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            var peer = turn.peer(node);
            boolean known = peer.isFresh(turn.now, turn.settings.electionTimeoutMillis() * 2L);
            if (node.equals(turn.self()) || !known || !Membership.isMember(turn, node)) continue;
            if (turn.cluster.removed().contains(node)) continue;
            var status = peer.status().get();
            if (!status.term().equals(turn.term()) || !peer.clusterId().equals(turn.clusterId())) continue;
            var directive = judge(turn, peer, status);
            if (directive instanceof Directive.Follow && status.data() == DataCondition.OURS) {
                admitted.add(Names.replication(node, status.incarnation(), turn.observed.timeline()));
            }
            if (isObeyed(turn, status, directive)) continue;
            instructions.add(new PeerMessage.StandbyInstruction(turn.term(), directive));
            targets.add(node);
        }
        // Admit a standby before the instruction that makes it connect.
        admit(turn, admitted);
        tell(turn, targets, instructions);
    }

    /** Admits no standbys, only the connections of clones if this node may give copies. */
    static void dismiss(Turn turn) {
        admit(turn, CopySource.isHere(turn) ? List.of(CopySource.CONNECTION) : List.of());
    }

    /** Every data node keeps a slot for every other, so that whoever becomes primary has their WAL (lesson 36). */
    static void keepSlots(Turn turn) {
        boolean hasData = turn.isMember() && (turn.observed.isPrimary() || turn.observed.isStandby())
                && turn.instance.explained().contains(turn.observed.timeline());
        if (!hasData || turn.operation.restarting()) return;
        long interval = turn.settings.electionTimeoutMillis() * 10L;
        boolean due = turn.now - turn.lastSent.slotsAtMillis >= interval;
        if (!due && !turn.factsChanged()) return;
        var slots = new ArrayList<Slot>();
        int majority = (int) Division.quotient(turn.raft.configuration().voters().size(), 2) + 1;
        var names = new StringBuilder(turn.observed.isPrimary() ? "primary" : "standby");
        for (var listed : turn.settings.listed()) {
            var node = listed.node();
            if (node.equals(turn.self()) || turn.peer(node).isWitness() || turn.cluster.removed().contains(node))
                continue;
            var flushed = turn.peer(node).status().map(NodeStatus::flushed).orElse(Lsn.ZERO);
            boolean votes = Membership.voterOf(turn, node).isPresent();
            slots.add(new Slot(Names.slot(node), turn.observed.isPrimary() ? Lsn.ZERO : flushed, votes));
            names.append(' ').append(Names.slot(node));
        }
        if (!due && turn.lastSent.slots.equals(names.toString())) return;
        turn.lastSent.slots = names.toString();
        turn.lastSent.slotsAtMillis = turn.now;
        turn.act(new Action.EnsureSlots(List.copyOf(slots), majority));
    }

    /** Nobody may rewind from a fresh primary before its checkpoint: pg_rewind would see the old timeline. */
    private static void checkpoint(Turn turn) {
        boolean asked = turn.lastSent.checkpointed.equals(turn.observed.timeline());
        if (turn.observed.checkpointOnTimeline() || asked) return;
        turn.lastSent.checkpointed = turn.observed.timeline();
        turn.act(new Action.Checkpoint());
    }

    private static Directive judge(Turn turn, Peer peer, NodeStatus status) {
        var ancestry = Ancestry.of(turn.cluster, turn.observed.timeline(), turn.observed.parentTimeline(),
                turn.observed.fork());
        var timeline = turn.observed.timeline();
        boolean sameSystem = status.systemIdentifier() == turn.observed.systemIdentifier();
        if (sameSystem && wasNeverOurs(status)) {
            return judgeUsed(turn, peer.voter().get().node(), status, ancestry, OwnData.START_ANEW);
        }
        return switch (status.data()) {
            case UNKNOWN, WORKING, WITNESS, REMOVED -> new Directive.Hold("");
            case UNCLAIMED, STRANGER -> new Directive.Hold((sameSystem
                    ? "it holds data of another cluster with the same system identifier"
                    : "it holds data of system identifier " + status.systemIdentifier() + ", this cluster's is "
                            + turn.observed.systemIdentifier())
                    + "; point it at its own cluster, or "
                    + OwnData.START_ANEW + ": it is cloned");
            case PRISTINE -> sameSystem ? judgeGivenUp(turn, peer.voter().get().node(), status, ancestry)
                    : new Directive.Clone(turn.self(), timeline, ancestry, "its data directory is fresh");
            case UNEXPLAINED -> new Directive.Clone(turn.self(), timeline, ancestry,
                    "its data is not known to be on the cluster's history");
            case OURS -> Reinit.isAskedFor(turn, peer.voter().get().node(), status.incarnation())
                    ? new Directive.Clone(turn.self(), timeline, ancestry, "an operator wants a new copy")
                    : judgePosition(turn, peer, status, ancestry);
        };
    }

    /**
     * Whether the data has never belonged to a node. Older releases call such data unexplained, and give no
     * incarnation.
     */
    private static boolean wasNeverOurs(NodeStatus status) {
        boolean unnamed = status.incarnation() == 0 && status.report().map(WalReport::incarnation).orElse(0L) == 0;
        return status.data() == DataCondition.UNCLAIMED || status.data() == DataCondition.UNEXPLAINED && unnamed;
    }

    /** A standby from before the cluster keeps its data if all its WAL is here; otherwise an operator decides (P8). */
    private static Directive judgeUsed(Turn turn, NodeId node, NodeStatus status, Ancestry ancestry, String giveUp) {
        if (!status.endProven() || status.report().isEmpty()) return new Directive.Hold("");
        // Only the first fork is where this data became the cluster's; no other server can have ended at a later one.
        boolean first = turn.cluster.isFoundingTimeline(turn.observed.parentTimeline());
        var result = WalComparison.of(turn, turn.self(), node, first ? turn.observed.parentTimeline() : Timeline.NONE,
                turn.observed.fork());
        if (!result.contained()) {
            return new Directive.Hold(result.isOpen() ? comparing(turn)
                    : "it holds data that was in use, and " + turn.self() + " is not known to have all of it ("
                            + result.why() + "); to have it cloned, " + giveUp);
        }
        boolean goesOn = ancestry.relationOf(status.timeline(), status.replayed()) == Ancestry.Relation.PREFIX;
        return goesOn ? new Directive.Follow(turn.self(), turn.observed.timeline(), ancestry)
                : new Directive.Hold(
                        turn.self() + " has all of its data, which is on a timeline from before the cluster; to have it"
                                + " cloned, " + giveUp);
    }

    /**
     * A standby whose operator called {@code join()} need not be copied either. Without {@code discard} it never is,
     * because the cluster may have been founded on an older copy of its data (P8).
     */
    private static Directive judgeGivenUp(Turn turn, NodeId node, NodeStatus status, Ancestry ancestry) {
        var kept = judgeUsed(turn, node, status, ancestry, "call join() on it with discard => true, and restart it");
        boolean waits = kept instanceof Directive.Hold(var why) && (why.isEmpty() || why.equals(comparing(turn)));
        return waits || kept instanceof Directive.Follow || WalComparison.isToBeKept(turn, node) ? kept
                : new Directive.Clone(turn.self(), turn.observed.timeline(), ancestry, "its data may be replaced");
    }

    private static String comparing(Turn turn) {
        return "its WAL is being compared with that of " + turn.self();
    }

    private static Directive judgePosition(Turn turn, Peer peer, NodeStatus status, Ancestry ancestry) {
        boolean sealed = status.sealedTerm().isPresent() && status.sealedTerm().get().equals(turn.term());
        if (!sealed || status.report().isEmpty()) return new Directive.Hold("");
        var timeline = turn.observed.timeline();
        var follow = new Directive.Follow(turn.self(), timeline, ancestry);
        boolean attached = status.following().equals(timeline);
        // A standby that follows can be past the fork, too: its WAL receiver may flush more after the report.
        boolean past = ancestry.relationOf(status.timeline(), status.replayed()) != Ancestry.Relation.PREFIX;
        if (attached && past) return rewind(turn, ancestry);
        if (attached) return lostItsWal(turn, peer, status)
                ? new Directive.Clone(turn.self(), timeline, ancestry,
                        "the WAL it needs next, from " + status.flushed() + ", is gone on " + turn.self())
                : follow;

        var report = status.report().get();
        return switch (ancestry.relationOf(report.timeline(), report.end())) {
            case PREFIX -> follow;
            // Without proof of where complete records end, only replayed WAL shows that it is past the fork (B17).
            case BEYOND_A_FORK -> report.endProven() || past ? rewind(turn, ancestry) : new Directive.Hold("");
            case ELSEWHERE -> rewind(turn, ancestry);
        };
    }

    private static Directive rewind(Turn turn, Ancestry ancestry) {
        if (!turn.observed.checkpointOnTimeline()) return new Directive.Hold("");
        return new Directive.Rewind(turn.self(), turn.observed.timeline(), ancestry);
    }

    /** A standby that stands still below the oldest WAL that is left can only be cloned. */
    private static boolean lostItsWal(Turn turn, Peer peer, NodeStatus status) {
        boolean idle = peer.idleSinceMillis() > 0
                && turn.now - peer.idleSinceMillis() > turn.settings.electionTimeoutMillis() * 3L;
        return idle && turn.observed.oldest().isAfter(status.flushed());
    }

    /** A standby that streams as it should needs no reminder; everything else is repeated until it is so. */
    private static boolean isObeyed(Turn turn, NodeStatus status, Directive directive) {
        return directive instanceof Directive.Follow && status.streaming()
                && status.following().equals(turn.observed.timeline());
    }

    private static void admit(Turn turn, List<String> names) {
        if (turn.lastSent.admitted.equals(names)) return;
        turn.lastSent.admitted = List.copyOf(names);
        turn.act(new Action.AllowReplication(turn.lastSent.admitted));
    }

    private static void tell(Turn turn, List<NodeId> targets, List<PeerMessage.StandbyInstruction> instructions) {
        var key = new StringBuilder();
        for (int i = 0; i < instructions.size(); i++) {
            key.append(targets.get(i)).append(' ').append(kind(instructions.get(i).directive())).append(' ');
        }
        boolean due = turn.now - turn.lastSent.instructedAtMillis >= turn.settings.statusMillis();
        if (!due && turn.lastSent.instructionsKey.equals(key.toString())) return;
        turn.lastSent.instructionsKey = key.toString();
        turn.lastSent.instructedAtMillis = turn.now;
        for (int i = 0; i < instructions.size(); i++) turn.send(targets.get(i), instructions.get(i));
    }

    private static String kind(Directive directive) {
        return switch (directive) {
            case Directive.Follow follow -> "follow " + follow.timeline();
            case Directive.Rewind _ -> "rewind";
            case Directive.Clone _ -> "clone";
            case Directive.Hold hold -> "hold " + hold.why();
        };
    }
}
