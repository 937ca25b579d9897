package pgreplica.clustertests.differential;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import pgreplica.clustertests.backup.HungCleanupTest;
import pgreplica.clustertests.security.HungPassphraseTest;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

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
                    hangPassphrase(side);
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

    private static void hangPassphrase(Side side) throws IOException {
        var node = side.standby();
        Files.writeString(HungPassphraseTest.usePassphrase(node), HungPassphraseTest.HANG);
        node.sql("select pg_reload_conf()");
        boolean answers = Exec.attempt(Side.client(node, "pg_isready", "--timeout=30")).ok();
        side.note("a connection after a reload, while ssl_passphrase_command hangs", answers ? "is accepted" : "hangs");
    }

    private static void hangCleanup(Side side) throws Exception {
        HungCleanupTest.hang(side.primary(), side.cluster().others(side.primary()).getFirst());
        side.switchOver();
        try (var session = Side.session(side.primary())) {
            session.query("set statement_timeout = '30s'", Side.LIMIT);
            side.note("CHECKPOINT after a promotion, while archive_cleanup_command hangs",
                    Side.outcome(session, "checkpoint"));
        }
    }
}
