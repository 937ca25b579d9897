package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/** The files that release 2.0.0 has added mean what they meant. Only a server can read them. */
@Tag("cluster")
@Tag("turn")
class GoldenStateTest {
    private static final Path GOLDENS = Path.of("../extension/test/goldens/2.0.0");
    private static final String GAP = "pg_replica.archive_gap";
    private static final String SLOTS = "logical_slots";

    /** Both lists name the logical slot cdc, which is not copied to standbys. */
    @Test
    @Guards({P3, P11})
    void aNodeStillKnowsOfItsLogicalSlotsAndOfAGapInTheArchive() throws IOException {
        try (var cluster = Cluster.of(1).set("wal_level", "logical").set("archive_mode", "on")
                .set("archive_command", "true").start()) {
            var node = cluster.awaitPrimary();
            node.sql("create extension if not exists pg_replica");
            node.sql("select pg_create_logical_replication_slot('cdc', 'test_decoding')");
            assertThat(problems(node)).doesNotContain("archive gap");

            node.stop();
            put(SLOTS + "-of-primary", node.files().state().resolve(SLOTS));
            put(GAP, node.files().data().resolve("pg_wal").resolve(GAP));
            node.start();
            cluster.awaitPrimary();
            awaitProblem(node, "archive gap");
            node.sql("select from pg_logical_slot_get_changes('cdc', null, null)");

            // Now the slot was that of another primary, so the one here may lack changes.
            node.stop();
            put(SLOTS + "-of-standby", node.files().state().resolve(SLOTS));
            node.start();
            cluster.awaitPrimary();
            awaitProblem(node, "slots left behind");
            assertThat(node.sql("select slot_type from pg_replication_slots where slot_name = 'cdc'").single())
                    .isEqualTo("physical");
        }
    }

    private static void put(String golden, Path file) throws IOException {
        Files.write(file, Files.readAllBytes(GOLDENS.resolve(golden)));
        Account.forServers().own(file);
    }

    private static void awaitProblem(Node node, String row) {
        Await.condition("check() reports " + row, LIMIT, () -> problems(node).contains(row), node::describe);
    }

    private static List<String> problems(Node node) {
        return node.sql("select setting from pg_replica.check() where not ok").column(0);
    }
}
