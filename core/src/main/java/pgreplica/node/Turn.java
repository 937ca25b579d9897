package pgreplica.node;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.base.FrozenMap;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.VoterId;
import pgreplica.base.Xorshift;
import pgreplica.cluster.ClusterState;
import pgreplica.instance.Gate;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.node.NodeState.Request;
import pgreplica.node.PeerMessage.NodeStatus;
import pgreplica.raft.RaftState;

/**
 * One step in the making: the next state, open to change by the parts of the node in their fixed order, and the actions
 * so far. Lives for one step only; what leaves it is immutable.
 */
final class Turn {
    private final NodeState before;
    Settings settings;
    final long now;
    final List<Action> actions = new ArrayList<>();

    Xorshift random;
    RaftState raft;
    ClusterState cluster;
    LogPosition applied;
    InstanceRecord instance;
    Observation observed;
    boolean seen;
    boolean endSeen;
    SyncUse sync;
    Gate gate;
    PendingOperation operation;
    String hold;
    String streamFailure;
    SortedMap<NodeId, Peer> peers;
    private boolean peersChanged;
    final Draft.Leading leadership;
    final Draft.Sending lastSent;
    final SortedMap<Long, Request> requests;
    long nextRequestId;
    SortedMap<Long, WalQuestion> questions;
    NodeState.Health health;
    Restarts restarts;
    NodeState.Other other;
    Planned planned;

    Turn(NodeState before, long now) {
        this.before = before;
        this.settings = before.settings();
        this.now = now;
        random = before.random();
        raft = before.raft();
        cluster = before.cluster();
        applied = before.applied();
        instance = before.instance();
        observed = before.observed();
        seen = before.seen();
        endSeen = before.endSeen();
        sync = before.sync();
        gate = before.gate();
        operation = before.operation();
        hold = before.hold();
        streamFailure = before.streamFailure();
        peers = before.peers();
        leadership = new Draft.Leading(before.leadership());
        lastSent = new Draft.Sending(before.lastSent());
        requests = new TreeMap<>(before.requests());
        nextRequestId = before.nextRequestId();
        questions = before.questions();
        health = before.health();
        restarts = before.restarts();
        other = before.other();
        planned = before.planned();
    }

    NodeStep done() {
        return new NodeStep(new NodeState(settings, random, raft, cluster, applied, instance, observed, seen, endSeen,
                sync, gate, operation, hold, streamFailure, FrozenMap.of(peers), leadership.done(), lastSent.done(),
                FrozenMap.of(requests), nextRequestId, FrozenMap.of(questions), health, restarts, other, planned),
                List.copyOf(actions));
    }

    void putPeer(NodeId node, Peer peer) {
        peersChanged |= !peer.saysWhatItSaid(peer(node), settings.livelyMillis());
        peers = FrozenMap.with(peers, node, peer);
    }

    /** Whether this step brought a look at the server, made after all earlier actions were carried out. */
    boolean observedAnew() {
        return observed != before.observed();
    }

    /** Whether a promotion had been asked for before this step, and was not seen yet. */
    boolean wasPromoting() {
        return before.operation().isPromotion();
    }

    /** Whether this step has begun or ended the wait of new transactions. */
    boolean holdChanged() {
        return planned.holdsUntilMillis() != before.planned().holdsUntilMillis();
    }

    /** The node's status before this step. */
    Optional<NodeStatus> statusBefore(NodeId node) {
        return before.peers().getOrDefault(node, Peer.UNKNOWN).status();
    }

    /** Whether another node said something new, came or went in this step; that it is still there is nothing new. */
    boolean peersChanged() {
        return peersChanged;
    }

    /** Whether a fact about this node may have changed in this step; the passing of time does not count. */
    boolean factsChanged() {
        return settings != before.settings() || observed != before.observed() || gate != before.gate()
                || operation != before.operation()
                || cluster != before.cluster() || instance != before.instance() || !hold.equals(before.hold())
                || !streamFailure.equals(before.streamFailure())
                || !raft.term().equals(before.raft().term()) || !raft.leader().equals(before.raft().leader())
                || leadership.rule != before.leadership().rule()
                || !leadership.ruleText.equals(before.leadership().ruleText())
                || !lastSent.leaseWhy.equals(before.lastSent().leaseWhy());
    }

    /**
     * Whether the host has to be told where the nodes are: the list has changed, or this node has just become a member.
     */
    boolean listChanged() {
        return settings.listed() != before.settings().listed() || isMember() && before.cluster().founding().isEmpty();
    }

    void act(Action action) {
        actions.add(action);
    }

    /** A node that has just started, or a leader of a new term, may not know all that was decided. */
    boolean knowsWhatWasDecided() {
        return raft.leader().isPresent() && raft.commitIndex() == raft.lastPosition().index();
    }

    /** Whether this step has something to say to another node. */
    boolean speaks() {
        for (var action : actions) {
            if (action instanceof Action.Send) return true;
        }
        return false;
    }

    /** A line for the server log, with the term and the node that make it greppable across the cluster. */
    void log(String text) {
        log(Action.Level.LOG, text);
    }

    void log(Action.Level level, String text) {
        act(new Action.Log(level, "[term " + raft.term() + " node " + self() + "] " + text));
    }

    NodeId self() {
        return settings.self();
    }

    Term term() {
        return raft.term();
    }

    String clusterId() {
        return cluster.founding().isPresent() ? cluster.founding().get().clusterId() : "";
    }

    boolean isMember() {
        return cluster.founding().isPresent();
    }

    Peer peer(NodeId node) {
        return peers.getOrDefault(node, Peer.UNKNOWN);
    }

    void send(NodeId to, PeerMessage message) {
        long number = peer(to).voter().map(VoterId::number).orElse(Envelope.ANY_LIFE);
        sendTo(new VoterId(to, number), message);
    }

    void sendTo(VoterId to, PeerMessage message) {
        act(new Action.Send(to.node(), new Envelope(clusterId(), raft.self(), to, message)));
    }

    void remember(InstanceRecord changed) {
        if (changed.equals(instance)) return;
        instance = changed;
        act(new Action.PersistInstance(changed));
    }

    Optional<NodeId> leaderNode() {
        return raft.leader().map(VoterId::node);
    }

    long wallClockMillis() {
        return now + settings.wallClockOffsetMillis();
    }

    int drawn() {
        random = random.next();
        return random.below(Integer.MAX_VALUE - 1) + 1;
    }
}
