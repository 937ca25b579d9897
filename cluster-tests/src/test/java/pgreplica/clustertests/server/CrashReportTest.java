package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Set;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.ProcessTable;

/** The controls of the check that ends every cluster test: no process of a server has crashed. */
@Tag("cluster")
class CrashReportTest {
    @Test
    void aCrashThatThePostmasterDoesNotSeeFailsTheTest() {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            long child = Await.value("the assistant has a child", LIMIT, () -> {
                var family = node.processesTitled("pg_replica assistant");
                return node.processes().stream().filter(entry -> family.contains(entry.parent())).findFirst();
            }, node::describe).pid();
            ProcessTable.signal("SEGV", List.of(child));
            Await.condition("it has died", LIMIT, () -> ProcessTable.find(child).isEmpty(), node::describe);

            assertThat(node.log()).doesNotContain("terminated by signal");
            assertThatThrownBy(cluster::close).hasMessageContaining("process " + child + " died of signal 11");
            assertThat(cluster.blueprint().home()).doesNotExist();
        }
    }

    @Test
    void aPanicAtAFaultOfTheDiskDoesNot() throws IOException {
        try (var cluster = Cluster.of(1).plain().start()) {
            var node = cluster.node("n1");
            Files.setPosixFilePermissions(node.files().data().resolve("global/pg_control"), Set.of());
            assertThatThrownBy(() -> node.sql("checkpoint"));
            node.awaitLog("terminated by signal 6", 0, LIMIT);

            assertThat(cluster.blueprint().crashes().reports()).isEmpty();
        }
    }
}
