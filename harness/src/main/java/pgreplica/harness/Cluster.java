package pgreplica.harness;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import pgreplica.harness.run.LoopDisk;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.run.ProcessTable;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.SharedMemory;

/**
 * Ordinary servers that form a cluster, and verbs about the cluster. Closing it ends and removes everything that it
 * started; so does the end of this JVM, unless the cluster was released.
 */
public final class Cluster implements AutoCloseable {
    /**
     * The deadline of a failover. Unless it is scaled, a failover misses it that waits for wal_receiver_timeout, or for
     * the 30 election timeouts after which a promotion is given up.
     */
    public static final Duration PRIMARY_LIMIT = Await.LIMIT.dividedBy(3);
    public static final Duration WHOLE_LIMIT = Await.LIMIT;

    /** Stands in for sync_state before CREATE EXTENSION. The setting can be a moment ahead of the Raft log. */
    private static final String SYNC_STATE_WITHOUT_EXTENSION = """
            select case current_setting('pg_replica.sync_mode') when 'off' then ''
                   else coalesce(nullif(current_setting('synchronous_standby_names'), ''), 'nobody yet') end""";

    private static final Set<Cluster> OWNED = ConcurrentHashMap.newKeySet();

    static {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> List.copyOf(OWNED).forEach(Cluster::remove)));
    }

    private final Blueprint blueprint;
    private final List<Node> voters;
    private final List<Node> nodes;
    private final List<Writer> writers = new java.util.concurrent.CopyOnWriteArrayList<>();
    private final Map<String, LoopDisk> disks = new ConcurrentHashMap<>();
    private boolean closed;

    private Cluster(Blueprint blueprint) {
        this.blueprint = blueprint;
        this.voters = blueprint.nodes().stream().map(spec -> new Node(blueprint, spec)).toList();
        this.nodes = voters.stream().filter(node -> !blueprint.isWitness(node.spec())).toList();
    }

    public static ClusterBuilder of(int nodes) {
        return new ClusterBuilder(nodes);
    }

    /** A cluster that another command started, and that outlives this one. */
    public static Cluster open(Path home) {
        return new Cluster(Blueprint.read(home));
    }

    static Cluster own(Blueprint blueprint) {
        var cluster = new Cluster(blueprint);
        OWNED.add(cluster);
        return cluster;
    }

    /** Leaves the cluster running when this JVM ends. */
    public Cluster release() {
        OWNED.remove(this);
        return this;
    }

    public Blueprint blueprint() {
        return blueprint;
    }

    // ---- nodes

    /** All nodes, with the witness of {@link Layout#WITNESS}. */
    public List<Node> voters() {
        return voters;
    }

    public List<Node> otherVoters(Node node) {
        return voters.stream().filter(other -> !other.name().equals(node.name())).toList();
    }

    /** The nodes that the layout allows to be primary. */
    public List<Node> candidates() {
        return nodes.stream().filter(node -> blueprint.ownSettings(node.spec()).isEmpty()).toList();
    }

    /** The nodes that have the data. */
    public List<Node> nodes() {
        return nodes;
    }

    public Node node(String name) {
        return voters.stream().filter(node -> node.name().equals(name)).findFirst()
                .orElseThrow(() -> new HarnessException("there is no node " + name + ", only " + voters));
    }

    public List<Node> others(Node node) {
        return nodes.stream().filter(other -> !other.name().equals(node.name())).toList();
    }

    /** Replaces the extension's files that all nodes share, as a package manager does: nothing is restarted. */
    public void install(Path build) {
        blueprint.serverCopy().install(PgInstall.find(blueprint.version()), build);
    }

    synchronized void mountDisks(long megabytes, boolean onVolumes) {
        for (var node : voters) {
            var home = node.files().home();
            disks.put(node.name(), onVolumes ? LoopDisk.onVolumeAt(home, megabytes) : LoopDisk.at(home, megabytes));
        }
    }

    /** Empty unless the cluster was built with {@link ClusterBuilder#ownDisks}. */
    public Optional<LoopDisk> diskOf(Node node) {
        return Optional.ofNullable(disks.get(node.name()));
    }

    public void syncDisks() {
        disks.values().forEach(LoopDisk::sync);
    }

    public void startAll() {
        voters.forEach(Node::start);
    }

    /** Kills all nodes. They are stopped first, or the last ones would have time to elect a primary. */
    public void killAll() {
        ProcessTable.signal("STOP",
                voters.stream().flatMap(node -> node.processes().stream()).map(ProcessTable.Entry::pid).toList());
        voters.forEach(Node::kill);
    }

    /** The node that new sessions can write to, if there is exactly one. */
    public Optional<Node> primary() {
        var writable = writableNodes();
        if (!candidates().containsAll(writable))
            throw new IllegalStateException("priority 0 takes writes: " + writable);
        return writable.size() == 1 ? Optional.of(writable.getFirst()) : Optional.empty();
    }

    public List<Node> writableNodes() {
        return nodes.parallelStream().filter(Node::isWritable).toList();
    }

    public List<NodeStatus> statuses() {
        return voters.parallelStream().map(Node::status).toList();
    }

    public Node awaitPrimary() {
        return awaitPrimary("some node", node -> true);
    }

    public Node awaitPrimaryOtherThan(Node former) {
        return awaitPrimary("a node other than " + former, node -> !node.name().equals(former.name()));
    }

    private Node awaitPrimary(String which, Predicate<Node> wanted) {
        return Await.value(which + " is the primary", PRIMARY_LIMIT, () -> primary().filter(wanted), this::describe);
    }

    /** Waits until there is one primary whose standbys all stream and count; plain servers must take sessions. */
    public Cluster awaitWhole() {
        if (blueprint.options().plain()) {
            nodes.forEach(node -> node.awaitAccepting(PRIMARY_LIMIT));
            return this;
        }
        Await.condition("one primary and " + (nodes.size() - 1) + " streaming standbys", WHOLE_LIMIT, () -> {
            requireAllUp();
            return isWhole();
        }, this::describe);
        return this;
    }

    /** A restart in place keeps the process id, so a node without a postmaster will not come back by itself. */
    private void requireAllUp() {
        for (var node : voters) {
            if (node.life() == NodeStatus.Life.DOWN) throw new HarnessException(node + " has ended\n" + describe());
        }
    }

    /** Every look costs the servers a process, so the node that is likely to be the last is asked first. */
    public boolean isWhole() {
        var primaries = new ArrayList<NodeStatus>();
        for (var node : nodes.reversed()) {
            var status = node.status();
            if (status.isWritable()) primaries.add(status);
            else if (!status.isStreamingStandby()) return false;
        }
        return primaries.size() == 1 && countsAllStandbys(primaries.getFirst());
    }

    /** In a synchronous mode, a standby that streams can take over only once it is in the sync set. */
    private boolean countsAllStandbys(NodeStatus primary) {
        if (nodes.size() == 1 || blueprint.options().plain()) return true;
        var server = node(primary.name());
        try {
            var state = primary.extension().isEmpty() ? server.sql(SYNC_STATE_WITHOUT_EXTENSION).single()
                    : primary.extension().map(told -> told.columns().get("sync_state")).orElse("");
            if (state.isEmpty()) return true;
            var quorum = Pattern.compile("ANY (\\d+) ").matcher(state);
            if (!quorum.lookingAt() || Integer.parseInt(quorum.group(1)) < (voters.size() - 1) / 2) return false;
            return server.sql("select application_name from pg_stat_replication").column(0).stream()
                    .filter(name -> state.contains('"' + name + '"')).count() >= nodes.size() - 1;
        } catch (HarnessException gone) {
            return false;
        }
    }

    /** Makes the extension, and the table that writers write to, on the primary. */
    public void prepareLedger() {
        var targets = blueprint.options().plain() ? nodes : List.of(awaitPrimary());
        for (var node : targets) {
            if (!blueprint.options().plain()) node.sql("create extension if not exists pg_replica");
            if (blueprint.options().plain() && node.spec().number() > 1) continue;
            node.sql(Blueprint.APPLICATION, Ledger.TABLE);
        }
    }

    // ---- network

    /** Nothing that one sends reaches the other any more, in silence. */
    public void cut(Node from, Node to) {
        blueprint.network().cut(from.spec().number(), to.spec().number());
    }

    /**
     * Cuts a node off from all other nodes; clients still reach it. A cut takes some commands, on a busy machine a
     * while: returns System.nanoTime when nothing gets through any more, since that is when a lease is renewed for the
     * last time.
     */
    public long isolate(Node node) {
        for (var other : otherVoters(node)) {
            cut(node, other);
            cut(other, node);
        }
        return System.nanoTime();
    }

    /**
     * Cuts a node off from the clients, too: its host is gone. Returns System.nanoTime just before, as other faults do.
     */
    public long isolateCompletely(Node node) {
        long instant = System.nanoTime();
        blueprint.network().cut(node.spec().number(), 0);
        blueprint.network().cut(0, node.spec().number());
        isolate(node);
        return instant;
    }

    /** Streaming between this node and the others is cut, the nodes' own talk is not. */
    public long cutData(Node node) {
        return cutPort(node, NodeSpec::port);
    }

    /** The nodes' own talk is cut, streaming is not. */
    public long cutControl(Node node) {
        return cutPort(node, NodeSpec::raftPort);
    }

    private long cutPort(Node node, ToIntFunction<NodeSpec> port) {
        long instant = System.nanoTime();
        for (var other : otherVoters(node)) {
            // In namespaces both nodes have the same port.
            for (int number : new TreeSet<>(List.of(port.applyAsInt(node.spec()), port.applyAsInt(other.spec())))) {
                blueprint.network().cutPort(node.spec().number(), other.spec().number(), number);
                blueprint.network().cutPort(other.spec().number(), node.spec().number(), number);
            }
        }
        return instant;
    }

    public void heal() {
        blueprint.network().heal(voters.size());
    }

    // ---- clients

    /** A writer that follows the primary. It is stopped with the cluster. */
    public Writer startWriter() {
        return startWriter(Writer.Options.following(nodes));
    }

    public Writer startWriter(Writer.Options options) {
        var writer = Writer.start(options);
        writers.add(writer);
        return writer;
    }

    /** A libpq URI that lists all nodes and chooses the one that accepts writes. */
    public String uri() {
        var hosts = nodes.stream().map(node -> node.spec().host() + ":" + node.spec().port())
                .collect(Collectors.joining(","));
        return "postgresql://" + Blueprint.APPLICATION + ":" + blueprint.passwords().application() + "@" + hosts + "/"
                + Blueprint.APPLICATION + "?target_session_attrs=read-write&connect_timeout=2"
                + "&tcp_user_timeout=6000&keepalives_idle=2&keepalives_interval=1";
    }

    // ---- for people

    public String describe() {
        return voters.parallelStream().map(Node::describe).collect(Collectors.joining("\n"));
    }

    /** With -Dpgreplica.crashes=true, as in all cluster tests, this fails if a process of a server has crashed. */
    @Override
    public void close() {
        var crashes = blueprint.crashes().reports();
        remove();
        if (!crashes.isEmpty()) throw new HarnessException("a process of a server has crashed:\n" + crashes);
    }

    /** A JVM that is told to end does this as well, perhaps at the same moment: one does it all, the other waits. */
    private synchronized void remove() {
        if (closed) return;
        closed = true;
        // A test that has timed out is interrupted, which would end the first wait here and leave servers running.
        Thread.interrupted();
        writers.forEach(Writer::close);
        for (var node : voters) {
            node.close();
            SharedMemory.remove(node.files().sharedMemory());
        }
        keepLogs();
        keepTraces();
        disks.values().forEach(LoopDisk::close);
        blueprint.network().remove();
        Ports.release(blueprint.home());
        // An archive_command that began while its server was killed may still add a file.
        Trees.deleteWhileWritten(blueprint.home());
        OWNED.remove(this);
    }

    /** With -Dpgreplica.traces=directory, what the cores were told can be replayed later: ./dev trace replay. */
    private void keepTraces() {
        var kept = System.getProperty("pgreplica.traces");
        if (kept == null) return;
        try {
            for (var node : voters) {
                for (var end : List.of("", ".1", ".2", ".3")) {
                    var trace = Path.of(node.files().trace() + end);
                    if (!Files.isReadable(trace)) continue;
                    var directory = Files.createDirectories(Path.of(kept, blueprint.name()));
                    Files.copy(trace, directory.resolve(node.name() + ".trace" + end),
                            StandardCopyOption.REPLACE_EXISTING);
                }
            }
        } catch (IOException failure) {
            System.err.println("cannot keep the traces of " + blueprint.home() + ": " + failure.getMessage());
        }
    }

    /** With -Dpgreplica.logs=directory, logs and settings of every cluster outlive it there. */
    private void keepLogs() {
        var kept = System.getProperty("pgreplica.logs");
        if (kept == null) return;
        try {
            var directory = Files.createDirectories(Path.of(kept, blueprint.name()));
            for (var node : voters) {
                for (var file : List.of(node.files().log(), node.files().config())) {
                    if (!Files.isReadable(file)) continue;
                    Files.copy(file, directory.resolve(node.name() + "." + file.getFileName()),
                            StandardCopyOption.REPLACE_EXISTING);
                }
            }
        } catch (IOException failure) {
            System.err.println("cannot keep the logs of " + blueprint.home() + ": " + failure.getMessage());
        }
    }
}
