package pgreplica.clustertests.disks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.FaultyDisk;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Whatever takes a server's log stops taking it, and each process that logs hangs. */
@Tag("cluster")
class BlockedLogTest {
    private static final String AILMENT = "its server log takes no messages";

    @Test
    @Guards({P11, P13})
    @Tag("turn")
    void aPrimaryWhoseLogIsBlockedHandsOver() {
        try (var cluster = Cluster.of(3).set("logging_collector", "on").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            blockLog(former);
            var promoted = cluster.awaitPrimaryOtherThan(former);
            assertThat(promoted.sql("select reason from pg_replica.history() order by term desc limit 1").single())
                    .contains(AILMENT);

            former.thaw();
            cluster.awaitWhole();
            assertThat(writer.stop().acknowledgedButMissingFrom(promoted)).as("lost by a handover").isEmpty();
        }
    }

    /** Its WAL receiver hangs, too. So synchronous commits, and a promotion for them, have to wait for the log. */
    @ParameterizedTest
    @ValueSource(strings = {"auto", "off"})
    @Guards({P11, P13})
    @Tag("turn")
    void aStandbyWhoseLogIsBlockedVotesAndLogsLater(String mode) {
        try (var cluster = Cluster.of(3).syncMode(mode).set("logging_collector", "on").start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var blocked = cluster.others(former).getFirst();
            var other = cluster.others(former).getLast();
            blockLog(blocked);
            Await.condition("members() names the log", Cluster.PRIMARY_LIMIT,
                    () -> other.sql(reasonOf(blocked)).single().contains(AILMENT), cluster::describe);
            assertThat(blocked.sql("select value from pg_replica.check() where setting = 'server log' and not ok")
                    .single()).isEqualTo("blocked");

            former.kill();
            Await.condition(other + " is elected", Cluster.PRIMARY_LIMIT,
                    () -> other.name().equals(other.sql("select leader from pg_replica.status()").single()),
                    other::describe);
            if (mode.equals("off"))
                Await.condition(other + " takes writes", Cluster.PRIMARY_LIMIT, other::isWritable, other::describe);
            blocked.thaw();
            cluster.awaitPrimaryOtherThan(former).sql("create table written ()");
            var search = List.of("grep", "-rq", "took this message", blocked.files().data().resolve("log").toString());
            Await.condition("what was kept is logged", Cluster.PRIMARY_LIMIT, () -> Exec.attempt(search).ok(),
                    blocked::describe);
        }
    }

    /** As Debian has it: standard error is a file, on another disk than the data. */
    @Test
    @Guards({P11, P13})
    @Tag("long")
    void aPrimaryWhoseLogFileHangsHandsOver() throws IOException {
        assumeTrue(Account.isRoot(), "mounting needs root");
        try (var cluster = Cluster.of(3).create()) {
            var former = cluster.nodes().getFirst();
            if (!Files.exists(former.files().log())) Files.createFile(former.files().log());
            try (var disk = FaultyDisk.under(former, former.files().log(), "16M")) {
                cluster.startAll();
                assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(former);
                cluster.prepareLedger();
                disk.hang();
                var promoted = cluster.awaitPrimaryOtherThan(former);
                assertThat(promoted.sql(reasonOf(former)).single()).contains(AILMENT);
                disk.goOn();
                cluster.awaitWhole();
            }
        }
    }

    /** Stops the logging collector, and fills its pipe until that takes no more. */
    private static void blockLog(Node node) {
        node.freezeTitled("logger");
        var pipe = "/proc/" + node.postmaster().orElseThrow() + "/fd/2";
        var filled = Exec.attempt(List.of("dd", "if=/dev/zero", "of=" + pipe, "oflag=nonblock", "bs=4k", "count=1000"));
        assertThat(filled.output()).contains("records out").doesNotContain("1000+0 records out");
    }

    private static String reasonOf(Node node) {
        return "select coalesce(reason, '') from pg_replica.members() where node = '" + node + "'";
    }
}
