package pgreplica.clustertests.differential;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Quorums;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/** The part "reload" of ./dev differential: edits that nobody has reloaded. */
@Tag("cluster")
class DifferentialReload {
    @Test
    void thePrimaryReloadsAsThePageSays() throws Exception {
        Comparison.of("reload", _ -> {}, side -> {
            noteMistakenEdit(side);
            side.makeSynchronous();
            var primary = side.primary();
            var standbys = side.cluster().others(primary);
            primary.sql("alter role replicator valid until '2020-01-01'");
            standbys.forEach(side::awaitReplay);
            primary.sql("alter system set work_mem = '9MB'");
            side.note("work_mem while standbys stream", primary.sql("show work_mem").single());
            long mark = primary.logMark();
            standbys.forEach(Quorums::endReceiving);
            primary.awaitLog("has an expired password", mark, LIMIT);
            side.awaitOfNodes("a reload", () -> primary.logSince(mark).contains("\"work_mem\" changed"));
            side.note("work_mem while standbys are locked out", primary.sql("show work_mem").single());
        }).isAsThePageSays();
    }

    private static void noteMistakenEdit(Side side) throws IOException {
        var next = side.cluster().others(side.primary()).getFirst();
        var file = next.files().config();
        var accepted = Files.readString(file);
        Files.writeString(file, accepted + "work_mem = 4MB'\n");
        next.sql("alter system set temp_buffers = '9MB'");
        side.switchOver();
        side.note("temp_buffers on a new primary with a mistaken file", next.sql("show temp_buffers").single());
        Await.condition("the edit is there", LIMIT,
                () -> Exec.attempt(List.of("grep", "-q", "^work_mem = 4MB'$", file.toString())).ok(), next::describe);
        Files.writeString(file, accepted);
    }
}
