package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;

/** What docs/monitoring.md says of postgres_exporter on a standby. ./dev clients fetches both versions. */
@Tag("cluster")
@Tag("long")
class ExporterTest {
    private static final String EXPORTERS = System.getProperty("pgreplica.exporters");
    private static final String ERROR = "\npg_exporter_last_scrape_error ";

    @Test
    @Guards(P11)
    void theAdvisedVersionScrapesAStandbyWithoutAnError() throws IOException {
        assumeTrue(EXPORTERS != null, "./dev clients runs this test");
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("grant pg_monitor to app");
            Await.condition("the standby has slots and the grant", LIMIT, () -> !standby
                    .sql("select from pg_replication_slots where pg_has_role('app', 'pg_monitor', 'member')").values()
                    .isEmpty(), standby::describe);

            var advised = scrape("trixie", cluster, standby);
            assertThat(advised).contains("\npg_up 1", ERROR + 0, "slot_name=\"pg_replica_")
                    .doesNotContainPattern("pg_scrape_collector_success\\S+ 0");
            var old = scrape("bookworm", cluster, standby);
            assertThat(old).contains("\npg_up 1", ERROR + 1);
            assertThat(scrape("bookworm", cluster, primary)).contains(ERROR + 0);
            assertThat(Recipe.section("monitoring.md", "Prometheus")).contains("use Debian 13's " + version(advised),
                    "Debian 12's " + version(old));
        }
    }

    private static String version(String metrics) {
        return metrics.replaceFirst("(?s)^.*exporter_build_info\\{[^}]*,version=\"([0-9.]+).*", "$1");
    }

    private static String scrape(String suite, Cluster cluster, Node node) throws IOException {
        var address = "127.0.0.1:" + Ports.reserve(1, cluster.blueprint().home()).getFirst();
        var program = EXPORTERS + "/exporter-" + suite + "/usr/bin/prometheus-postgres-exporter";
        var source = "postgresql://app:%s@%s:%d/app?sslmode=disable"
                .formatted(cluster.blueprint().passwords().application(), node.spec().host(), node.spec().port());
        var exporter = Exec.builder(List.of("timeout", "180", program, "--web.listen-address=" + address),
                Map.of("DATA_SOURCE_NAME", source)).start();
        try {
            return Await.value("the exporter answers", Cluster.PRIMARY_LIMIT, () -> metrics(address), node::describe);
        } finally {
            exporter.destroy();
        }
    }

    private static Optional<String> metrics(String address) {
        try (var answer = URI.create("http://" + address + "/metrics").toURL().openStream()) {
            return Optional.of(new String(answer.readAllBytes(), StandardCharsets.UTF_8));
        } catch (IOException notListening) {
            return Optional.empty();
        }
    }
}
