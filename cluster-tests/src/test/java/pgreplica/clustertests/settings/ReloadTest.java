package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.HashMap;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.run.Ports;

/** A setting that docs/settings.md marks with "Reload" is in force after a reload, and asks for no restart. */
@Tag("cluster")
class ReloadTest {
    private static final Map<String, String> OTHERS = Map.of("pg_replica.max_failover_lag", "16MB",
            "pg_replica.clone_max_rate", "100MB", "pg_replica.crash_restart_grace", "4s",
            "pg_replica.health_check_grace",
            "9s", "pg_replica.allow_other_replication", "off", "pg_replica.sync_standbys", "1",
            "pg_replica.expected_differences", "pg_replica.http_listen, pg_replica.sync_mode");

    @Test
    @Guards(P11)
    void changedSettingsNeedNoRestart() throws Exception {
        SharedCluster.use(cluster -> {
            var node = cluster.others(cluster.awaitWhole().awaitPrimary()).getLast();
            var ports = Ports.reserve(2, cluster.blueprint().home());
            long began = node.postmaster().orElseThrow();

            answersOnlyAt(node, ports.get(0), ports.get(1));
            answersOnlyAt(node, ports.get(1), ports.get(0));
            assertThat(node.sql("select name from pg_settings where pending_restart").values()).isEmpty();
            assertThat(node.sql("select setting, problem from pg_replica.check() where not ok").values()).isEmpty();
            cluster.awaitPrimary().sql("select pg_replica.failover()");
            Await.condition(node + " is the primary, for its priority", LIMIT,
                    () -> node.sql("select role from pg_replica.status()").single().equals("primary"),
                    cluster::describe);

            reload(node, Map.of());
            Await.condition("nobody answers health checks", LIMIT, () -> !answers(ports.get(1)), node::describe);
            assertThat(node.postmaster()).as("the process that began").hasValue(began);
            cluster.awaitWhole();
        });
    }

    private static void answersOnlyAt(Node node, int port, int other) throws IOException {
        var settings = new HashMap<>(OTHERS);
        settings.put("pg_replica.http_listen", "127.0.0.1:" + port);
        settings.put("pg_replica.priority", "200");
        reload(node, settings);
        Await.condition(node + " answers at port " + port, LIMIT, () -> answers(port) && !answers(other),
                node::describe);
    }

    private static void reload(Node node, Map<String, String> settings) throws IOException {
        node.reconfigure(settings);
        node.sql("select pg_reload_conf()");
    }

    private static boolean answers(int port) {
        try {
            var connection = (HttpURLConnection) URI.create("http://127.0.0.1:" + port + "/liveness").toURL()
                    .openConnection();
            connection.setReadTimeout(2000);
            return connection.getResponseCode() == 200;
        } catch (IOException refused) {
            return false;
        }
    }
}
