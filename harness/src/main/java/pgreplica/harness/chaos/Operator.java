package pgreplica.harness.chaos;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;

import pgreplica.checker.History;
import pgreplica.checker.Waiver;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.ProcessTable;

/**
 * A clumsy operator. He makes one mistake at a time, on a cluster that is whole, and later takes back just what he did.
 * The rest is up to the cluster.
 */
final class Operator {
    private static final int CALLS_AT_ONCE = 5;
    private static final long HOLD_MILLIS = 250;
    /** Longer than the gap between two steps of {@code restart()}. */
    private static final Duration CALM = Duration.ofMillis(500);
    private static final Pattern NEW_DATA = Pattern.compile("pg_replica (clones|rewinds) this node");

    private final Cluster cluster;
    private final History history;
    private final Board board;
    private final boolean commitsMustWait;
    private final Random random;
    private final Deck calls;
    private final Deck reloadedEdits;
    private final Deck restartedEdits;
    /** Last in, first out. */
    private final Deque<Runnable> repairs = new ArrayDeque<>();
    /** The last mistake may have left something in the cluster that no file shows. */
    private boolean leftTraces;

    Operator(Cluster cluster, History history, Board board, Chaos.Options options) {
        this.cluster = cluster;
        this.history = history;
        this.board = board;
        this.commitsMustWait = options.syncMode().equals("quorum")
                || options.syncMode().equals("auto") && options.nodes() > 2 && options.layout() != Layout.WITNESS;
        this.random = new Random(options.seed() + 2);
        this.calls = new Deck(random);
        this.reloadedEdits = new Deck(random);
        this.restartedEdits = new Deck(random);
    }

    // ---- files

    void editAndReload(Node node) {
        leftTraces = true;
        edit(node, reloadedEdits.draw(Edits.all(node)));
        reloadWhileNobodyConfirms(node);
        goOnWith(node);
    }

    void editAndRestart(Node node) {
        restartWith(node, restartedEdits.draw(Edits.all(node)));
    }

    void startWithoutLibrary(Node node) {
        restartWith(node, Edits.withoutLibrary(node));
    }

    void startAsAnother(Node node) {
        restartWith(node, Edits.ofAnother(node, anyOf(cluster.others(node))));
    }

    private void restartWith(Node node, Edits.Edit edit) {
        edit(node, edit);
        stop(node);
        node.start();
        repairs.push(() -> stop(node));
        Await.comesTrue(Duration.ofSeconds(2), cluster::isWhole);
        goOnWith(node);
    }

    private void edit(Node node, Edits.Edit edit) {
        Calls.tell(node, edit.words());
        var putRight = edit.make();
        repairs.push(() -> {
            putRight.run();
            reload(node);
        });
    }

    /** A mistake in a file often shows only at the next change of roles. */
    private void goOnWith(Node node) {
        var other = anyOf(cluster.others(node));
        switch (random.nextInt(5)) {
            case 0 -> Calls.attempt(other, "select pg_replica.failover()");
            case 1 -> Calls.attempt(other, "select pg_replica.switchover('" + node.name() + "')");
            case 2 -> {
                Calls.tell(node, "crashes");
                ProcessTable.killAtOnce(node.processesTitled("checkpointer"));
            }
            case 3 -> {
                Calls.tell(other, "is killed");
                other.kill();
            }
            default -> {}
        }
        Await.comesTrue(Duration.ofSeconds(2), () -> cluster.primary().isPresent());
        reloadWhileNobodyConfirms(node);
    }

    /** Judges, too: in quorum mode no commit may be acknowledged while all WAL receivers stand still. */
    private void reloadWhileNobodyConfirms(Node node) {
        var receivers = receivers();
        ProcessTable.signal("STOP", receivers);
        long held = System.nanoTime();
        reload(node);
        Fault.pause(HOLD_MILLIS);
        var unconfirmed = board.newestAcknowledged().filter(append -> append.sentNanos() > held);
        boolean nobodyElse = receivers().equals(receivers);
        ProcessTable.signal("CONT", receivers);
        if (commitsMustWait && nobodyElse && unconfirmed.isPresent()) {
            throw new HarnessException("acknowledged while no standby received WAL: " + unconfirmed.get());
        }
    }

    private List<Long> receivers() {
        return cluster.nodes().stream().flatMap(node -> node.processesTitled("walreceiver").stream()).toList();
    }

    // ---- functions

    void call() {
        long everywhere = awaitEverywhere();
        leftTraces = true;
        for (int i = 0; i < CALLS_AT_ONCE; i++) {
            var node = anyOf(cluster.nodes());
            var sql = calls.draw(Calls.all(anyOf(cluster.nodes()), cluster.blueprint().nodeList()));
            if (Calls.attempt(node, sql) && Calls.allowsLoss(sql)) {
                history.add(new Waiver(everywhere, System.nanoTime(), false));
            }
            if (sql.startsWith("alter system")) reloadWhileNobodyConfirms(node);
        }
    }

    void callOnWrongSite(Node node) {
        var site = OtherSite.any(random, cluster);
        repairs.push(site::close);
        leftTraces = true;
        for (var each : cluster.nodes()) {
            edit(each, Edits.added(each, site.setting()));
            reload(each);
        }
        site.getWrongCalls(node);
    }

    /** The steps of the manual for a machine that is replaced, in any order, and with any of its directories left. */
    void replace(Node node) {
        leftTraces = true;
        // Without this the removal of one of three is refused in quorum mode.
        for (var each : cluster.nodes()) {
            edit(each, Edits.added(each, "pg_replica.sync_standbys = " + (cluster.voters().size() - 1) / 2));
            reload(each);
        }
        var other = anyOf(cluster.others(node));
        var steps = new ArrayList<Runnable>(List.of(
                () -> Calls.attempt(other, "select pg_replica.remove_node('" + node.name() + "')"),
                () -> Calls.attempt(other, "select pg_replica.add_node('" + node.name() + "')"),
                () -> startAfresh(node)));
        Collections.shuffle(steps, random);
        for (var step : steps) {
            Await.comesTrue(Duration.ofSeconds(3), () -> cluster.primary().isPresent());
            step.run();
            Fault.pause(random.nextLong(600));
        }
    }

    private void startAfresh(Node node) {
        boolean data = random.nextBoolean();
        boolean state = random.nextBoolean();
        Calls.tell(node, "starts with " + (data ? "fresh" : "its") + " data and " + (state ? "no" : "its") + " state");
        node.kill();
        if (data) node.wipeData();
        if (state) node.wipeState();
        node.start();
    }

    // ---- snapshots

    /** He forgets to empty the state directory. The snapshot may be from many faults ago. */
    void setBack(Node node) {
        if (random.nextBoolean() || !Snapshots.exists(node)) takeSnapshot(node);
        if (random.nextInt(4) == 0) {
            leftTraces = true;
            Calls.attempt(node, "select pg_replica.pause()");
        }
        restoreSnapshot(node);
    }

    /** As the manual says: a snapshot from before the data directory was replaced is a copy, and waits for reinit(). */
    void restoreSnapshot(Node node) {
        Calls.tell(node, "is set back");
        node.kill();
        Snapshots.restore(node);
        boolean copy = Snapshots.isOfAnotherDirectory(node);
        node.start();
        if (!copy) return;
        Await.condition(node + " waits with a copy", Chaos.LIMIT, () -> holdsACopy(node), node::describe);
        Await.condition(node + " is reinitialized", Chaos.LIMIT, () -> {
            // He may have paused the failover, and there is no clone without a primary.
            cluster.nodes().forEach(Operator::tidyUp);
            return Calls.attempt(node, "select pg_replica.reinit('" + node.name() + "')");
        }, this::describeMembers);
    }

    private static boolean holdsACopy(Node node) {
        return node.status().extension().filter(own -> own.reason().contains("restored or copied data")).isPresent();
    }

    /** The snapshots are of different ages. He gives up what was written since the oldest one. */
    void setBackMajority() {
        var nodes = new ArrayList<>(cluster.nodes());
        Collections.shuffle(nodes, random);
        var chosen = nodes.subList(0, random.nextInt(nodes.size() / 2, nodes.size()) + 1);
        long everywhere = awaitEverywhere();
        var marks = new HashMap<Node, Long>();
        for (var node : chosen) {
            marks.put(node, node.logMark());
            takeSnapshot(node);
        }
        chosen.forEach(Node::kill);
        boolean replaced = chosen.stream().anyMatch(node -> NEW_DATA.matcher(node.logSince(marks.get(node))).find());
        for (var node : chosen) {
            Calls.tell(node, "is set back");
            Snapshots.restore(node);
        }
        history.add(new Waiver(everywhere, System.nanoTime(), true));
        // Snapshots of a past that has been undone would be those of another cluster.
        nodes.forEach(Snapshots::discard);
        chosen.forEach(Node::start);
        if (replaced) acceptLossIfAsked();
    }

    /** Data that was cloned or rewound since its snapshot does not count. He does what the waiting rule advises. */
    private void acceptLossIfAsked() {
        var sql = "select pg_replica.failover(allow_loss => true) from pg_replica.rules() where current"
                + " and id in (90, 95, 97, 130)";
        if (Await.comesTrue(Cluster.PRIMARY_LIMIT, () -> cluster.primary().isPresent())) return;
        cluster.nodes().forEach(node -> Calls.attempt(node, sql));
    }

    /** And the day goes on, perhaps with another primary. */
    private void takeSnapshot(Node node) {
        Calls.tell(node, "gets a snapshot");
        Snapshots.take(node);
        if (random.nextBoolean()) Calls.attempt(cluster.awaitPrimary(), "select pg_replica.failover()");
        awaitSound();
    }

    // ---- afterwards

    /** Files are as they were. Servers that he had restarted with wrong ones are stopped. */
    void repair() {
        while (!repairs.isEmpty()) repairs.pop().run();
    }

    /**
     * Takes back what he called, restarts where settings wait for it, and waits until the cluster could bear the next
     * loss of a node.
     */
    void awaitSound() {
        Await.condition("all nodes vote and could take over", Chaos.LIMIT, () -> {
            if (leftTraces) cluster.nodes().forEach(Operator::tidyUp);
            return leftTraces ? !Await.comesTrue(CALM, () -> !isSound()) : isSound();
        }, this::describeMembers);
        leftTraces = false;
    }

    private String describeMembers() {
        for (var node : cluster.nodes()) {
            var sql = "select node, state, voter, reason, takeover_obstacle from pg_replica.members()";
            try {
                node.sql(sql).values().forEach(row -> Calls.tell(node, row.toString()));
            } catch (HarnessException silent) {
                Calls.tell(node, silent.getMessage());
            }
        }
        return cluster.statuses().toString();
    }

    private static void tidyUp(Node node) {
        try {
            node.sql("select pg_wal_replay_resume() where pg_is_in_recovery()");
            node.sql("select pg_replica.resume() from pg_replica.status() where paused");
            node.sql("select pg_replica.add_node(node) from pg_replica.members() where not voter");
            node.sql("select pg_replica.promote_cluster(other_site_lost => true) from pg_replica.rules()"
                    + " where current and id = 22");
            // A server that restarted itself meanwhile has taken up the wrong file.
            if (node.sql("select pending_restart <> '' from pg_replica.members() where node = '" + node.name() + "'")
                    .column(0).contains("t")) {
                Calls.tell(node, "is restarted");
                node.restart();
            }
        } catch (HarnessException notNow) {
            // He tries again at his next look.
        }
    }

    private boolean isSound() {
        var barred = cluster.voters().stream().filter(node -> !cluster.candidates().contains(node)).map(Node::name)
                .toList();
        var sound = "select count(*) from pg_replica.members(), (select paused from pg_replica.status()) own "
                + "where voter and not paused and (state = 'primary' or can_take_over"
                + " or node = any('{" + String.join(",", barred) + "}') and (state = 'witness' or state = 'streaming'"
                + " and current_setting('synchronous_standby_names') ~ ('^$|' || node || '_i')))";
        try {
            return cluster.isWhole() && cluster.primary().stream()
                    .anyMatch(primary -> Integer.parseInt(primary.sql(sound).single()) == cluster.voters().size());
        } catch (HarnessException notNow) {
            return false;
        }
    }

    /** Returns a moment: each append that ended before it is on all nodes now. */
    private long awaitEverywhere() {
        long moment = System.nanoTime();
        var primary = cluster.awaitPrimary();
        cluster.others(primary).forEach(standby -> Chaos.awaitReplayed(primary, standby));
        return moment;
    }

    private static void reload(Node node) {
        ProcessTable.signal("HUP", node.status().server().flatMap(_ -> node.postmaster()).stream().toList());
    }

    /** With a wrong file a server may be ending by itself at this moment. */
    private static void stop(Node node) {
        ProcessTable.signal("INT", node.postmaster().stream().toList());
        if (Await.comesTrue(Cluster.PRIMARY_LIMIT, () -> node.processes().isEmpty())) return;
        if (!hangsInPostgresItself(node)) throw new HarnessException(node + " has not stopped: " + node.describe());
        node.stopImmediately();
    }

    /**
     * PostgreSQL waits for its checkpointer for ever if a fast shutdown comes while it restarts after a crash. Only a
     * server that runs without the library may hang so.
     */
    private static boolean hangsInPostgresItself(Node node) {
        var log = node.log();
        boolean restarting = log.lastIndexOf("terminated; reinitializing") > log.lastIndexOf("is ready to accept");
        var maps = "/proc/" + node.postmaster().orElseThrow() + "/maps";
        return restarting && !node.processesTitled("checkpointer").isEmpty()
                && !Exec.attempt(List.of("grep", "-qF", "pg_replica.so", maps)).ok();
    }

    private Node anyOf(List<Node> nodes) {
        return nodes.get(random.nextInt(nodes.size()));
    }
}
