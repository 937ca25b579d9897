package pgreplica.node.state;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeSet;
import pgreplica.base.FrozenMap;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.base.Xorshift;
import pgreplica.cluster.ClusterState;
import pgreplica.instance.Gate;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.node.message.Action;
import pgreplica.node.message.Action.TendArchive;
import pgreplica.node.message.Event.ArchiveSeen;
import pgreplica.node.message.Event.LogicalSlotsSeen;
import pgreplica.node.message.Frontier;
import pgreplica.node.message.OtherCluster;
import pgreplica.node.message.PeerMessage.Directive;
import pgreplica.node.message.Settings;
import pgreplica.raft.RaftState;

/**
 * Everything a node knows. Immutable: between two events this is all that matters, so it can be compared, replayed and
 * explored. {@link Turn} says which part owns each component; new state goes into the record of its owner.
 */
public record NodeState(Settings settings, Xorshift random, RaftState raft, ClusterState cluster, LogPosition applied,
        SortedMap<NodeId, Peer> peers, Gate gate, Fence fence, SortedMap<Long, Waiting> requests, long nextRequestId,
        InstanceRecord instance, Observation observed, PendingOperation operation, Watch server, SyncUse sync,
        SyncAsked syncAsked, KeptSlots slots, Archived archive, SortedMap<Long, WalQuestion> questions,
        Leadership leadership, Vacancy vacancy, Syncing syncing, Instructed instructed, Other other,
        Leaving leaving, int patienceMillis, Prepared prepared, Health health, Restarts restarts, Reported reported,
        long looksOftenUntilMillis,
        Overload overload) {

    /** A node that has just started knows what its files hold, and nothing else. */
    public static NodeState of(Settings settings, Xorshift random, RaftState raft, InstanceRecord instance) {
        var base = raft.log().base();
        return new NodeState(settings, random, raft, (ClusterState) base.snapshot(), base.last(), FrozenMap.empty(),
                Gate.CLOSED, Fence.CLOSED, FrozenMap.empty(), 1, instance, Observation.NOTHING, PendingOperation.NONE,
                Watch.NONE, SyncUse.NONE, SyncAsked.NONE, KeptSlots.NONE, Archived.NONE, FrozenMap.empty(),
                Leadership.of(Term.ZERO, Mandate.of(Mandate.Origin.ELECTION)),
                Vacancy.of(-1), Syncing.NONE, Instructed.NONE, Other.UNKNOWN,
                new Leaving.Staying(), 0, Prepared.NONE, Health.UNKNOWN, Restarts.NONE, Reported.NONE, 0,
                Overload.NONE);
    }

    /**
     * What the host was last told of the fence.
     *
     * @param untilMillis the end of the lease; 0: the fence is closed
     * @param closedSeen  the fence is closed, and {@code observed} was taken after that, so its position includes every
     *                    acknowledged commit
     */
    public record Fence(long untilMillis, String why, boolean quorum, boolean closedSeen) {
        public static final Fence CLOSED = new Fence(0, "", false, false);
    }

    /** The {@code synchronous_standby_names} that the host was last asked for, and what ordinary users may read. */
    public record SyncAsked(String text, long atMillis, boolean reads, Action.Vouch vouched) {
        public static final SyncAsked NONE = new SyncAsked(SyncUse.UNKNOWN, 0, false, Action.Vouch.NONE);
    }

    /**
     * The slots for other nodes that the host was last asked for, and what the server was then.
     *
     * @param logical the host's last list of the logical slots of the primary here
     */
    public record KeptSlots(Observation.Phase phase, List<String> names, long atMillis, List<Lack> lacks,
            LogicalSlotsSeen logical) {
        public static final KeptSlots NONE = new KeptSlots(Observation.Phase.DOWN, List.of(), 0, List.of(),
                new LogicalSlotsSeen("", "", ""));

        /** A standby has said that its WAL begins after the position of this physical slot of the primary here. */
        public record Lack(NodeId node, String slot) {}

        public List<String> lackedBy(NodeId node) {
            var slots = new ArrayList<String>();
            for (var lack : lacks) {
                if (lack.node().equals(node)) slots.add(lack.slot());
            }
            return slots;
        }
    }

    /**
     * What a primary has last asked of its standbys, and of its host for them.
     *
     * @param checkpointed the timeline for which a checkpoint was asked for
     */
    public record Instructed(SortedMap<NodeId, Directive> directives, long atMillis, List<String> admitted,
            Timeline checkpointed) {
        public static final Instructed NONE = new Instructed(FrozenMap.empty(), 0, List.of(), Timeline.NONE);

        public Instructed withCheckpoint(Timeline timeline) {
            return new Instructed(directives, atMillis, admitted, timeline);
        }
    }

    /**
     * @param seenAtMillis  when the host last looked; 0: its first look has not ended
     * @param levelAtMillis when this node was last seen to have what the other primary had; 0: never
     * @param givenUp       an operator has said that this cluster need not wait for its answer
     */
    public record Other(OtherCluster cluster, long seenAtMillis, long levelAtMillis, boolean givenUp) {
        public static final Other UNKNOWN = new Other(OtherCluster.UNKNOWN, 0, 0, false);
    }

    /**
     * The results of the operator's check of the primary here, and the failovers that it has requested.
     *
     * @param passedAtMillis     when it last passed on this primary; 0: never
     * @param failingSinceMillis 0: it passes, or is not run
     * @param requests           how many failovers were asked for since it last passed, the last one at
     *                           {@code requestedAtMillis}
     */
    public record Health(long passedAtMillis, long failingSinceMillis, int graceMillis, long requestedAtMillis,
            int requests) {
        public static final Health UNKNOWN = new Health(0, 0, 0, 0, 0);
    }

    /**
     * What a node knows of the WAL archive.
     *
     * @param frontiers   for each recent timeline, all that this node and others have said of it
     * @param seen        the host's last look; empty on a node that has no part in the archive
     * @param ordered     what the host was last asked for
     * @param told        what the other nodes were last told, at {@code toldMillis}
     * @param heardMillis when the primary last told its frontier, or the host first looked
     * @param sinceMillis on a primary, when it took the archive over; on a standby, when it last knew of no primary
     * @param lacking     the standbys that have last said that they lack WAL which the archive still needs
     */
    public record Archived(SortedMap<Timeline, Frontier> frontiers, Optional<ArchiveSeen> seen,
            Optional<TendArchive> ordered, Frontier told, long toldMillis, long heardMillis, long sinceMillis,
            Refusal refusal, List<NodeId> lacking, Timeline histories) {
        public static final Archived NONE = new Archived(FrozenMap.empty(), Optional.empty(), Optional.empty(),
                Frontier.NONE, 0, 0, 0, Refusal.NONE, List.of(), Timeline.NONE);

        /**
         * The archiver's last failure at an inherited file.
         *
         * @param suspect  the file that is given up if it fails again after a success
         * @param archived how many files the archiver had archived by then
         * @param verdict  what the host has to do with the file of the last look
         */
        public record Refusal(String suspect, long archived, long atMillis, TendArchive.Verdict verdict) {
            public static final Refusal NONE = new Refusal("", -1, 0, TendArchive.Verdict.NONE);
        }

        public Archived with(SortedMap<Timeline, Frontier> known) {
            return new Archived(known, seen, ordered, told, toldMillis, heardMillis, sinceMillis, refusal,
                    lacking, histories);
        }

        public Archived with(ArchiveSeen look, Refusal last) {
            return new Archived(frontiers, Optional.of(look), ordered, told, toldMillis, heardMillis, sinceMillis, last,
                    lacking, histories);
        }

        public Archived with(TendArchive order) {
            return new Archived(frontiers, seen, Optional.of(order), told, toldMillis, heardMillis, sinceMillis,
                    refusal, lacking, histories);
        }

        public Archived with(NodeId node, boolean lacksWal) {
            var nodes = new TreeSet<>(lacking);
            if (lacksWal) nodes.add(node);
            else nodes.remove(node);
            return new Archived(frontiers, seen, ordered, told, toldMillis, heardMillis, sinceMillis, refusal,
                    List.copyOf(nodes), histories);
        }

        /** The archive has the history files of all timelines up to this one. */
        public Archived withHistoriesTo(Timeline timeline) {
            return new Archived(frontiers, seen, ordered, told, toldMillis, heardMillis, sinceMillis, refusal, lacking,
                    timeline);
        }

        public Archived toldAt(long nowMillis, Frontier frontier) {
            return new Archived(frontiers, seen, ordered, frontier, nowMillis, heardMillis, sinceMillis, refusal,
                    lacking, histories);
        }

        public Archived heardAt(long nowMillis) {
            return new Archived(frontiers, seen, ordered, told, toldMillis, nowMillis, sinceMillis, refusal,
                    lacking, histories);
        }

        public Archived since(long nowMillis) {
            return new Archived(frontiers, seen, ordered, told, toldMillis, heardMillis, nowMillis, refusal,
                    lacking, histories);
        }
    }
}
