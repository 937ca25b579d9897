package pgreplica.clustertests.logical;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.clients.PrintedClients;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Exec;

/** Debezium behind HAProxy, as logical-replication.md and clients.md print them. ./dev clients runs this. */
@Tag("cluster")
@Tag("long")
@Timeout(PrintedClients.SECONDS)
class DebeziumTest {
    /** A file with the class path of the engine and the connector. */
    private static final String LIBRARIES = System.getProperty("pgreplica.debezium");

    @Test
    @Guards(P11)
    void itMissesNoRowInALostHostASwitchoverAndACrash() throws IOException {
        assumeTrue(LIBRARIES != null, "./dev clients runs this test");
        var builder = Cluster.of(3).namespaces().set("pg_replica.http_listen", "*:8008");
        for (var line : Recipe.blocksIn("logical-replication.md", "Subscriptions that survive a failover").getFirst()) {
            var words = line.split(" +", -1);
            builder.set(words[0], words[2]);
        }
        try (var cluster = builder.start();
                var clients = new PrintedClients(cluster);
                var reader = debezium(cluster, clients.startHaproxy())) {
            var writer = cluster
                    .startWriter(Writer.Options.following(cluster.nodes()).connections(1).pace(Duration.ofMillis(100)))
                    .awaitRows(10);
            reader.awaitSameAs(cluster.awaitPrimary());
            for (var fault : List.of("host gone", "switchover", "crash")) {
                var former = cluster.awaitWhole().awaitPrimary();
                reader.awaitCopies(former);
                switch (fault) {
                    case "host gone" -> cluster.isolateCompletely(former);
                    case "crash" -> former.kill();
                    default -> Checks.switchOver(former, cluster.others(former).getFirst());
                }
                var next = cluster.awaitPrimaryOtherThan(former);
                writer.awaitRows(20);
                reader.awaitSameAs(next);
                cluster.heal();
            }
        }
    }

    private static ChangeReader debezium(Cluster cluster, int port) throws IOException {
        var home = cluster.blueprint().home();
        var password = cluster.blueprint().passwords().application();
        var primary = cluster.awaitPrimary();
        primary.sql("app", "alter role app replication; create publication dbz_publication for all tables");
        Await.condition("HAProxy has found the primary", Cluster.PRIMARY_LIMIT,
                () -> Exec.attempt(primary.command("psql", "-c", "",
                        "postgresql://app:" + password + "@127.0.0.1:" + port + "/app?target_session_attrs=read-write"))
                        .ok(),
                cluster::describe);
        var printed = String.join("\n", Recipe.blocksIn("logical-replication.md", "Debezium").getFirst());
        var properties = Files.writeString(home.resolve("debezium.properties"), """
                name=ledger
                topic.prefix=ledger
                connector.class=io.debezium.connector.postgresql.PostgresConnector
                converter.schemas.enable=false
                offset.storage.file.filename=%s/offsets
                offset.flush.interval.ms=1000
                database.dbname=app
                database.user=app
                database.password=%s
                """.formatted(home, password) + printed.replace("=proxy", "=127.0.0.1").replace("=5000", "=" + port));
        return new ChangeReader(cluster,
                List.of(System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1", "-cp",
                        Path.of("target/test-classes").toAbsolutePath() + ":"
                                + Files.readString(Path.of(LIBRARIES)).strip(),
                        DebeziumMain.class.getName(), properties.toString()),
                "\"after\":\\{\"connection\":(-?\\d+),\"id\":(\\d+),");
    }
}
