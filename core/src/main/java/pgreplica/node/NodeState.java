package pgreplica.node;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import pgreplica.base.LogPosition;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.base.Xorshift;
import pgreplica.cluster.ClusterState;
import pgreplica.cluster.SyncSet;
import pgreplica.instance.Gate;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.raft.RaftState;

/**
 * Everything a node knows. Immutable: between two events this is all that matters, so it can be compared, replayed and
 * explored.
 *
 * @param applied       the last entry whose effect {@code cluster} contains
 * @param seen          whether {@code observed} was ever filled since the start of the voting core
 * @param endSeen       the end of local WAL was proven once since the server started (B1)
 * @param questions     about the WAL of servers that are to become nodes, by their numbers
 * @param sync          which {@code synchronous_standby_names} is in force here
 * @param hold          why the leader wants this node to stay as it is; empty if it does not
 * @param streamFailure why the standby here receives no WAL, as the host said last
 * @param restarts      the settings that wait for restarts, and a rolling restart that is under way
 * @param other         the cluster that this one follows, or that may follow it
 */
public record NodeState(Settings settings, Xorshift random, RaftState raft, ClusterState cluster,
        LogPosition applied, InstanceRecord instance, Observation observed, boolean seen,
        boolean endSeen, SyncUse sync, Gate gate, PendingOperation operation, String hold, String streamFailure,
        SortedMap<NodeId, Peer> peers,
        Leadership leadership, LastSent lastSent, SortedMap<Long, Request> requests, long nextRequestId,
        SortedMap<Long, WalQuestion> questions, Health health, Restarts restarts, Other other, Planned planned) {

    /**
     * @param seenAtMillis  when the host last looked; 0: its first look has not ended
     * @param levelAtMillis when this node was last seen to have what the other primary had; 0: never
     */
    public record Other(OtherCluster cluster, long seenAtMillis, long levelAtMillis) {
        static final Other UNKNOWN = new Other(OtherCluster.UNKNOWN, 0, 0);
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
        static final Health UNKNOWN = new Health(0, 0, 0, 0, 0);
    }

    /**
     * The state that only a leader needs, including the memory that keeps handovers from going round in circles.
     *
     * @param term              the term it belongs to
     * @param sinceMillis       since when this node leads in it; 0 while it does not
     * @param toldToLead        this node was told to take over
     * @param vacancy           the index of the appointment that {@code tried} and the grace belong to
     * @param tried             nodes that leadership was handed to since, the last of them at {@code triedAtMillis}
     * @param graceSinceMillis  when the crashed primary was first seen recovering; 0 if it was not (B10)
     * @param rule              the rule that decided last, so that a decision is logged once
     * @param appointing        this node proposed a reservation in this term: it appoints once
     * @param leaving           a primary that gives its place up
     * @param lossAllowed       an operator accepts that acknowledged commits may be lost, and waits for the answer
     * @param ailingSinceMillis since when the server here has been found unhealthy; 0 while it is not
     */
    public record Leadership(Term term, long sinceMillis, boolean toldToLead, long vacancy, SortedSet<NodeId> tried,
            long triedAtMillis,
            long graceSinceMillis, int rule, String ruleText, boolean appointing,
            boolean recordingFork, Optional<Leaving> leaving,
            boolean lossAllowed, Syncing syncing, long ailingSinceMillis) {}

    /**
     * A primary that gives its place up.
     *
     * @param sinceMillis since when writes have been refused for it; while {@link Planned#drains}, when it began
     * @param written     where its WAL ended when the fence was seen to be closed: all acknowledged commits are before
     *                    it; {@link Lsn#ZERO} until then
     */
    public record Leaving(NodeId target, long sinceMillis, Lsn written) {}

    /**
     * A serving leader's work on the sync set.
     *
     * @param target             the set that is being changed to
     * @param demanded           Postgres uses the target, so backends may be asked to acknowledge nothing that it does
     *                           not confirm
     * @param proposed           the target is in the log, committed or not
     * @param appliedAt          Postgres's position when it used the target and the backends knew of it;
     *                           {@link Lsn#ZERO} before, and if the log changes first
     * @param mustReach          the position that a quorum must have before this primary serves
     * @param starvedSinceMillis since when fewer members stream than a commit needs; 0 if enough do
     * @param reliefSinceMillis  since when another node could take over meanwhile; 0 if none can
     */
    public record Syncing(Optional<SyncSet> target, boolean demanded, boolean proposed, Lsn appliedAt, Lsn mustReach,
            boolean reached, long starvedSinceMillis, long reliefSinceMillis) {
        static final Syncing NONE = new Syncing(Optional.empty(), false, false, Lsn.ZERO, Lsn.ZERO, false, 0, 0);

        Syncing withTarget(Optional<SyncSet> next) {
            return new Syncing(next, false, false, Lsn.ZERO, mustReach, reached, starvedSinceMillis, reliefSinceMillis);
        }

        Syncing withDemanded() {
            return new Syncing(target, true, proposed, appliedAt, mustReach, reached, starvedSinceMillis,
                    reliefSinceMillis);
        }

        Syncing withProposed() {
            return new Syncing(target, demanded, true, appliedAt, mustReach, reached, starvedSinceMillis,
                    reliefSinceMillis);
        }

        Syncing withAppliedAt(Lsn mark) {
            return new Syncing(target, demanded, proposed, mark, mustReach, reached, starvedSinceMillis,
                    reliefSinceMillis);
        }

        Syncing withReached(Lsn mark, boolean now) {
            return new Syncing(target, demanded, proposed, appliedAt, mark, now, starvedSinceMillis, reliefSinceMillis);
        }

        Syncing withStarvedSince(long millis, long relievedMillis) {
            return new Syncing(target, demanded, proposed, appliedAt, mustReach, reached, millis, relievedMillis);
        }
    }

    /**
     * The values last sent to the host and to the other nodes, so that nothing is sent twice without need.
     *
     * @param closedSeen the fence is closed, and {@code observed} was taken after that, so its position includes every
     *                   acknowledged commit
     */
    public record LastSent(long leaseUntilMillis, String leaseWhy, boolean leaseQuorum, boolean closedSeen,
            long statusAtMillis,
            String statusKey, long publishAtMillis, String publishedKey, String settledKey, long instructedAtMillis,
            String instructionsKey,
            String slots, long slotsAtMillis, List<String> admitted, Timeline checkpointed,
            long identityToldAtMillis, long floorAtMillis, Lsn floor, String sync, long syncAtMillis, boolean reads,
            String collation, long looksOftenUntilMillis) {}

    /**
     * A request that waits for its answer: from a client of this node, or forwarded by another one.
     *
     * @param incarnation the incarnation that a {@code reinit()} replaces; otherwise 0
     * @param refusal     why the leader could not begin it yet; empty if it has begun, or another node leads
     */
    public record Request(long id, Optional<NodeId> origin, Verb verb, List<String> arguments, long incarnation,
            String refusal,
            long sinceMillis) {
        Request refused(String why) {
            return new Request(id, origin, verb, arguments, incarnation, why, sinceMillis);
        }

        Request replacing(long former) {
            return new Request(id, origin, verb, arguments, former, "", sinceMillis);
        }

        /** A rolling restart becomes this failover request when it is the primary's turn. */
        Request handingOver(long nowMillis) {
            return new Request(id, origin, Verb.FAILOVER, List.of(), 0, "", nowMillis);
        }

        /** A handover that the leader has granted becomes this request on the node whose client asked for it. */
        Request awaiting(String heir) {
            return new Request(id, origin, Verb.AWAIT_PRIMARY, List.of(heir), 0, "", sinceMillis);
        }

        /**
         * The copy that waits here while the leader has the request. It has no options: they count only on the leader.
         */
        Request passedOn() {
            return new Request(id, origin, verb, verb.namesNode() ? List.of(arguments.getFirst()) : List.of(), 0, "",
                    sinceMillis);
        }

        /** The node that the request names. */
        Optional<NodeId> target() {
            return verb.namesNode() ? Optional.of(new NodeId(arguments.getFirst())) : Optional.empty();
        }

        boolean lossAllowed() {
            return has(Verb.ALLOW_LOSS);
        }

        boolean isAutomatic() {
            return has(Verb.AUTOMATIC);
        }

        /** Skips a first argument that is a node, because a node may have the name of an option. */
        private boolean has(String option) {
            return arguments.lastIndexOf(option) >= (verb.namesNode() ? 1 : 0);
        }
    }
}
