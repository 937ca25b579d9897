package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.Exec;

/** check() raises no alarm about what does no harm. */
@Tag("cluster")
@Tag("turn")
class FalseAlarmsTest {
    @Test
    @Guards(P11)
    void aWitnessNeedNotReachTheServersOfTheOthers() throws IOException {
        try (var cluster = Cluster.of(3).configInside().namespaces().create()) {
            var witness = cluster.node("n3");
            // A witness gets the SQL functions before it becomes one.
            Recipe.in("upgrades.md", "Major upgrades by hand").get(1).with("/new/bin/", "").with("/new/data", "$PGDATA")
                    .followOn(cluster, witness);
            witness.reconfigure(Map.of("pg_replica.witness", "on"));
            cluster.startAll();
            cluster.awaitPrimary();
            cluster.node("n2").awaitStreaming(LIMIT);
            cluster.cutData(witness);
            var query = "select count(*) filter (where value = 'none') || ' unreached, '"
                    + " || count(*) filter (where not ok) || ' alarms'"
                    + " from pg_replica.check() where setting like 'connection to %'";
            var said = Await.value("the witness has tried both", LIMIT, () -> witness.sql("postgres", query, LIMIT)
                    .column(0).stream().filter(row -> row.startsWith("2 ")).findAny(), witness::describe);
            assertThat(said).isEqualTo("2 unreached, 0 alarms");
        }
    }

    @Test
    @Guards(P11)
    void aSlowWriteIsNotBlamedOnTheCpuLimit() throws IOException {
        assumeTrue(Cgroups.areAvailable(), "needs the right to make cgroups");
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v strace")).ok(), "no strace");
        try (var cluster = Cluster.of(3).set("pg_replica.election_timeout", "3000").start();
                var limits = new Cgroups()) {
            var primary = cluster.awaitPrimary();
            // Only new sessions have the limit. The node worker never lacks CPU time.
            limits.limitCpu(List.of(primary.postmaster().orElseThrow()), 10);
            var query = "select ok from pg_replica.check() where setting = 'CPU limit'";
            Await.condition("a session was throttled", LIMIT,
                    () -> !primary.sql("postgres", query, LIMIT).values().isEmpty(), primary::describe);

            var strace = new ProcessBuilder("strace", "--trace=fsync,fdatasync",
                    "--inject=fsync,fdatasync:delay_exit=1600ms:when=1", "--attach=" + primary.worker().orElseThrow())
                    .start();
            try (var said = strace.errorReader()) {
                assumeTrue(String.valueOf(said.readLine()).endsWith("attached"), "needs the right to trace a server");
                long began = System.nanoTime();
                primary.sql("postgres", "select pg_replica.pause()", LIMIT);
                assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofMillis(1600));
            } finally {
                strace.destroy();
            }
            assertThat(primary.sql("postgres", query, LIMIT).single()).isEqualTo("t");
        }
    }
}
