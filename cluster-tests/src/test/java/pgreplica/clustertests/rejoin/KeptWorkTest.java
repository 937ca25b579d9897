package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

/** Neither a rewind nor what a clone has found is thrown away. */
@Tag("long")
class KeptWorkTest {
    @ParameterizedTest
    @ValueSource(strings = {"pg_hba.conf.bak", "conf.d/old.conf"})
    @Guards(P11)
    void aRewindWaitsForAFileThatItsSourceCannotRead(String name) throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            former.freezeTitled("walsender");
            former.sql("postgres", "checkpoint", LIMIT);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            var copy = next.files().data().resolve(name);
            Files.createDirectories(copy.getParent());
            Files.setPosixFilePermissions(Files.writeString(copy, "a copy"), Set.of());
            former.start();
            SlowWork.awaitReason(next, former, name, cluster);
            Files.delete(copy);

            former.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
        }
    }

    @Test
    @Guards(P11)
    void checkNamesABadChecksumThatACloneHasMet() throws IOException {
        String problems = "select value from pg_replica.check() where setting = 'damaged pages' and not ok";
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var damaged = cluster.others(primary).getFirst();
            var file = primary.sql("select pg_relation_filepath('information_schema.sql_features')").single();
            try (var table = new RandomAccessFile(damaged.files().data().resolve(file).toFile(), "rw")) {
                table.seek(20_000);
                table.writeBytes("damaged");
            }
            primary.sql("select pg_replica.reinit('" + cluster.others(primary).getLast() + "')");

            Await.condition("check() names the database", LIMIT,
                    () -> damaged.sql(problems).values().toString().contains("postgres"), cluster::describe);
            assertThat(primary.sql(problems).values()).isEmpty();
        }
    }
}
