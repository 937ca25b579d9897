package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import pgreplica.base.Lsn;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Flags;
import pgreplica.instance.Observation.Phase;
import pgreplica.instance.Observation.Receiver;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.Event.Task;
import pgreplica.node.message.Event.Work;
import pgreplica.node.message.Slot;
import pgreplica.node.message.WalFinding.Summary;

/**
 * The Postgres server of one host: abstract in what it stores, faithful in how it starts, streams, is promoted and
 * dies.
 */
final class Postgres {
    private final Host host;
    private final World world;
    private final Dice dice;
    final SyncRep sync;
    final WalReceiver receiver;
    final StandbyReads reads;
    final FormerPrimary former;
    final Promotion promotion;
    private final WalBuffers buffers;
    final RejoinWork rejoin;
    final Observer observer;

    // This survives a loss of power.
    private DataDirectory data;

    private boolean diskFails;

    // These do not survive a loss of power.
    private Phase phase = Phase.DOWN;
    private int start;
    private long leaseUntil;
    private long orphansUntil;
    private boolean replaying;
    long replayStopsAt = Long.MAX_VALUE;
    long restartedByOperatorMillis = -1;
    private boolean minimumRecoveryPending;
    private List<String> admitted = List.of();

    Postgres(Host host) {
        this.host = host;
        this.world = host.world;
        dice = new Dice(world.seed, "postgres " + host.id);
        sync = new SyncRep(this, host);
        receiver = new WalReceiver(this, host, dice);
        reads = new StandbyReads(this, host);
        former = new FormerPrimary(this, host);
        promotion = new Promotion(this, host);
        buffers = new WalBuffers(host);
        rejoin = new RejoinWork(this, host, dice);
        observer = new Observer(host, dice, sync, this::observe);
        data = DataDirectory.fresh(world, dice);
    }

    void holdUserData() {
        data.pristine = false;
        for (int i = 0; i < 20; i++) data.wal.write((int) dice.between(50, 5000));
    }

    /** The disk takes no trial writes any more, as when it fills up; what was preallocated can still be written. */
    void failDisk(boolean now) {
        if (diskFails == now) return;
        world.say(host, now ? "DISK TAKES NO WRITES" : "DISK TAKES WRITES");
        diskFails = now;
        look();
    }

    /** An operator removes the file that says which cluster the data belongs to. */
    void loseIdentity() {
        data.identity = DataIdentity.NONE;
        world.history.reconfigure(0);
    }

    void loseData() {
        world.say(host, "DATA DIRECTORY LOST, initdb again");
        world.history.reconfigure(0);
        data = DataDirectory.fresh(world, dice);
    }

    // ---- what others ask ---------------------------------------------------------------------

    Wal wal() {
        return data.wal;
    }

    /** Whether it wrote this as a primary that still runs, or has it on its disk. */
    boolean hasWritten(Wal.Branch branch, long lsn) {
        boolean buffered = phase == Phase.PRIMARY && branch == data.wal.branch() && lsn <= buffers.endBehind(data.wal);
        return buffered || data.wal.contains(branch, lsn);
    }

    boolean isPrimary() {
        return phase == Phase.PRIMARY;
    }

    /** The server has started and has read its own WAL to the end. */
    boolean isUp() {
        return phase == Phase.PRIMARY || phase == Phase.STANDBY && !replaying;
    }

    boolean isStreaming() {
        return phase == Phase.STANDBY && receiver.isStreaming();
    }

    /** How often the server was started or stopped. */
    int startNumber() {
        return start;
    }

    boolean isGone() {
        return phase == Phase.DOWN;
    }

    Phase phase() {
        return phase;
    }

    long systemIdentifier() {
        return data.systemIdentifier;
    }

    /** The incarnation in the data's identity. */
    long incarnation() {
        return data.identity.incarnation();
    }

    boolean diskFails() {
        return diskFails || host.storage.hangs();
    }

    boolean hasUnfinishedWork() {
        return data.unfinishedWork.isPresent();
    }

    /** Whether a backend here would let a commit through: of this server, or an orphan of a killed one. */
    boolean isOpen() {
        long now = host.clock.now();
        return host.powered && (phase == Phase.PRIMARY && now < leaseUntil || now < orphansUntil);
    }

    /** Up to where {@code name} has told this primary that it has flushed: a bare number, as in Postgres. */
    long flushedBy(String name) {
        for (var receiver : receivers()) {
            if (receiver.applicationName().equals(name)) return receiver.flushed().value();
        }
        return 0;
    }

    boolean admitsAnybody() {
        return phase == Phase.PRIMARY ? !admitted.isEmpty() : admitted.contains("pg_replica_clone");
    }

    boolean admits(String applicationName) {
        return (phase == Phase.PRIMARY || phase == Phase.STANDBY) && admitted.contains(applicationName);
    }

    // ---- life --------------------------------------------------------------------------------

    void start() {
        observer.memory = Optional.empty();
        host.history.starts();
        start(host.load.recoveryMillis);
    }

    /**
     * The server starts; unfinished work comes first, with the core in a child of its own.
     *
     * @param later milliseconds for which it has more to recover than usual
     */
    private void start(long later) {
        int mine = ++start;
        host.readSettings();
        phase = Phase.DOWN;
        leaseUntil = 0;
        promotion.forget();
        former.forget();
        receiver.forget();
        admitted = List.of();
        sync.forget();
        reads.forget();
        if (data.unfinishedWork.isPresent()) {
            after(dice.between(10, 60), mine, () -> rejoin.run(mine));
            return;
        }
        if (data.inProduction) {
            former.waitToStart(() -> replay(later, mine));
            return;
        }
        replay(later, mine);
    }

    /** Starts the server with the job that its node has asked for before the start. */
    void startWith(Action.Restart ordered, long millis) {
        start++;
        data.unfinishedWork = Optional.of(ordered);
        later(millis, this::start);
    }

    private void replay(long later, int mine) {
        data.inProduction = false;
        promotion.serverStarted(mine);
        phase = Phase.STARTING;
        replaying = true;
        replayStopsAt = Long.MAX_VALUE;
        minimumRecoveryPending = dice.chance(0.3);
        after(dice.between(5, 40), mine, () -> host.startProcess(false));
        after(later + dice.between(50, 400), mine, () -> become(Phase.STANDBY));
        after(later + dice.between(400, 700), mine, () -> {
            replaying = false;
            minimumRecoveryPending = false;
            look();
        });
    }

    DataDirectory data() {
        return data;
    }

    void stop() {
        endIn(Phase.DOWN);
        host.endProcess();
    }

    void losePower() {
        endIn(Phase.DOWN);
        leaseUntil = 0;
        orphansUntil = 0;
    }

    /**
     * Ends the server's processes and their state. The lease stays with its backends, which may outlive the postmaster.
     */
    private void endIn(Phase next) {
        start++;
        phase = next;
        promotion.forget();
        host.archiver.serverEnds();
        buffers.lose();
        receiver.disconnect();
        sync.forget();
    }

    /** kill -9 of the postmaster: its backends go on as orphans, and their fence is the lease they know. */
    void killPostmaster() {
        if (phase == Phase.DOWN || !host.powered) return;
        world.say(host, "POSTMASTER KILLED");
        host.history.disturbed();
        if (phase == Phase.PRIMARY) orphansUntil = Math.max(orphansUntil, leaseUntil);
        stop();
        later(dice.between(200, 5000), this::start);
    }

    /**
     * A backend dies, so the postmaster ends all others and executes itself anew: a start like any other (decision 4).
     */
    void crash() {
        crash(dice.chance(0.25) ? dice.between(1000, 4000) : dice.between(5, 100));
    }

    /** @param away until the postmaster starts again; a primary's worker has said why it goes */
    void crash(long away) {
        crash(away, true);
    }

    /** @param tells false if the process that crashed is the worker itself */
    void crash(long away, boolean tells) {
        if (phase != Phase.PRIMARY && phase != Phase.STANDBY || host.frozen) return;
        world.say(host, "BACKEND CRASHES");
        host.history.crashed();
        if (phase == Phase.PRIMARY) {
            endIn(Phase.CRASH_RECOVERY);
            if (tells) observer.sayCrashed();
        }
        stop();
        later(away, () -> start(dice.chance(0.2) ? dice.between(3000, 9000) : dice.between(0, 1000)));
    }

    /** Only the worker dies; server, gate and fence are as they were. */
    void killWorker() {
        if (phase == Phase.DOWN || !host.isRunning()) return;
        world.say(host, "WORKER DIES");
        host.history.disturbed();
        host.endProcess();
        if (host.planned.shutsDown()) host.planned.endShutdown();
        else later(dice.between(5, 300), () -> host.startProcess(false));
    }

    /** Runs {@code what} later, as another process of the server would. */
    void later(long millis, Runnable what) {
        after(millis, start, what);
    }

    void restartByOperator() {
        if (phase == Phase.DOWN || phase == Phase.STOPPING || host.frozen) return;
        world.say(host, "IS RESTARTED by an operator");
        restartedByOperatorMillis = world.nowMillis;
        restart(Action.Restart.of(false, "an operator restarts it"));
        host.history.disturbed();
    }

    void restart(Action.Restart ordered) {
        if (phase == Phase.DOWN) return;
        host.history.restarts();
        if (ordered.work() != Work.NONE) data.unfinishedWork = Optional.of(ordered);
        long archiving = host.planned.shutsDown() ? host.archiver.shutdownMillis() : 0;
        long checkpointing = host.planned.writeLateCheckpoint();
        int mine = ++start;
        promotion.forget();
        long stopping = ordered.immediate() ? dice.between(1, 30) : dice.between(20, 300);
        phase = Phase.STOPPING;
        observer.lookForAwaited();
        after(stopping + checkpointing + archiving, mine, () -> {
            // A fast shutdown writes a checkpoint, which flushes the WAL before it.
            if (!ordered.immediate()) buffers.flush(data.wal);
            data.inProduction &= ordered.immediate();
            host.archiver.shutsDown();
            stop();
            later(dice.between(50, 300), this::start);
        });
    }

    private void become(Phase next) {
        phase = next;
        look();
    }

    void after(long millis, int sameStart, Runnable what) {
        world.in(millis, () -> {
            if (start == sameStart && host.powered) whenThawed(sameStart, what);
        });
    }

    private void whenThawed(int sameStart, Runnable what) {
        if (host.frozen) after(20, sameStart, what);
        else what.run();
    }

    // ---- what the core asks ------------------------------------------------------------------

    /** A voter child has no server and therefore no fence. */
    void setLease(Action.SetLease lease, boolean beforeStart) {
        if (beforeStart) return;
        boolean wasOpen = leaseUntil > 0;
        leaseUntil = lease.untilMillis();
        if (sync.demand(lease.quorum()) || wasOpen && leaseUntil == 0) observer.lookAnew();
        if (!wasOpen && isOpen()) world.promises.opens(host);
    }

    void seal(Term term, boolean beforeStart) {
        receiver.close();
        host.history.sealedMillis = world.nowMillis;
        int sameLife = host.life;
        boolean stuck = !beforeStart && dice.chance(0.005);
        if (stuck) host.history.disturbed();
        world.in(stuck ? 100 : dice.between(0, 3), () -> tellSealed(term, !stuck, sameLife));
    }

    /** The look is taken when it is told. */
    private void tellSealed(Term term, boolean closed, int sameLife) {
        if (world.tellsWrites && host.life == sameLife && !host.isStuck()) observer.lookAtWrites();
        if (host.life != sameLife) return;
        if (host.isStuck()) {
            world.in(5, () -> tellSealed(term, closed, sameLife));
            return;
        }
        host.give(new Event.Sealed(term, closed, observer.seenNow()));
    }

    void admit(List<String> names) {
        admitted = names;
    }

    void promote(int timeline) {
        world.failovers.promotes(host, timeline);
        if (phase != Phase.STANDBY || promotion.isUnderWay() || dice.chance(0.02)) {
            if (phase == Phase.STANDBY && !promotion.isUnderWay()) promotion.refuse(timeline);
            done(dice.between(1, 50), Task.PROMOTE, false);
            return;
        }
        world.invariants.promotes(host, timeline);
        host.archiver.isPromoted();
        promotion.begin(timeline, dice.between(50, 200), start, () -> beginTimeline(timeline), this::becomePrimary);
    }

    private void beginTimeline(int timeline) {
        receiver.close();
        receiver.endWrite();
        data.wal.cutIncompleteRecord();
        var branch = new Wal.Branch(world.nextBranch(), timeline, data.wal.timeline(), data.wal.end(), new TreeSet<>());
        data.wal.fork(branch);
        observer.commitsEnd = branch.start();
        data.wal.write(100);
        data.pristine = false;
        world.promises.promoted(host, branch);
        data.restored = false;
    }

    private void becomePrimary() {
        data.inProduction = true;
        phase = Phase.PRIMARY;
        observer.lookForAwaited();
    }

    void checkpoint() {
        // The first one after a promotion has the most to write.
        boolean brief = data.checkpointBranch == data.wal.branch().id() && dice.chance(0.8);
        later(dice.between(20, brief ? 60 : 800) + host.planned.writeDirtyPages(true), () -> {
            data.checkpointBranch = data.wal.branch().id();
            look();
            host.give(new Event.TaskDone(Task.CHECKPOINT, true, ""));
        });
    }

    void ensureSlots(List<Slot> wanted) {
        var names = new ArrayList<String>();
        for (var slot : wanted) names.add(slot.name());
        data.slots = List.copyOf(names);
        done(dice.between(1, 30), Task.SLOTS, true);
    }

    void writeIdentity(DataIdentity written) {
        data.identity = written;
        done(dice.between(0, 5), Task.IDENTITY, true);
        look();
    }

    private void done(long millis, Task task, boolean ok) {
        int sameLife = host.life;
        world.in(millis, () -> {
            if (host.life == sameLife) host.give(new Event.TaskDone(task, ok, ok ? "" : "it did not work"));
        });
    }

    /** Compares as the assistant does, which reads the end of the WAL: that tells which promotion wrote it. */
    void compareWal(long questionId, Optional<Summary> summary) {
        later(dice.between(5, 300), () -> host.give(new Event.WalCompared(questionId,
                summary.isEmpty() ? data.wal.summary(data.standby) : data.wal.compare(summary.get()))));
    }

    /** Makes the data a standby of that server, from before either was a node. */
    void becomeStandbyOf(Postgres primary) {
        data.becomeCopyOf(primary.data, DataIdentity.NONE);
        data.standby = true;
    }

    /** Makes the data a backup of that server that was restored, and so promoted, and went on by itself. */
    void becomeRestoredCopyOf(Postgres primary) {
        becomeStandbyOf(primary);
        data.wal.fork(
                new Wal.Branch(world.nextBranch(), data.wal.timeline() + 1, data.wal.timeline(), data.wal.completeEnd(),
                        new TreeSet<>()));
        holdUserData();
        data.standby = false;
        data.checkpointBranch = data.wal.branch().id();
    }

    // ---- WAL ---------------------------------------------------------------------------------

    /** Called every few milliseconds of true time while the host runs. */
    void tick() {
        if (!host.powered || host.frozen || host.storage.isPaused()) return;
        if (phase == Phase.PRIMARY) {
            write();
            sync.release();
        }
        if (phase == Phase.STANDBY) {
            receiver.stream();
            reads.read();
        }
    }

    private void write() {
        if (host.planned.shutsDown()) return;
        buffers.flushSometimes(data.wal);
        // The server writes some WAL of its own even when clients may not, and nobody waits for it.
        if (dice.chance(0.02)) buffers.write((int) dice.between(30, 200));
        if (!isOpen() || host.load.isIdle || !dice.chance(0.7)) return;
        buffers.write((int) dice.between(40, 3000));
        observer.committed(buffers.endBehind(data.wal));
        if (!sync.isDemanded() && (host.load.awaitsNoFlush || buffers.isNotWaitedFor())) {
            world.promises.acknowledgedUnflushed(host, data.wal.branch(), buffers.endBehind(data.wal));
            return;
        }
        buffers.flush(data.wal);
        world.promises.written(host, data.wal.branch(), data.wal.end());
        sync.committed(data.wal.branch(), data.wal.end());
    }

    void writeShutdownCheckpoint() {
        buffers.write(120);
        buffers.flush(data.wal);
        data.inProduction = false;
        look();
    }

    void flushBuffers() {
        buffers.flush(data.wal);
    }

    void flushWal() {
        later(buffers.flushMillis(), () -> {
            if (phase != Phase.PRIMARY || host.storage.isPaused()) return;
            buffers.flush(data.wal);
            observer.lookForAwaited();
        });
    }

    // ---- observation -------------------------------------------------------------------------

    /** Something changed that the core is to be told of. */
    void look() {
        observer.look();
    }

    private Observation observe() {
        // Some of the simulated clients always commit without a quorum.
        var flags = new Flags(false, minimumRecoveryPending, host.storage.fsyncOff, data.unfinishedWork.isPresent(),
                diskFails(), host.load.keepsSessionsOut, host.load.blocksLog, false, data.restored, false, false, false,
                false, false);
        if (phase == Phase.DOWN) {
            return new Observation(former.waits() ? Phase.STARTING : Phase.DOWN, 0, Timeline.NONE, Lsn.ZERO, Lsn.ZERO,
                    false, false, "",
                    Timeline.NONE, Lsn.ZERO, false, false, flags, data.identity, List.of(), List.of(), Lsn.ZERO,
                    promotion.failure());
        }
        boolean primary = phase == Phase.PRIMARY;
        // As in the host, the end of WAL is proven only when no complete record waits for replay.
        boolean proven = primary || !replaying && data.wal.completeEnd() <= replayStopsAt;
        var branch = data.wal.branch();
        return new Observation(phase, data.systemIdentifier, new Timeline(branch.timeline()),
                new Lsn(primary ? buffers.endBehind(data.wal) : Math.min(data.wal.completeEnd(), replayStopsAt)),
                new Lsn(data.wal.end()), proven, isStreaming(),
                receiver.upstream(), new Timeline(branch.parentTimeline()),
                branch.parentTimeline() == 0 ? Lsn.ZERO : new Lsn(branch.start()), data.checkpointBranch == branch.id(),
                data.pristine, flags, data.identity, data.slots, primary ? receivers() : List.of(),
                new Lsn(host.oldestWal()), promotion.failure());
    }

    List<Receiver> receivers() {
        var found = new ArrayList<Receiver>();
        for (var other : world.hosts) {
            if (other.postgres.isStreaming()) other.postgres.receiver.connectedTo(host).ifPresent(found::add);
        }
        world.other.flatMap(site -> site.received)
                .ifPresent(wal -> found.add(new Receiver("follower_a1", new Lsn(wal.end()))));
        return found;
    }
}
