package pgreplica.clustertests.logical;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Writer;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.Session;

/** Logical slots survive a failover on 15 and 16, with the settings of logical-replication.md. */
@Tag("cluster")
@Tag("long")
@Timeout(1200)
class SlotExtensionTest {
    @Test
    @Guards(P11)
    void aReaderMissesNoRowWithAsynchronousReplication() throws Exception {
        readsThroughFailovers("off");
    }

    @Test
    @Guards({P3, P11})
    void aReaderMissesNoRowWithSynchronousReplication() throws Exception {
        readsThroughFailovers("quorum");
    }

    private static void readsThroughFailovers(String mode) throws Exception {
        var builder = Cluster.of(3).syncMode(mode).namespaces();
        assumeTrue(builder.majorVersion() < 17, "later versions copy slots themselves");
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = builder.create(); var reader = startWithReader(cluster)) {
            var writer = cluster
                    .startWriter(Writer.Options.following(cluster.nodes()).connections(1).pace(Duration.ofMillis(100)));
            for (var fault : List.of("switchover", "kill", "switchover", "lost host")) {
                var former = cluster.awaitWhole().awaitPrimary();
                reader.awaitCopies(former);
                for (var node : cluster.nodes())
                    assertThat(node.sql("select * from pg_replica.check() where not ok and setting ~ 'slots'").values())
                            .as("check() on " + node).isEmpty();
                switch (fault) {
                    case "switchover" -> Checks.switchOver(former, cluster.others(former).getFirst());
                    case "kill" -> {
                        sendPositionThatIsLost(former, reader, mode.equals("off"));
                        if (mode.equals("off")) commitWhatIsLost(former, reader);
                        former.kill();
                    }
                    default -> cluster.isolateCompletely(former);
                }
                var next = cluster.awaitPrimaryOtherThan(former);
                writer.awaitRows(10);
                reader.awaitSameAs(next);
                if (mode.equals("quorum")) assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
                if (fault.equals("kill")) former.start();
            }
        }
    }

    /** From now on the standbys get nothing. With "off", keepalives tell the reader of WAL all the same. */
    private static void sendPositionThatIsLost(Node primary, ChangeReader reader, boolean isOff) throws Exception {
        try (var session = Session.open(primary.superuser("app"), LIMIT)) {
            session.query("begin; lock ledger in share mode", LIMIT);
            reader.awaitSameAs(primary);
            primary.freezeTitled("walsender replicator");
            var lost = primary.sql("select pg_logical_emit_message(false, '', repeat('x', 1000000))").single();
            primary.sql("select pg_switch_wal()");
            BooleanSupplier hasHeard = () -> !primary
                    .sql("select from pg_stat_replication where flush_lsn >= '" + lost + "'").values().isEmpty();
            if (isOff) Await.condition("the reader has heard of " + lost, LIMIT, hasHeard, reader::describe);
            else Await.staysTrue("the reader has not heard of " + lost, Duration.ofSeconds(2),
                    () -> !hasHeard.getAsBoolean(), reader::describe);
        }
    }

    /** A commit that no standby gets is held back from a reader that streams, but not from one that uses SQL. */
    private static void commitWhatIsLost(Node primary, ChangeReader reader) {
        primary.sql("app", "select pg_create_logical_replication_slot('by_sql', 'test_decoding')");
        primary.sql("app", "insert into ledger values (0, 0, 'lost')");
        assertThat(primary
                .sql("app",
                        "select count(*) from pg_logical_slot_get_changes('by_sql', null, null) where data ~ 'lost'")
                .single()).isEqualTo("1");
        primary.sql("app", "select pg_drop_replication_slot('by_sql')");
        Await.staysTrue("the reader lacks the commit", Duration.ofSeconds(1),
                () -> !reader.rows().contains(List.of("0", "0")), reader::describe);
    }

    private static ChangeReader startWithReader(Cluster cluster) throws IOException {
        var library = SlotExtension.build(cluster.blueprint().version(), cluster.blueprint().home().resolve("slots"));
        var hosts = cluster.nodes().stream().map(node -> node.spec().host()).collect(Collectors.joining(","));
        for (var node : cluster.nodes()) {
            node.reconfigure(Map.of("dynamic_library_path", "$libdir:" + library.getParent(),
                    "pg_failover_slots.synchronize_slot_names", "cdc"));
            var lines = SlotExtension.settings().stream().map(line -> line.replace("db1,db2,db3", hosts)
                    .replace("_db", "_n").replaceAll("passfile=\\S+", "passfile=" + node.files().passfile())).toList();
            Files.write(node.files().config(), lines, StandardOpenOption.APPEND);
        }
        cluster.startAll();
        cluster.awaitWhole().prepareLedger();
        var primary = cluster.awaitPrimary();
        primary.sql("alter role app replication");
        primary.sql("app", "select pg_create_logical_replication_slot('cdc', 'test_decoding')");
        var loop = Recipe.blocksIn("logical-replication.md", "PostgreSQL 15 and 16").getLast().getFirst().replace(
                "pg_recvlogical",
                primary.program("pg_recvlogical") + " --status-interval=1 --fsync-interval=1 -o skip-empty-xacts");
        return new ChangeReader(cluster,
                List.of("env", "URL=" + cluster.uri() + "&tcp_user_timeout=2000", "sh", "-c", loop),
                "connection\\[bigint]:(-?\\d+) id\\[bigint]:(\\d+) .*\nCOMMIT");
    }
}
