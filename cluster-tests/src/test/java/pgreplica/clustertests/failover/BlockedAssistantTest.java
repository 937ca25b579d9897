package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Breakpoints;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * What a failover waits for never waits behind another task of an assistant. The tasks are read from the source, so a
 * new one is blocked here unless it is listed as awaited.
 */
@Tag("cluster")
class BlockedAssistantTest {
    private static final Set<String> AWAITED = Set.of("pgr_standby_signal_tend", "tend_flush", "pgr_sync_write",
            "tend_slots", "pgr_checkpoint_tend", "tend_urgent_chores", "pgr_wal_questions_tend_commits",
            "pgr_health_tend", "pgr_role_tend", "pgr_role_command_reloaded", "pgr_role_password_tend",
            "pgr_role_password_reloaded", "pgr_left_sessions_tend", "pgr_cleanup_command_tend", "pgr_replay_resume",
            "pgr_refused_files_tend", "pgr_refused_files_look");
    private static final Pattern LIST_OF_TASKS = Pattern.compile("tasks\\[] = \\{.*?\n};", Pattern.DOTALL);
    private static final Pattern TASK = Pattern.compile("(?<=\\{|after_reload = )\\w+");

    @Test
    @Guards(P11)
    void thePrimaryChangesWhileTheOtherTasksAreBlocked() throws IOException {
        try (var cluster = start()) {
            stopAndKill(cluster, otherTasks());
        }
    }

    @Test
    @Tag("long")
    @Guards(P11)
    void thePrimaryChangesWhileEachOtherTaskIsBlocked() throws IOException {
        try (var cluster = start()) {
            var target = cluster.others(cluster.awaitPrimary()).getFirst();
            replace(cluster, cluster.nodes(), otherTasks(), former -> Checks.switchOver(former, target), "switchover");
            for (var task : otherTasks()) stopAndKill(cluster, Set.of(task));
        }
    }

    /** A shutdown waits for every background worker, and clients wait for the shutdown's checkpoint. */
    @Test
    @Tag("speed")
    @Guards(P11)
    void aStopEndsATrialOfTheNextStartThatHangs() {
        try (var cluster = start()) {
            var primary = cluster.awaitPrimary();
            // Nobody writes to this pipe, so it cannot be opened.
            var library = primary.files().data().resolveSibling("hangs.so");
            Exec.run(Account.forServers().command(List.of("mkfifo", library.toString())));
            var libraries = primary.sql("show shared_preload_libraries").single();
            primary.sql("alter system set shared_preload_libraries = '%s', '%s'".formatted(libraries, library));
            primary.sql("select pg_reload_conf()");
            Await.condition("the trial loads the libraries", LIMIT,
                    () -> !primary.processesTitled("-C shared_memory_size").isEmpty(), primary::describe);

            primary.signalPostmaster("INT");

            // The trial itself would give up after 10 s.
            awaitEnd(primary, Speed.limit(Duration.ofSeconds(7)));
            assertThat(causeOfPromotion(cluster.awaitPrimaryOtherThan(primary))).isEqualTo("stop");
        }
    }

    private static Cluster start() {
        return Cluster.of(3).syncMode("quorum").set("archive_mode", "on").set("archive_command", "true")
                .set("pg_replica.role_change_command", "true").start();
    }

    private static Set<String> otherTasks() throws IOException {
        var source = Files.readString(Path.of("../extension/src/assistant/assistant.c"));
        var tasks = new TreeSet<>(LIST_OF_TASKS.matcher(source).results()
                .flatMap(list -> TASK.matcher(list.group()).results()).map(MatchResult::group).toList());
        tasks.removeAll(AWAITED);
        assertThat(tasks).contains("pgr_next_start_tend", "pgr_next_start_look");
        return tasks;
    }

    private static void stopAndKill(Cluster cluster, Set<String> tasks) throws IOException {
        var stopped = replace(cluster, cluster.nodes(), tasks, primary -> primary.signalPostmaster("INT"), "stop");
        awaitEnd(stopped, LIMIT);
        stopped.start();
        var standbys = cluster.others(cluster.awaitWhole().awaitPrimary());
        replace(cluster, standbys, tasks, Node::kill, "crash").start();
    }

    /** Returns the former primary. */
    private static Node replace(Cluster cluster, List<Node> blocked, Set<String> tasks, Consumer<Node> leave,
            String cause) throws IOException {
        var former = cluster.awaitWhole().awaitPrimary();
        var debuggers = new ArrayList<Breakpoints>();
        try {
            for (var node : blocked) block(node, tasks, debuggers);
            var marks = cluster.nodes().stream().map(Node::logMark).toList();

            leave.accept(former);

            var next = Await.value("a new primary while " + tasks + " is blocked", Cluster.PRIMARY_LIMIT,
                    () -> cluster.others(former).stream().filter(Node::isWritable).findAny(), cluster::describe);
            next.sql("create table after_%d ()".formatted(System.nanoTime()));
            next.awaitLog("was told role \"primary\"", marks.get(cluster.nodes().indexOf(next)), LIMIT);
            assertThat(causeOfPromotion(next)).isEqualTo(cause);
            return former;
        } finally {
            debuggers.forEach(Breakpoints::close);
        }
    }

    /** In whichever assistant a task runs. */
    private static void block(Node node, Set<String> tasks, List<Breakpoints> debuggers) throws IOException {
        int first = debuggers.size();
        long postmaster = node.postmaster().orElseThrow();
        for (var process : node.processes()) {
            if (process.parent() == postmaster && process.commandLine().contains(" assistant"))
                debuggers.add(new Breakpoints(process.pid(), tasks));
        }
        var own = debuggers.subList(first, debuggers.size());
        node.sql("select pg_reload_conf()");
        Await.condition(node + " is blocked in " + tasks, LIMIT, () -> own.stream().anyMatch(Breakpoints::holdsIt),
                own::toString);
    }

    private static void awaitEnd(Node node, Duration limit) {
        Await.condition(node + " has stopped", limit, () -> node.life() == NodeStatus.Life.DOWN, node::describe);
    }

    private static String causeOfPromotion(Node primary) {
        return primary.sql("select cause from pg_replica.history() order by timeline desc limit 1").single();
    }
}
