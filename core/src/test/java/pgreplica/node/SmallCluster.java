package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.function.UnaryOperator;
import pgreplica.base.LogPosition;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.ClusterState;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.InstanceRecord;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.instance.SyncReading;
import pgreplica.node.consensus.Consensus;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.message.Action;
import pgreplica.node.message.Collation;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.OtherCluster;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.ServerStart;
import pgreplica.node.message.Settings;
import pgreplica.node.message.StoredFiles;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.WalFinding;
import pgreplica.node.message.WalFinding.Summary;
import pgreplica.node.state.NodeState;
import pgreplica.node.state.NodeStep;
import pgreplica.node.state.Turn;
import pgreplica.raft.Ballot;
import pgreplica.raft.Configuration;
import pgreplica.raft.Log;
import pgreplica.raft.Message;
import pgreplica.raft.SnapshotImage;

/**
 * Nodes on a perfect network with one clock and a Postgres that does at once what it is asked. For tests of one
 * conversation at a time; the simulator is where faults are.
 */
final class SmallCluster {
    private static final Event CHECKPOINTED = new Event.TaskDone(Event.Task.CHECKPOINT, true, "");
    private static final Event LOGGED_IN = new Event.TaskDone(Event.Task.LOGIN, true, "");

    final Map<NodeId, Member> members = new LinkedHashMap<>();
    final List<String> log = new ArrayList<>();
    /** Everything that any node asked of its host, oldest first. */
    final List<Done> done = new ArrayList<>();
    /** Messages that get lost. */
    BiPredicate<NodeId, Action.Send> loses = (from, sent) -> false;
    long now = 1000;
    /** The primary of another cluster. */
    Optional<Member> abroad = Optional.empty();
    /** Further receivers of the primary's WAL, which are not nodes. */
    List<Observation.Receiver> more = List.of();

    record Done(NodeId node, Action action) {}

    static final class Member {
        NodeState state;
        boolean up = true;
        boolean stalled;
        /** The node's next process is the voter child. */
        boolean beforeStart;
        long lease;
        boolean quorum;
        boolean tellAnyway;
        boolean looksAnew = true;
        long wakeAt;
        Timeline timeline = new Timeline(1);
        Timeline parent = Timeline.NONE;
        Lsn fork = Lsn.ZERO;
        Lsn end = new Lsn(0x1000000);
        Phase phase = Phase.STANDBY;
        boolean pristine;
        /** Names the writer of this WAL: two copies that went on apart have different ones. */
        String writer = "";
        boolean wasPrimary;
        boolean keepsData;
        /** Does not answer questions about its WAL. */
        boolean comparesNothing;
        boolean cannotReadWal;
        /** The length of the WAL after its last commit. */
        long bytesWithoutCommit;
        String collation = "libc 2.36";
        long systemIdentifier;
        DataIdentity identity = DataIdentity.NONE;
        Optional<NodeId> upstream = Optional.empty();
        /** Received behind the last complete record. */
        long halfRecordBytes;
        /** Written by a primary and not flushed. */
        long unflushedBytes;
        boolean endProven = true;
        boolean checkpointOnTimeline = true;
        /** Where the WAL begins that it still has. */
        Lsn oldest = Lsn.ZERO;
        boolean gateSticks;
        /** What a trial of its next start would find in files that were changed without a reload. */
        String startObstacle = "";
        boolean refusesLogins;
        /** How long it takes to stop receiving WAL before a vote. */
        long sealMillis;
        final Map<Long, Event> dueAt = new LinkedHashMap<>();
        /** The actions that this node's Postgres never carries out. */
        Predicate<Action> ignores = action -> false;
        Observation.Flags flags = Observation.Flags.NONE;
        /** synchronous_standby_names in force, and whether a wish for another is heard. */
        String syncSetting = "";
        String failure = "";
        boolean keepsSyncSetting;
        /** When its server started; 0: it does not say what waits for the next start. */
        long startedMillis;
        List<String> waiting = List.of();
        /** Under which name it streams, and how far the primary hears that it has flushed. */
        String streamsAs = "";
        UnaryOperator<String> showsAs = streams -> streams;
        UnaryOperator<Lsn> confirms = flushed -> flushed;
        List<Observation.Receiver> receivers = List.of();
        /** Its physical slots that keep WAL. */
        List<String> slots = List.of();
        /** The term it was found sealed in since it followed anybody. */
        Optional<Term> sealed = Optional.empty();
        final ArrayDeque<Event> inbox = new ArrayDeque<>();
        final ArrayDeque<Event> nextTick = new ArrayDeque<>();

        /** As {@code join()} without discard leaves a standby. */
        void joinAndKeep() {
            pristine = true;
            keepsData = true;
            flags = new Observation.Flags(false, false, false, false, false, false, false, false, false, false, true,
                    false, false, false);
        }

        Observation observation() {
            var replayed = new Lsn(end.value() + (phase == Phase.PRIMARY ? unflushedBytes : 0));
            return new Observation(phase, systemIdentifier, timeline, replayed, new Lsn(end.value() + halfRecordBytes),
                    endProven && phase != Phase.STARTING,
                    upstream.isPresent(), upstream.map(NodeId::name).orElse(""), parent, fork,
                    checkpointOnTimeline, pristine, flags, identity, slots,
                    phase == Phase.PRIMARY ? receivers : List.of(), oldest,
                    failure);
        }

        Event.Observed look() {
            return new Event.Observed(observation(),
                    Optional.of(new SyncReading(syncSetting, true, 1, 2, false, 2, List.of())));
        }
    }

    SmallCluster(int size) {
        this(size, node -> size, SyncWish.OFF);
    }

    /** @param listedBy how many nodes stand in the list of each */
    SmallCluster(int size, ToIntFunction<NodeId> listedBy, SyncWish wish) {
        var all = new ArrayList<Settings.ListedNode>();
        for (int i = 1; i <= 9; i++) {
            all.add(new Settings.ListedNode(new NodeId("n" + i), "127.0.0.1", 5430 + i, 5530 + i));
        }
        for (int i = 0; i < size; i++) {
            var listed = List.copyOf(all.subList(0, listedBy.applyAsInt(all.get(i).node())));
            var member = new Member();
            member.pristine = i > 0;
            member.systemIdentifier = 7000L + i;
            members.put(listed.get(i).node(), member);
            var settings = new Settings(listed.get(i).node(), listed, 1000, 100, 5000, -1, 0, wish, false, "test",
                    new Collation(member.collation, false), false, 0);
            var empty = new Log(new SnapshotImage(LogPosition.START, Configuration.EMPTY, ClusterState.EMPTY),
                    List.of());
            var files = new StoredFiles(Optional.empty(), Ballot.START, empty,
                    InstanceRecord.EMPTY);
            take(listed.get(i).node(), member, Node.start(settings, files, i + 1, now));
            member.inbox.add(member.look());
        }
        for (var from : members.keySet()) {
            for (var to : members.keySet()) {
                if (!from.equals(to)) members.get(from).inbox.add(new Event.PeerConnected(to));
            }
        }
    }

    /** A cluster whose first node serves. Its log and its actions until then are cleared. */
    static SmallCluster founded(int size) {
        var cluster = new SmallCluster(size);
        cluster.run(8000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n1"));
        cluster.done.clear();
        cluster.log.clear();
        return cluster;
    }

    void run(long millis) {
        long end = now + millis;
        while (now < end) {
            now += 5;
            for (var entry : members.entrySet()) {
                var member = entry.getValue();
                if (!member.up) continue;
                member.inbox.addAll(member.nextTick);
                member.nextTick.clear();
                if (member.dueAt.containsKey(now)) member.inbox.add(member.dueAt.remove(now));
                stream(member);
                member.receivers = receiversOf(entry.getKey());
                var seen = member.look();
                boolean same = seen.observation().equals(member.state.observed())
                        && seen.sync().equals(Optional.of(member.state.sync().reading()));
                if (member.tellAnyway || !same) member.inbox.add(seen);
                member.tellAnyway = false;
                if (now % 100 == 0)
                    abroad.ifPresent(other -> member.inbox.add(new Event.OtherClusterSeen(seenFromHere(other))));
                if (now >= member.wakeAt) member.inbox.add(new Event.TimePassed());
                while (!member.inbox.isEmpty()) {
                    take(entry.getKey(), member, Node.step(member.state, now, member.inbox.poll()));
                }
            }
        }
    }

    private static OtherCluster seenFromHere(Member primary) {
        var steps = new ArrayList<Ancestry.Step>();
        if (primary.parent.isAfter(Timeline.NONE))
            steps.add(new Ancestry.Step(primary.parent, Optional.of(primary.fork)));
        steps.add(new Ancestry.Step(primary.timeline, Optional.empty()));
        boolean reached = primary.up && primary.phase == Phase.PRIMARY;
        return new OtherCluster(reached, reached ? "at a1:5432" : "cannot be reached: connection refused",
                primary.systemIdentifier,
                new Ancestry(steps), primary.end, primary.oldest, true, false, false, false,
                primary.up && primary.phase == Phase.STANDBY, false);
    }

    private Member source(NodeId node) {
        return node.equals(FollowedCluster.PRIMARY) ? abroad.orElseThrow() : members.get(node);
    }

    private List<Observation.Receiver> receiversOf(NodeId primary) {
        var receivers = new ArrayList<>(more);
        for (var member : members.values()) {
            boolean streams = member.up && member.upstream.equals(Optional.of(primary));
            if (streams) receivers.add(new Observation.Receiver(member.showsAs.apply(member.streamsAs),
                    member.confirms.apply(member.end)));
        }
        return List.copyOf(receivers);
    }

    private void stream(Member member) {
        if (member.upstream.isEmpty() || member.stalled) return;
        var source = source(member.upstream.get());
        boolean cascades = source.phase == Phase.STANDBY && source.state != null
                && source.state.instructed().admitted().contains(member.streamsAs);
        if (!source.up || source.phase != Phase.PRIMARY && !cascades) return;
        member.timeline = source.timeline;
        member.parent = source.parent;
        member.fork = source.fork;
        member.end = source.end;
    }

    void kill(String name) {
        var gone = new NodeId(name);
        members.get(gone).up = false;
        members.forEach((id, member) -> {
            if (!id.equals(gone)) member.inbox.add(new Event.PeerLost(gone, Consensus.GONE_AFTER_MILLIS));
        });
    }

    private void take(NodeId id, Member member, NodeStep step) {
        member.state = step.state();
        for (var action : step.actions()) {
            done.add(new Done(id, action));
            keepsTheRules(id, member, action, now);
            carryOut(id, member, action);
        }
    }

    /** Checks the rules that hold for every action in every test. */
    private static void keepsTheRules(NodeId id, Member member, Action action, long now) {
        var cluster = member.state.cluster();
        switch (action) {
            case Action.Promote(var timeline) -> assertThat(cluster.isAppointed(id, timeline))
                    .as("A3: the reservation of timeline %s is committed before %s is promoted", timeline, id).isTrue();
            case Action.SetLease lease -> assertThat(
                    lease.untilMillis() == 0 || cluster.latest().orElseThrow().fork().isPresent())
                    .as("A2: the fork is recorded before %s serves", id).isTrue();
            case Action.Send(_, Envelope(_, _, _, PeerMessage.Raft(Message.VoteReply vote))) -> assertThat(
                    !vote.granted() || member.sealed.equals(Optional.of(vote.term())))
                    .as("A7: %s votes in term %s, sealed in %s", id, vote.term(), member.sealed).isTrue();
            case Action.Restart _ -> assertThat(member.lease)
                    .as("P2: the fence of %s is closed before its server is asked to stop", id).isZero();
            case Action.WakeAt wake -> assertThat(wake.atMillis()).as("%s asks to be woken in the past", id)
                    .isGreaterThan(now);
            default -> {}
        }
    }

    /** A node's settings but for these. */
    static Settings like(Settings had, int priority, long maxFailoverLagBytes, boolean witness,
            long wallClockOffsetMillis) {
        return new Settings(had.self(), had.listed(), had.electionTimeoutMillis(), priority,
                had.crashRestartGraceMillis(),
                maxFailoverLagBytes, had.lastPrimaryWaitMillis(), had.sync(), witness, had.version(), had.collation(),
                had.beforeStart(),
                wallClockOffsetMillis);
    }

    static Settings asWitness(Settings had) {
        return like(had, had.priority(), had.maxFailoverLagBytes(), true, had.wallClockOffsetMillis());
    }

    /** These settings with only the first nodes in the list. */
    static Settings listing(Settings had, int nodes) {
        return new Settings(had.self(), had.listed().subList(0, nodes), had.electionTimeoutMillis(), had.priority(),
                had.crashRestartGraceMillis(), had.maxFailoverLagBytes(), had.lastPrimaryWaitMillis(), had.sync(),
                had.witness(), had.version(),
                had.collation(),
                had.beforeStart(), had.wallClockOffsetMillis());
    }

    /** One event for one node, now. */
    void give(String name, Event event) {
        var member = member(name);
        take(new NodeId(name), member, Node.step(member.state, now, event));
        // A login and a checkpoint take no time here.
        if (member.inbox.remove(LOGGED_IN)) give(name, LOGGED_IN);
        if (member.inbox.remove(CHECKPOINTED)) give(name, CHECKPOINTED);
    }

    /** Something inside of one node, that in life another event would bring about. */
    void inside(String name, Consumer<Turn> what) {
        var turn = new Turn(member(name).state, now);
        what.accept(turn);
        take(new NodeId(name), member(name), turn.done());
    }

    Member member(String name) {
        return members.get(new NodeId(name));
    }

    static boolean isCandidacy(Action.Send sent) {
        return sent.envelope().message() instanceof PeerMessage.Raft(var message)
                && (message instanceof Message.PreVoteRequest || message instanceof Message.VoteRequest);
    }

    /** The last action of this kind that the node asked for. */
    <A extends Action> Optional<A> last(String name, Class<A> kind) {
        return last(name, kind, action -> true);
    }

    <A extends Action> Optional<A> last(String name, Class<A> kind, Predicate<A> which) {
        return done.reversed().stream().filter(one -> one.node().name().equals(name)).map(Done::action)
                .filter(kind::isInstance).map(kind::cast).filter(which).findFirst();
    }

    private void carryOut(NodeId id, Member member, Action action) {
        if (member.ignores.test(action)) return;
        switch (action) {
            case Action.Send(var to, var envelope) -> {
                var target = members.get(to);
                boolean arrives = target.up && !loses.test(id, new Action.Send(to, envelope));
                if (arrives) target.inbox.add(new Event.MessageReceived(id, envelope));
            }
            case Action.SetLease(var until, _, _, var quorum) -> {
                // The host, too, tells an observation at once, which then comes after the backends knew of the change.
                boolean another = quorum != member.quorum || until == 0 && member.lease > 0;
                member.tellAnyway |= another && member.looksAnew;
                member.lease = until;
                member.quorum = quorum;
            }
            case Action.WakeAt wake -> member.wakeAt = wake.atMillis();
            case Action.Seal(var term) -> {
                member.upstream = Optional.empty();
                member.sealed = Optional.of(term);
                // The host takes its time to find that the gate cannot be closed.
                var answer = new Event.Sealed(term, !member.gateSticks, member.observation());
                if (member.sealMillis > 0) member.dueAt.put(now + member.sealMillis, answer);
                else(member.gateSticks ? member.nextTick : member.inbox).add(answer);
            }
            case Action.Follow follow -> {
                member.upstream = Optional.of(follow.upstream());
                member.streamsAs = follow.applicationName();
                member.sealed = Optional.empty();
            }
            case Action.Promote(var timeline) -> {
                member.parent = member.timeline;
                member.fork = member.end;
                member.timeline = timeline;
                member.phase = Phase.PRIMARY;
            }
            case Action.SetSync(var setting, _) ->
                member.syncSetting = member.keepsSyncSetting ? member.syncSetting : setting;
            case Action.CompareWal(var questionId, var summary) -> {
                if (!member.comparesNothing)
                    member.inbox.add(new Event.WalCompared(questionId, compare(member, summary)));
            }
            case Action.TendArchive _ -> {}
            case Action.FlushWal() -> {
                member.end = new Lsn(member.end.value() + member.unflushedBytes);
                member.unflushedBytes = 0;
            }
            case Action.Checkpoint() -> member.inbox.add(CHECKPOINTED);
            case Action.TryLogin(var node, var portOnly, _) -> member.inbox.add(
                    members.get(node).refusesLogins && !portOnly
                            ? new Event.TaskDone(Event.Task.LOGIN, false, "refuses")
                            : LOGGED_IN);
            case Action.TryStart _ -> {
                var start = new ServerStart(member.startedMillis, member.waiting, member.startObstacle);
                member.inbox.add(new Event.ServerWaits(start, !member.startObstacle.isEmpty()));
                member.inbox.add(new Event.TaskDone(Event.Task.START_TRIAL, true, ""));
            }
            case Action.ShutDown _ -> member.inbox.add(new Event.TaskDone(Event.Task.SHUTDOWN, true, ""));
            case Action.Restart restart -> restart(member, restart);
            case Action.WriteIdentity(var identity) -> member.identity = identity;
            case Action.Log(_, var text) -> log.add(now + " " + text);
            case Action.NoteFloor _, Action.Remember _, Action.PersistBallot _, Action.PersistEntries _,
                    Action.PersistLog _, Action.PersistInstance _,
                    Action.EnsureSlots _, Action.Reply _, Action.AllowReplication _,
                    Action.StartAfter _, Action.TryAgain _,
                    Action.ListNodes _, Action.ReadFiles _, Action.LookOften _, Action.HoldWrites _,
                    Action.GoOnStopping _, Action.ForgetFailure _, Action.HurryReplay _,
                    Action.BypassMistakenFiles _, Action.ForUsers _ ->
                {}
        }
    }

    /** Compares as the host does. In place of digests a summary has a mark of the content. */
    private static WalFinding compare(Member member, Optional<Summary> summary) {
        if (member.cannotReadWal) return new WalFinding.Refused("cannot read its own WAL");
        String content = member.systemIdentifier + member.writer;
        if (summary.isEmpty()) {
            return new Summary(member.timeline, member.end, "2026-01-31T12:00:00Z", member.wasPrimary, member.keepsData,
                    content);
        }
        if (summary.get().asksForCommits() && member.end.bytesAfter(summary.get().end()) <= member.bytesWithoutCommit)
            return new WalFinding.Contained();
        return summary.get().digests().equals(content) ? new WalFinding.Contained()
                : new WalFinding.Refused("has other WAL there");
    }

    private void restart(Member member, Action.Restart restart) {
        member.waiting = List.of();
        member.phase = Phase.STANDBY;
        startWorker(member, restart);
    }

    private void startWorker(Member member, Action.Restart restart) {
        if (restart.work() != Event.Work.NONE) {
            var source = source(new NodeId(restart.source()));
            member.systemIdentifier = source.systemIdentifier;
            member.timeline = source.timeline;
            member.parent = source.parent;
            member.fork = source.fork;
            member.end = source.end;
            member.writer = source.writer;
            member.pristine = false;
            member.identity = restart.identity();
        }
        var files = new StoredFiles(Optional.of(member.state.raft().self()), member.state.raft().ballot(),
                member.state.raft().log(), member.state.instance());
        var before = member.state.settings();
        var settings = new Settings(before.self(), before.listed(), before.electionTimeoutMillis(), before.priority(),
                before.crashRestartGraceMillis(), before.maxFailoverLagBytes(), before.lastPrimaryWaitMillis(),
                before.sync(), before.witness(),
                before.version(), new Collation(member.collation, before.collation().mismatchAllowed()),
                member.beforeStart, before.wallClockOffsetMillis());
        beginLife(before.self(), member, settings, files);
    }

    private void beginLife(NodeId id, Member member, Settings settings, StoredFiles files) {
        member.sealed = Optional.empty();
        member.upstream = Optional.empty();
        member.inbox.clear();
        take(id, member, Node.start(settings, files, now, now));
        member.inbox.add(member.look());
        if (member.startedMillis > 0) tellWaiting(member, now);
        for (var other : new TreeSet<>(members.keySet())) {
            if (other.equals(id) || !members.get(other).up) continue;
            member.inbox.add(new Event.PeerConnected(other));
            members.get(other).inbox.add(new Event.PeerConnected(id));
        }
    }

    /** Changes these settings in the node's files, so that they wait for a restart. */
    void change(String name, String... settings) {
        member(name).waiting = List.of(settings);
        tellWaiting(member(name), Math.max(1, member(name).startedMillis));
    }

    private static void tellWaiting(Member member, long started) {
        member.startedMillis = started;
        member.inbox.add(new Event.ServerWaits(new ServerStart(started, member.waiting, ""), false));
    }

    /** The node's server starts anew, as after a crash, and has not come to the end of its WAL yet. */
    void crash(String name) {
        member(name).lease = 0;
        member(name).phase = Phase.STARTING;
        restartWorker(name);
    }

    /** The worker alone died, and comes back above a server that ran on. */
    void restartWorker(String name) {
        member(name).up = true;
        startWorker(member(name), Action.Restart.of(true, "worker"));
    }

    /** A backend was killed: the server recovers in place, and its worker is another process. */
    void crashInPlace(String name) {
        member(name).phase = Phase.CRASH_RECOVERY;
        restartWorker(name);
    }

    /** The node's state directory is lost, its data is not. */
    void forget(String name) {
        var member = member(name);
        var empty = new Log(new SnapshotImage(LogPosition.START, Configuration.EMPTY, ClusterState.EMPTY), List.of());
        var files = new StoredFiles(Optional.empty(), Ballot.START, empty, InstanceRecord.EMPTY);
        member.up = true;
        member.lease = 0;
        member.phase = Phase.STANDBY;
        beginLife(new NodeId(name), member, member.state.settings(), files);
    }

    /** The node's machine starts again with other libraries. */
    void upgrade(String name, String collation) {
        member(name).collation = collation;
        start(name);
    }

    void start(String name) {
        var member = members.get(new NodeId(name));
        member.up = true;
        member.lease = 0;
        restart(member, Action.Restart.of(true, "started"));
    }

    /** The node's server starts again with this release of pg_replica. */
    void install(String name, String release) {
        inside(name, turn -> turn.settings = withRelease(turn.settings, release));
        start(name);
    }

    static Settings withRelease(Settings had, String release) {
        return new Settings(had.self(), had.listed(), had.electionTimeoutMillis(), had.priority(),
                had.crashRestartGraceMillis(), had.maxFailoverLagBytes(), had.lastPrimaryWaitMillis(), had.sync(),
                had.witness(), release, had.collation(), had.beforeStart(), had.wallClockOffsetMillis());
    }

    Optional<NodeId> open() {
        Optional<NodeId> found = Optional.empty();
        for (var entry : members.entrySet()) {
            var member = entry.getValue();
            if (member.phase != Phase.PRIMARY || member.lease <= now) continue;
            if (found.isPresent()) throw new AssertionError("two open fences: " + found.get() + ", " + entry.getKey());
            found = Optional.of(entry.getKey());
        }
        return found;
    }
}
