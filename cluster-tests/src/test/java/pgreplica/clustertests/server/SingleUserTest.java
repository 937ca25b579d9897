package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P4;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import java.util.Map;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** Work in single-user mode is kept, or its loss is announced. */
@Tag("cluster")
class SingleUserTest {
    private static final String WARNING = "pg_replica may undo what is changed in single-user mode";

    @Test
    @Guards(P4)
    @Tag("turn")
    void itWarnsUnlessThePrimaryStoppedDuringAPause() {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            primary.sql("select pg_replica.pause()");
            primary.stop();
            assertThat(single(primary, "create table repaired ()")).doesNotContain(WARNING);
            primary.start();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            assertThat(primary.sql("select to_regclass('repaired')").single()).isEqualTo("repaired");

            primary.sql("select pg_replica.resume()");
            primary.stop();
            assertThat(single(primary, "select 1")).contains(WARNING);
            assertThat(Exec.run(primary.command("pg_controldata", primary.files().data().toString())))
                    .as("pg_rewind needs it").containsPattern("wal_log_hints setting: +on\n");
        }
    }

    private static String single(Node node, String sql) {
        return Exec.run(node.command("postgres", "--single", "-D", node.files().data().toString(), "-c",
                "config_file=" + node.files().config(), "postgres"), Map.of(), sql + "\n");
    }
}
