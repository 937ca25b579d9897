package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.Guarantee.P11;

import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Exec;

/** A standby needs WAL from an archive that does not answer. */
@Tag("cluster")
@Timeout(400)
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
            Await.condition("members() names the command", Cluster.WHOLE_LIMIT,
                    () -> primary.sql("select reason from pg_replica.members()").column(0)
                            .contains("clone: running restore_command"),
                    cluster::describe);
            Await.condition("check() names the command", Duration.ofSeconds(50),
                    () -> primary.sql("select problem from pg_replica.check() where not ok").column(0).toString()
                            .contains(standby + " (clone: running restore_command)"),
                    cluster::describe);
            standby.awaitLog("ended because it took more than 60 s", 0, Duration.ofMinutes(2));
            assertThat(standby.processesTitled("sleep")).isEmpty();
            Checks.allNodesIdentical(cluster.awaitWhole());
        }
    }
}
