package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.backup.HungCleanupTest;
import pgreplica.clustertests.security.HungPassphraseTest;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** The part "commands" of ./dev differential: external commands that refuse a file or hang. */
@Tag("cluster")
@Timeout(900)
class DifferentialCommands {
    @Test
    void commandsAreTreatedAsThePageSays() throws Exception {
        Comparison.of("commands", builder -> builder.set("archive_mode", "on").set("wal_keep_size", "512MB")
                .set("archive_command", "case %f in *.partial) false;; esac"), side -> {
                    refusePartialFile(side);
                    hangCleanup(side);
                }).isAsThePageSays();
    }

    private static void refusePartialFile(Side side) {
        side.switchOver();
        var former = side.primary();
        assertThat(hasPartialFileToArchive(former)).as("after the promotion").isTrue();
        side.switchOver();
        side.awaitOfNodes("the file is skipped", () -> !hasPartialFileToArchive(former));
        side.note("a refused .partial file of a former primary",
                hasPartialFileToArchive(former) ? "waits" : "is skipped");
    }

    private static boolean hasPartialFileToArchive(Node node) {
        return node.sql("select pg_ls_dir('pg_wal/archive_status')").column(0).stream()
                .anyMatch(name -> name.endsWith(".partial.ready"));
    }

    private static void hangCleanup(Side side) throws Exception {
        var primary = side.primary();
        var standby = side.cluster().others(primary).getFirst();
        HungCleanupTest.hang(primary, standby);
        primary.sql("postgres", "create database dropped", LIMIT);
        primary.sql("postgres", "drop database dropped", LIMIT);
        BooleanSupplier waits = () -> HungCleanupTest.waitsFor(standby, "ProcSignalBarrier");
        Await.condition("replay waits", LIMIT, waits, standby::describe);
        side.cluster().others(standby).forEach(Node::kill);
        side.awaitOfNodes("replay goes on", () -> !waits.getAsBoolean());
        side.note("replay of DROP DATABASE without a primary, while archive_cleanup_command hangs",
                waits.getAsBoolean() ? "waits" : "goes on");
    }
}
