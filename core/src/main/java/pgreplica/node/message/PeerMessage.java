package pgreplica.node.message;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.ChangeCause;
import pgreplica.instance.CloneMethod;
import pgreplica.instance.DataCondition;
import pgreplica.instance.Observation.Phase;
import pgreplica.instance.WalReport;
import pgreplica.raft.Message;

/** The messages between nodes: Raft's, and those that a failover needs beside them. */
public sealed interface PeerMessage {
    record Raft(Message message) implements PeerMessage {}

    /** The sender's status, which it sends to every node. */
    record Status(NodeStatus status) implements PeerMessage {}

    /**
     * The leader of {@code term} instructs a node what to do with its data. Repeated until the status shows it done.
     */
    record StandbyInstruction(Term term, Directive directive) implements PeerMessage {}

    /** An operator's request, on its way to the leader; {@code requestId} is the sender's. */
    record ForwardedRequest(long requestId, Request request) implements PeerMessage {}

    record RequestReply(long requestId, boolean ok, String text) implements PeerMessage {}

    /** The answer to a request for a handover when it has gone to {@code heir}, and nothing else is to be said. */
    record HandoverGranted(long requestId, NodeId heir) implements PeerMessage {}

    /** Asks what {@link Action.CompareWal} asks. Repeated until it is answered. */
    record CompareWal(long questionId, Optional<WalFinding.Summary> summary) implements PeerMessage {}

    record WalCompared(long questionId, WalFinding finding) implements PeerMessage {}

    /** Sent on each new connection, at each change, and in answer to {@link ServerWaitsQuestion}. */
    record ServerWaits(ServerStart server) implements PeerMessage {}

    record ServerWaitsQuestion() implements PeerMessage {}

    /** The leader wants the server restarted that started at this time. So a late message is ignored. */
    record RestartServer(long startedMillis) implements PeerMessage {}

    /** The sender's latest committed appointments, by which two nodes see that they have different histories (B21). */
    record Appointments(SortedMap<Timeline, Mark> marks, boolean wantsAnswer) implements PeerMessage {}

    /** The time only tells appointments apart that are otherwise equal; it need not be right. */
    record Mark(NodeId node, Term term, long atMillis) {}

    /**
     * From the primary: its physical slots that do not belong to nodes. A standby answers with those of them whose WAL
     * it lacks.
     */
    record SlotsOfOthers(List<Slot> slots) implements PeerMessage {}

    /** The primary's {@link Event.LogicalSlotsSeen}. */
    record LogicalSlots(String list) implements PeerMessage {}

    /** The sender's {@link Event.WarmthSeen}. Sent on each new connection, and at each change. */
    record Warmth(int percent) implements PeerMessage {}

    /**
     * How far the WAL archive has come. A primary repeats it, and so does a former one that has files left. A standby
     * answers its primary, and says whether it lacks WAL that the archive still needs.
     */
    record ArchiveIsAt(Frontier frontier, boolean lacksWal) implements PeerMessage {}

    /** The archive has the history files up to this timeline. A command with {@code test ! -f} would refuse them. */
    record HistoriesArchived(Timeline timeline) implements PeerMessage {}

    /** The leader prepares a handover that waits for the receiver's replay. Repeated for as long as it does. */
    record CatchUp() implements PeerMessage {}

    /** The leader of {@code term} is about to hand over, and {@code max_failover_lag} is not to stop the receiver. */
    record LossAccepted(Term term) implements PeerMessage {}

    /** The leader of {@code term} is about to hand over, and the last primary has been waited for. */
    record WaitIsOver(Term term) implements PeerMessage {}

    /** An operator has said that this cluster may have a primary without an answer of the other site. */
    record SiteGivenUp() implements PeerMessage {}

    /** The result of the receiver's last trial login to the sender may be out of date. */
    record LogInAgain() implements PeerMessage {}

    /** The primary has begun the shutdown after which it hands over to the receiver. */
    record ShutsDown() implements PeerMessage {}

    /** The primary hands over to the receiver, and has so little to write and to replay that it is back in a moment. */
    record ReturnsSoon() implements PeerMessage {}

    /** The leader still works on a {@link ForwardedRequest}. The text is for its client. */
    record RequestWaits(long requestId, String text) implements PeerMessage {}

    /** The client of a {@link ForwardedRequest} has canceled it. */
    record RequestCanceled(long requestId) implements PeerMessage {}

    /** A primary was overloaded. For {@code forMillis} more, the sender bears so long a silence of the leader. */
    record Overloaded(long silenceMillis, long forMillis) implements PeerMessage {}

    /** The sender, a standby, lacks CPU time or is about to wait for its disk. It may be silent for about so long. */
    record AnswersLate(long millis) implements PeerMessage {}

    /**
     * No commit of this timeline's primary lies beyond {@code end}, as far as the sender has heard.
     *
     * @param weaker that primary lets commits skip the quorum ({@code allow_weaker_commit})
     */
    record CommitsEnd(Timeline timeline, Lsn end, boolean weaker) implements PeerMessage {
        public static final CommitsEnd UNKNOWN = new CommitsEnd(Timeline.NONE, Lsn.ZERO);

        public CommitsEnd(Timeline timeline, Lsn end) {
            this(timeline, end, false);
        }

        /** A weaker commit may be known before its WAL is flushed. */
        public boolean isAfter(CommitsEnd other) {
            if (!timeline.equals(other.timeline)) return timeline.isAfter(other.timeline);
            return end.equals(other.end) ? weaker && !other.weaker : end.isAfter(other.end);
        }
    }

    /**
     * The sender's verdict on the cluster. The leader sends it to all nodes, and they send theirs to the leader.
     *
     * @param risk      what one more failure would cause; empty if the cluster would go on
     * @param missing   the voters that are unreachable, or do not stream
     * @param silent    the nodes that do not answer the sender
     * @param notes     for each node, what is wrong with it beyond its own reason
     * @param obstacles for each node that answers, why a switchover to it is not possible
     * @param problems  what {@code check()} finds, as one text for each node that has told the sender of a problem
     */
    record Verdict(Term term, Words words, String risk, SortedSet<NodeId> missing, SortedSet<NodeId> silent,
            SortedMap<NodeId, String> notes, SortedMap<NodeId, String> obstacles,
            SortedMap<NodeId, String> problems) implements PeerMessage {
        /**
         * @param outlook what happens if the primary fails; empty if there is none
         * @param loss    whether that can lose a commit
         * @param advice  what to do; empty if, and only if, the cluster is healthy
         */
        public record Words(String headline, String outlook, String loss, String advice) {}
    }

    sealed interface Directive {
        /** Stream from {@code upstream}: the node's WAL was found to be a prefix of this history (A1). */
        record Follow(NodeId upstream, Timeline timeline, Ancestry ancestry) implements Directive {}

        /** The node's WAL went past a fork: go back to it, then follow. */
        record Rewind(NodeId source, Timeline timeline, Ancestry ancestry) implements Directive {}

        /** The node's data cannot be brought back: take a copy. */
        record Clone(NodeId source, Timeline timeline, Ancestry ancestry, String why, CloneMethod method)
                implements Directive {
            public Clone(NodeId source, Timeline timeline, Ancestry ancestry, String why) {
                this(source, timeline, ancestry, why, CloneMethod.BESIDE);
            }
        }

        /** Stay as you are. */
        record Hold(String why) implements Directive {}
    }

    /**
     * A node as it sees itself.
     *
     * @param listed     before a founding its {@code pg_replica.nodes}, which is compared; after it where the members
     *                   are
     * @param sealedTerm the term in which {@code report} was made after sealing; empty if it has not sealed in one
     * @param following  the timeline the gate is open for; {@link Timeline#NONE} if closed
     * @param followed   the last timeline that the gate was open for since the node started
     * @param zone       its {@code pg_replica.zone}
     * @param quorumMode the sync mode in effect there is {@code quorum}
     * @param logins     for each node that it has tried to log in to, the failure of the last trial, if any
     */
    record NodeStatus(Term term, List<Settings.ListedNode> listed, Phase phase, long systemIdentifier,
            DataCondition data,
            Timeline timeline, Lsn replayed, Lsn flushed, boolean endProven, boolean streaming,
            boolean checkpointOnTimeline, Timeline following, long incarnation,
            Optional<Term> sealedTerm, Optional<WalReport> report,
            int priority, Collation collation, String version, String address, State state, String reason,
            Timeline followed, int failoverSlots, String zone, Departure departure, boolean quorumMode,
            SortedMap<NodeId, Optional<String>> logins, Health health) {}

    /** Whether a node's server would work as a primary. */
    enum Health {
        SOUND,
        /** Its trial sessions fail, but it may be promoted, since no other node has been. */
        DOUBTFUL,
        /** It is not promoted. Its status has priority 0, whatever its setting is. */
        FAILED
    }

    /**
     * Why the primary of a timeline has left, as far as a node knows. While it serves the cause is {@code SILENT_HOST},
     * which stands if nothing more is heard of it.
     */
    record Departure(Timeline timeline, ChangeCause cause) {
        public static final Departure NONE = new Departure(Timeline.NONE, ChangeCause.UNKNOWN);

        /** Whether more than silence is known of that timeline's primary. */
        public boolean explains(Timeline wanted) {
            return timeline.equals(wanted) && cause != ChangeCause.SILENT_HOST;
        }
    }

    /** A node's state, as {@code status()} and {@code members()} show it. */
    enum State {
        REWINDING("rewinding"), CLONING("cloning"), RESTARTING("restarting"), PROMOTING("promoting"), DOWN("down"),
        STARTING("starting"), STOPPING("stopping"), CRASH_RECOVERY("crash recovery"), PRIMARY("primary"),
        FENCED_PRIMARY("fenced primary"), REMOVED("removed"), WITNESS("witness"), FOLLOWING("following"),
        STREAMING("streaming"), CONNECTING("connecting"), WAITING("waiting"),
        /** A state that only a later release has. */
        UNKNOWN("unknown");

        private final String words;

        State(String words) {
            this.words = words;
        }

        @Override
        public String toString() {
            return words;
        }
    }
}
