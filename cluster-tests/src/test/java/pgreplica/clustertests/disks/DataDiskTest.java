package pgreplica.clustertests.disks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P13;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.FaultyDisk;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** A disk with tables fails, and that of pg_wal does not. */
@Tag("cluster")
class DataDiskTest {
    @BeforeAll
    static void mounting() {
        assumeTrue(Account.isRoot(), "mounting needs root");
    }

    @Test
    @Guards({P11, P13})
    @Tag("turn")
    void aPrimaryWhoseDataDiskTurnsReadOnlyIsReplaced() throws IOException {
        try (var cluster = Cluster.of(3).create()) {
            var former = cluster.nodes().getFirst();
            var wal = former.files().home().resolve("wal");
            Files.move(former.files().data().resolve("pg_wal"), wal);
            Files.createSymbolicLink(former.files().data().resolve("pg_wal"), wal);
            try (var disk = FaultyDisk.under(former, former.files().data(), "256M")) {
                cluster.startAll();
                assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(former);
                long mark = former.logMark();
                disk.turnReadOnly();
                cluster.awaitPrimaryOtherThan(former).sql("create table written ()");
                assertThat(former.logSince(mark)).contains("rule 27: ");
            }
        }
    }

    /** The standbys have the same tables, so another primary would find its tablespace as full. */
    @Test
    @Guards({P11, P13})
    @Tag("long")
    void aTablespaceThatIsFullIsNamedAndOneThatHangsCostsThePrimaryItsPlace() throws IOException {
        try (var cluster = Cluster.of(3).set("allow_in_place_tablespaces", "on").start()) {
            var first = cluster.awaitWhole().awaitPrimary();
            first.sql("create tablespace fast location ''");
            var former = cluster.others(first).getFirst();
            var place = former.files().data().resolve("pg_tblspc")
                    .resolve(first.sql("select oid from pg_tablespace where spcname = 'fast'").single());
            Await.condition(former + " has the tablespace", Cluster.PRIMARY_LIMIT, () -> Files.exists(place),
                    former::describe);
            // A server of another Debian sees only the mounts from before its start.
            former.stop();
            try (var disk = FaultyDisk.under(former, place, "16M")) {
                former.start();
                cluster.awaitWhole();
                Checks.switchOver(first, former);
                cluster.awaitPrimaryOtherThan(first);
                cluster.awaitWhole();
                // dd ends with "no space left", as it should.
                Exec.attempt(List.of("dd", "if=/dev/zero", "of=" + place.resolve("filler"), "bs=64k"));
                assertThat(problems(former)).contains("pg_tblspc/" + place.getFileName() + " is full");
                Await.staysTrue("it stays the primary", Duration.ofSeconds(10), former::isWritable, cluster::describe);

                disk.hang();
                cluster.awaitPrimaryOtherThan(former).sql("create table written ()");
                assertThat(former.log()).contains("rule 27: ", "its disk does not take writes");
            }
        }
    }

    private static String problems(Node node) {
        return node.sql("select problem from pg_replica.check() where not ok").values().toString();
    }
}
