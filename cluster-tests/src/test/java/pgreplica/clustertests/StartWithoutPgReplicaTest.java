package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.Guarantee.P2;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

/** Another extension is installed by its instructions, or a tool replaces the settings, and the primary restarts. */
@Tag("cluster")
@Timeout(120)
class StartWithoutPgReplicaTest {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    @Test
    @Guards(P2)
    @Tag("essential")
    void aFormerPrimaryTakesNoWrites() throws Exception {
        SharedCluster.use(cluster -> {
            var former = cluster.awaitPrimary();
            former.reconfigure(Map.of("shared_preload_libraries", "plpgsql"));
            former.sql("select pg_reload_conf()");
            Await.condition("check() says it beforehand", LIMIT, () -> former
                    .sql("select count(*) from pg_replica.check() where not ok and problem like '%lacks pg_replica%'")
                    .single().equals("1"), former::describe);

            former.stop();
            var primary = cluster.awaitPrimaryOtherThan(former);
            for (var settings : List.of(Map.of("shared_preload_libraries", "plpgsql"),
                    Map.of("pg_replica.nodes", "", "pg_replica.node_name", ""))) {
                former.reconfigure(settings);
                former.start().awaitAccepting(LIMIT);
                assertThat(former.processesTitled("pg_replica node")).isEmpty();
                assertThatThrownBy(() -> former.sql("create table taken_by_a_second_primary ()"))
                        .as("with " + settings).hasMessageContaining("read-only transaction");
                former.stop();
            }
            former.reconfigure(Map.of());
            assertThat(cluster.awaitPrimary()).isEqualTo(primary);
            former.start().awaitStreaming(Cluster.WHOLE_LIMIT);
        });
    }
}
