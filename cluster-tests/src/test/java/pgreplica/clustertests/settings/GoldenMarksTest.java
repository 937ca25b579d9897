package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

/** set() knows its own lines in the configuration files by the marks that release 1.3.0 has left there. */
@Tag("cluster")
class GoldenMarksTest {
    private static final Path GOLDENS = Path.of("../extension/test/goldens/1.3.0");

    @Test
    @Guards(P11)
    @Tag("turn")
    void markedLinesWithoutARowAreTakenBack() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            primary.sql("call pg_replica.set('jit', 'off')");
            var table = primary.sql("select 'pg_replica.settings'::regclass::oid").single();
            var node = cluster.others(primary).getFirst();
            var autoConf = node.files().data().resolve("postgresql.auto.conf");
            var ownRules = Files.readString(node.files().hba());
            node.stop();
            Files.writeString(autoConf, golden("postgresql.auto.conf", table));
            Files.writeString(node.files().hba(), golden("pg_hba.conf", table), StandardOpenOption.APPEND);
            node.start().awaitStreaming(LIMIT);
            Await.condition("the shared lines are gone", LIMIT, () -> node.sql("""
                    select name from pg_file_settings where name = 'work_mem'
                    union all select address from pg_hba_file_rules where address = '192.0.2.0'""").values().isEmpty(),
                    node::describe);
            assertThat(node.files().hba()).hasContent(ownRules);
            assertThat(autoConf).content().as("what ALTER SYSTEM has written").contains("temp_buffers = '9MB'");
        }
    }

    /** The marks name the table by its OID, the only number of five digits in these files. */
    private static String golden(String name, String table) throws IOException {
        return Files.readString(GOLDENS.resolve(name)).replaceAll("\\b\\d{5}\\b", table);
    }
}
