package pgreplica.simulator;

import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.VoterId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.Following;
import pgreplica.cluster.Founding;
import pgreplica.cluster.Lineage;
import pgreplica.cluster.SyncSet;
import pgreplica.codec.EnvelopeCodec;
import pgreplica.codec.HostAction;
import pgreplica.node.message.Action;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.NodeState;
import pgreplica.raft.Entry;
import pgreplica.raft.Message;
import pgreplica.raft.Payload;
import pgreplica.raft.RaftState;
import pgreplica.simulator.Promises.Broken;

/**
 * Checks the nodes' own state against each other and against their servers. This is the only check that sees that
 * state. It can find a fault or add to what is promised, and cannot excuse anything that another check finds.
 */
final class Invariants {
    /** For this long an operator's earlier request may still be on its way into the log. */
    private static final long OPERATORS_PATIENCE_MILLIS = 9000;

    private final World world;
    private final TreeMap<Term, VoterId> leaders = new TreeMap<>();
    private final TreeMap<Long, Entry> committed = new TreeMap<>();
    private final TreeMap<VoterId, Long> checkedUpTo = new TreeMap<>();
    private final TreeSet<LogPosition> judged = new TreeSet<>();
    /** The clusters whose data adopt() has given up. Their nodes go on until they hear of it. */
    private final TreeSet<String> givenUp = new TreeSet<>();
    /** By host: whether the log asked for a quorum when its core was last alive, and no entry was to end that. */
    private final BitSet waitsByLog = new BitSet();
    private final BitSet staysSynchronous = new BitSet();

    Invariants(World world) {
        this.world = world;
    }

    /** After an event of {@code host}: what no event changed has been checked before. */
    void check(Host host) {
        // State that is not on disk yet does not count: the process can still end before anything follows from it.
        if (host.state().isEmpty() || host.isStoring()) return;
        var state = host.state().get();
        var raft = state.raft();
        waitsByLog.set(host.index, state.cluster().sync().waits());
        staysSynchronous.set(host.index, waitsByLog.get(host.index) && raft.isLeader() && raft.committedOwnTerm()
                && !proposesWaiver(raft) && !isGivenUp(state));
        if (isGivenUp(state)) return;
        if (raft.isLeader()) {
            holdToItsLog(host);
            appoints(host, state);
        }
        world.promises.bounded(host, "requests", state.requests().size(), 64);
        if (raft == host.checked) return;
        host.checked = raft;
        if (raft.isLeader()) oneLeader(raft.term(), raft.self());
        long from = checkedUpTo.getOrDefault(raft.self(), 0L);
        if (raft.commitIndex() > from) {
            for (long index = from + 1; index <= raft.commitIndex(); index++) {
                if (raft.log().has(index)) oneHistory(host, raft.log().entry(index));
            }
            checkedUpTo.put(raft.self(), raft.commitIndex());
        }
        world.promises.bounded(host, "log", raft.log().entries().size(), 200);
    }

    /**
     * An operator has another cluster founded from the same data: its terms are its own, timelines are still used up
     * (P5).
     */
    void foundedAnew() {
        leaders.clear();
        committed.clear();
        checkedUpTo.clear();
        judged.clear();
    }

    /** Notes an adoption when its node has it on disk, and says whether this node is of the cluster before one. */
    private boolean isGivenUp(NodeState state) {
        String id = state.cluster().founding().map(Founding::clusterId).orElse("");
        String former = id.substring(0, Math.max(0, id.lastIndexOf('+')));
        if (!former.isEmpty() && Lineage.isAdoptedBy(former, id) && givenUp.add(former)) foundedAnew();
        return givenUp.contains(id);
    }

    /** P9: a message before the first write of a step may only say what was on disk before the step. */
    void durableFirst(Host host, RaftState before, List<HostAction> actions) {
        int first = 0;
        while (first < actions.size() && !Disk.isWrite(actions.get(first))) first++;
        boolean stores = first < actions.size();
        var after = host.state().orElseThrow().raft();
        boolean changed = !after.ballot().equals(before.ballot())
                || !after.lastPosition().equals(before.lastPosition());
        if (changed && !stores) throw new Broken("P9: " + host.id + " stores neither a new ballot nor a new log");
        for (int i = 0; stores && i < first; i++) {
            if (!(actions.get(i) instanceof HostAction.Send(var to, var payload))) continue;
            var message = EnvelopeCodec.decode(payload).message();
            if (message instanceof PeerMessage.Raft(var said) && !isOnDisk(before, to, said)) {
                throw new Broken("P9: " + host.id + " says " + said + " to " + to + " before it is on disk");
            }
        }
    }

    private static boolean isOnDisk(RaftState disk, NodeId to, Message said) {
        boolean ofTerm = said.term().equals(disk.term());
        var votedFor = disk.ballot().votedFor().map(VoterId::node);
        return switch (said) {
            // Pre-votes are about a term that nobody has entered.
            case Message.PreVoteRequest _, Message.PreVoteReply _ -> true;
            case Message.VoteRequest _ -> ofTerm && votedFor.equals(Optional.of(disk.self().node()));
            case Message.VoteReply reply -> ofTerm && (!reply.granted() || votedFor.equals(Optional.of(to)));
            case Message.AppendReply reply ->
                ofTerm && (!reply.success() || reply.matchIndex() <= disk.lastPosition().index());
            case Message.AppendRequest _, Message.InstallSnapshot _, Message.TimeoutNow _ -> ofTerm;
        };
    }

    /** P1: compared over the whole history, not only among those who lead right now. */
    private void oneLeader(Term term, VoterId leader) {
        var known = leaders.putIfAbsent(term, leader);
        if (known != null && !known.equals(leader)) {
            throw new Broken("P1: term " + term + " has leaders " + known + " and " + leader);
        }
    }

    private void oneHistory(Host host, Entry entry) {
        var known = committed.putIfAbsent(entry.index(), entry);
        if (known == null) asksOn(host, entry);
        if (known != null && !known.equals(entry)) {
            throw new Broken("P1: " + host.id + " committed " + entry + ", another node " + known);
        }
    }

    /** P3: as long as the operators want standbys to be waited for, no leader makes an end of it (B7). */
    private void asksOn(Host host, Entry entry) {
        var state = host.state().orElseThrow();
        boolean own = state.raft().isLeader() && entry.position().term().equals(state.raft().term());
        long wished = Math.max(host.wishedMillis, world.promises.lossAllowedMillis);
        if (!isWaiver(entry) || !own || world.nowMillis - wished < OPERATORS_PATIENCE_MILLIS) return;
        var mode = host.knownMode;
        boolean needed = Math.max(state.settings().listed().size(), state.raft().configuration().voters().size()) > 1;
        if (mode != SyncWish.Mode.OFF && needed) {
            throw new Broken("P3: " + host.id + " waits for no standby any more, and the mode is " + mode);
        }
    }

    /**
     * P3: a commit that readers see on a primary stays, from when the log says that commits wait. An election asks |S|
     * - k members of the sync set, so more than k of them must have it (A8).
     */
    void shows(Host host, Wal.Branch branch, long lsn) {
        if (host.state().isEmpty() || !waitsByLog.get(host.index) || !host.postgres.isOpen()) return;
        var sync = host.state().get().cluster().sync();
        // The step that ends the waiting also lets the commits through, before waitsByLog follows.
        if (!sync.waits()) return;
        long holders = world.hosts.stream().filter(other -> sync.has(other.id, other.postgres.incarnation())
                && other.postgres.wal().contains(branch, lsn)).count();
        if (holders > sync.standbys()) return;
        throw new Broken("P3: " + host.id + " shows the commit at " + Long.toHexString(lsn) + ", which " + holders
                + " members of "
                + sync + " have: an election can lose it");
    }

    /** If the log says that acknowledged commits are on a quorum, so are those of this primary from before (A8). */
    void holdToItsLog(Host host) {
        boolean serves = host.postgres.isPrimary() && host.postgres.isOpen();
        if (serves && staysSynchronous.get(host.index)) world.promises.promiseCommitsOf(host);
    }

    private static boolean proposesWaiver(RaftState raft) {
        for (long index = raft.commitIndex() + 1; raft.log().has(index); index++) {
            if (isWaiver(raft.log().entry(index))) return true;
        }
        return false;
    }

    private static boolean isWaiver(Entry entry) {
        return entry.payload() instanceof Payload.Application(var command)
                && command instanceof ClusterCommand.SetSync(var sync) && sync.equals(SyncSet.NONE);
    }

    /**
     * P7: only complete data of the cluster is promoted; P4: and not while leadership is on its way to a better node.
     */
    void promotes(Host host, int timeline) {
        var state = host.state().orElseThrow();
        var founding = state.cluster().founding().orElseThrow();
        if (host.postgres.systemIdentifier() != founding.systemIdentifier() || host.postgres.hasUnfinishedWork()) {
            throw new Broken("P7: " + host.id + " is promoted with data that is not the cluster's");
        }
        if (state.raft().handover().isPresent()) {
            throw new Broken("P4: " + host.id + " is promoted while it hands over to "
                    + state.raft().handover().get().target());
        }
    }

    /** P13, P15: a leader that appoints itself is healthy, and sorts text as the last primary did. */
    private void appoints(Host host, NodeState state) {
        var entries = state.raft().log().entries();
        var last = entries.isEmpty() ? null : entries.getLast();
        boolean proposes = last != null && last.term().equals(state.raft().term())
                && last.payload() instanceof Payload.Application(ClusterCommand.Appoint _)
                && judged.add(last.position());
        if (!proposes) return;
        var flags = state.observed().flags();
        // Failed trial sessions let the other nodes go first, for ten election timeouts since a primary was heard.
        boolean hasGivenWay = !flags.probeFailed() && !flags.logBlocked()
                && !world.isRecent(host.history.heardPrimaryMillis, 9L * host.knownTimeoutMillis);
        var ailment = flags.ailment().filter(_ -> !hasGivenWay);
        if (ailment.isPresent()) throw new Broken("P13: " + host.id + " appoints itself although " + ailment.get());
        if (!world.history.sortsAsTheData(host) && !host.mismatchAllowed) {
            throw new Broken("P15: " + host.id + " with " + host.collation + " appoints itself, and sorts otherwise");
        }
    }

    /** P6: the leader of the node's current term says from whom. */
    void follows(Host host, Action.Follow follow) {
        var state = host.state().orElseThrow();
        if (!state.raft().term().equals(follow.term())) {
            throw new Broken("P6: " + host.id + " of term " + state.raft().term() + " follows by order of term "
                    + follow.term());
        }
        if (isGivenUp(state)) return;
        if (follow.upstream().equals(OtherSite.PRIMARY)) {
            boolean knows = state.raft().leader().isPresent() && state.cluster().following() == Following.YES;
            if (!knows) throw new Broken("P6: " + host.id + " follows another cluster without its leader's word");
            return;
        }
        var leader = leaders.get(follow.term());
        // The leader itself may fetch WAL from a standby.
        if (leader == null || !leader.node().equals(follow.upstream()) && !leader.node().equals(host.id)) {
            throw new Broken("P6: " + host.id + " follows " + follow.upstream() + ", the leader of term "
                    + follow.term() + " is " + leader);
        }
    }

    /** The sync set is whole again: every data node, and as many standbys as there may be failures. */
    String unsynchronised(Host primary) {
        var state = primary.state();
        if (state.isEmpty()) return primary.id + " has no worker";
        var sync = state.get().cluster().sync();
        int dataNodes = 0;
        boolean everyone = true;
        for (var host : world.hosts) {
            if (host.witness || !host.present) continue;
            dataNodes++;
            everyone &= sync.has(host.id, host.postgres.incarnation());
        }
        int wanted = world.standbysWanted();
        boolean whole = sync.standbys() == wanted && (wanted == 0 ? sync.equals(SyncSet.NONE)
                : everyone && sync.members().size() == dataNodes);
        return whole ? "" : "the sync set is " + sync + ", not " + wanted + " of " + dataNodes;
    }
}
