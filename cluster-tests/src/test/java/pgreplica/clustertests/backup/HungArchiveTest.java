package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** A node needs an archive that does not answer. */
@Tag("cluster")
class HungArchiveTest {
    @Test
    @Guards(P11)
    @Tag("long")
    void theCommandIsNamedAndEndedAndTheStandbyIsCloned() {
        try (var cluster = Cluster.of(3).set("wal_keep_size", "0").set("max_slot_wal_keep_size", "0").start()) {
            var primary = cluster.awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            var answer = Exec.run(primary.command("psql", "-X", "--host=" + primary.files().socket(),
                    "--port=" + primary.spec().port(), "--username=postgres",
                    "--command=call pg_replica.set('restore_command', 'sleep 3600 | cat >%p')"));
            assertThat(answer).contains(standby + ": in effect").doesNotContain("overridden");
            standby.stop();
            for (int i = 0; i < 3; i++) {
                primary.sql("create table later" + i + " (); select pg_switch_wal()");
                Checks.awaitReceived(cluster.others(primary).getLast(), primary);
                Checks.checkpoint(primary);
            }
            standby.start();
            Await.condition("members() names the command", LIMIT,
                    () -> primary.sql("select reason from pg_replica.members()").column(0)
                            .contains("clone: running restore_command"),
                    cluster::describe);
            Await.condition("check() names the command", Await.scaled(Duration.ofSeconds(50)),
                    () -> primary.sql("select problem from pg_replica.check() where not ok").column(0).toString()
                            .contains(standby + " (clone: running restore_command)"),
                    cluster::describe);
            standby.awaitLog("ended because it took more than 60 s", 0, Await.scaled(Duration.ofMinutes(2)));
            assertThat(standby.processesTitled("sleep")).isEmpty();
            Checks.allNodesIdentical(cluster.awaitWhole());
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void theCommandsThatASwitchoverWaitsForAreNamed() throws IOException {
        try (var cluster = Cluster.of(3).set("archive_mode", "on").set("archive_command", "true").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var next = cluster.others(former).getFirst();
            var asked = cluster.others(former).getLast();
            var answers = cluster.blueprint().home().resolve("answers");
            var command = " = 'until [ -e " + answers + " ]; do sleep 0.2; done'";
            former.sql("alter system set archive_command" + command);
            next.sql("alter system set recovery_end_command" + command);
            cluster.nodes().forEach(node -> node.sql("select pg_reload_conf()"));
            Await.condition("the command hangs", Cluster.PRIMARY_LIMIT, () -> {
                former.sql("select pg_logical_emit_message(true, 'filled', ''), pg_switch_wal()");
                return !former.sql("select from pg_stat_activity where wait_event = 'ArchiveCommand'").values()
                        .isEmpty() && former
                                .sql("select count(*) > 1 from pg_ls_archive_statusdir()"
                                        + " where name ~ 'ready'")
                                .single().equals("t");
            }, former::describe);
            var switchover = CompletableFuture.runAsync(() -> Checks.switchOver(former, next));

            var reasons = "select node from pg_replica.members() where reason ~ ";
            awaitAnswer(asked, reasons + "'waits for recovery_end_command'", next.name());
            awaitAnswer(asked,
                    "select setting from pg_replica.check() where problem ~ 'waits for recovery_end_command'",
                    "primary");
            awaitAnswer(asked, reasons + "'waits for archive_command'", former.name());

            Files.createFile(answers);
            switchover.exceptionally(_ -> null).join();
            cluster.awaitWhole();
            awaitAnswer(asked, "select count(*) from pg_replica.members() where reason ~ '_command'", "0");
        }
    }

    private static void awaitAnswer(Node node, String sql, String answer) {
        Await.condition(sql + " has " + answer, Cluster.PRIMARY_LIMIT, () -> node.sql(sql).column(0).contains(answer),
                () -> node.sql("select node, state, reason from pg_replica.members()").values() + node.describe());
    }
}
