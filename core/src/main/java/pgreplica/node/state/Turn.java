package pgreplica.node.state;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import pgreplica.base.FrozenMap;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Secrets;
import pgreplica.base.Term;
import pgreplica.base.VoterId;
import pgreplica.base.Xorshift;
import pgreplica.cluster.ClusterState;
import pgreplica.instance.Gate;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.ServerStart;
import pgreplica.node.message.Settings;
import pgreplica.node.state.Leaving.HandingOver;
import pgreplica.node.state.NodeState.Archived;
import pgreplica.node.state.NodeState.Fence;
import pgreplica.node.state.NodeState.Health;
import pgreplica.node.state.NodeState.Instructed;
import pgreplica.node.state.NodeState.KeptSlots;
import pgreplica.node.state.NodeState.Other;
import pgreplica.node.state.NodeState.SyncAsked;
import pgreplica.raft.RaftState;

/**
 * One step in the making: the next state, and the actions so far. Every part may read all of it, and changes only what
 * it owns. Lives for one step only; what leaves it is immutable.
 */
public final class Turn {
    private final NodeState before;
    private final List<Action> actions = new ArrayList<>();
    private boolean peersChanged;
    private Xorshift random;
    public final long now;

    public @Owner("consensus") RaftState raft;
    public @Owner("consensus") ClusterState cluster;
    /** The last entry whose effect {@code cluster} contains. */
    public @Owner("consensus") LogPosition applied;
    public @Owner("consensus") SortedMap<NodeId, Peer> peers;
    public @Owner("consensus") Gate gate;
    public @Owner("consensus") Fence fence;
    public @Owner("consensus") SortedMap<Long, Waiting> requests;
    public @Owner("consensus") long nextRequestId;
    public @Owner("consensus") Overload overload;

    public @Owner("server") InstanceRecord instance;
    public @Owner("server") Observation observed;
    public @Owner("server") PendingOperation operation;
    public @Owner("server") Watch server;
    public @Owner("server") SyncUse sync;
    public @Owner("server") SyncAsked syncAsked;
    public @Owner("server") KeptSlots slots;
    public @Owner("server") Archived archive;
    public @Owner("server") SortedMap<Long, WalQuestion> questions;

    public @Owner("leader") Leadership leadership;
    public @Owner("leader") Vacancy vacancy;
    public @Owner("leader") Syncing syncing;
    public @Owner("leader") Instructed instructed;

    /** The cluster that this one follows, or that may follow it. */
    public @Owner("site") Other other;

    public @Owner("handover") Leaving leaving;
    /** {@code pg_replica.handover_patience}; 0 until the host has told it. */
    public @Owner("handover") int patienceMillis;
    public @Owner("handover") Prepared prepared;
    public @Owner("handover") Health health;
    public @Owner("handover") Restarts restarts;

    public @Owner("report") Reported reported;

    public @Owner("node") Settings settings;
    public @Owner("node") long looksOftenUntilMillis;

    public Turn(NodeState before, long now) {
        this.before = before;
        this.now = now;
        settings = before.settings();
        random = before.random();
        raft = before.raft();
        cluster = before.cluster();
        applied = before.applied();
        peers = before.peers();
        gate = before.gate();
        fence = before.fence();
        requests = before.requests();
        nextRequestId = before.nextRequestId();
        overload = before.overload();
        instance = before.instance();
        observed = before.observed();
        operation = before.operation();
        server = before.server();
        sync = before.sync();
        syncAsked = before.syncAsked();
        slots = before.slots();
        archive = before.archive();
        questions = before.questions();
        leadership = before.leadership();
        vacancy = before.vacancy();
        syncing = before.syncing();
        instructed = before.instructed();
        other = before.other();
        leaving = before.leaving();
        patienceMillis = before.patienceMillis();
        prepared = before.prepared();
        health = before.health();
        restarts = before.restarts();
        reported = before.reported();
        looksOftenUntilMillis = before.looksOftenUntilMillis();
    }

    public NodeStep done() {
        return new NodeStep(
                new NodeState(settings, random, raft, cluster, applied, peers, gate, fence, requests, nextRequestId,
                        instance, observed, operation, server, sync, syncAsked, slots, archive, questions, leadership,
                        vacancy, syncing, instructed, other, leaving, patienceMillis, prepared, health, restarts,
                        reported, looksOftenUntilMillis, overload),
                List.copyOf(actions));
    }

    /** The actions so far. */
    public Iterable<Action> actions() {
        return actions;
    }

    @Owner("membership")
    public void list(List<Settings.ListedNode> nodes) {
        settings = settings.listing(nodes);
    }

    @Owner("consensus")
    public void putPeer(NodeId node, Peer peer) {
        peersChanged |= !peer.saysWhatItSaid(peer(node), settings.livelyMillis());
        peers = FrozenMap.with(peers, node, peer);
    }

    /** Whether this step brought a look at the server, made after all earlier actions were carried out. */
    public boolean observedAnew() {
        return observed != before.observed();
    }

    /** Whether a promotion had been asked for before this step, and was not seen yet. */
    public boolean wasPromoting() {
        return before.operation().isPromotion();
    }

    /** Whether this step has found or lost a leader. */
    public boolean leaderChanged() {
        return !raft.term().equals(before.raft().term()) || !raft.leader().equals(before.raft().leader());
    }

    /** Whether this step has begun or ended the wait of new transactions. */
    public boolean holdChanged() {
        return leaving.holdsUntilMillis() != before.leaving().holdsUntilMillis();
    }

    /** The handover that the primary here has begun in this term. */
    public Optional<HandingOver> handover() {
        return leaving instanceof HandingOver begun && begun.term().equals(term()) ? Optional.of(begun)
                : Optional.empty();
    }

    /** The node's status before this step. */
    public Optional<NodeStatus> statusBefore(NodeId node) {
        return before.peers().getOrDefault(node, Peer.UNKNOWN).status();
    }

    /** Whether another node said something new, came or went in this step; that it is still there is nothing new. */
    public boolean peersChanged() {
        return peersChanged;
    }

    /** Whether a fact about this node may have changed in this step; the passing of time does not count. */
    public boolean factsChanged() {
        return settings != before.settings() || observed != before.observed() || gate != before.gate()
                || operation != before.operation() || cluster != before.cluster() || instance != before.instance()
                || !server.hold().equals(before.server().hold())
                || !server.streamFailure().equals(before.server().streamFailure())
                || server.failoverSlots() != before.server().failoverSlots()
                || !server.zone().equals(before.server().zone())
                || leaderChanged() || prepared.logins() != before.prepared().logins()
                || leaving != before.leaving() || leadership.rule() != before.leadership().rule()
                || !leadership.ruleText().equals(before.leadership().ruleText())
                || !fence.why().equals(before.fence().why());
    }

    /**
     * Whether the host has to be told where the nodes are: the list has changed, or this node has just become a member.
     */
    public boolean listChanged() {
        return settings.listed() != before.settings().listed() || becameMember();
    }

    public void act(Action action) {
        actions.add(action);
    }

    /** A node that has just started, or a leader of a new term, may not know all that was decided. */
    public boolean knowsWhatWasDecided() {
        return raft.leader().isPresent() && raft.commitIndex() == raft.lastPosition().index();
    }

    /** Whether this step has something to say to another node. */
    public boolean speaks() {
        for (var action : actions) {
            if (action instanceof Action.Send) return true;
        }
        return false;
    }

    /** A line for the server log, with the term and the node that make it greppable across the cluster. */
    public void log(String text) {
        log(Action.Level.LOG, text);
    }

    public void log(Action.Level level, String text) {
        act(new Action.Log(level, "[term " + raft.term() + " node " + self() + "] " + text));
    }

    public NodeId self() {
        return settings.self();
    }

    public Mandate mandate() {
        return leadership.mandate();
    }

    public Term term() {
        return raft.term();
    }

    public String clusterId() {
        return cluster.founding().isPresent() ? cluster.founding().get().clusterId() : "";
    }

    public boolean isMember() {
        return cluster.founding().isPresent();
    }

    public boolean becameMember() {
        return isMember() && before.cluster().founding().isEmpty();
    }

    public Peer peer(NodeId node) {
        return peers.getOrDefault(node, Peer.UNKNOWN);
    }

    public void send(NodeId to, PeerMessage message) {
        long number = peer(to).voter().map(VoterId::number).orElse(Envelope.ANY_LIFE);
        sendTo(new VoterId(to, number), message);
    }

    /** A node that is refused hears nothing, so that it takes this one for down, and counts on it for nothing. */
    public void sendTo(VoterId to, PeerMessage message) {
        if (peer(to.node()).refusal().isPresent()) return;
        act(new Action.Send(to.node(), new Envelope(clusterId(), raft.self(), to, withoutSecrets(message))));
    }

    /** These two can quote the errors of this host. A status is made without secrets. */
    private static PeerMessage withoutSecrets(PeerMessage message) {
        if (message instanceof PeerMessage.RequestReply(var id, var ok, var text))
            return new PeerMessage.RequestReply(id, ok, Secrets.removedFrom(text));
        if (message instanceof PeerMessage.ServerWaits(ServerStart(var started, var waiting, var obstacle)))
            return new PeerMessage.ServerWaits(new ServerStart(started, waiting, Secrets.removedFrom(obstacle)));
        return message;
    }

    @Owner("server")
    public void remember(InstanceRecord changed) {
        if (changed.equals(instance)) return;
        instance = changed;
        act(new Action.PersistInstance(changed));
    }

    public Optional<NodeId> leaderNode() {
        return raft.leader().map(VoterId::node);
    }

    public long wallClockMillis() {
        return now + settings.wallClockOffsetMillis();
    }

    public int drawn() {
        return drawnBelow(Integer.MAX_VALUE - 1) + 1;
    }

    public int drawnBelow(int bound) {
        random = random.next();
        return random.below(bound);
    }
}
