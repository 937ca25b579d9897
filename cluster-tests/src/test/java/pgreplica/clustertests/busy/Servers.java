package pgreplica.clustertests.busy;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SmallDisk;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Namespaces;
import pgreplica.harness.run.SlowSyncs;

/**
 * The database servers of a busy site: a cluster, or plain servers with slots and TLS whose commits wait for as many
 * standbys. Disks and checkpoints are small, so that a burst of some hundred megabytes counts like one of many
 * gigabytes.
 */
final class Servers implements AutoCloseable {
    private static final int DISK_MEGABYTES = 1300;
    private static final int SLOW_LINK_MEGABITS = 20;

    /** With five nodes, all standbys but one confirm this much later, and each of them later than the one before. */
    private static final int FAR_MILLIS = 100;
    private static final int FARTHER_MILLIS = 20;

    private final boolean plain;
    private final Cluster cluster;
    private final List<SmallDisk> disks = new ArrayList<>();
    private Node primary;

    private Servers(boolean plain, Cluster cluster) {
        this.plain = plain;
        this.cluster = cluster;
    }

    static Servers plain(Layout layout) {
        return new Servers(true, configured(Cluster.of(layout == Layout.WITNESS ? 2 : layout.nodes()))
                .plain().set("wal_log_hints", "on").create());
    }

    static Servers nodes(Layout layout, Map<String, String> settings) {
        var builder = configured(Cluster.of(layout.nodes())).layout(layout).untraced();
        settings.forEach(builder::set);
        var build = System.getProperty("pgreplica.build");
        return new Servers(false, (build == null ? builder : builder.build(Path.of(build))).create());
    }

    /** The archive gets only the head of each file. It is slow while a file "slow" lies beside it. */
    private static ClusterBuilder configured(ClusterBuilder builder) {
        return builder.namespaces().set("max_wal_size", "32MB").set("min_wal_size", "32MB").set("wal_level", "logical")
                .set("archive_mode", "on").set("archive_command",
                        "[ ! -e ../../slow ] || sleep 10;"
                                + " test ! -f ../../archive/%f && head -c 64 %p >../../archive/%f");
    }

    void start() throws IOException {
        Account.forServers().own(Files.createDirectory(archive()));
        if (plain) configureByHand();
        for (var node : cluster.nodes()) {
            disks.add(SmallDisk.underData(node, DISK_MEGABYTES));
            if (isFive()) node.launchedBy(SlowSyncs.OF_WAL.whileExists(farFlag(node),
                    FAR_MILLIS + FARTHER_MILLIS * node.spec().number()));
        }
        if (plain) {
            primary.start().awaitAccepting(LIMIT);
            for (var standby : standbys()) {
                primary.sql("select pg_create_physical_replication_slot('" + standby + "', true)");
                standby.start().awaitStreaming(LIMIT);
            }
        } else {
            cluster.startAll();
            primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("create extension pg_replica");
            Quorums.awaitOneMind(cluster, awaited(), standbys());
        }
    }

    private void configureByHand() {
        primary = cluster.nodes().getFirst();
        var key = home().resolve("server.pem");
        Exec.run(List.of("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-subj", "/CN=plain", "-keyout", key.toString(), "-out", key.toString()));
        Account.forServers().own(key);
        var settings = new HashMap<>(Map.of("ssl", "on", "ssl_cert_file", key.toString(), "ssl_key_file",
                key.toString(), "synchronous_standby_names", standbys().stream().map(Node::name)
                        .collect(Collectors.joining(",", "ANY " + awaited() + " (", ")"))));
        primary.reconfigure(settings);
        for (var standby : standbys()) {
            Trees.delete(standby.files().data());
            Exec.run(List.of("cp", "-a", primary.files().data().toString(), standby.files().data().toString()));
            settings.put("primary_slot_name", standby.name());
            standby.reconfigure(settings);
            PlainReplication.follow(primary, standby);
        }
    }

    private boolean isFive() {
        return cluster.nodes().size() == 5;
    }

    private int awaited() {
        return isFive() ? 2 : 1;
    }

    private static Path farFlag(Node node) {
        return node.files().home().resolve("far");
    }

    /** From now on, five nodes have unequal delays. */
    void spreadOut() throws IOException {
        for (var standby : standbys().subList(1, standbys().size())) Files.createFile(farFlag(standby));
    }

    boolean isPlain() {
        return plain;
    }

    Node primary() {
        return primary;
    }

    List<Node> standbys() {
        return cluster.others(primary);
    }

    /** With a witness. */
    List<Node> all() {
        return cluster.voters();
    }

    Path home() {
        return cluster.blueprint().home();
    }

    Path archive() {
        return home().resolve("archive");
    }

    void slowDownArchive() throws IOException {
        Files.createFile(home().resolve("slow"));
    }

    void slowDownLink() {
        ((Namespaces) cluster.blueprint().network()).limitRate(primary.spec().number(), SLOW_LINK_MEGABITS);
    }

    void speedUp() throws IOException {
        Files.deleteIfExists(home().resolve("slow"));
        ((Namespaces) cluster.blueprint().network()).liftRate(primary.spec().number());
    }

    /** Waits until these standbys have replayed all that the primary has written by now. */
    void awaitReplay(List<Node> standbys) {
        var replayed = "select pg_last_wal_replay_lsn() >= '"
                + primary.sql("select pg_current_wal_flush_lsn()").single() + "'";
        for (var standby : standbys) {
            Await.condition(standby + " catches up", LIMIT, () -> standby.sql(replayed).single().equals("t"),
                    standby::describe);
        }
    }

    @Override
    public void close() {
        try (cluster) {
            cluster.killAll();
            disks.forEach(SmallDisk::close);
        }
    }
}
