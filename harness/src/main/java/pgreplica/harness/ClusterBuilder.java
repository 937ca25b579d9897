package pgreplica.harness;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

import pgreplica.harness.run.Exec;
import pgreplica.harness.run.LoopDisk;
import pgreplica.harness.run.Loopback;
import pgreplica.harness.run.Namespaces;
import pgreplica.harness.run.Network;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.run.Ports;
import pgreplica.harness.run.ServerCopy;

/** Describes a cluster, and makes it. */
public final class ClusterBuilder {
    /** The passwords are the same for all clusters of this JVM, so that the data which holds them is made once. */
    private static final Blueprint.Passwords PASSWORDS = new Blueprint.Passwords(random(), random(), random());

    private static final int SERVER_PORT_IN_NAMESPACE = 5432;
    private static final int RAFT_PORT_IN_NAMESPACE = 5433;

    private int count;
    private Layout layout = Layout.THREE;
    private final Map<String, String> settings = new LinkedHashMap<>();
    private String name = "pgr" + HexFormat.of().toHexDigits(new SecureRandom().nextInt());
    private Path home;
    private String version = System.getenv().getOrDefault("PGREPLICA_PG", "15");
    private boolean plain;
    private boolean checksums = true;
    private boolean fsync = true;
    private boolean configInside;
    private String superuser = "postgres";
    /** Every start, clone and promotion writes whole WAL segments, so small ones make a test cheaper. */
    private int segmentMegabytes = Boolean.getBoolean("pgreplica.cheap") ? 1 : Blueprint.DEFAULT_SEGMENT_MEGABYTES;
    /** To clone its standbys costs a cluster more than most tests do with it afterwards. */
    private boolean cloned = !Boolean.getBoolean("pgreplica.cheap");
    private boolean breakable;
    private Cluster lender;
    private Path otherBuild;
    private boolean namespaces;
    private boolean ownDisks;
    private boolean ownVolumes;
    private long diskMegabytes = LoopDisk.DEFAULT_MEGABYTES;

    ClusterBuilder(int count) {
        if (count < 1 || count > 9) throw new HarnessException("a cluster has 1 to 9 nodes, not " + count);
        this.count = count;
    }

    public ClusterBuilder name(String chosen) {
        name = chosen;
        return this;
    }

    public ClusterBuilder home(Path chosen) {
        home = chosen;
        return this;
    }

    public int majorVersion() {
        return Integer.parseInt(version);
    }

    /** A major version of PostgreSQL: "15". */
    public ClusterBuilder version(String chosen) {
        version = chosen;
        return this;
    }

    /** Servers without the extension, each for itself. */
    public ClusterBuilder plain() {
        plain = true;
        return this;
    }

    /** Makes the last node a witness, or gives it priority 0. The number of nodes stays. */
    public ClusterBuilder layout(Layout chosen) {
        layout = chosen;
        return this;
    }

    public ClusterBuilder checksums(boolean chosen) {
        checksums = chosen;
        return this;
    }

    /** Each node's files are on a disk of its own, which can lose power. */
    public ClusterBuilder ownDisks(boolean chosen) {
        ownDisks = chosen;
        return this;
    }

    public ClusterBuilder ownDisksOf(long megabytes) {
        diskMegabytes = megabytes;
        return ownDisks(true);
    }

    /** Each node's disk is like a cloud volume, whose rate can be limited. */
    public ClusterBuilder ownVolumes() {
        ownVolumes = true;
        return ownDisks(true);
    }

    public ClusterBuilder fsync(boolean chosen) {
        fsync = chosen;
        return this;
    }

    /** Configuration files in the data directory, where rewind and clone overwrite them with the source's. */
    public ClusterBuilder configInside() {
        configInside = true;
        return cloned();
    }

    /** WAL segments of 16 MB, also where the run asks for small ones. */
    public ClusterBuilder defaultSegments() {
        segmentMegabytes = Blueprint.DEFAULT_SEGMENT_MEGABYTES;
        return this;
    }

    /** The standbys clone themselves at the start, also where the run asks for copies of the founder's data. */
    public ClusterBuilder cloned() {
        cloned = true;
        return this;
    }

    /** The role that initdb makes. */
    public ClusterBuilder superuser(String chosen) {
        superuser = chosen;
        return this;
    }

    /** Uses a core that {@link Node#breakCore} can tell to die. */
    public ClusterBuilder breakable() {
        breakable = true;
        // The cause of such a core's death is not in its events, so a replay could only differ.
        return untraced();
    }

    /** Without the record of what the cores were told: tests keep it, users do not, and it costs time. */
    public ClusterBuilder untraced() {
        return set("pg_replica.trace_file", "");
    }

    /**
     * Plain servers to compare with. They keep as much WAL as ours: a server that keeps less soon uses old segments
     * again, where the other fills new ones with zeros until it has them all.
     */
    public ClusterBuilder plainForComparison() {
        return plain().set("wal_log_hints", "on").set("wal_keep_size", "512MB");
    }

    /** Uses the very programs of another cluster, which must end later. */
    public ClusterBuilder programsOf(Cluster other) {
        lender = other;
        return version(other.blueprint().version());
    }

    /** Uses the extension of another release: the folder {@code build} of its sources. */
    public ClusterBuilder build(Path chosen) {
        otherBuild = chosen;
        return this;
    }

    /** Each node in a network namespace, so that it can be cut off. */
    public ClusterBuilder namespaces() {
        namespaces = true;
        return this;
    }

    /** "off", "quorum", "quorum_available", or "auto", which leaves the build's default. */
    public ClusterBuilder syncMode(String mode) {
        return mode.equals("auto") ? this : set("pg_replica.sync_mode", mode);
    }

    /** An amount of WAL is meant for PostgreSQL's default size of a segment. */
    public ClusterBuilder set(String setting, String value) {
        settings.put(setting, value);
        return setting.matches(".*wal_.*size") ? defaultSegments() : this;
    }

    /** Makes directories, configuration and data of all nodes: only the first has the founder's. Nothing runs yet. */
    public Cluster create() {
        return create(1);
    }

    /** @param copies how many nodes have the founder's data */
    private Cluster create(int copies) {
        var place = home != null ? home : Homes.ofName(name);
        makeHome(place);
        Network network = namespaces ? Namespaces.choose(place) : new Loopback();
        var options = new Blueprint.Options(plain, checksums, fsync, configInside, superuser, segmentMegabytes, layout);
        var blueprint = new Blueprint(name, place, version, network, options, settings, PASSWORDS,
                nodes(network, place));
        blueprint.write();
        var cluster = Cluster.own(blueprint);
        try {
            if (lender != null) blueprint.serverCopy().shareWith(lender.blueprint().serverCopy());
            if (blueprint.needsExtension()) provideExtension(blueprint);
            if (Boolean.getBoolean("pgreplica.crashes")) blueprint.crashes().install();
            network.create(count);
            if (ownDisks) cluster.mountDisks(diskMegabytes, ownVolumes);
            var secret = random();
            long identifier = FreshData.newIdentifier();
            // All end, also when one fails: what still writes cannot be removed.
            CompletableFuture.allOf(blueprint.nodes().stream()
                    .map(node -> CompletableFuture.runAsync(() -> {
                        var setup = new NodeSetup(blueprint, node).create(secret);
                        if (node.number() <= copies && !blueprint.isWitness(node)) setup.withFoundersData(identifier);
                        else setup.withFreshData();
                    }))
                    .toArray(CompletableFuture[]::new)).join();
            // Otherwise the first crash recovery would spend seconds on writing out what initdb left in memory.
            if (fsync) Exec.run(List.of("sync", "-f", place.toString()));
            cluster.syncDisks();
            return cluster;
        } catch (RuntimeException failure) {
            try (cluster) {
                throw failure;
            }
        }
    }

    /**
     * A running cluster: every node is up, one is the primary, the others stream from it. With -Dpgreplica.layout=NAME,
     * that layout takes the place of three equal nodes.
     */
    public Cluster start() {
        if (count == 3 && layout == Layout.THREE && !plain) {
            layout = Layout.named(System.getProperty("pgreplica.layout", "three"));
            count = layout.nodes();
        }
        boolean production = ProductionSetup.IS_WANTED && !plain;
        if (production)
            ProductionSetup.settings(home != null ? home : Homes.ofName(name)).forEach(settings::putIfAbsent);
        var cluster = create(cloned || plain || production ? 1 : count);
        try {
            if (production) ProductionSetup.beforeStart(cluster);
            cluster.startAll();
            cluster.awaitWhole();
            cluster.prepareLedger();
            // Only now can the primary be asked whom commits wait for.
            cluster.awaitWhole();
            if (production) ProductionSetup.afterStart(cluster);
            return cluster;
        } catch (RuntimeException failure) {
            try (cluster) {
                throw failure;
            }
        }
    }

    /** Provides the extension that was just built, in a copy of the server; without a build, the installed one. */
    private void provideExtension(Blueprint blueprint) {
        var installed = PgInstall.find(blueprint.version());
        var build = breakable ? ServerCopy.breakableFor(blueprint.version()) : ServerCopy.builtFor(blueprint.version());
        if (breakable && build.isEmpty())
            throw new HarnessException("there is no build/breakable: run ./dev cluster-tests");
        if (otherBuild != null) blueprint.serverCopy().create(installed, otherBuild);
        else if (build.isPresent()) blueprint.serverCopy().create(installed, build.get());
        else installed.requireExtension();
    }

    private List<NodeSpec> nodes(Network network, Path place) {
        var ports = namespaces ? List.<Integer>of() : Ports.reserve(2 * count, place);
        var nodes = new ArrayList<NodeSpec>();
        for (int number = 1; number <= count; number++) {
            int port = namespaces ? SERVER_PORT_IN_NAMESPACE : ports.get(number - 1);
            int raftPort = namespaces ? RAFT_PORT_IN_NAMESPACE : ports.get(count + number - 1);
            nodes.add(new NodeSpec("n" + number, number, network.addressOf(number), port, raftPort));
        }
        return nodes;
    }

    private static void makeHome(Path place) {
        try {
            if (Files.exists(place.resolve(Blueprint.FILE))) {
                throw new HarnessException(
                        "there already is a cluster in " + place + ". Remove it with: ./dev cluster down");
            }
            Files.createDirectories(place);
        } catch (IOException failure) {
            throw new HarnessException("cannot make " + place + ": " + failure.getMessage(), failure);
        }
    }

    private static String random() {
        var bytes = new byte[16];
        new SecureRandom().nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }
}
