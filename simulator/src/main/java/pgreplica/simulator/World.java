package pgreplica.simulator;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import pgreplica.base.NodeId;
import pgreplica.node.message.Settings.ListedNode;
import pgreplica.node.message.SyncWish;

/** A whole cluster in one thread: true time, what is about to happen, and everybody it happens to. */
final class World {
    private record Due(long atMillis, long order, Runnable what) implements Comparable<Due> {
        @Override
        public int compareTo(Due other) {
            int byTime = Long.compare(atMillis, other.atMillis);
            return byTime != 0 ? byTime : Long.compare(order, other.order);
        }
    }

    private static final long TICK_MILLIS = 20;
    private static final long LOOK_MILLIS = 100;

    final long seed;
    final List<Host> hosts = new ArrayList<>();
    /** The numbers of those that happened. */
    final SortedSet<Integer> faults = new TreeSet<>();
    final List<ListedNode> listed = new ArrayList<>();
    final Network network;
    final Promises promises;
    final Invariants invariants = new Invariants(this);
    final Answers answers = new Answers();
    final Downtime downtime = new Downtime(this);
    final History history = new History(this);
    final FailoverCheck failovers = new FailoverCheck(this);
    final WritesCheck writes = new WritesCheck(this);
    private final IllHealthCheck illHealth = new IllHealthCheck(this);
    final Consumer<String> trace;
    final boolean traces;
    private final PriorityQueue<Due> due = new PriorityQueue<>();
    private long order;
    private long branches;
    private final Map<NodeId, Host> byName = new HashMap<>();
    SyncWish sync = SyncWish.OFF;
    /** {@code pg_replica.max_failover_lag}; below 0 there is no limit. */
    long maxFailoverLagBytes = -1;
    /** {@code pg_replica.last_primary_wait}. */
    int lastPrimaryWaitMillis = 20_000;
    /** How far a clock's rate may be off, in millionths; two clocks by twice as much, and 1 % is the stated bound. */
    long driftBound = 4900;
    /** Events and actions cross the border as bytes, as on a real host; costly, so not in every run. */
    final boolean crossesBorder;
    /** Chance that a promotion takes seconds, or longer than anybody waits for it. */
    double slowPromotions;
    /** Chance that a server crashes in its promotion. */
    double crashingPromotions;
    /** Chance at each of its looks that a WAL receiver is long in writing what it has received. */
    double slowWrites;
    /** Chance that a process is long in reading the configuration, or in what follows from it. */
    double slowReadings;
    /** On an idle host, messages that call for no answer wait until it wakes up, as on a real one. */
    boolean hostsRest;
    /** Hosts send the events WritesSeen and Recalled, as real ones do. Written conversations do without them. */
    boolean tellsWrites;
    /** Hosts send the event ServerWaits, which {@code restart()} needs. */
    boolean tellsStarts;
    /** In so many of each six seconds a primary's host tells its core that clients commit, which shortens the lease. */
    long busySeconds;
    /** An operator who has added a node may restart the other servers until then. */
    long restartsUntilMillis;
    long nowMillis;
    long events;
    Optional<Recorder> recorder = Optional.empty();
    Optional<WalArchive> archive = Optional.empty();
    Optional<OtherSite> other = Optional.empty();

    /** Told every event that any core is given. */
    interface Recorder {
        void given(int node, byte[] event);
    }

    World(long seed, int nodes, boolean traces, Consumer<String> trace) {
        this.seed = seed;
        this.traces = traces;
        this.trace = trace;
        crossesBorder = seed % 8 == 0;
        for (int i = 1; i <= nodes; i++) {
            listed.add(new ListedNode(new NodeId("n" + i), "10.0.0." + i, 5432, 6432));
        }
        network = new Network(this);
        promises = new Promises(this);
        for (int i = 0; i < nodes; i++) {
            hosts.add(new Host(this, i));
            byName.put(hosts.get(i).id, hosts.get(i));
        }
    }

    /** The last host is not there and not in anybody's list, until an operator adds it. */
    void leaveOutTheLast() {
        hosts.getLast().present = false;
        for (var host : hosts) host.listed = List.copyOf(listed.subList(0, listed.size() - 1));
    }

    /**
     * While a host is being added, or was taken out and comes back, there are fewer voters than hosts, and fewer of
     * them may be lost.
     */
    boolean everyHostVotes() {
        return hosts.stream().flatMap(host -> host.state().stream())
                .allMatch(state -> state.cluster().removed().isEmpty()
                        && state.raft().configuration().voters().size() == present());
    }

    /** For how many standbys a commit waits when all are there. */
    int standbysWanted() {
        if (sync.mode() == SyncWish.Mode.OFF) return 0;
        return Math.min(Math.max(sync.standbys(), Math.max((present() - 1) / 2, 1)), dataNodes() - 1);
    }

    /** Whether commits of the complete cluster wait for missing standbys, as docs/durability.md has it. */
    boolean isStrict() {
        if (sync.mode() != SyncWish.Mode.AUTO) return sync.mode() == SyncWish.Mode.QUORUM;
        return dataNodes() > 2 * Math.max((present() - 1) / 2, 1);
    }

    private int dataNodes() {
        return (int) hosts.stream().filter(host -> host.present && !host.witness).count();
    }

    int present() {
        int present = 0;
        for (var host : hosts) {
            if (host.present) present++;
        }
        return present;
    }

    /** Data flows and hosts look at their servers from now on. */
    void start() {
        network.start();
        tick();
        look();
    }

    /** From now on every host looks at the other cluster once a second. */
    OtherSite withOther() {
        if (other.isEmpty()) {
            other = Optional.of(new OtherSite(this));
            lookAtOther();
        }
        return other.get();
    }

    private void lookAtOther() {
        other.get().look();
        in(1000, this::lookAtOther);
    }

    private void tick() {
        other.ifPresent(OtherSite::tick);
        for (var host : hosts) host.postgres.tick();
        promises.oneOpenFence();
        answers.pass(TICK_MILLIS);
        downtime.pass(TICK_MILLIS);
        history.pass(TICK_MILLIS);
        in(TICK_MILLIS, this::tick);
    }

    private void look() {
        for (var host : hosts) {
            if (!host.frozen) host.postgres.observer.lookNow();
            if (!host.frozen && archive.isPresent()) host.archiver.tend();
        }
        writes.look();
        illHealth.look();
        in(LOOK_MILLIS, this::look);
    }

    void in(long millis, Runnable what) {
        due.add(new Due(nowMillis + millis, order++, what));
    }

    void runUntil(long millis) {
        while (!due.isEmpty() && due.peek().atMillis() <= millis) next();
        nowMillis = millis;
    }

    /** Runs until the condition holds, or for so long. Says whether it holds. */
    boolean runUntil(long mostMillis, BooleanSupplier condition) {
        long end = nowMillis + mostMillis;
        while (nowMillis < end && !condition.getAsBoolean()) runUntil(nowMillis + TICK_MILLIS);
        return condition.getAsBoolean();
    }

    boolean isRecent(long atMillis, long withinMillis) {
        return nowMillis - atMillis < withinMillis;
    }

    private void next() {
        var happening = due.poll();
        nowMillis = happening.atMillis();
        happening.what().run();
    }

    Host host(NodeId node) {
        var host = byName.get(node);
        if (host == null) throw new IllegalArgumentException("no host " + node);
        return host;
    }

    long nextBranch() {
        return ++branches;
    }

    void say(Host host, String text) {
        if (traces)
            trace.accept(String.format("%9.3f %s  %s", nowMillis / 1000.0, host == null ? "--" : host.id, text));
    }
}
