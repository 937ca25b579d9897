package pgreplica.simulator;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import pgreplica.base.NodeId;
import pgreplica.base.Releases;
import pgreplica.codec.HostAction;
import pgreplica.codec.HostActionCodec;
import pgreplica.codec.HostEvent;
import pgreplica.codec.HostEventCodec;
import pgreplica.codec.RequestCodec;
import pgreplica.codec.Session;
import pgreplica.node.message.Action;
import pgreplica.node.message.Collation;
import pgreplica.node.message.Event;
import pgreplica.node.message.Settings;
import pgreplica.node.message.Settings.ListedNode;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.NodeState;
import pgreplica.raft.RaftState;

/** One machine: its clock, its disk, and the process in which the core runs. */
final class Host {
    private static final long QUICK_FAILURE_MILLIS = 10_000;
    private static final long BACK_OFF_MILLIS = 100;
    private static final long LONGEST_BACK_OFF_MILLIS = 30_000;
    private static final long REFORK_MILLIS = 1000;
    /** Of a host on which nothing goes on, and on which something did. */
    private static final long LONGEST_REST_MILLIS = 333;
    private static final long CALM_AFTER_MILLIS = 2000;
    /** How long the state directory takes for what nobody waits for. */
    private static final long KEPT_AFTER_MILLIS = 50;
    private static final String UPGRADED = "libc 2.41";

    final World world;
    final int index;
    final NodeId id;
    final Dice dice;
    private final Dice libraries;
    private final Dice wallClock;
    final Postgres postgres;
    final Disk disk;
    final Storage storage;
    final PlannedWork planned;
    final Archiver archiver;
    final HostHistory history;
    final Load load = new Load(this);
    final DriftingClock clock;
    private final ArrayDeque<HostEvent> backlog = new ArrayDeque<>();
    /** Messages that arrived and are read when it wakes up. */
    private final ArrayDeque<HostEvent> unread = new ArrayDeque<>();
    private Optional<Action.WakeAt> waits = Optional.empty();
    private long eventfulMillis;
    private Optional<Session> session = Optional.empty();
    private boolean beforeStart;
    /** A write whose end is waited for; the process does nothing else meanwhile. */
    private Optional<HostAction> storing = Optional.empty();
    private boolean workerFrozen;
    /** The fault that strikes in the middle of the next write, or of the next one to the log. */
    private Optional<Runnable> inNextWrite = Optional.empty();
    private boolean inNextAppend;
    private long startedMillis;
    private int failures;
    /** When the core wants to be woken, by true time, and when it will be, which may be too early. */
    private long wakeDueMillis;
    private long wakeSetMillis = Long.MAX_VALUE;
    boolean powered;
    /** The host is part of the cluster, or an operator has begun to add it. */
    boolean present = true;
    /** The list in the host's configuration; the server knows the one that was there when it started. */
    List<ListedNode> listed;
    private List<ListedNode> known = List.of();
    /** The list that the server read when it started, and the one that the core told later, which is kept on disk. */
    private List<ListedNode> read = List.of();
    private List<ListedNode> learned = List.of();
    /** The host accepts connections of nodes that it does not list. */
    private boolean welcomesOthers;
    int priority = 100;
    int knownPriority = 100;
    /** Those of this host's own configuration, if they are not the world's, and those that its worker has read. */
    Optional<Limits> ownLimits = Optional.empty();
    Limits limits = Limits.SHIPPED;
    int electionTimeoutMillis = 1000;
    int knownTimeoutMillis = 1000;
    /** When the host last read the operators' settings. */
    long wishedMillis;
    boolean witness;
    /** Empty while the disk of {@code pg_wal} has no end. */
    Optional<WalDisk> walDisk = Optional.empty();
    String zone = "";
    String collation = "libc 2.36";
    boolean mismatchAllowed;
    /** Chance that the machine was given other libraries while it was off. */
    double upgradesAtBoot;
    boolean frozen;
    /** The host is lost for good, as far as anybody knows. */
    boolean lost;
    /** Counts the processes in which the core ran. */
    int life;
    /** The sync_mode that its core was last given. */
    SyncWish.Mode knownMode = SyncWish.Mode.OFF;
    /** When that mode last changed from off. */
    long synchronousSinceMillis;
    /** The state that the promises were last checked on. */
    RaftState checked;
    /** Chance that the power fails in the middle of a list of actions. */
    double crashesBetweenActions;

    Host(World world, int index) {
        this.world = world;
        this.index = index;
        id = world.listed.get(index).node();
        dice = new Dice(world.seed, "host " + id);
        listed = List.copyOf(world.listed);
        libraries = new Dice(world.seed, "libraries of " + id);
        wallClock = new Dice(world.seed, "wall clock of " + id);
        // Two clocks differ by at most 0.8 %; the stated bound is 1 %.
        clock = new DriftingClock(world, dice.between(-4000, 4000));
        disk = new Disk(world.seed, id.name());
        storage = new Storage(this);
        history = new HostHistory(this);
        postgres = new Postgres(this);
        planned = new PlannedWork(this);
        archiver = new Archiver(this);
    }

    // ---- power and processes -----------------------------------------------------------------

    void boot() {
        if (powered || !present || lost) return;
        powered = true;
        clock.set(dice.between(1, 5000));
        if (upgradesAtBoot > 0 && libraries.chance(upgradesAtBoot)) upgrade();
        world.say(this, "BOOTS");
        postgres.start();
    }

    Collation collation() {
        return new Collation(collation, mismatchAllowed);
    }

    /** The host's next processes sort text as a later Debian does. */
    void upgrade() {
        if (collation.equals(UPGRADED)) return;
        collation = UPGRADED;
        world.say(this, "HAS OTHER LIBRARIES: " + collation);
    }

    void losePower() {
        if (!powered) return;
        world.say(this, "LOSES POWER");
        powered = false;
        history.disturbed();
        frozen = false;
        failures = 0;
        endProcess();
        disk.losePower();
        postgres.losePower();
    }

    void freeze(long millis) {
        if (!powered || frozen) return;
        frozen = true;
        world.say(this, "FREEZES for " + millis + " ms");
        world.in(millis, this::thaw);
    }

    void thaw() {
        if (!frozen) return;
        frozen = false;
        world.say(this, "THAWS");
        catchUp();
    }

    private void catchUp() {
        while (!backlog.isEmpty() && !isStuck()) give(backlog.poll());
    }

    /** Nothing that happens is noticed now. */
    boolean isStuck() {
        return frozen || workerFrozen || storing.isPresent();
    }

    /** The core has decided, and what it decided on is not on disk. */
    boolean isStoring() {
        return storing.isPresent();
    }

    /**
     * Freezes only the process in which the core runs. The server goes on, and its watchdog thaws or ends it
     * (node/watchdog.c).
     */
    void freezeWorker(long millis, boolean ends) {
        if (session.isEmpty() || isStuck()) return;
        workerFrozen = true;
        world.say(this, "WORKER FREEZES for " + millis + " ms");
        int sameLife = life;
        world.in(millis, () -> {
            if (life != sameLife) return;
            workerFrozen = false;
            if (ends) postgres.killWorker();
            else catchUp();
        });
    }

    /** Reads the settings as a server does that starts. */
    void readSettings() {
        if (!read.equals(listed)) world.history.reconfigure(0);
        read = listed;
        known = Stream.concat(listed.stream(), learned.stream().filter(node -> !listed.contains(node))).toList();
        knownPriority = priority;
        knownTimeoutMillis = electionTimeoutMillis;
    }

    /** An operator's change of the settings that need a restart takes effect. */
    void restartForSettings() {
        boolean same = read.equals(listed) && knownPriority == priority && knownTimeoutMillis == electionTimeoutMillis;
        if (!same) postgres.restartByOperator();
    }

    boolean lists(Host other) {
        return known.stream().anyMatch(node -> node.node().equals(other.id));
    }

    boolean takesCallsOf(Host other) {
        return welcomesOthers || lists(other);
    }

    private void take(List<ListedNode> nodes) {
        welcomesOthers = true;
        known = nodes;
        if (!beforeStart) postgres.later(KEPT_AFTER_MILLIS, () -> learned = nodes);
    }

    void endProcess() {
        welcomesOthers = false;
        storing.ifPresent(disk::abandon);
        storing = Optional.empty();
        workerFrozen = false;
        backlog.clear();
        unread.clear();
        waits = Optional.empty();
        postgres.observer.oftenUntilMillis = 0;
        session = Optional.empty();
        life++;
        wakeSetMillis = Long.MAX_VALUE;
    }

    /** The position before which this server has removed its WAL. */
    long oldestWal() {
        return walDisk.map(WalDisk::oldest).orElse(0L);
    }

    boolean isRunning() {
        return session.isPresent();
    }

    Optional<NodeState> state() {
        return session.isPresent() ? session.get().node() : Optional.empty();
    }

    /** The Raft state is gone: the node comes back as another voter (A11). */
    void loseStateDirectory() {
        disk.clear();
        history.rebuilt = true;
        learned = List.of();
    }

    void startProcess(boolean asVoterChild) {
        if (!powered) return;
        endProcess();
        beforeStart = asVoterChild;
        startedMillis = world.nowMillis;
        wishedMillis = world.nowMillis;
        if (!disk.open()) {
            leave();
            return;
        }
        session = Optional.of(new Session());
        limits = ownLimits.orElse(new Limits(5000, world.maxFailoverLagBytes, world.lastPrimaryWaitMillis));
        var sync = witness && ownLimits.isPresent() ? new SyncWish(SyncWish.Mode.AUTO, 0) : world.sync;
        learn(sync);
        // Wall clocks may show anything: they are for people's eyes only.
        var settings = new Settings(id, known, knownTimeoutMillis, knownPriority, limits.graceMillis(),
                limits.lagBytes(), limits.waitMillis(), sync, witness, Releases.OLDEST_PEER,
                collation(), beforeStart, 1_700_000_000_000L + wallClock.between(-10_000_000, 10_000_000));
        give(new HostEvent.Start(settings, dice.any(), disk.read()));
        postgres.observer.recall();
        if (!zone.isEmpty()) give(new Event.ZoneConfigured(zone));
        if (!asVoterChild) planned.tell();
    }

    /**
     * The worker exits because its disk failed: the remaining actions do not happen, and it comes back later and later.
     */
    private void leave() {
        world.say(this, "WORKER LEAVES: its disk failed");
        failures = world.nowMillis - startedMillis >= QUICK_FAILURE_MILLIS ? 1 : failures + 1;
        long pause = failures <= 1 ? 0
                : Math.min(BACK_OFF_MILLIS << Math.min(failures - 2, 20), LONGEST_BACK_OFF_MILLIS);
        endProcess();
        boolean child = beforeStart;
        int sameLife = life;
        // The server may have started meanwhile, and its worker with it.
        postgres.later(dice.between(5, 100) + (child ? REFORK_MILLIS : pause), () -> {
            if (life == sameLife) startProcess(child);
        });
    }

    // ---- events and actions ------------------------------------------------------------------

    /** An operator calls a function of the extension. */
    void ask(long request, String verb, List<String> arguments) {
        if (!isRunning()) return;
        world.answers.asked(this, request, verb, arguments);
        give(new Event.Requested(request, RequestCodec.of(verb, arguments)));
    }

    /** An operator reloads the configuration. */
    private void learn(SyncWish sync) {
        if (knownMode == SyncWish.Mode.OFF) synchronousSinceMillis = world.nowMillis;
        knownMode = sync.mode();
    }

    void configure() {
        wishedMillis = world.nowMillis;
        give(new Event.Configured(world.sync, mismatchAllowed));
    }

    /** The operator's own check of this primary passes from now on, or fails after it has passed. */
    void checkHealth(boolean passes) {
        long now = world.nowMillis;
        give(new Event.HealthChecked(passes ? now : now - 1, passes ? 0 : now, 5000));
    }

    void give(Event event) {
        give(new HostEvent.Plain(event));
    }

    /** An idle host does not wake up for a message that calls for no answer. */
    void hear(HostEvent.MessageReceived message) {
        if (session.isEmpty() || !canWait(message)) {
            give(message);
            return;
        }
        unread.add(message);
        int sameLife = life;
        if (unread.size() == 1) world.in(LONGEST_REST_MILLIS, () -> {
            if (life == sameLife) readAll();
        });
    }

    private boolean canWait(HostEvent.MessageReceived message) {
        return world.hostsRest && !isStuck() && world.nowMillis - eventfulMillis > CALM_AFTER_MILLIS
                && waits.isPresent() && clock.now() < waits.get().restsUntilMillis()
                && !waits.get().leader().equals(Optional.of(message.from()));
    }

    private void readAll() {
        var messages = List.copyOf(unread);
        unread.clear();
        messages.forEach(this::give);
    }

    void give(HostEvent event) {
        if (!unread.isEmpty()) readAll();
        if (session.isEmpty()) return;
        if (isStuck()) {
            if (backlog.size() < 10_000) backlog.add(event);
            return;
        }
        world.events++;
        if (event instanceof HostEvent.Plain(Event.Configured(var sync, _))) learn(sync);
        world.promises.followTheMode(this);
        var timed = new HostEvent.Timed(clock.now(), event);
        if (world.traces) world.say(this, "<- " + Words.of(event));
        var before = state().map(NodeState::raft);
        var actions = step(timed);
        if (before.isPresent()) world.invariants.durableFirst(this, before.get(), actions);
        carryOut(actions, 0, life);
        world.promises.oneOpenFence();
        world.invariants.check(this);
    }

    private List<HostAction> step(HostEvent.Timed timed) {
        try {
            if (world.recorder.isPresent()) world.recorder.get().given(index, HostEventCodec.encode(timed));
            else if (world.crossesBorder) {
                return HostActionCodec.decode(session.get().step(HostEventCodec.encode(timed)));
            }
            return session.get().step(timed);
        } catch (RuntimeException broken) {
            throw new Promises.Broken("the core of " + id + " failed on " + Words.of(timed.event()), broken);
        }
    }

    private void carryOut(List<HostAction> actions, int first, int sameLife) {
        for (int i = first; i < actions.size(); i++) {
            var action = actions.get(i);
            if (crashesBetweenActions > 0 && dice.chance(crashesBetweenActions)) loseItDuring(action);
            if (life == sameLife) strike(action);
            if (life != sameLife) return;
            if (world.traces) Words.of(action).ifPresent(text -> world.say(this, "-> " + text));
            switch (action) {
                case HostAction.StoreReplace _, HostAction.StoreAppend _ -> {
                    if (!store(action, actions, i + 1)) return;
                }
                case HostAction.StoreLater(var name, var content) -> storeLater(name, content);
                case HostAction.Send(var to, var payload) -> {
                    world.promises.bounded(this, "message", payload.length, 256 * 1024);
                    world.network.send(this, to, payload);
                }
                case HostAction.Plain(var plain) -> carryOut(plain);
            }
        }
    }

    void inNextWrite(boolean append, Runnable what) {
        inNextAppend = append;
        inNextWrite = Optional.of(what);
    }

    void forgetNextWrite() {
        inNextWrite = Optional.empty();
    }

    private void strike(HostAction action) {
        boolean struck = inNextWrite.isPresent() && Disk.isWrite(action)
                && (!inNextAppend || action instanceof HostAction.StoreAppend);
        if (!struck) return;
        var what = inNextWrite.get();
        inNextWrite = Optional.empty();
        if (disk.begin(action)) storing = Optional.of(action);
        what.run();
    }

    private void loseItDuring(HostAction action) {
        if (Disk.isWrite(action) && disk.begin(action)) storing = Optional.of(action);
        losePower();
        world.in(dice.between(300, 4000), this::boot);
    }

    /** Durable before the next action starts (P9). False if what follows has to wait, or does not happen. */
    private boolean store(HostAction action, List<HostAction> actions, int next) {
        if (action instanceof HostAction.StoreAppend append) {
            world.promises.bounded(this, append.name(), append.offset() + append.content().length, 512 * 1024);
        }
        long millis = disk.millis() + storage.delayMillis();
        boolean begun = disk.begin(action);
        if (begun && millis > 0) {
            int sameLife = life;
            storing = Optional.of(action);
            storage.storedForMillis += millis;
            world.in(millis, () -> stored(actions, next, sameLife));
            return false;
        }
        if (begun && disk.finish(action)) return true;
        leave();
        return false;
    }

    private void stored(List<HostAction> actions, int next, int sameLife) {
        if (life != sameLife) return;
        if (frozen || workerFrozen) {
            world.in(dice.between(1, 20), () -> stored(actions, next, sameLife));
            return;
        }
        var action = storing.orElseThrow();
        storing = Optional.empty();
        if (!disk.finish(action)) {
            leave();
            return;
        }
        carryOut(actions, next, sameLife);
        world.promises.oneOpenFence();
        world.invariants.check(this);
        if (storing.isEmpty()) storage.tellSlowStore();
        catchUp();
    }

    /** The assistant writes the file later. */
    private void storeLater(String name, byte[] content) {
        if (!beforeStart) postgres.later(disk.laterMillis(), () -> disk.replaceIfPossible(name, content));
    }

    private void carryOut(Action.Plain action) {
        switch (action) {
            case Action.WakeAt wake -> {
                waits = Optional.of(wake);
                if (!wake.routine()) eventfulMillis = world.nowMillis;
                wakeAt(wake.atMillis());
            }
            case Action.LookOften(var until) ->
                postgres.observer.oftenUntilMillis = world.nowMillis + clock.until(until);
            case Action.Log(var level, var text) -> world.promises.logged(this, text);
            case Action.Reply(var request, var ok, var text) -> world.answers.answered(this, request, ok, text);
            case Action.SetLease lease -> postgres.setLease(lease, beforeStart);
            case Action.Seal(var term) -> postgres.seal(term, beforeStart);
            case Action.Follow follow -> postgres.receiver.follow(follow);
            case Action.Promote(var timeline) -> postgres.promote(timeline.number());
            case Action.Restart restart -> postgres.restart(restart);
            case Action.TryAgain next -> postgres.rejoin.tryAgain(next);
            case Action.StartAfter answer -> postgres.former.startAfter(answer);
            case Action.Notice(var request, _) -> world.answers.noticed(this, request);
            case Action.Checkpoint() -> postgres.checkpoint();
            case Action.EnsureSlots(var slots, _) -> postgres.ensureSlots(slots);
            case Action.WriteIdentity(var identity) -> postgres.writeIdentity(identity);
            case Action.AllowReplication(var names) -> postgres.admit(names);
            case Action.SetSync(var setting, var again) -> postgres.sync.set(setting, again);
            case Action.ReadFiles() -> postgres.sync.readers.hangUp();
            case Action.MakeRoom answer -> walDisk.ifPresent(small -> small.makeRoom(answer));
            case Action.HoldWrites hold -> planned.hold(hold);
            case Action.AllowReads reads -> postgres.sync.allowsReads = reads.allowed();
            case Action.Vouch vouch -> postgres.reads.vouch(vouch);
            case Action.TryLogin login -> planned.tryLogin(world.host(login.node()), login.portOnly());
            case Action.TryStart _ -> postgres.observer.tryStart();
            case Action.HurryReplay _ -> load.hurryReplay();
            case Action.GoOnStopping() -> planned.goOnStopping();
            case Action.ForgetFailure() -> postgres.promotion.forgetFailure();
            case Action.ShutDown(var receiver, var whole) -> planned.shutDown(receiver, whole);
            case Action.Remember memory -> postgres.observer.memory = Optional.of(memory);
            case Action.AllowDecoding(var end) -> load.decodableEnd = end.value();
            case Action.BypassMistakenFiles _, Action.ForUsers _ -> {}
            case Action.TendArchive order -> archiver.take(order);
            case Action.FlushWal() -> postgres.flushWal();
            case Action.ListNodes(var nodes) -> take(nodes);
            case Action.CompareWal(var questionId, var summary) -> postgres.compareWal(questionId, summary);
        }
    }

    private void wakeAt(long clockMillis) {
        wakeDueMillis = world.nowMillis + clock.until(clockMillis) + dice.between(0, 2);
        if (wakeSetMillis > wakeDueMillis) setWake();
    }

    /** One wake at a time is waited for: most events only put it off. */
    private void setWake() {
        long at = wakeDueMillis;
        wakeSetMillis = at;
        int sameLife = life;
        world.in(at - world.nowMillis, () -> {
            if (life != sameLife || wakeSetMillis != at) return;
            wakeSetMillis = Long.MAX_VALUE;
            if (wakeDueMillis > at) setWake();
            else give(new Event.TimePassed());
        });
    }
}
