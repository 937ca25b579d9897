package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/** A node takes a new copy of the data from a standby, and from the primary when the standby does not give one. */
@Tag("cluster")
class CopyOfStandbyTest {
    /** A directory of an extension's in the data directory: no WAL tells what happens there. */
    private static final String NOT_REPLICATED = "extension";

    @Test
    @Guards({P7, P11})
    @Tag("turn")
    void sparesThePrimary() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var cloned = cluster.others(primary).getFirst();
            var standby = cluster.others(primary).getLast();
            write(primary, "data", "of the primary");
            write(primary, "emptied", "");
            for (var name : List.of("data", "emptied", "removed")) write(standby, name, "old");
            primary.sql("app", "create table copied as select generate_series(1, 10000) as i");

            var log = Checks.logOfRenewal(cluster, primary, cloned);
            assertThat(log).contains("clones this node from node \"" + standby + "\"")
                    .doesNotContain("takes the copy from node");
            var copied = cloned.files().data().resolve(NOT_REPLICATED);
            assertThat(copied.resolve("data")).hasContent("of the primary");
            assertThat(copied.resolve("emptied")).exists().isEmptyFile();
            assertThat(copied.resolve("removed")).doesNotExist();
            Checks.allNodesIdentical(cluster);

            Files.writeString(standby.files().hba(),
                    "host replication replicator all reject\n" + Files.readString(standby.files().hba()));
            standby.sql("select pg_reload_conf()");
            assertThat(Checks.logOfRenewal(cluster, primary, cloned)).contains(
                    "takes the copy from node \"" + primary + "\", because node \"" + standby + "\" did not give one");
            Checks.allNodesIdentical(cluster);
        }
    }

    /** The standby has old copies of the files that are not replicated. */
    @Test
    @Guards(P7)
    @Tag("turn")
    void isNoneWhereThePrimaryDoesNotShowItsFiles() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var cloned = cluster.others(primary).getFirst();
            write(primary, "data", "of the primary");
            write(cluster.others(primary).getLast(), "data", "old");
            primary.sql("revoke execute on function pg_ls_dir(text, boolean, boolean) from replicator");

            assertThat(Checks.logOfRenewal(cluster, primary, cloned))
                    .contains("takes the copy from node \"" + primary + "\"");
            assertThat(cloned.files().data().resolve(NOT_REPLICATED + "/data")).hasContent("of the primary");
        }
    }

    private static void write(Node node, String name, String content) throws IOException {
        var directory = Files.createDirectories(node.files().data().resolve(NOT_REPLICATED));
        Files.writeString(directory.resolve(name), content);
        Account.forServers().own(directory);
    }
}
